package restore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/shell"
	"github.com/quorumd/quorumd/agent/sleep"
	"github.com/quorumd/quorumd/units"
)

// This file stops a node for a restore, and takes that back. It never touches etcd's data.

// stopForRestore is the command that calls [Restore.Pause].
const stopForRestore = "quorumd restore --stop"

// PlanPause prepares [Restore.Pause]. It needs neither AWS nor another node.
func PlanPause(ctx context.Context, cfg config.Config) (*Restore, error) {
	r, err := connect(ctx, cfg, nil)
	if err != nil {
		return nil, err
	}
	if _, err = r.findAgent(ctx); err == nil && !r.Managed {
		err = errors.New("--stop needs quorumd's agent, which has never run here: stop and disable etcd's unit yourself, for example with: systemctl disable --now etcd")
	}
	if err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// Pause stops the agent and etcd, and keeps both from starting, also at boot. The agent is disabled, and the guard
// refuses etcd without its permit. systemd could not disable etcd's unit if a generator has written it, as on Fedora CoreOS.
func (r *Restore) Pause(ctx context.Context, report func(string)) error {
	report("disabling " + units.AgentUnit)
	if err := r.conn.Disable(ctx, units.AgentUnit); err != nil {
		return err
	}
	unlock, err := r.stop(ctx, report)
	if err == nil {
		unlock()
	}
	return err
}

// PlanResume checks that this node can continue with its old data.
func PlanResume(ctx context.Context, cfg config.Config, open OpenPlatform) (*Restore, error) {
	r, err := openRestore(ctx, cfg, open, Options{})
	if err != nil {
		return nil, err
	}
	if err := r.checkNotReplaced(ctx); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// checkNotReplaced returns an error if a restore has replaced this node's data or its cluster. A majority of the old
// members would then serve next to the restored cluster.
func (r *Restore) checkNotReplaced(ctx context.Context) (err error) {
	if !r.Managed {
		return errors.New("--cancel needs quorumd's agent, which has never run here: enable and start etcd's unit yourself")
	}
	rec, err := r.store.Load()
	if err != nil {
		return err
	}
	if r.Job.Dirs, err = r.unit.Dirs().Find(ctx); err != nil {
		return err
	}
	job, err := rebuild.Interrupted(r.Job.Dirs)
	if err != nil {
		return err
	}
	data, damaged := datadir.Inspect(r.Job.Dirs)
	isOld := damaged != nil || !data.Empty && data.Cluster == rec.Cluster
	if isNew := damaged == nil && !data.Empty && !isOld; isNew || job != nil && !isOld {
		return fmt.Errorf("a restore has already replaced the data of this node, and the old data is in %s.archive: to finish that restore, repeat its command", r.Job.Dirs.Data)
	}
	if rec.Cluster != 0 && r.isReplaced(rec.Cluster) {
		return fmt.Errorf("a restore has already replaced cluster %s, so this node must not start with its old data; to join the restored cluster, run: quorumd restore --join", rec.Cluster)
	}
	return nil
}

// isReplaced reports whether the group's tag, or the fence of any node that responds, shows that another cluster follows this one.
func (r *Restore) isReplaced(cluster model.ClusterID) bool {
	if !r.onStatic() {
		return r.group.ClusterTag != "" && r.group.ClusterTag != cluster.String()
	}
	all := r.group.Fence()
	for _, report := range r.nodeList.reports {
		all = all.Replacing(report.Fence.Replaced...)
	}
	return all.HasReplaced(cluster)
}

// Unasked returns the nodes that can have restored the data without this node seeing it. On AWS, the group's tag shows that.
func (r *Restore) Unasked() (nodes []model.InstanceID) {
	if !r.onStatic() {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(r.nodeList.nodes)) {
		if _, responds := r.nodeList.reports[id]; !responds && id != r.self.Instance {
			nodes = append(nodes, id)
		}
	}
	return nodes
}

// Resumed is what [Restore.Resume] has seen.
type Resumed struct {
	// WasRunning reports whether the agent already ran. Serves reports whether the member serves clients now.
	WasRunning, Serves bool
}

// startsWithin is more than an agent needs to start its member.
const startsWithin = time.Minute

// Resume undoes [Restore.Pause]. It leaves the start of etcd to the agent, and waits for it.
func (r *Restore) Resume(ctx context.Context, report func(string)) (seen Resumed, err error) {
	agent, err := r.conn.State(ctx, units.AgentUnit)
	if err != nil {
		return seen, err
	}
	seen.WasRunning = !agent.Stopped()
	if err := r.startAgent(ctx, report); err != nil {
		return seen, err
	}
	report("waiting until etcd runs")
	ctx, cancel := context.WithTimeout(ctx, startsWithin)
	defer cancel()
	for runs := false; !runs; runs, _ = datadir.InUse(r.Job.Dirs.Data) { // after an error, runs is false
		if !sleep.For(ctx, 200*time.Millisecond) {
			return seen, errors.New("the agent runs again, but has not started etcd; to see why, run: quorumd status")
		}
	}
	seen.Serves, err = r.servesSoon(ctx)
	return seen, err
}

// servesSoon reports whether this node's member serves within the time of an election.
func (r *Restore) servesSoon(ctx context.Context) (bool, error) {
	client, err := r.client()
	if err != nil {
		return false, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, electionTime)
	defer cancel()
	for sleep.For(ctx, 200*time.Millisecond) {
		if h, err := client.Probe(ctx, r.self.ClientURL); err == nil && h.Serves {
			return true, nil
		}
	}
	return false, nil
}

// startAgent starts the agent, and lets it start at boot again.
func (r *Restore) startAgent(ctx context.Context, report func(string)) error {
	report("starting " + units.AgentUnit)
	if err := r.conn.Enable(ctx, units.AgentUnit); err != nil { // start it anyway, so that etcd comes back
		report(fmt.Sprintf("warning: the agent may not start at boot (%v); to change that, run: %s", err, shell.Command("systemctl enable", units.AgentUnit)))
	}
	return r.start(ctx, units.AgentUnit)
}

func (r *Restore) start(ctx context.Context, unit string) error {
	if err := r.conn.ResetFailed(ctx, unit); err != nil {
		return err
	}
	return r.conn.Start(ctx, unit)
}
