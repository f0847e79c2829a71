package backup

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/etcd/logentry"
	"github.com/quorumd/quorumd/agent/model"
)

// addTimed stores a snapshot of cluster 1 whose revision is its index. Its files get the time of the snapshot.
func addTimed(t *testing.T, s *Store, index uint64, at time.Time, change ...func(*Snapshot)) Snapshot {
	t.Helper()
	e := snapshotOf(1, int64(index), 10)
	e.about.Index, e.about.Time = index, at
	for _, f := range change {
		f(&e.about)
	}
	b := save(t, s, e)
	must(t, os.Chtimes(filepath.Join(s.Dir(), b.Name+manifestSuffix), at, at))
	return b
}

func checked(b *Snapshot) { b.HistoryChecked = true }

// addMarks stores one segment for each index, an hour apart from the beginning of the range.
func addMarks(t *testing.T, s *Store, r LogRange, history string, first, last uint64) {
	t.Helper()
	w, err := s.AppendLog(r, 1, "3.6.16")
	must(t, err)
	for i := first; i <= last; i++ {
		e := entryOf(history, i)
		e.Revision, e.Read = int64(i), r.Began.Add(time.Duration(i-first+1)*time.Hour)
		_, err := w.Add(e)
		must(t, err)
		must(t, w.Flush(t.Context()))
	}
}

// reopened returns the store as a new command sees it.
func reopened(t *testing.T, s *Store) *Store {
	t.Helper()
	again, err := Open(t.Context(), s.url, Options{})
	must(t, err)
	return again
}

func recordBreak(t *testing.T, s *Store, seen time.Time) Tip {
	t.Helper()
	tip, err := s.Tip(t.Context(), 1)
	must(t, err)
	must(t, s.RecordBreak(t.Context(), tip, seen, EntryID{}))
	return tip
}

func breaksIn(t *testing.T, s *Store) []model.Break {
	t.Helper()
	all, err := reopened(t, s).Breaks(t.Context(), 1)
	must(t, err)
	return all
}

// TestEndOfHistoryStays lets the new history pass the old one, and then deletes all that a retention or a full disk allows.
func TestEndOfHistoryStays(t *testing.T) {
	for name, c := range map[string]struct {
		recorded bool
		began    time.Time
	}{
		"recorded":                     {true, hourOfLog(100)},
		"recorded, with a reset clock": {true, logBegan.AddDate(-1, 0, 0)},
		"of an earlier release":        {false, hourOfLog(100)},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, now := t.Context(), time.Now()
			s, _ := emptyStore(t)
			old := LogRange{}.Next(1, logBegan)
			addMarks(t, s, old, "old", 1, 8)
			first, last := addTimed(t, s, 1, hourOfLog(1)), addTimed(t, s, 5, hourOfLog(5))
			if c.recorded {
				recordBreak(t, s, c.began)
			}
			addMarks(t, s, old.Next(1, c.began), "new", 1, 14)
			for _, index := range []uint64{1, 9, 11, 13} {
				addTimed(t, s, index, c.began.Add(time.Duration(index)*time.Hour))
			}
			for range 2 {
				s = reopened(t, s)
				_, err := s.PruneLog(ctx, 1, time.Hour, now)
				must(t, err)
				_, err = s.CutLog(ctx, 1, now, func() bool { return false })
				must(t, err)
				_, err = s.Thin(ctx, 1, Retention{Last: 2}, now, func() bool { return false }, func() bool { return false })
				must(t, err)
			}
			left, err := s.List(ctx, 1, 0)
			must(t, err)
			has := func(b Snapshot) bool {
				return slices.ContainsFunc(left, func(l Snapshot) bool { return l.Name == b.Name })
			}
			if !has(last) || has(first) && c.began.After(first.Time) {
				t.Fatalf("got the backups %+v, want only the last one of the old history", left)
			}
			r, err := s.LogAfter(ctx, last)
			must(t, err)
			var read []string
			must(t, s.ReadLog(ctx, r, last.Index+1, func(e logentry.Entry) bool { read = append(read, string(e.Data)); return true }))
			if got := strings.Join(read, " "); got != "old old old" {
				t.Errorf("the log after the last backup has %q, want the last three entries of the old history", got)
			}
		})
	}
}

func TestInferredBreak(t *testing.T) {
	ofOtherMember := func(b *Snapshot) { b.Member = 2 }
	for name, c := range map[string]struct {
		later   func(*Snapshot)
		isBreak bool
	}{
		"the same member":                {func(*Snapshot) {}, true},
		"without an index":               {func(b *Snapshot) { b.Index = 0 }, true},
		"another member with a quorum":   {func(b *Snapshot) { ofOtherMember(b); b.Users.Revision = 1 }, true},
		"another member that can lag":    {ofOtherMember, false},
		"a slow upload":                  {func(b *Snapshot) { b.Time = hourOfLog(1).Add(-time.Second) }, false},
		"a marked backup":                {func(b *Snapshot) { b.Mark = MarkDisputed }, false},
		"a member that has lost writes":  {func(b *Snapshot) { b.Index, b.Voters = 20, slices.Repeat(b.Voters, 3) }, false},
		"a wrong clock, in this release": {checked, false},
	} {
		s, _ := emptyStore(t)
		want := addTimed(t, s, 9, hourOfLog(1))
		later := addTimed(t, s, 2, hourOfLog(2), c.later)
		if all := breaksIn(t, s); (len(all) == 1 && all[0].Backup == want.Name) != c.isBreak {
			t.Errorf("%s: got the breaks %+v; want one: %t", name, all, c.isBreak)
		}
		if c.isBreak {
			want = later
		}
		if got, err := s.Newest(t.Context(), 1); err != nil || got.Name != want.Name {
			t.Errorf("%s: the newest backup is %s, error %v; want %s", name, got.Name, err, want.Name)
		}
	}
}

func TestRangesWithSameEntries(t *testing.T) {
	for history, want := range map[string]int{"old": 0, "new": 1} {
		s, _ := emptyStore(t)
		r := LogRange{}.Next(1, logBegan)
		addMarks(t, s, r, "old", 1, 3)
		addMarks(t, s, r.Next(1, hourOfLog(10)), history, 2, 4)
		if all := breaksIn(t, s); len(all) != want {
			t.Errorf("a second range with the %s entries: got the breaks %+v, want %d", history, all, want)
		}
	}
}

// TestNewest follows the choice of a recovery through two breaks, each of which two agents see.
func TestNewest(t *testing.T) {
	s, _ := emptyStore(t)
	want := func(when string, newest Snapshot, index uint64, doubt string) {
		t.Helper()
		got, err := s.Newest(t.Context(), 1)
		must(t, err)
		if c := historyOf(t, s).ChooseBackup(1); got.Name != newest.Name || got.Index != index || c.Backup.Name != got.Name || c.Break.Backup != doubt {
			t.Errorf("%s: got %s with the index %d, and the choice %+v; want %s with %d, and a doubt about %q", when, got.Name, got.Index, c, newest.Name, index, doubt)
		}
	}
	want("in an empty store", Snapshot{}, 0, "")
	first := addTimed(t, s, 9, hourOfLog(1), checked)
	want("before the break", first, 9, "")
	slow := recordBreak(t, s, hourOfLog(2))
	recordBreak(t, s, hourOfLog(2))
	want("before the next backup", first, 0, first.Name)
	second := addTimed(t, s, 5, hourOfLog(3), checked)
	must(t, s.RecordBreak(t.Context(), slow, hourOfLog(3), EntryID{}))
	want("after the break", second, 5, first.Name)
	recordBreak(t, s, hourOfLog(4))
	third := addTimed(t, s, 2, hourOfLog(5), checked)
	want("after two breaks", third, 2, first.Name)
	must(t, s.SettleBreaks(t.Context(), 1, hourOfLog(2)))
	want("after the first is accepted", third, 2, second.Name)
	must(t, s.SettleBreaks(t.Context(), 1, hourOfLog(4)))
	want("after both are accepted", third, 2, "")
	if got := historyOf(t, s).HighestRevision(); got != 9 {
		t.Errorf("the highest revision is %d, want that of the first history", got)
	}
}

func TestUnreadableBreak(t *testing.T) {
	for content, want := range map[string]string{"": "is damaged", "null": "is damaged", `{"version": 2}`: "use a newer quorumd"} {
		s, _ := emptyStore(t)
		addTimed(t, s, 9, hourOfLog(1))
		recordBreak(t, s, hourOfLog(2))
		must(t, os.WriteFile(filepath.Join(s.Dir(), "final/1/break-000001.json"), []byte(content), 0o600))
		if _, err := reopened(t, s).Plan(t.Context(), 1, Retention{Last: 2}, time.Now()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with the record %q, the plan has the error %v, want %q", content, err, want)
		}
	}
}

// TestFirstIDReturns empties a restored cluster twice. The operator accepts the first loss.
func TestFirstIDReturns(t *testing.T) {
	ctx := t.Context()
	s, _ := emptyStore(t)
	want := func(when string, newest Snapshot, advised string) {
		t.Helper()
		all, err := s.BreaksOfRunning(ctx, 1)
		must(t, err)
		lost, err := s.LostSuccessors(ctx, []model.ClusterID{1})
		must(t, err)
		if got := historyOf(t, s).ChooseBackup(1).Backup.Name; got != newest.Name || model.OldestUnsettled(all).Backup != advised || !slices.Equal(lost, []model.ClusterID{2}) {
			t.Errorf("%s: got the backup %s, the breaks %+v and the lost clusters %v; want %s, the advice %q and cluster 2", when, got, all, lost, newest.Name, advised)
		}
	}
	addTimed(t, s, 9, hourOfLog(1), checked)
	must(t, s.Link(ctx, 1, model.Successor{Cluster: 2, Instance: "i-a", Group: "arn"}))
	restored := addTimed(t, s, 100, hourOfLog(2), func(b *Snapshot) { b.Cluster = 2 })
	recordBreak(t, s, hourOfLog(3))
	later := addTimed(t, s, 5, hourOfLog(4), checked)
	want("after the return", restored, restored.Name)
	must(t, s.SettleBreaks(ctx, 1, hourOfLog(3)))
	want("after it is accepted", later, "")
	recordBreak(t, s, hourOfLog(5))
	want("after the next loss", later, later.Name)
}
