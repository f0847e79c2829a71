package backup

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// Tip is the end of a cluster's current history in the store. An agent compares it with the running member.
type Tip struct {
	Breaks []model.Break
	// Snapshot is the good regular snapshot with the most writes, or zero.
	Snapshot Snapshot
	// Range is the newest range of the log, without its Start, or zero.
	Range LogRange
	// Lost has an entry of each lost history about which no operator has decided. A member that has one of them has
	// got that data back.
	Lost []EntryID

	history storedHistory
}

// storedHistory is what the store has of a history for which it has no end.
type storedHistory struct {
	cluster model.ClusterID
	earlier breaks
	files   []file
	ranges  []LogRange // the newest first
}

// storedCluster lists the snapshots and the ranges of a cluster, as if it had no break. It lists the records of breaks
// last, because each is stored before the first file that follows it.
func (s *Store) storedCluster(ctx context.Context, cluster model.ClusterID) (h storedHistory, err error) {
	h.cluster = cluster
	if h.ranges, err = collect(s.rangeDirs(ctx, cluster)); err == nil {
		h.files, err = s.filesOf(ctx, cluster)
	}
	return h, err
}

// after returns what follows the last of the breaks.
func (h storedHistory) after(earlier breaks) storedHistory {
	ranges := slices.DeleteFunc(slices.Clone(h.ranges), func(r LogRange) bool { return earlier.historyOfRange(r.Name) < len(earlier) })
	return storedHistory{h.cluster, earlier, earlier.currentFiles(h.files), ranges}
}

// Tip reads the end of a cluster's current history. It first records the breaks in the files of earlier releases.
func (s *Store) Tip(ctx context.Context, cluster model.ClusterID) (t Tip, _ error) {
	whole, all, err := s.savedBreaks(ctx, cluster)
	if err != nil {
		return t, err
	}
	t.Breaks = all.forModel()
	for _, b := range all {
		if !b.settled && b.Lost.Index != 0 {
			t.Lost = append(t.Lost, b.Lost)
		}
	}
	if t.history = whole.after(all); len(t.history.ranges) > 0 {
		t.Range = t.history.ranges[0]
	}
	regular := regularFiles(t.history.files)
	t.Snapshot, _, err = s.firstUnmarked(ctx, regular, s.byWrites(ctx, regular), nil)
	return t, err
}

// regularFiles leaves out the last data of nodes. It can be old, or have entries that were never committed.
func regularFiles(found []file) []file {
	n := 0
	for n < len(found) && strings.HasPrefix(found[n].name, regularDir) {
		n++
	}
	isRegular := func(f file) bool { return strings.HasPrefix(f.name, regularDir) }
	if !slices.ContainsFunc(found[n:], isRegular) { // as after filesOf
		return found[:n:n]
	}
	return only(found, isRegular)
}

// RecordBreak ends the history of a tip, unless it has no files, or another agent has ended it since. lost is an entry
// of it that the cluster no longer has, or zero.
func (s *Store) RecordBreak(ctx context.Context, t Tip, seen time.Time, lost EntryID) error {
	b, err := s.endOf(ctx, t.history, seen)
	if err != nil || b.isEmpty() {
		return err
	}
	b.Lost = lost
	return s.writeBreak(ctx, b)
}

// RecordEarlierBreak is like [Store.RecordBreak], but the files from after the time begin the next history.
func (s *Store) RecordEarlierBreak(ctx context.Context, t Tip, seen time.Time) (err error) {
	if t.history, err = s.partBefore(ctx, t.history, seen); err != nil {
		return err
	}
	return s.RecordBreak(ctx, t, seen, EntryID{})
}

func (b breakRecord) isEmpty() bool { return len(b.Snapshots) == 0 && len(b.Ranges) == 0 }

// partBefore returns the part of a history that was made before a time.
func (s *Store) partBefore(ctx context.Context, h storedHistory, end time.Time) (storedHistory, error) {
	later := map[string]bool{}
	for _, name := range completeSnapshots(h.files, true) {
		b, err := s.description(ctx, name)
		if err != nil && !isUnusable(err) {
			return h, err
		}
		later[name+manifestSuffix] = !b.Time.Before(end)
	}
	h.files = slices.DeleteFunc(slices.Clone(h.files), func(f file) bool { return later[f.name] })
	h.ranges = slices.DeleteFunc(slices.Clone(h.ranges), func(r LogRange) bool { return !model.LastOf(r.Began, r.Mark.Time).Before(end) })
	return h, nil
}

// endOf returns the record that ends a history.
func (s *Store) endOf(ctx context.Context, h storedHistory, seen time.Time) (breakRecord, error) {
	last, err := s.newestOf(ctx, h.files)
	b := breakRecord{Version: breakVersion, Cluster: h.cluster, Before: last.Point(), Seen: seen.UTC(), Backup: last.Name, Taken: last.Time,
		Ranges: []string{}, Snapshots: completeSnapshots(h.files, false), number: 1}
	if n := len(h.earlier); n > 0 {
		b.number += h.earlier[n-1].number
	}
	var best LogRange
	for _, r := range h.ranges {
		b.Ranges = append(b.Ranges, r.Name)
		if r.Mark.Index > b.Before.Index {
			b.Before = r.Mark
		}
		if r.ForRules().Covers(last.Time) && r.ForRules().Extends(last.ForRules(), best.ForRules()) {
			best, b.Log = r, r.Mark
		}
	}
	slices.Sort(b.Ranges)
	slices.Sort(b.Snapshots)
	return b, err
}
