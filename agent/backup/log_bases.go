package backup

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/quorumd/quorumd/agent/model"
)

// Bases returns the snapshots with which a replay of a range can begin, the oldest first, or backward. If
// upTo is not 0, it leaves out those with a higher revision. It skips a description that is invalid.
// After an error, the sequence ends.
func (s *Store) Bases(ctx context.Context, r LogRange, upTo int64, backward bool) iter.Seq2[Snapshot, error] {
	return func(yield func(Snapshot, error) bool) {
		found, err := s.regularOf(ctx, r.Cluster)
		var first int64 // the revision of the first mark
		if err == nil {
			err = s.walk(ctx, r, r.Start.Last.Index, few, func(g Segment) bool { first = g.Last.Revision; return first == 0 })
		}
		if err != nil {
			yield(Snapshot{}, fmt.Errorf("list snapshots: %w", err))
			return
		}
		names, confirmed := completeSnapshots(r.allBreaks().filesIn(r.History, found), false), confirmedAmong(found)
		// Only the last few snapshots before the first mark can reach the log. The store can have thousands.
		if i := slices.IndexFunc(names, func(name string) bool { return revisionInName(name) < first }); i >= 0 {
			names = names[:min(len(names), i+parallelReads)]
		}
		if !backward {
			slices.Reverse(names)
		}
		for _, name := range names {
			if upTo != 0 && revisionInName(name) > upTo {
				continue
			}
			b, err := s.listed(ctx, name, confirmed)
			if isUnusable(err) || err == nil && !r.ForRules().IsBase(b.ForRules()) {
				continue
			}
			if !yield(b.withFlaw(found), err) || err != nil {
				return
			}
		}
	}
}

// OldestBase returns the first result of Bases. Its Name is empty if there is none.
func (s *Store) OldestBase(ctx context.Context, r LogRange) (Snapshot, error) {
	for b, err := range s.Bases(ctx, r, 0, false) {
		return b, err
	}
	return Snapshot{}, nil
}

// OldestWholeBase is like OldestBase, but passes over the snapshots that have a flaw.
func (s *Store) OldestWholeBase(ctx context.Context, r LogRange) (Snapshot, error) {
	for b, err := range s.Bases(ctx, r, 0, false) {
		if err != nil || b.Flaw == "" {
			return b, err
		}
	}
	return Snapshot{}, nil
}

// LogAfter returns the range that has the most entries after a snapshot. Its Name is empty if no range
// has a later mark.
func (s *Store) LogAfter(ctx context.Context, b Snapshot) (best LogRange, err error) {
	for r, err := range s.LogRanges(ctx, b.Cluster) {
		if err != nil {
			return LogRange{}, err
		}
		if r.SharesHistory(b.Name) && r.ForRules().Extends(b.ForRules(), best.ForRules()) {
			best = r
		}
	}
	return best, nil
}

// Lacks reports whether an entry of the log is later than the description of the snapshot.
func (s Snapshot) Lacks(p model.LogPoint) bool { return s.ForRules().Lacks(p) }
