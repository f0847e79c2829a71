package daemon

import (
	"context"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/lifecycle"
)

// The CA's parameter outlives a group, so it is evidence of an earlier cluster. But the nodes create the CA before they
// agree on a cluster, and that attempt can fail. This file keeps such a CA from blocking the next attempt: a node marks
// the CA as unused before it creates it, and takes that back before it first starts etcd.

// markCAUnused is called before this node creates the CA. If it fails, the CA counts as used.
func (n *node) markCAUnused(ctx context.Context, aws *lifecycle.Client, g model.Group) {
	mayServe := func(i model.GroupInstance) bool { return !i.State.Pending() && !i.State.Terminating() }
	if g.ClusterTag != "" || n.hasMember() || slices.ContainsFunc(g.Instances, mayServe) {
		return // a cluster that runs can get its first CA, too
	}
	if err := aws.CAState(n.cfg.Certificates.CAState()).MarkUnused(ctx, time.Now()); err != nil {
		n.log.Info("cannot mark the new CA as unused", "error", err)
	}
}

// caAsWitness returns the value of [model.Self.CACreated] for a CA that an agent has created at this time. It also
// prepares markCAUsed. A member waits for neither step, so that it restarts and recovers without SSM.
func (n *node) caAsWitness(ctx context.Context, aws *lifecycle.Client, rec model.Record, created time.Time) (time.Time, error) {
	if created.IsZero() || n.cfg.Worker() {
		return created, nil
	}
	state := aws.CAState(n.cfg.Certificates.CAState())
	if isFounding := rec.Proposal != nil && !rec.EtcdStarted; rec.Member != 0 && !isFounding {
		go func() { // a command can have started this member, as after a restore
			if err := state.MarkUsed(ctx); err != nil {
				n.log.Info("cannot check that the CA counts as used", "error", err)
			}
		}()
		return created, nil
	}
	n.caState.Store(state)
	isUnused, err := await(ctx, n, needCertificates, func(ctx context.Context) (bool, error) { return state.IsUnused(ctx, created) })
	if isUnused {
		return time.Time{}, err
	}
	return created, err
}

// markCAUsed must succeed before etcd starts.
func (n *node) markCAUsed(ctx context.Context) error {
	if state := n.caState.Load(); state != nil {
		if err := state.MarkUsed(ctx); err != nil {
			return err
		}
		n.caState.Store(nil)
	}
	return nil
}
