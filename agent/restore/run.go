package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/shell"
	"github.com/quorumd/quorumd/lifecycle"
	"github.com/quorumd/quorumd/units"
)

// Run restores the snapshot, starts etcd and waits until etcd serves. After an error, the operator
// can repeat the command, which then continues the restore.
func (r *Restore) Run(ctx context.Context, report func(string)) error {
	if r.dryRun {
		return errors.New("a dry run has not checked that the old cluster is lost")
	}
	unlock, err := r.stop(ctx, report)
	if err != nil {
		return err
	}
	defer unlock()
	if err := r.unit.Dirs().Prepare(ctx, r.Job.Dirs); err != nil {
		return err
	}
	if err := rebuild.RunChild(ctx, r.Job, report); err != nil {
		return err
	}
	if r.Managed {
		if err := r.prepareAgent(ctx, report); err != nil {
			return err
		}
		unlock()
		err = r.startAgent(ctx, report)
	} else {
		report("starting " + r.cfg.Etcd.Unit)
		err = r.start(ctx, r.cfg.Etcd.Unit)
	}
	if err != nil {
		return err
	}
	report("waiting until etcd serves")
	return r.await(ctx)
}

// stop stops the agent and etcd. Until unlock is called, the agent cannot start again.
func (r *Restore) stop(ctx context.Context, report func(string)) (unlock func(), err error) {
	unlock = func() {}
	if r.Managed {
		report("stopping " + units.AgentUnit)
		if err := r.conn.Stop(ctx, units.AgentUnit); err != nil {
			return nil, err
		}
		lock, err := r.store.Lock()
		if err != nil {
			return nil, err
		}
		unlock = func() { _ = lock.Close() } // unlock can be called twice
	}
	report("stopping " + r.cfg.Etcd.Unit)
	if err := r.unit.Stop(ctx, model.StopEtcd{Pause: !r.Managed}); err != nil {
		unlock()
		return nil, err
	}
	return unlock, nil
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
	// If the member is adopted, etcd's unit still has its own settings, which the agent must keep.
	return r.store.Save(model.Record{Instance: r.self.Instance, Member: member, Cluster: cluster, EtcdStarted: true, Adopted: rec.Adopted,
		Volume: datadir.Volume(r.Job.Dirs, r.store.Dir), Undo: rec.Undo, Data: rec.Data})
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

// await waits until the new member serves. If this command cannot send requests to etcd, await only
// waits until etcd uses the new data, and sets r.Unchecked.
func (r *Restore) await(ctx context.Context) error {
	client, err := r.client()
	if err != nil {
		return err
	}
	defer client.Close()
	for {
		final, err := r.checkStarted(ctx, client)
		if final {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the data is restored in %s, but etcd does not serve it yet (%s): %w", r.Job.Dirs.Data, shell.Command("journalctl -u", r.cfg.Etcd.Unit), err)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// checkStarted returns an error if etcd does not serve the restored data. final is false if the
// result can still change.
func (r *Restore) checkStarted(ctx context.Context, client *etcd.Client) (final bool, err error) {
	unit, dir := r.cfg.Etcd.Unit, r.Job.Dirs.Data
	want, _, err := r.Job.IDs()
	if err != nil {
		return true, err
	}
	s, err := r.conn.State(ctx, unit)
	if staysStopped := err == nil && s.Stopped() && s.JobID == 0; staysStopped && !r.Managed {
		return true, fmt.Errorf("the data is restored in %s, but etcd has exited: to see why, run: %s", dir, shell.Command("journalctl -u", unit))
	}
	h, err := model.Health{}, errors.New(unit+" sets no client URL")
	if r.self.ClientURL != "" {
		h, err = client.Probe(ctx, r.self.ClientURL)
	}
	switch {
	case etcd.Classify(err) == etcd.Inconclusive:
		if runs, _ := datadir.InUse(dir); runs { // after an error, runs is false, and the caller retries
			r.Unchecked = err
			return true, nil
		}
		return false, err
	case err != nil:
		return false, err
	case h.Cluster != want:
		return true, r.stopWrongCluster(ctx, h.Cluster)
	case !h.Serves:
		return false, errors.New("the member has no leader")
	}
	return true, nil
}

// stopWrongCluster stops an etcd that has started without the restored data, because clients must
// not write to it. It returns an error that explains this.
func (r *Restore) stopWrongCluster(ctx context.Context, started model.ClusterID) error {
	remedy := "repeat this command with --data-dir and --other-cluster"
	if r.Managed {
		remedy = "set etcd.data_dir in " + config.DefaultPath + ", and repeat this command with --other-cluster"
	}
	unlock, err := r.stop(ctx, func(string) {})
	if err == nil {
		unlock()
	}
	return errors.Join(fmt.Errorf("the data is restored in %s, but etcd uses another directory, and has started cluster %s. Keep etcd stopped. Find etcd's directory, then %s",
		r.Job.Dirs.Data, started, remedy), err)
}
