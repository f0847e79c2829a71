package backup

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
)

// PruneLog deletes the segments that no restore of the last period keep needs, of a cluster and of its
// predecessors. It returns their number. It deletes the oldest first, so an error leaves no gap.
//
// The period ends at the cluster's newest segment, so an outage deletes nothing.
func (s *Store) PruneLog(ctx context.Context, cluster model.ClusterID, keep time.Duration, now time.Time) (deleted int, err error) {
	h, err := s.History(ctx)
	if err != nil {
		return 0, err
	}
	var end Segment
	for _, id := range lineage(h, cluster) {
		if err := s.saveInferred(ctx, id); err != nil {
			return deleted, err
		}
		for r, err := range s.LogRanges(ctx, id) {
			if err != nil {
				return deleted, err
			}
			if id == cluster && end.First == 0 {
				end = r.End
			}
			if end.First == 0 || h[id].Damaged != "" {
				break
			}
			// The clocks of this node, of the uploader and of the store must all show that a file is old.
			before := model.FirstOf(model.FirstOf(now, end.Last.Time), end.file.changed).Add(-keep)
			needed, err := s.firstNeeded(ctx, r, before, r.last || r.ForRules().Covers(r.newestTaken(h[id])))
			if err != nil {
				return deleted, err
			}
			n, err := s.deleteBefore(ctx, r, needed, func() bool { return false })
			if deleted += n; err != nil {
				return deleted, err
			}
		}
	}
	return deleted, nil
}

// firstNeeded returns the first index of a range that a restore of a time, or of any later one, needs. A
// current range can have writes that no snapshot has, so it never ends completely.
func (s *Store) firstNeeded(ctx context.Context, r LogRange, from time.Time, current bool) (index uint64, err error) {
	if !current && r.End.Last.Time.Before(from) {
		return r.End.Last.Index + 1, nil
	}
	for b, err := range s.Bases(ctx, r, 0, false) {
		if err != nil || b.Time.After(from) {
			return index, err
		}
		if b.Flaw == "" || b.Flaw == flawArchived { // an operator can get an archived one back
			index = min(b.Index, r.Mark.Index)
		}
	}
	return index, nil
}

// deleteBefore deletes the segments that end before an index, the oldest first, until enough returns true.
func (s *Store) deleteBefore(ctx context.Context, r LogRange, index uint64, enough func() bool) (deleted int, err error) {
	var failure error
	err = s.walk(ctx, r, r.Start.Last.Index, many, func(g Segment) bool {
		if g.Last.Index >= index || enough() {
			return false
		}
		if err := s.files.remove(ctx, g.file.name); err != nil {
			failure = fmt.Errorf("delete %s: %w", g.file.name, err)
			return false
		}
		deleted++
		return true
	})
	return deleted, cmp.Or(failure, err)
}

// keepBases keeps the oldest base of each day in each range of a cluster. The oldest one alone would make
// all of the range restorable, but PruneLog could then never delete a segment.
func (s *Store) keepBases(ctx context.Context, cluster model.ClusterID, backups []*Entry) error {
	backups = slices.SortedFunc(slices.Values(backups), func(a, b *Entry) int { return a.taken.Compare(b.taken) })
	for r, err := range s.LogRanges(ctx, cluster) {
		if err != nil {
			return err
		}
		var day time.Time
		for _, e := range backups {
			next := e.taken.Truncate(24 * time.Hour)
			if next.Equal(day) || e.apart || e.marked || !r.SharesHistory(e.Name) {
				continue
			}
			if !r.ForRules().IsBase(backuprules.Backup{Time: e.taken, Index: e.index}) {
				continue
			}
			if !slices.Contains(e.Keep, KeepLog) {
				e.Keep = append(e.Keep, KeepLog)
			}
			if e.flawed {
				continue
			}
			if day = next; e.index >= r.End.Last.Index {
				break // later snapshots have no entries to replay
			}
		}
	}
	return nil
}
