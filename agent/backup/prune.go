package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorumd/quorumd/agent/model"
)

// Plan lists the regular backups of a cluster and of its predecessors, the newest first, and which of
// them stay. Any part of a plan can be carried out, also much later or by two nodes at once, because
// a newer backup never makes an older one necessary again.
type Plan []*Entry

// ToDelete returns the entries that do not stay.
func (p Plan) ToDelete() Plan {
	return slices.DeleteFunc(slices.Clone(p), func(e *Entry) bool { return len(e.Keep) > 0 })
}

// Plan returns what a retention means for the store. It changes nothing.
//
// The backups of the cluster and of its predecessors count as one series, so a recovery does not
// leave a whole set of backups behind. Of each cluster, the newest good backup stays, because a
// recovery can lose writes that only this backup has. The cluster's newest confirmed backup also stays,
// because the next comparison can mark all later ones. The plan never has a file outside snapshots/.
func (s *Store) Plan(ctx context.Context, cluster model.ClusterID, r Retention, now time.Time) (Plan, error) {
	if !r.On() {
		return nil, errors.New("no retention is set")
	}
	files, err := s.allFiles(ctx)
	if err != nil {
		return nil, err
	}
	h, err := s.historyOf(ctx, files)
	if err != nil {
		return nil, err
	}
	own, found := h[cluster]
	switch {
	case !found:
		return nil, fmt.Errorf("%s has no files of cluster %s: take the id from 'quorumd backup list'", s.url, cluster)
	case own.Damaged != "":
		return nil, fmt.Errorf("no backup is deleted, because %s", own.Damaged)
	}
	var plan Plan
	for _, id := range lineage(h, cluster) {
		all, err := s.breaksAmong(ctx, id, files[id])
		if err != nil {
			return nil, err
		}
		confirmed := ""
		if id == cluster {
			confirmed = s.newestConfirmed(ctx, all.currentFiles(files[id]))
		}
		backups, err := s.entriesAcross(ctx, files[id], all)
		if err != nil {
			return nil, err
		}
		for _, e := range backups {
			switch {
			case e.apart:
			case e.Time.After(now):
				e.setApart(KeepFuture)
			case id != cluster && e.Time.After(own.Started):
				e.setApart(KeepLate)
			}
			if e.Name == h[id].Backup.Name {
				e.Keep = append(e.Keep, KeepNewest)
			}
			if e.Name == confirmed {
				e.Keep = append(e.Keep, KeepConfirmed)
			}
		}
		if err := s.keepBases(ctx, id, backups); err != nil {
			return nil, err
		}
		plan = append(plan, backups...)
		plan = append(plan, remains(files[id], lastStored(files[cluster], now).Add(-leftoverAge))...)
	}
	slices.SortStableFunc(plan, func(a, b *Entry) int { return cmp.Or(b.Time.Compare(a.Time), strings.Compare(b.Name, a.Name)) })
	retain(r, plan)
	s.described.keepOnly(plan)
	return plan, nil
}

// lineage returns a cluster, and those of its predecessors that provably belonged to the same
// deployment: their records have the same name, account and region. A chain alone is no proof,
// because the data of a copy names the predecessors of the original.
func lineage(h model.History, cluster model.ClusterID) []model.ClusterID {
	before := map[model.ClusterID][]model.ClusterID{}
	for id, c := range h {
		before[c.Successor.Cluster] = append(before[c.Successor.Cluster], id)
	}
	own, ids := h[cluster], []model.ClusterID{cluster}
	for next := slices.Clone(before[cluster]); len(next) > 0 && own.Group != ""; next = next[1:] {
		id, c := next[0], h[next[0]]
		switch {
		case id == cluster: // the successors form a circle
			continue
		case c.Group == "" || c.Damaged != "": // its backups stay, but its predecessors can have records
		case c.Name != own.Name || placeOf(c.Group) != placeOf(own.Group):
			continue
		default:
			ids = append(ids, id)
		}
		next = append(next, before[id]...)
	}
	return ids
}

// placeOf returns the part of a group's ARN that names its region and account.
func placeOf(arn string) string {
	place, _, _ := strings.Cut(arn, ":autoScalingGroup:")
	return place
}

// dataSuffixes are the suffixes of a backup's files, except for its description.
var dataSuffixes = []string{compressedSuffix + encryptedSuffix, dataSuffix + encryptedSuffix, compressedSuffix, dataSuffix, confirmedSuffix, failedSuffix}

// entriesAcross returns the regular backups among the files of one cluster, and keeps the last one before each break.
func (s *Store) entriesAcross(ctx context.Context, files []file, all breaks) (entries []*Entry, _ error) {
	for n := range len(all) + 1 {
		part, err := s.entriesOf(ctx, all.filesIn(n, files))
		if err != nil {
			return nil, err
		}
		for _, e := range part {
			if n < len(all) && e.Name == all[n].Backup {
				e.Keep = append(e.Keep, KeepBreak)
			}
		}
		entries = append(entries, part...)
	}
	return entries, nil
}

// entriesOf returns the regular backups among the files of one history.
func (s *Store) entriesOf(ctx context.Context, files []file) ([]*Entry, error) {
	stored, confirmed := timesOf(files), confirmedAmong(files)
	var all []*Entry
	var g errgroup.Group
	g.SetLimit(parallelReads)
	for _, name := range completeSnapshots(files, false) {
		if !strings.HasPrefix(name, regularDir) {
			continue
		}
		e := &Entry{Name: name, Keep: []Keep{}, stored: stored[name+manifestSuffix], files: []string{name + manifestSuffix}}
		for _, suffix := range dataSuffixes {
			if _, exists := stored[name+suffix]; exists {
				e.files = append(e.files, name+suffix)
			}
		}
		all = append(all, e)
		if !s.described.fill(e) {
			g.Go(func() error { s.describe(ctx, e); return ctx.Err() })
		}
	}
	if err := g.Wait(); err != nil {
		return nil, fmt.Errorf("read %s: %w", s.url, err)
	}
	for _, e := range all {
		e.marked = e.marked && !confirmed[e.Name]
	}
	correctTimes(slices.DeleteFunc(slices.Clone(all), func(e *Entry) bool { return e.apart }))
	return all, nil
}

// describe reads the description of a backup into its entry.
func (s *Store) describe(ctx context.Context, e *Entry) {
	info, err := s.description(ctx, e.Name)
	if err == nil && info.Time.IsZero() {
		err = fmt.Errorf("read snapshot %s: its time is missing", e.Name)
	}
	if err != nil {
		e.Time, e.Error = e.stored, err.Error()
		e.setApart(KeepUnreadable)
		return
	}
	e.Time, e.taken, e.marked = info.Time, info.Time, info.Marked()
	s.indexes.set(e.Name, info.Index)
	if info.Final { // an operator has moved it here
		e.setApart(KeepFinal)
		return
	}
	s.described.add(e)
}

// uploadPattern matches exactly the names that Upload gives to regular backups.
var uploadPattern = regexp.MustCompile(`^snapshots/[0-9a-f]{1,16}/[0-9]{20}-[a-z2-7]{8}$`)

// remains returns the snapshots without a description that were stored before a time. They are left
// if an agent ends in the middle of an upload or of a deletion.
func remains(files []file, before time.Time) (found []*Entry) {
	described := map[string]bool{}
	for _, f := range files {
		if name, ok := strings.CutSuffix(f.name, manifestSuffix); ok {
			described[name] = true
		}
	}
	byName := map[string]*Entry{}
	for _, f := range files {
		for _, suffix := range dataSuffixes {
			name, ok := strings.CutSuffix(f.name, suffix)
			if !ok || described[name] || !f.changed.Before(before) || !uploadPattern.MatchString(name) {
				continue
			}
			if byName[name] == nil {
				byName[name] = &Entry{Name: name, Time: f.changed, Keep: []Keep{}, Incomplete: true}
				found = append(found, byName[name])
			}
			byName[name].files = append(byName[name].files, f.name)
		}
	}
	return found
}

// lastStored returns when the last description of a backup was stored, but no later time than now.
// So the clocks of both this node and the store must show that a file is old.
func lastStored(files []file, now time.Time) (last time.Time) {
	for _, f := range files {
		if strings.HasPrefix(f.name, regularDir) && strings.HasSuffix(f.name, manifestSuffix) && f.changed.After(last) {
			last = f.changed
		}
	}
	if last.After(now) {
		return now
	}
	return last
}

// Prune deletes the backups that do not stay, the oldest first, and returns their number. It deletes
// the description of a backup before its data, so no listed backup ever lacks its data. After an
// error, Prune begins no further deletion.
func (s *Store) Prune(ctx context.Context, p Plan) (int, error) {
	for _, e := range p.ToDelete() {
		if err := s.saveInferred(ctx, model.StoredSnapshot{Name: e.Name}.Cluster()); err != nil {
			return 0, err
		}
	}
	var deleted atomic.Int64
	g, failed := errgroup.WithContext(ctx)
	g.SetLimit(parallelReads)
	for _, e := range slices.Backward(p.ToDelete()) {
		g.Go(func() error {
			if failed.Err() != nil {
				return context.Cause(failed)
			}
			for _, name := range e.files {
				if err := s.files.remove(ctx, name); err != nil {
					return fmt.Errorf("delete backup %s: %w", e.Name, err)
				}
			}
			deleted.Add(1)
			return nil
		})
	}
	err := g.Wait()
	return int(deleted.Load()), err
}

// descriptions has what [Store.Plan] has read about regular backups, by name. The next plan then
// reads only the new descriptions, also if the last one has timed out.
type descriptions struct {
	mu  sync.Mutex
	all map[string]description
}

type description struct {
	stored, taken time.Time
	marked        bool
}

// fill completes an entry, and reports whether its description is known and has not changed.
func (d *descriptions) fill(e *Entry) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	have, found := d.all[e.Name]
	if !found || !have.stored.Equal(e.stored) {
		return false
	}
	e.Time, e.taken, e.marked = have.taken, have.taken, have.marked
	return true
}

func (d *descriptions) add(e *Entry) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.all == nil {
		d.all = map[string]description{}
	}
	d.all[e.Name] = description{e.stored, e.Time, e.marked}
}

func (d *descriptions) forget(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.all, name)
}

func (d *descriptions) keepOnly(p Plan) {
	d.mu.Lock()
	defer d.mu.Unlock()
	left := make(map[string]description, len(p))
	for _, e := range p {
		if have, found := d.all[e.Name]; found {
			left[e.Name] = have
		}
	}
	d.all = left
}
