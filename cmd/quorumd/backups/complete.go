package backups

import (
	"context"
	"fmt"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/source"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/peek"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/restore"
	"github.com/quorumd/quorumd/cmd/quorumd/cli"
)

// Demand is what the data of an export or of a restore must have. For --latest, that is each write before the command.
type Demand struct {
	witness
	// latest reports whether the node's writes count. With otherCluster, they do so only for data of its own cluster.
	latest, otherCluster bool
}

// demandOf waits for the upload that can have a moment.
func demandOf(ctx context.Context, a *cli.App, url string, store *backup.Store, m source.Moment) Demand {
	w := witnessFor(ctx, a, url)
	w.awaitUpload(ctx, store, m)
	d := Demand{w, w.own && m.Latest(), m.Cluster != 0 || m.Base != ""}
	if d.latest && w.Now.Revision == 0 {
		d.OnDiskCluster, d.OnDisk = ownRevision(a)
	}
	return d
}

// DemandOfRestore returns the zero value unless the restore selects a moment.
func DemandOfRestore(ctx context.Context, a *cli.App, o restore.Options) Demand {
	if o.Moment == nil {
		return Demand{}
	}
	store, err := o.Store(ctx, "")
	if err != nil {
		return Demand{} // the restore reports this error
	}
	d := demandOf(ctx, a, "", store, *o.Moment)
	d.otherCluster = d.otherCluster || o.OtherCluster
	return d
}

// ownRevision reads this node's data directory, which needs no quorum. Missing or damaged data proves nothing.
func ownRevision(a *cli.App) (model.ClusterID, int64) {
	cfg := a.RunningConfig()
	dir, _ := cli.LocalData(cfg)
	data, _ := datadir.Inspect(datadir.Dirs{Data: dir, WAL: record.Store{Dir: cfg.StateDir}.AllowedDirs().WAL})
	db, _ := peek.Database(datadir.DatabaseIn(dir))
	return data.Cluster, db.Revision
}

// Lacks returns the writes that some data lacks or can lack, or nil.
func (d Demand) Lacks(ctx context.Context, r source.Replayed) error {
	if len(r.Unread) > 0 || !d.latest {
		return r.Unread.Err()
	}
	if r.Base.Cluster != d.Cluster && d.otherCluster {
		return nil
	}
	if unread := d.After(r.Base.Cluster, r.End()); unread != nil || d.Now.Revision != 0 {
		return unread.Err()
	}
	return d.missingBackup(ctx, r.Revision)
}

// Grows reports whether the cluster of the data still accepts writes that the demand will include. The last ones before
// its members stop do not reach the store, because an upload needs a quorum.
func (d Demand) Grows(r source.Replayed) bool {
	return d.latest && d.Now.Revision != 0 && r.Base.Cluster == d.Cluster
}

// Refusal returns the error of a command that changes nothing because of a gap. accept restores the data that is left.
// The error does not wrap the gap, whose exit code means that a command has a result.
func Refusal(gap error, revision int64, accept string) error {
	return RefusalAfter(gap, revision, "", accept)
}

// RefusalAfter is like [Refusal], but the operator must take a step before accept, unless that step is "".
func RefusalAfter(gap error, revision int64, step, accept string) error {
	if step != "" {
		step = "first " + step + ", and then "
	}
	return fmt.Errorf("nothing was changed: %s\nThe store can restore revision %d. To accept the loss of all later writes, %srun: %s", gap.Error(), revision, step, accept)
}
