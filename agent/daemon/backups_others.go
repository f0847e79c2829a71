package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/access"
	"github.com/quorumd/quorumd/agent/backup/replay"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/agent/model"
)

// This file finds out whether another node has a backup that this node lacks. That happens if the
// directory of backup.url is not shared.

const (
	// noteBackupsEvery is shorter than the interval at which agents read each other's status.
	noteBackupsEvery = time.Second
	// ownBackupsTimeout keeps a network file system that hangs from delaying quorumd status for long.
	ownBackupsTimeout = 2 * time.Second
	// ownBackupsRead is more than 1, because the upload that has ended last has not always begun last.
	ownBackupsRead = 5
)

// mayHaveOwnStore reports whether each node possibly keeps only the backups that it has made.
func mayHaveOwnStore(cfg config.Config) bool {
	return cfg.Platform.Static() && !cfg.Worker() && strings.HasPrefix(cfg.Backup.URL, "file:")
}

// awaitNextNote ends together with a round of the agent's polls, because each further wake-up costs processor time.
func (n *node) awaitNextNote(ctx context.Context) bool {
	return sleep.For(ctx, sleep.UntilBeat(n.started, noteBackupsEvery))
}

// noteOtherBackups saves the backups that the other agents report, until ctx ends.
func (n *node) noteOtherBackups(ctx context.Context) {
	saved, _ := n.store.LoadOtherBackups() // ignore the error, because the next report replaces a damaged file
	failing := false
	for n.awaitNextNote(ctx) {
		p := n.published()
		if p == nil {
			continue
		}
		all := withReportedBackups(saved, p.View)
		dropCovered(all, &p.View, model.LastOf(p.Decision.SavedUntil, p.Decision.NewestBackup.Current))
		if maps.Equal(all, saved) {
			continue
		}
		err := n.store.SaveOtherBackups(all)
		if err == nil {
			saved = all
		} else if !failing {
			n.log.Warn("cannot save the backups of other nodes", "error", err)
		}
		failing = err != nil
	}
}

// withReportedBackups returns the saved backups, updated with the reports of the other agents. A node
// keeps its entry while it reports none, because its agent forgets its backups at a restart.
func withReportedBackups(saved record.OtherBackups, v model.View) record.OtherBackups {
	all := record.OtherBackups{}
	maps.Copy(all, saved)
	for id, f := range v.Peers {
		if b := f.Value.NamedBackup; b.Name != "" && b.Cluster == v.Record.Cluster {
			all[id] = b
		}
	}
	if listed := v.Group.Value.Fleet(); len(listed) > 0 {
		maps.DeleteFunc(all, func(id model.InstanceID, _ model.NamedBackup) bool { return !slices.Contains(listed, id) })
	}
	return all
}

// dropCovered removes the backups in other stores that began before the time own, up to which this node's store has
// all writes. The nodes take turns, so one of them always has the newest snapshot, even of the same data.
func dropCovered(all record.OtherBackups, v *model.View, own time.Time) {
	maps.DeleteFunc(all, func(id model.InstanceID, b model.NamedBackup) bool {
		f := v.Peers[id]
		return !v.SharesStore(id) && f.Value.NamedBackup.Name == b.Name && own.After(f.Value.Backup.ReadAt(f.At).Taken)
	})
}

// MissingBackup describes the newest backup of another node if this node lacks it, has no later one without a mark,
// and has no complete log that ends after it. Otherwise it returns "". It needs no running agent.
func MissingBackup(ctx context.Context, cfg config.Config) string {
	return MissingBackupAbove(ctx, cfg, 0)
}

// MissingBackupAbove is like [MissingBackup], but ignores the backups that have no higher revision than some data.
func MissingBackupAbove(ctx context.Context, cfg config.Config, revision int64) string {
	if !mayHaveOwnStore(cfg) {
		return ""
	}
	others, err := record.Store{Dir: cfg.StateDir}.LoadOtherBackups()
	if err != nil && !errors.Is(err, fs.ErrPermission) { // listing the backups needs no root
		return "it is unknown whether another node has a newer backup: " + err.Error()
	}
	maps.DeleteFunc(others, func(_ model.InstanceID, b model.NamedBackup) bool {
		theirs, known := backup.RevisionInName(b.Name)
		return known && theirs <= revision
	})
	if len(others) == 0 {
		return ""
	}
	node := slices.MaxFunc(slices.Sorted(maps.Keys(others)), func(a, b model.InstanceID) int { return others[a].Time.Compare(others[b].Time) })
	newest := others[node]
	replaced, err := canReplace(ctx, cfg.Backup, newest)
	described := fmt.Sprintf("%s of %s UTC", newest.Name, newest.Time.UTC().Format(time.DateTime))
	switch {
	case replaced:
		return ""
	case err != nil:
		return fmt.Sprintf("%s has the backup %s, and this node cannot read its own backups (%v)", node, described, err)
	}
	return fmt.Sprintf("%s has a newer backup than this node (%s)", node, described)
}

// canReplace reports whether this node's directory can restore all that a backup has. It can report true with an error.
func canReplace(ctx context.Context, c config.Backup, theirs model.NamedBackup) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, ownBackupsTimeout)
	defer cancel()
	store, err := backup.Open(ctx, c.URL, access.Options(c))
	if err != nil {
		return false, err
	}
	ctx, end := backup.AsJob(ctx)
	defer end()
	own, err := store.List(ctx, 0, ownBackupsRead)
	replaces := func(s backup.Snapshot) bool { return s.Name == theirs.Name || s.Time.After(theirs.Time) && !s.Marked() }
	if found := slices.ContainsFunc(own, replaces); found || err != nil {
		return found, err
	}
	revision, known := backup.RevisionInName(theirs.Name)
	if !known {
		return false, nil
	}
	spans, _ := replay.Spans(ctx, store, theirs.Cluster) // a log that cannot be read replaces nothing
	// The snapshot can have a few more revisions than its name says, so the log must also end later.
	endsLater := func(s replay.Span) bool {
		return s.ToRevision >= revision && s.To.After(theirs.Time) && s.ReachesEnd(ctx, store)
	}
	return slices.ContainsFunc(spans, endsLater), nil
}
