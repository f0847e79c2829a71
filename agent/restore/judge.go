package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/version"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/source"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd/peek"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/restorerules"
	"github.com/quorumd/quorumd/units"
)

// Verdict has the refusals and the warnings about the data of a restore, and the revision to begin above.
type Verdict = restorerules.Verdict

// Judge compares data with what a node and its backup store know. It returns an error if the node must not restore
// the data. It changes nothing, and works while etcd runs.
func Judge(ctx context.Context, data *source.Snapshot, on Target, o Options) (Judgement, error) {
	v, err := judgeSnapshot(ctx, data, on, o)
	if err != nil {
		return Judgement{Verdict: v}, err
	}
	return judgeLeases(ctx, v, data, on.Dirs, o)
}

// JudgeBackup is like [Judge] for a backup that the agent downloads, so it knows only the description. The backups
// of the clusters in own need no otherCluster.
func JudgeBackup(ctx context.Context, store *backup.Store, b backup.Snapshot, own []model.ClusterID, otherCluster bool) (Verdict, error) {
	node := restorerules.Node{Clusters: own}
	node.Store.TwoHistories, node.Store.Unread = hasTwoHistories(ctx, store, b.Cluster)
	v := restorerules.Judge(restorerules.Data{Cluster: b.Cluster, Database: restorerules.Database{Revision: b.Revision}}, node, restorerules.Flags{OtherCluster: otherCluster})
	return v, v.Err()
}

// judgeData returns an error if this node must not restore the snapshot. It completes the job and the preview.
func (r *Restore) judgeData(ctx context.Context, o Options) (err error) {
	on := r.target()
	installed := &units.EtcdVersion{Unit: r.cfg.Etcd.Unit, Command: r.cfg.Etcd.VersionCommand, Services: r.conn}
	if on.Etcd, err = installed.Version(ctx); err != nil {
		return fmt.Errorf("%w. For example, write this line to %s: etcd: {version_command: [/usr/bin/etcd, --version]}", err, config.DefaultPath)
	}
	j, err := Judge(ctx, r.snapshot, on, o)
	r.Verdict, r.LeasedKeys = j.Verdict, slices.Concat(j.Leases.Kept, j.Leases.Ended)
	r.Job.Above, r.Job.Expiry = j.Above, j.expiry
	return err
}

func judgeSnapshot(ctx context.Context, s *source.Snapshot, on Target, o Options) (v Verdict, err error) {
	data := restorerules.Data{Cluster: s.Cluster, Etcd: s.Contents.Version, Incomplete: on.LacksBackups || len(s.Replayed.Unread) > 0}
	if data.Database, err = peek.Database(s.Path); err != nil {
		return v, fmt.Errorf("%w (%w)", rebuild.ErrDamaged, err)
	}
	data.Members = append(data.Members, s.Contents.Removed...)
	node := on.read()
	node.Supported, node.Store = version.Version, readStore(ctx, on.Config, s, o)
	if s.Store != nil {
		node = withBreaks(ctx, s, node)
	}
	if ctx.Err() != nil {
		return v, context.Cause(ctx)
	}
	namesCluster := o.Moment != nil && o.Moment.Cluster != 0
	v = restorerules.Judge(data, node, restorerules.Flags{OtherCluster: o.OtherCluster || namesCluster})
	return v, v.Err()
}

// withBreaks adds what the store of the data knows about the breaks of the node's clusters. It ignores errors, because
// the judge is stricter without these facts.
func withBreaks(ctx context.Context, s *source.Snapshot, node restorerules.Node) restorerules.Node {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	own := slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(node.Clusters))), func(id model.ClusterID) bool { return id == 0 })
	node.Own.WentBack = slices.ContainsFunc(own, func(id model.ClusterID) bool {
		all, _ := s.Store.BreaksOfRunning(ctx, id)
		return s.Backup.Time.Before(model.OldestUnsettled(all).Seen)
	})
	lost, _ := s.Store.LostSuccessors(ctx, own)
	node.Clusters = append(own, lost...)
	return node
}

// storedRevision returns the highest revision in the configured backup store. Without backup.url, it reads the store
// of the snapshot, if there is one.
func storedRevision(ctx context.Context, cfg config.Config, s *source.Snapshot, o Options) (_ int64, err error) {
	store := s.Store
	if cfg.Backup.URL != "" {
		store, err = o.Store(ctx, "")
	}
	if store == nil || err != nil {
		return 0, err
	}
	h, err := store.History(ctx)
	return h.HighestRevision(), err
}

// readStore returns what the judge needs from the backup stores.
func readStore(ctx context.Context, cfg config.Config, s *source.Snapshot, o Options) (found restorerules.Store) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	found.Highest, found.Unread = storedRevision(ctx, cfg, s, o)
	if s.Store != nil {
		two, err := hasTwoHistories(ctx, s.Store, s.Cluster)
		found.TwoHistories, found.Unread = two, errors.Join(found.Unread, err)
	}
	return found
}

// hasTwoHistories reports whether the data of a cluster went back under the same id.
func hasTwoHistories(ctx context.Context, store *backup.Store, cluster model.ClusterID) (bool, error) {
	all, err := store.Breaks(ctx, cluster)
	return len(all) > 0, err
}
