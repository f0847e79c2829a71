package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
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
// because the next comparison can mark all later ones. The plan never has a file outside snapshots/, or
// one to which the default retention does not apply.
func (s *Store) Plan(ctx context.Context, cluster model.ClusterID, r Retention, now time.Time) (Plan, error) {
	if !r.On() {
		return nil, errors.New("no retention is set")
	}
	ctx, end := AsJob(ctx)
	defer end()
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
	leftBefore := lastStored(files[cluster], now).Add(-leftoverAge)
	for _, id := range lineage(h, cluster) {
		all, err := s.breaksAmong(ctx, id, files[id])
		if err != nil {
			return nil, err
		}
		confirmed := ""
		if id == cluster {
			confirmed = s.newestConfirmed(ctx, all.currentFiles(files[id]))
		}
		delete(files, id) // the entries refer to the list of the job, so this copy can go
		subject, err := s.regularOf(ctx, id)
		if err != nil {
			return nil, err
		}
		subject = subjectTo(r, subject)
		backups, err := s.entriesAcross(ctx, subject, all)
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
		plan = append(plan, remains(subject, leftBefore)...)
	}
	slices.SortStableFunc(plan, func(a, b *Entry) int { return cmp.Or(b.Time.Compare(a.Time), strings.Compare(b.Name, a.Name)) })
	retain(r, plan)
	s.described.keepOnly(plan)
	return plan, nil
}

// expiringSign begins the random part of the names that were given under the default retention. No other name has it.
// So a list shows these backups, however many older ones the store has, and also in a copy of the store.
const expiringSign = "0"

// subjectTo returns the files to which a retention applies.
func subjectTo(r Retention, found []file) (subject []file) {
	if !r.IsDefault {
		return found
	}
	for name, own := range bySnapshot(found) {
		if strings.Contains(name, "-"+expiringSign) && uploadPattern.MatchString(name) {
			subject = append(subject, own...)
		}
	}
	return subject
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

// entriesOf returns the backups among the regular files of one history.
func (s *Store) entriesOf(ctx context.Context, files []file) ([]*Entry, error) {
	var all []*Entry
	var g errgroup.Group
	g.SetLimit(parallelReads)
	for name, own := range bySnapshot(files) {
		if !isComplete(name, own) {
			continue
		}
		e := &Entry{Name: name, Keep: []Keep{}, summary: summary{stored: withSuffix(own, name, manifestSuffix).changed}, files: own}
		all = append(all, e)
		if !s.described.fill(e) {
			g.Go(func() error { s.describe(ctx, e); return ctx.Err() })
		}
	}
	if err := g.Wait(); err != nil {
		return nil, fmt.Errorf("read %s: %w", s.url, err)
	}
	for _, e := range all {
		e.marked = e.marked && withSuffix(e.files, e.Name, confirmedSuffix) == nil
		hasSize := func(f file) bool { return e.size == 0 || f.size == e.size }
		e.flawed = !slices.ContainsFunc(e.files, hasSize) || withSuffix(e.files, e.Name, failedSuffix) != nil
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
	e.Time, e.summary = info.Time, summary{e.stored, info.Time, info.Index, info.storedSize(), info.Marked(), info.Manual}
	if info.Final { // an operator has moved it here
		e.setApart(KeepFinal)
		return
	}
	s.described.add(e)
}

// uploadPattern matches exactly the names that Upload gives to regular backups.
var uploadPattern = regexp.MustCompile(`^snapshots/[0-9a-f]{1,16}/[0-9]{20}-[0a-z2-7][a-z2-7]{7}$`)

// remains returns the snapshots without a description that were stored before a time. They are left
// if an agent ends in the middle of an upload or of a deletion.
func remains(files []file, before time.Time) (found []*Entry) {
	for name, own := range bySnapshot(files) {
		data := withSuffix(own, name, dataSuffixes...)
		if data == nil || withSuffix(own, name, manifestSuffix) != nil || !uploadPattern.MatchString(name) {
			continue
		}
		if !slices.ContainsFunc(own, func(f file) bool { return !f.changed.Before(before) }) {
			found = append(found, &Entry{Name: name, Time: data.changed, Keep: []Keep{}, Incomplete: true, files: own})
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
			defer s.ListAgain(ctx)
			s.indexes.forget(e.Name)
			for _, suffix := range append([]string{manifestSuffix}, dataSuffixes...) {
				if withSuffix(e.files, e.Name, suffix) == nil {
					continue
				}
				if err := s.files.remove(ctx, e.Name+suffix); err != nil {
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
	all map[string]summary
}

// summary is what a retention needs of a description.
type summary struct {
	stored         time.Time // when the description was written, by the store's clock
	taken          time.Time // the time in the description, without a correction
	index          uint64
	size           int64 // see Snapshot.storedSize
	marked, manual bool
}

// fill completes an entry, and reports whether its description is known and has not changed.
func (d *descriptions) fill(e *Entry) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	have, found := d.all[e.Name]
	if !found || !have.stored.Equal(e.stored) {
		return false
	}
	e.Time, e.summary = have.taken, have
	return true
}

func (d *descriptions) add(e *Entry) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.all == nil {
		d.all = map[string]summary{}
	}
	d.all[e.Name] = e.summary
}

func (d *descriptions) forget(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.all, name)
}

func (d *descriptions) keepOnly(p Plan) {
	d.mu.Lock()
	defer d.mu.Unlock()
	planned := make(map[string]struct{}, len(p))
	for _, e := range p {
		planned[e.Name] = struct{}{}
	}
	maps.DeleteFunc(d.all, func(name string, _ summary) bool { _, found := planned[name]; return !found })
}
