package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/replay"
	"github.com/quorumd/quorumd/agent/backup/source"
	"github.com/quorumd/quorumd/agent/daemon"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// Each command that reads the backup store compares it with what this machine knows about its cluster. If a
// part is missing, the command still prints its result, and then ends with cli.ExitIncomplete.

// witness is what this machine knows about the cluster that uploads to a store.
type witness struct {
	replay.Witness
	app *cli.App
	// own reports whether the store is that of backup.url. The machine knows nothing about any other one.
	own bool
}

// witnessFor returns the witness for the value of --url.
func witnessFor(ctx context.Context, a *cli.App, url string) witness {
	cfg := a.RunningConfig()
	if url != "" && strings.TrimRight(url, "/") != strings.TrimRight(cfg.Backup.URL, "/") {
		return witness{app: a}
	}
	return witness{daemon.Witness(ctx, cfg), a, true}
}

// unreadEnd returns an error if the store lacks the newest data of a cluster, or of this node's cluster for 0.
func (w witness) unreadEnd(ctx context.Context, store *backup.Store, cluster model.ClusterID) error {
	return w.unreadBefore(ctx, store, cluster, w.Lag())
}

// unreadWrites is like unreadEnd for this node's cluster, but the log must have each write before the command. It waits
// for the next upload. Without a quorum, it compares the store with this node's data directory.
func (w witness) unreadWrites(ctx context.Context, store *backup.Store) error {
	if err := w.unreadBefore(ctx, store, 0, 0); err != nil || !w.own || w.Every == 0 || w.Now.Revision != 0 {
		return err
	}
	w.OnDiskCluster, w.OnDisk = ownRevision(w.app)
	if w.OnDisk <= 1 { // no key was ever written
		return nil
	}
	end := model.LogPoint{Revision: replay.KnownRevision(ctx, store, w.Cluster)}
	w.Others = nil // unreadBefore has compared their logs
	return w.After(w.Cluster, end).Err()
}

// unreadBefore does not count the writes of the last period lag.
func (w witness) unreadBefore(ctx context.Context, store *backup.Store, cluster model.ClusterID, lag time.Duration) error {
	if cluster = cmp.Or(cluster, w.Cluster); !w.own || cluster != w.Cluster {
		return nil
	}
	unread, err := w.End(ctx, store, cluster, lag, w.app.Step)
	provenWhole := w.Every > 0 && w.Now.Revision != 0 && len(unread) == 0
	if err != nil || provenWhole {
		return err
	}
	return errors.Join(unread.Err(), w.missingBackup(ctx, 0))
}

// missingBackup returns an error if only another node has the newest backup, and that is above a revision.
func (w witness) missingBackup(ctx context.Context, revision int64) error {
	if missing := daemon.MissingBackupAbove(ctx, w.app.RunningConfig(), revision); missing != "" {
		return fmt.Errorf("%w, because %s; to use that backup, run this command on that node", cli.ErrIncomplete, missing)
	}
	return nil
}

// unreadFor is like unreadEnd for --latest. A target is either in the log or refused, so for a target, it only waits.
func (w witness) unreadFor(ctx context.Context, store *backup.Store, m source.Moment) error {
	if m.Latest() {
		return w.unreadEnd(ctx, store, m.Cluster)
	}
	w.awaitUpload(ctx, store, m)
	return nil
}

// awaitUpload waits if the next upload of the log can have writes of a moment.
func (w witness) awaitUpload(ctx context.Context, store *backup.Store, m source.Moment) {
	if m.Revision != 0 {
		w.Now.Revision = min(w.Now.Revision, m.Revision+1)
	}
	if w.own && (m.Time.IsZero() || w.Now.Time.Sub(m.Time) <= w.Lag()) {
		_, _ = w.End(ctx, store, cmp.Or(m.Cluster, w.Cluster), 0, w.app.Step) // the caller finds what is missing
	}
}

// WithOtherNodes adds the nodes that can have more of the log to an error of the store.
func (w witness) WithOtherNodes(err error) error {
	if elsewhere := w.Elsewhere(time.Time{}); errors.As(err, new(replay.NotStored)) && elsewhere != "" {
		return fmt.Errorf("%w; %s", err, elsewhere)
	}
	return err
}

// noSnapshot returns the error for a store without snapshots. It names the nodes that can have one.
func (w witness) noSnapshot(ctx context.Context) error {
	if !w.own {
		return errNoSnapshot
	}
	if missing := daemon.MissingBackup(ctx, w.app.RunningConfig()); missing != "" {
		return fmt.Errorf("this node has no snapshot, but %s; to check that backup, run this command on that node; to make one here, run: quorumd backup now", missing)
	}
	return w.WithOtherNodes(replay.NotStored{Err: errNoSnapshot})
}

// WarnOf prints what is missing before a question, because the exit code would come too late.
func WarnOf(u *cli.UI, unread error) {
	if unread == nil {
		return
	}
	for line := range strings.SplitSeq("warning: "+unread.Error(), "\n") {
		u.Say("%s", cli.Clean(line))
	}
}
