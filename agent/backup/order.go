package backup

import (
	"cmp"
	"context"
	"iter"
	"slices"

	"golang.org/x/sync/errgroup"
)

// byWrites returns the names of one cluster's snapshots, the one with the most writes first.
//
// Snapshots with the same revision can have different users, so their raft index decides. The times
// of their files cannot do that, because uploads overlap, and a copy of the store changes these times.
// byWrites reads descriptions only when the caller reaches a revision with several snapshots.
func (s *Store) byWrites(ctx context.Context, found []file) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		names := completeSnapshots(found, false)
		for i, sorted := 0, 0; i < len(names); i++ {
			if i == sorted {
				for sorted < len(names) && revisionOf(names[sorted]) == revisionOf(names[i]) {
					sorted++
				}
				s.sortByIndex(ctx, names[i:sorted])
			}
			if !yield(i, names[i]) {
				return
			}
		}
	}
}

// sortByIndex sorts snapshots by their raft index, the highest first. A snapshot whose index is unknown
// keeps its position.
func (s *Store) sortByIndex(ctx context.Context, names []string) {
	if len(names) < 2 {
		return
	}
	type indexed struct {
		name  string
		index uint64
	}
	all := make([]indexed, len(names))
	var g errgroup.Group
	g.SetLimit(parallelReads)
	for i, name := range names {
		g.Go(func() error { all[i] = indexed{name, s.indexOf(ctx, name)}; return nil })
	}
	_ = g.Wait() // no function returns an error
	known := slices.DeleteFunc(slices.Clone(all), func(e indexed) bool { return e.index == 0 })
	slices.SortStableFunc(known, func(a, b indexed) int { return cmp.Compare(b.index, a.index) })
	for i, e := range all {
		if e.index != 0 {
			names[i], known = known[0].name, known[1:]
		}
	}
}

// indexOf returns the raft index of a snapshot, or 0 if it is unknown. The index never changes, so
// indexOf reads it only once. An idle cluster adds a snapshot with the same revision each day.
func (s *Store) indexOf(ctx context.Context, name string) uint64 {
	if index, found := s.indexes.get(name); found {
		return index
	}
	info, err := s.description(ctx, name)
	if err != nil {
		return 0
	}
	s.indexes.set(name, info.Index)
	return info.Index
}
