package backup

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/long"
)

// namesOnly is a storage whose log has only the sorted names of files. Like MinIO with versioning, it still lists the
// directories of the first files, which are deleted. It counts the requests that S3 would need.
type namesOnly struct {
	storage
	names           []string
	deleted         int
	requests, found int
}

func (n *namesOnly) children(_ context.Context, dir string) (all []file, _ error) {
	at, _ := slices.BinarySearch(n.names, dir)
	for ; at < len(n.names) && strings.HasPrefix(n.names[at], dir); at++ {
		child := dir + strings.SplitAfter(n.names[at][len(dir):], "/")[0]
		hidden := at < n.deleted && child == n.names[at]
		if isNew := len(all) == 0 || all[len(all)-1].name != child; isNew && !hidden {
			all = append(all, file{name: child})
		}
	}
	n.requests, n.found = n.requests+1+max(0, len(all)-1)/int(many), n.found+len(all)
	return all, nil
}

func (n *namesOnly) sorted(ctx context.Context, dir, after string, expected batch, visit func(file) bool) error {
	if n.requests++; !strings.HasPrefix(dir, logDir) {
		return n.storage.sorted(ctx, dir, after, expected, visit)
	}
	at, _ := slices.BinarySearch(n.names, max(dir, after))
	for _, name := range n.names[max(at, n.deleted):] {
		if expected--; expected < 0 {
			n.requests, expected = n.requests+1, many-1
		}
		if n.found++; !strings.HasPrefix(name, dir) || !visit(file{name: name, size: 1}) {
			break
		}
	}
	return nil
}

func (n *namesOnly) list(ctx context.Context, prefix string) ([]file, error) {
	if strings.HasPrefix(prefix, regularDir) {
		n.requests++
	}
	return n.storage.list(ctx, prefix)
}

func (n *namesOnly) open(ctx context.Context, name string) (io.ReadCloser, error) {
	n.requests++
	return n.storage.open(ctx, name)
}

const week = 7 * 8640

// weekOfLog returns a store with the segments of a week after the deleted ones, and with a base before the last 90.
func weekOfLog(t *testing.T, entries uint64, deleted int) (*Store, *namesOnly) {
	s, _ := emptyStore(t)
	r, files := LogRange{}.Next(1, logBegan), &namesOnly{storage: s.files, deleted: deleted}
	for i := uint64(week - deleted); i < 2*week; i++ {
		last := model.LogPoint{Index: (i + 1) * entries, Revision: 1, Time: logBegan}
		files.names = append(files.names, Segment{First: i*entries + 1, Last: last, Sum: "0"}.pathIn(r.dir()))
		s.sizes.set(files.names[len(files.names)-1], 1)
	}
	base := snapshotOf(1, 1, 10)
	base.about.Index = (2*week - 90) * entries
	save(t, s, base)
	s.files = files
	return s, files
}

// TestWeekOfLog counts the requests for a takeover, and for both ends of a range, with and without a week of deleted
// segments.
func TestWeekOfLog(t *testing.T) {
	long.Test(t)
	for _, entries := range []uint64{2, 1000, 8000} {
		for _, deleted := range []int{0, week} {
			s, files := weekOfLog(t, entries, deleted)
			r, err := s.NewestRange(t.Context(), 1)
			must(t, err)
			stock, err := s.CheckLog(r).Newest(t.Context(), r.End.Last)
			if !stock.Restorable() || err != nil || files.requests != 7 {
				t.Errorf("%d entries in a segment, %d deleted: a takeover has found %+v with %d requests, error %v; want a whole log with 7", entries, deleted, stock, files.requests, err)
			}
			files.requests, files.found = 0, 0
			if r = rangesOf(t, s, 1)[0]; r.Start.First != week*entries+1 || r.Mark.Index != 2*week*entries || files.requests != 6 || files.found > 3000 {
				t.Errorf("%d entries in a segment, %d deleted: got the entries %d to %d with %d lists of %d names; want all entries with 6 lists of at most 3000 names",
					entries, deleted, r.Start.First, r.Mark.Index, files.requests, files.found)
			}
		}
	}
}

// TestEmptiedLog has only the directories of deleted segments.
func TestEmptiedLog(t *testing.T) {
	s, files := weekOfLog(t, 1000, 0)
	files.deleted = len(files.names)
	if all := rangesOf(t, s, 1); len(all) > 0 || files.requests > 7 {
		t.Errorf("got the ranges %+v with %d requests, want none with at most 7", all, files.requests)
	}
}

// TestCheckOfWeek needs three requests for each check. The checks of about an hour must find a segment that is missing
// anywhere, but the deletion of the oldest ones is no hole.
func TestCheckOfWeek(t *testing.T) {
	long.Test(t)
	for _, missing := range []int{-1, 999, 1000, week - 200} {
		s, files := weekOfLog(t, 10, 0)
		r, err := s.NewestRange(t.Context(), 1)
		must(t, err)
		if missing >= 0 {
			files.names = slices.Delete(files.names, missing, missing+1)
		}
		check, found := s.CheckLog(r), 0
		for n := range 63 {
			if files.requests = 0; missing < 0 && n < 5 {
				files.deleted += 1500 // the deletion overtakes the check
			}
			stock, err := check.Newest(t.Context(), r.End.Last)
			must(t, err)
			holes, err := check.Older(t.Context())
			must(t, err)
			if usual := n > 0 && len(holes) == 0; !stock.Restorable() || usual && files.requests != 3 {
				t.Fatalf("segment %d is missing: check %d has found %+v with %d requests, want a whole end with 3", missing, n, stock, files.requests)
			}
			if len(holes) == 1 && holes[0].First == uint64(week+missing)*10+1 {
				found++
			} else if len(holes) > 0 {
				t.Fatalf("segment %d is missing: got the holes %v", missing, holes)
			}
		}
		if missing >= 0 && found < 2 {
			t.Errorf("segment %d is missing: %d checks have found it, want at least two", missing, found)
		}
	}
}

// TestRangeWithoutBase must not read the description of each older snapshot.
func TestRangeWithoutBase(t *testing.T) {
	inMemory(t, func(s *shelf) {
		s.hourly(100, 1)
		files := &namesOnly{storage: s.files}
		s.files = files
		stock, err := s.CheckLog(LogRange{}.Next(1, time.Now())).Newest(s.t.Context(), model.LogPoint{})
		if stock.HasBase || err != nil || files.requests > 1+maxTooOld {
			s.t.Errorf("got %+v with %d requests, error %v; want no base with at most %d", stock, files.requests, err, 1+maxTooOld)
		}
	})
}
