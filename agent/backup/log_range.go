package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/etcd/logentry"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
)

// LogRange is a part of a cluster's log that the agents have uploaded without a gap. They begin a new
// range if no member has the next entry, or if the cluster has another history under the same id. A
// replay never leaves its range.
type LogRange struct {
	Cluster model.ClusterID
	// Name is the range's directory: a number that grows with each range, and the time Began.
	Name  string
	Began time.Time
	// Start is the oldest segment that is left, and End the newest one. Both are zero in a new range.
	Start, End Segment
	// Mark is the last mark, or zero. No replay can confirm the entries after it.
	Mark model.LogPoint
	// History is the number of the cluster's breaks before the range.
	History int

	// breaks is nil if the cluster has none. It is a pointer, so that ranges can be compared.
	breaks *breaks
	// last reports whether no later range has the same history.
	last   bool
	number int
	// replaced is when the next range began, or zero.
	replaced time.Time
}

func (r LogRange) dir() string { return logDir + r.Cluster.String() + "/" + r.Name + "/" }

// Next returns the range that begins after r, which can be zero.
func (r LogRange) Next(cluster model.ClusterID, now time.Time) LogRange {
	now = now.UTC().Truncate(time.Millisecond)
	return LogRange{Cluster: cluster, Name: fmt.Sprintf("%06d-%s", r.number+1, now.Format(logTime)), Began: now, number: r.number + 1,
		History: len(r.allBreaks()), breaks: r.breaks}
}

func (r LogRange) allBreaks() breaks {
	if r.breaks == nil {
		return nil
	}
	return *r.breaks
}

// Ended reports whether a break has ended the history of the range.
func (r LogRange) Ended() bool { return r.History < len(r.allBreaks()) }

// SharesHistory reports whether no break lies between the range and the snapshot with this name.
func (r LogRange) SharesHistory(snapshot string) bool {
	return r.allBreaks().historyOfSnapshot(snapshot) == r.History
}

// newestTaken returns the time of the newest good snapshot in the history of the range.
func (r LogRange) newestTaken(c model.StoredCluster) time.Time {
	if r.Ended() {
		return r.allBreaks()[r.History].Taken
	}
	return c.Backup.Taken
}

// Follows reports whether r began after another range of its cluster.
func (r LogRange) Follows(other LogRange) bool { return r.Name > other.Name }

// ForRules returns what decides whether a range is continued, and which snapshots belong to it.
func (r LogRange) ForRules() backuprules.Range {
	return backuprules.Range{Began: r.Began, Replaced: r.replaced, First: r.Start.First, End: r.End.Last, Mark: r.Mark, Ended: r.Ended()}
}

// LogClusters returns the clusters of which the store has a log.
func (s *Store) LogClusters(ctx context.Context) (ids []model.ClusterID, err error) {
	dirs, err := s.sortedChildren(ctx, logDir)
	for _, d := range dirs {
		if id, err := model.ParseID[model.ClusterID](path.Base(d.name)); err == nil && id != 0 && d.name == logDir+id.String()+"/" {
			ids = append(ids, id)
		}
	}
	return ids, err
}

func (s *Store) sortedChildren(ctx context.Context, dir string) ([]file, error) {
	all, err := s.files.children(ctx, dir)
	if err != nil {
		return nil, fmt.Errorf("list %s/%s: %w", s.url, dir, err)
	}
	slices.SortFunc(all, byName)
	return all, nil
}

// LogRanges returns the ranges of a cluster, the newest first. It lists only their ends, so only [Store.Holes]
// notices a segment that was deleted in between. After an error, the sequence ends.
func (s *Store) LogRanges(ctx context.Context, cluster model.ClusterID) iter.Seq2[LogRange, error] {
	return func(yield func(LogRange, error) bool) {
		ranges, err := s.rangeEnds(ctx, cluster)
		if err != nil {
			yield(LogRange{}, err)
			return
		}
		for _, r := range ranges {
			if err := s.walk(ctx, r, 0, few, func(g Segment) bool { r.Start = g; return false }); err != nil {
				yield(LogRange{}, err)
				return
			}
			if r.Start.First != 0 && !yield(r, nil) {
				return
			}
		}
	}
}

// NewestRange returns the first result of LogRanges without its Start, or zero. To find the start, a server with
// versioning must pass over all deleted segments. Only recorded breaks count.
func (s *Store) NewestRange(ctx context.Context, cluster model.ClusterID) (LogRange, error) {
	for r, err := range s.rangeDirs(ctx, cluster) {
		if err != nil {
			return r, err
		}
		all, err := s.recordedBreaksOf(ctx, cluster)
		return all.place([]LogRange{r})[0], err
	}
	return LogRange{}, nil
}

// rangeEnds returns the ranges of LogRanges without their Start.
func (s *Store) rangeEnds(ctx context.Context, cluster model.ClusterID) ([]LogRange, error) {
	if _, inferred := s.inferred.get(cluster); !inferred {
		whole, all, err := s.freshBreaks(ctx, cluster)
		return all.place(whole.ranges), err
	}
	ranges, err := collect(s.rangeDirs(ctx, cluster))
	if len(ranges) == 0 {
		return nil, err
	}
	all, err := s.breaksOf(ctx, cluster)
	return all.place(ranges), err
}

// collect returns all ranges of a sequence, or its error.
func collect(ranges iter.Seq2[LogRange, error]) (all []LogRange, _ error) {
	for r, err := range ranges {
		if err != nil {
			return nil, err
		}
		all = append(all, r)
	}
	return all, nil
}

// rangeDirs is like rangeEnds, but knows no breaks.
func (s *Store) rangeDirs(ctx context.Context, cluster model.ClusterID) iter.Seq2[LogRange, error] {
	return func(yield func(LogRange, error) bool) {
		dir := logDir + cluster.String() + "/"
		dirs, err := s.sortedChildren(ctx, dir)
		var replaced time.Time
		for _, d := range slices.Backward(dirs) {
			digits, when, _ := strings.Cut(path.Base(d.name), "-")
			number, _ := strconv.Atoi(digits) // the comparison of the names finds each error
			began, _ := time.Parse(logTime, when)
			r := LogRange{number: number - 1}.Next(cluster, began)
			if r.replaced = replaced; r.dir() != d.name {
				continue
			}
			if err = s.findEnd(ctx, &r); err != nil {
				break
			}
			if r.End.First != 0 {
				if replaced = r.Began; !yield(r, nil) {
					return
				}
				continue
			}
			earlier := false // some servers also list the directories of all earlier ranges that were deleted
			if err = s.files.sorted(ctx, dir, "", few, func(f file) bool { earlier = f.name < d.name; return false }); !earlier {
				break
			}
		}
		if err != nil {
			yield(LogRange{}, err)
		}
	}
}

// errEmptied means that a directory is listed, but has no files. Thousands of others can be like it.
var errEmptied = errors.New("the directory is empty")

// findEnd sets End and Mark. That takes three lists, unless the newest segments were deleted. A server that
// still lists deleted directories needs one more for each billion entries.
func (s *Store) findEnd(ctx context.Context, r *LogRange) error {
	_, err := s.walkBack(ctx, *r, r.dir(), func(g Segment) bool {
		if r.End.First == 0 {
			r.End = g
		}
		if g.Last.Revision != 0 {
			r.Mark = g.Last
		}
		return r.Mark.Index == 0
	})
	if !errors.Is(err, errEmptied) {
		return err
	}
	return s.walk(ctx, *r, 0, many, func(g Segment) bool {
		if r.End = g; g.Last.Revision != 0 {
			r.Mark = g.Last
		}
		return true
	})
}

// walkBack calls visit for the segments below dir, the last one first, until visit returns false.
func (s *Store) walkBack(ctx context.Context, r LogRange, dir string, visit func(Segment) bool) (more bool, err error) {
	all, err := s.sortedChildren(ctx, dir)
	if err != nil || len(all) == 0 {
		return false, cmp.Or(err, errEmptied)
	}
	more = true
	for _, f := range slices.Backward(all) {
		if g, ok := parseSegment(r.dir(), f); ok {
			more = visit(g)
		} else if strings.HasSuffix(f.name, "/") && len(f.name) > len(dir) {
			more, err = s.walkBack(ctx, r, f.name, visit)
		}
		if !more {
			break
		}
	}
	return more, err
}

// walk calls visit for the segments whose last index is at least from, in the order of this index, until visit
// returns false.
//
// Some servers skip the first file of a list that begins after a name that does not exist. So if the list begins
// after the entry, walk asks for an earlier one. That costs a few requests if the entry is really missing.
func (s *Store) walk(ctx context.Context, r LogRange, from uint64, expected batch, visit func(Segment) bool) error {
	for start := from; ; start -= min(start, max(1000, 15*(from-start))) {
		reaches := start == 0
		err := s.listFrom(ctx, r, start, expected, func(g Segment) bool {
			reaches = reaches || g.First <= from
			return reaches && (g.Last.Index < from || visit(g))
		})
		if reaches || err != nil {
			return err
		}
	}
}

// listFrom is like walk, but trusts the server.
func (s *Store) listFrom(ctx context.Context, r LogRange, from uint64, expected batch, visit func(Segment) bool) error {
	after := ""
	if from != 0 {
		after = r.dir() + pathOfIndex(from)
	}
	err := s.files.sorted(ctx, r.dir(), after, expected, func(f file) bool {
		g, ok := parseSegment(r.dir(), f)
		return !ok || visit(g)
	})
	if err != nil {
		return fmt.Errorf("list %s/%s: %w", s.url, r.dir(), err)
	}
	return nil
}

// maxOverlap is how many segments ReadLog examines for one that closes a gap. Two agents can upload the
// same entries, and end their segments at different ones.
const maxOverlap = 1000

// ReadLog calls visit for the entries of a range from the index next up to its last mark, until visit
// returns false. It returns ErrLogDamaged at the first entry that no intact segment has.
// The data of an entry is valid only until visit returns.
func (s *Store) ReadLog(ctx context.Context, r LogRange, next uint64, visit func(logentry.Entry) bool) error {
	var last string // the sum of the entry before next
	var failure error
	buffer := make([]byte, 0, maxSegment+2<<20) // only the pages in use need memory
	passed, wanted := 0, next <= r.Mark.Index
	err := s.walkAhead(ctx, r, next, func(g Segment, stored func() ([]byte, error)) bool {
		if passed++; !wanted || g.First > next || g.Last.Index < next {
			if g.First > next && failure == nil {
				failure = fmt.Errorf("%w: no segment has the entries %d to %d", ErrLogDamaged, next, g.First-1)
			}
			return wanted && passed < maxOverlap
		}
		entries, previous, err := s.readSegment(ctx, r, g, stored, buffer)
		if err == nil && next > g.First {
			previous = entries[next-g.First-1].Sum()
		}
		if err == nil && last != "" && previous != last {
			err = fmt.Errorf("%w: %s continues another history", ErrLogDamaged, g.file.name)
		}
		if failure = err; err != nil {
			return errors.Is(err, ErrLogDamaged)
		}
		for _, e := range entries[next-g.First:] {
			if e.Index == r.Mark.Index && e.Revision == 0 { // only an overlapping segment has it as a mark
				e.Revision = r.Mark.Revision
			}
			if wanted = visit(e) && e.Index < r.Mark.Index; !wanted {
				break
			}
		}
		next, last, passed = g.Last.Index+1, g.Sum, 0
		return wanted
	})
	if err != nil || !wanted {
		return err
	}
	return cmp.Or(failure, fmt.Errorf("%w: no segment has entry %d", ErrLogDamaged, next))
}
