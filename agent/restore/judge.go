package restore

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/model"
)

// judgeData returns an error if this node must not restore the snapshot. It completes the job and the preview.
func (r *Restore) judgeData(ctx context.Context, o Options) (err error) {
	if r.LeasedKeys, err = rebuild.LeasedKeys(ctx, r.snapshot.Path); err != nil {
		return err
	}
	named := o.OtherCluster || o.Moment != nil && o.Moment.Cluster != 0 // the operator has chosen the cluster
	if err := r.checkCluster(r.Job.Dirs); err != nil && !named {
		return err
	}
	// An outage of the store must not prevent the restore of a file.
	if r.Job.Above, err = r.storedRevision(ctx, o); err != nil {
		o.Report("the backup store cannot be read, so check this machine's clock, from which the new revision comes: " + err.Error())
	}
	return nil
}

// checkCluster returns an error if the snapshot contains none of the members that this node knows.
// Such a snapshot is probably from another cluster.
func (r *Restore) checkCluster(dirs datadir.Dirs) error {
	rec, err := r.store.Load()
	if err != nil {
		return err
	}
	if r.Replayed.Base.Name != "" && r.Replayed.Base.Cluster == rec.Cluster {
		return nil // a replay keeps the members of its snapshot, which can all have been replaced
	}
	known := []model.MemberID{rec.Member}
	for _, v := range rec.Voters {
		known = append(known, v.Member)
	}
	if data, err := datadir.Inspect(dirs); err == nil { // ignore errors, because damaged data is a reason to restore
		known = append(known, data.Member)
	}
	slices.Sort(known)
	known = slices.DeleteFunc(slices.Compact(known), func(id model.MemberID) bool { return id == 0 })
	if len(known) == 0 || slices.ContainsFunc(known, r.Contents.Has) {
		return nil
	}
	return fmt.Errorf("the snapshot has none of the members that this node knows (%s). The snapshot is from another cluster, or from before a restore or a recovery. To restore it anyway, use --other-cluster", strings.Trim(fmt.Sprint(known), "[]"))
}

// storedRevision returns the highest revision that the backup store knows. Without backup.url, it
// reads the store of the snapshot, if there is one.
func (r *Restore) storedRevision(ctx context.Context, o Options) (_ int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	store := r.snapshot.Store
	if r.cfg.Backup.URL != "" {
		store, err = o.Store(ctx, "")
	}
	if store == nil || err != nil {
		return 0, err
	}
	h, err := store.History(ctx)
	return h.HighestRevision(), err
}
