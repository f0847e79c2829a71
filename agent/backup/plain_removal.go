package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// The reasons why a plain backup stays.
const (
	// KeepForeign is for a backup of a cluster that the running one has not provably replaced.
	KeepForeign Keep = "of another cluster"
	// KeepLater is for a backup with a later time or a higher revision than the replacement.
	KeepLater Keep = "later than the newest backup"
)

// Replacement returns the backup that takes the place of the plain ones. It does not read the data.
func (s *Store) Replacement(ctx context.Context, cluster model.ClusterID) (Snapshot, error) {
	h, err := s.History(ctx)
	if err != nil {
		return Snapshot{}, err
	}
	switch own := h[cluster]; {
	case own.Damaged != "":
		return Snapshot{}, errors.New(own.Damaged)
	case own.Break.Cluster != 0:
		return Snapshot{}, errors.New("the cluster's data has gone back, so the earlier backups can have the only copy; first follow: quorumd status")
	}
	b, err := s.Newest(ctx, cluster)
	switch {
	case err != nil:
		return Snapshot{}, err
	case b.Name == "":
		return Snapshot{}, fmt.Errorf("%s has no good backup of cluster %s; first run: quorumd backup now", s.url, cluster)
	case s.keys.Encrypts() && !b.Encrypted():
		return Snapshot{}, fmt.Errorf("the newest backup %s is plain; first run: quorumd backup now", b.Name)
	}
	return b, nil
}

// PlainPlan has the plain files of one store.
type PlainPlan struct {
	URL string `json:"url"`
	// Snapshots are the plain ones, the newest first.
	Snapshots Plan `json:"snapshots"`
	// Log is the number of the log's ranges that begin or end with a plain segment.
	Log int `json:"log_ranges"`

	store       *Store
	replacement Snapshot
	// ranges are those of the running cluster and of its predecessors.
	ranges []LogRange
}

// Empty reports whether the store has no plain file.
func (p PlainPlan) Empty() bool { return len(p.Snapshots) == 0 && p.Log == 0 }

// Changes reports whether [PlainPlan.Remove] has any work.
func (p PlainPlan) Changes() bool { return len(p.Snapshots.ToDelete()) > 0 || len(p.ranges) > 0 }

// PlanPlain returns which plain files of a store are needless, because s has the result of [Store.Replacement].
// That store is a former one, or s itself. PlanPlain changes nothing.
func (s *Store) PlanPlain(ctx context.Context, in *Store, replacement Snapshot) (PlainPlan, error) {
	p := PlainPlan{URL: in.url, Snapshots: Plan{}, store: in, replacement: replacement}
	files, err := in.allFiles(ctx)
	if err != nil {
		return p, err
	}
	cluster := replacement.Cluster
	if slices.Contains(plainSnapshots(files[cluster]), replacement.Name) {
		return p, fmt.Errorf("%s has the newest backup itself, so it can be the present store; if it is not, first run: quorumd backup now", in.url)
	}
	own, err := s.lineageIn(ctx, in, files, cluster)
	if err != nil {
		return p, err
	}
	confirmed, err := s.onlyConfirmed(ctx, in, files[cluster], replacement)
	if err != nil {
		return p, err
	}
	for id, found := range files {
		stored := maps.Collect(bySnapshot(found))
		for _, name := range plainSnapshots(found) {
			e := in.plainEntry(ctx, name, stored[name], replacement)
			if !slices.Contains(own, id) {
				e.Keep = []Keep{KeepForeign}
			} else if name == confirmed {
				e.Keep = append(e.Keep, KeepConfirmed)
			}
			p.Snapshots = append(p.Snapshots, e)
		}
	}
	slices.SortFunc(p.Snapshots, func(a, b *Entry) int { return b.Time.Compare(a.Time) })
	return p, p.addLog(ctx, own)
}

// lineageIn returns the running cluster and its predecessors. Each of the two stores can know a part of that chain.
func (s *Store) lineageIn(ctx context.Context, in *Store, files map[model.ClusterID][]file, cluster model.ClusterID) ([]model.ClusterID, error) {
	h, errFormer := in.historyOf(ctx, files)
	present, err := s.History(ctx)
	if err := errors.Join(errFormer, err); err != nil {
		return nil, err
	}
	h = maps.Clone(h)
	for id, c := range present {
		merged := h[id]
		if c.Group != "" {
			merged.Name, merged.Group = c.Name, c.Group
		}
		if c.Successor.Cluster != 0 {
			merged.Successor = c.Successor
		}
		h[id] = merged
	}
	return lineage(h, cluster), nil
}

// onlyConfirmed returns the newest confirmed backup among the files of a store if s keeps no confirmed one, or else "".
// The next comparison can mark all later backups.
func (s *Store) onlyConfirmed(ctx context.Context, in *Store, files []file, replacement Snapshot) (string, error) {
	present, err := s.currentFilesOf(ctx, replacement.Cluster)
	plain := plainSnapshots(present)
	confirmed := confirmedAmong(present)
	for _, name := range completeSnapshots(present, false) {
		if confirmed[name] && !(s.keys.Encrypts() && slices.Contains(plain, name)) {
			return "", err
		}
	}
	return in.newestConfirmed(ctx, files), err
}

// plainEntry describes a plain snapshot with these files.
func (s *Store) plainEntry(ctx context.Context, name string, own []file, replacement Snapshot) *Entry {
	e := &Entry{Name: name, Keep: []Keep{}, files: own}
	for _, f := range own {
		e.Time = model.LastOf(e.Time, f.changed)
	}
	switch info, err := s.description(ctx, name); {
	case errors.Is(err, fs.ErrNotExist):
		e.Incomplete = true
	case err != nil:
		e.Error, e.Keep = err.Error(), []Keep{KeepUnreadable}
	default:
		e.Time = info.Time
	}
	if e.Time.After(replacement.Time) || revisionInName(name) > max(replacement.Revision, 1) {
		e.Keep = append(e.Keep, KeepLater)
	}
	return e
}

// Remove deletes the snapshots that do not stay, and then clears the log of plain text. It can be interrupted and repeated.
func (p PlainPlan) Remove(ctx context.Context) error {
	if _, err := p.store.Prune(ctx, p.Snapshots); err != nil {
		return err
	}
	if _, err := p.store.DeleteAbandoned(ctx, time.Now()); err != nil {
		return err
	}
	for _, r := range p.ranges {
		if err := p.store.clearRange(ctx, r, p.replacement); err != nil {
			return err
		}
	}
	return nil
}
