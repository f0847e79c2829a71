package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// breaks divides the files of one cluster into histories. Element n ends history n. Each file that no element names
// belongs to the current history, whose number is the length.
type breaks []breakRecord

// historyOfSnapshot takes the name of a snapshot, or of any of its files.
func (all breaks) historyOfSnapshot(name string) int {
	name, _, _ = strings.Cut(name, ".")
	for n, b := range all {
		if _, found := slices.BinarySearch(b.Snapshots, name); found {
			return n
		}
	}
	return len(all)
}

func (all breaks) historyOfRange(name string) int {
	for n, b := range all {
		if slices.Contains(b.Ranges, name) {
			return n
		}
	}
	return len(all)
}

// place tells each range its history. The newest range must be first.
func (all breaks) place(ranges []LogRange) []LogRange {
	for i := range ranges {
		r := &ranges[i]
		if len(all) > 0 {
			r.History, r.breaks = all.historyOfRange(r.Name), &all
		}
		if r.last = i == 0 || ranges[i-1].History != r.History; r.last {
			r.replaced = time.Time{}
		}
	}
	return ranges
}

// filesIn returns those of a cluster's files that belong to one history.
func (all breaks) filesIn(history int, found []file) []file {
	if len(all) == 0 {
		return found
	}
	return only(found, func(f file) bool { return all.historyOfSnapshot(f.name) == history })
}

func (all breaks) currentFiles(found []file) []file { return all.filesIn(len(all), found) }

func (all breaks) forModel() (list []model.Break) {
	for _, b := range all {
		list = append(list, b.forModel())
	}
	return list
}

// Breaks returns where the data of a cluster went back, the oldest break first.
func (s *Store) Breaks(ctx context.Context, cluster model.ClusterID) ([]model.Break, error) {
	all, err := s.breaksOf(ctx, cluster)
	return all.forModel(), err
}

// recordedBreaksOf lists only the short directory with the records.
func (s *Store) recordedBreaksOf(ctx context.Context, cluster model.ClusterID) (breaks, error) {
	found, err := s.files.list(ctx, finalDir+cluster.String()+"/")
	if err != nil {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}
	return s.recordedBreaks(ctx, found)
}

// breaksOf is like breaksAmong, but lists all snapshots only the first time.
func (s *Store) breaksOf(ctx context.Context, cluster model.ClusterID) (breaks, error) {
	recorded, err := s.recordedBreaksOf(ctx, cluster)
	if all, known := s.withInferred(cluster, recorded); known || err != nil {
		return all, err
	}
	_, all, err := s.filesAndBreaks(ctx, cluster)
	return all, err
}

// breaksAmong returns the breaks of a cluster with these files: the recorded ones, and then those that an agent of
// an earlier release has passed without a record.
func (s *Store) breaksAmong(ctx context.Context, cluster model.ClusterID, found []file) (breaks, error) {
	recorded, err := s.recordedBreaks(ctx, found)
	if all, known := s.withInferred(cluster, recorded); known || err != nil {
		return all, err
	}
	ranges, err := collect(s.rangeDirs(ctx, cluster))
	if err != nil {
		return nil, err
	}
	return s.inferBreaks(ctx, storedHistory{cluster: cluster, files: found, ranges: ranges})
}

func (s *Store) filesAndBreaks(ctx context.Context, cluster model.ClusterID) ([]file, breaks, error) {
	found, err := s.filesOf(ctx, cluster)
	if err != nil {
		return nil, nil, err
	}
	all, err := s.breaksAmong(ctx, cluster, found)
	return found, all, err
}

// currentFilesOf returns the files of a cluster's snapshots since its last break.
func (s *Store) currentFilesOf(ctx context.Context, cluster model.ClusterID) ([]file, error) {
	found, all, err := s.filesAndBreaks(ctx, cluster)
	return all.currentFiles(found), err
}

// freshBreaks returns all that the store has of a cluster, and its breaks after a new inference.
func (s *Store) freshBreaks(ctx context.Context, cluster model.ClusterID) (storedHistory, breaks, error) {
	whole, err := s.storedCluster(ctx, cluster)
	if err != nil {
		return whole, nil, err
	}
	all, err := s.inferBreaks(ctx, whole)
	return whole, all, err
}

// savedBreaks is like freshBreaks, and records what it has inferred.
func (s *Store) savedBreaks(ctx context.Context, cluster model.ClusterID) (storedHistory, breaks, error) {
	whole, all, err := s.freshBreaks(ctx, cluster)
	if err == nil {
		err = s.saveInferred(ctx, cluster)
	}
	return whole, all, err
}
