package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/lifecycle"
)

// Run is [Restore.Start] and [Restore.Await].
func (r *Restore) Run(ctx context.Context, report func(string)) error {
	if err := r.Start(ctx, report); err != nil {
		return err
	}
	return r.Await(ctx, report)
}

// Start restores the snapshot, and lets etcd start. After an error, the operator can repeat the command, which then
// continues the restore.
func (r *Restore) Start(ctx context.Context, report func(string)) error {
	if r.options.DryRun {
		return errors.New("a dry run has not checked that the old cluster is lost")
	}
	if r.Gap != nil {
		return r.Gap
	}
	cluster, _, err := r.Job.IDs()
	if err != nil || r.Started {
		return err
	}
	if err := r.stop(ctx, report); err != nil {
		return err
	}
	r.readStoredRevision(ctx, report)
	if !r.Continues {
		if err := r.build(ctx, cluster, report); err != nil {
			return err
		}
	}
	if err := r.install(ctx, cluster, report); err != nil {
		return err
	}
	if !r.Managed {
		if err := r.enter(record.PhaseStarting); err != nil {
			return err
		}
		report("starting " + r.cfg.Etcd.Unit)
		return r.start(ctx, r.cfg.Etcd.Unit)
	}
	if err := r.startAgent(ctx, report); err != nil {
		return err
	}
	if err := r.checkStillAlone(ctx, cluster); err != nil {
		return err
	}
	return r.enter(record.PhaseStarting)
}

// readStoredRevision lets the job begin above all that the backup store has now. Another cluster can have served
// while the question waited, or since an interruption, and this node's clock can be behind its revisions.
func (r *Restore) readStoredRevision(ctx context.Context, report func(string)) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	highest, err := storedRevision(ctx, r.cfg, r.snapshot, r.options)
	if err != nil && !errors.Is(err, context.Canceled) { // an outage of the store must not keep etcd down
		report("warning: the backup store cannot be read, so the new revision relies on this machine's clock: " + err.Error())
	}
	r.Job.Above = max(r.Job.Above, highest)
}

// build writes the new data next to the old data. That can take minutes, so it ends with another check.
func (r *Restore) build(ctx context.Context, cluster model.ClusterID, report func(string)) error {
	phase := record.PhaseBuilding
	if gaveUpData(r.saved.Phase) { // for other data, or to join
		phase = record.PhaseReplacing
	}
	r.saved.Data = r.chosenData(ctx)
	if err := r.enter(phase); err != nil {
		return err
	}
	if err := r.unit.Dirs().Prepare(ctx, r.Job.Dirs); err != nil {
		return err
	}
	if err := rebuild.BuildInChild(ctx, r.Job, report); err != nil {
		return err
	}
	return r.checkStillAlone(ctx, cluster)
}

// install archives the old data, and makes the new data this node's own. Each of its steps can be repeated.
func (r *Restore) install(ctx context.Context, cluster model.ClusterID, report func(string)) error {
	r.saved.Cluster, r.saved.Data.Token = cluster, r.Job.Token
	if tagged := r.group.TagID(); !r.onStatic() && tagged != cluster {
		r.saved.Data.Replaces = cmp.Or(r.saved.Data.Replaces, tagged)
	}
	if err := r.enter(record.PhaseReplacing); err != nil {
		return err
	}
	if err := rebuild.RunChild(ctx, r.Job, report); err != nil || !r.Managed {
		return err
	}
	if r.Continues {
		if err := r.Job.RaiseAgain(ctx); err != nil {
			return err
		}
	}
	if err := r.prepareAgent(ctx, report); err != nil {
		return err
	}
	return r.enter(record.PhaseRestored)
}

// prepareAgent writes the new cluster's id to the group's tag or to the fence, and then saves the new
// member as this node's own. The agent starts etcd only after that, so the id is there before etcd serves.
func (r *Restore) prepareAgent(ctx context.Context, report func(string)) error {
	cluster, member, err := r.Job.IDs()
	if err != nil {
		return err
	}
	announce := r.tagCluster
	if r.onStatic() {
		announce = r.fenceCluster
	}
	if err := announce(ctx, cluster, report); err != nil {
		return err
	}
	rec, err := r.store.Load()
	if err != nil {
		return err
	}
	// The agent repairs only a known voter, and can read no member list if this one never serves.
	voters := []model.Voter{{Member: member, Instance: r.self.Instance, PeerURL: r.self.PeerURL}}
	// If the member is adopted, etcd's unit still has its own settings, which the agent must keep.
	return r.store.Save(model.Record{Instance: r.self.Instance, Member: member, Cluster: cluster, EtcdStarted: true, Adopted: rec.Adopted,
		Voters: voters, Volume: datadir.Volume(r.Job.Dirs, r.store.Dir), Undo: rec.Undo, Data: rec.Data})
}

// tagCluster writes the restored cluster to the tags, and to the backup store.
func (r *Restore) tagCluster(ctx context.Context, cluster model.ClusterID, report func(string)) error {
	report("writing cluster " + cluster.String() + " to the tag of the Auto Scaling group")
	if err := r.replaceTag(ctx, cluster); err != nil {
		return err
	}
	// Continue even if the backup store is unavailable. The agent records the new cluster later, and
	// no node restores the old cluster's backup on its own after that.
	if lost, err := r.recordSuccessor(ctx, cluster); err != nil {
		if len(lost) > 0 {
			err = errors.Join(err, r.store.SaveReplaced(cluster, lost))
		}
		report("the backup store does not know yet that this cluster replaces the old one: " + err.Error())
	}
	// Continue even if the tag quorumd:member of this instance cannot be written. The agent writes
	// this tag later, and reports a missing permission.
	if err := r.aws.TagInstance(ctx, cluster); err != nil {
		report(err.Error())
	}
	return nil
}

// replaceTag writes the new cluster's id to the tags of all groups of the cluster, and waits
// until AWS returns the new id.
func (r *Restore) replaceTag(ctx context.Context, cluster model.ClusterID) error {
	old, err := model.ParseID[model.ClusterID](cmp.Or(r.group.ClusterTag, cluster.String()))
	if err != nil {
		return fmt.Errorf("the group's tag %s is %q, which is not a cluster id: set it to the id of the old cluster, or to 1 if you do not know that id", lifecycle.ClusterTag, r.group.ClusterTag)
	}
	for {
		if err := r.aws.ReplaceTag(ctx, old, cluster); err != nil {
			return err
		}
		if g, err := r.aws.Group(ctx); err != nil || g.ClusterTag == cluster.String() {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Second):
		}
	}
}
