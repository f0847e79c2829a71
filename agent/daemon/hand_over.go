package daemon

import (
	"context"
	"errors"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/member/etcdchange"
)

// ErrNotAdopted means that the node has no member that it could hand over.
var ErrNotAdopted = errors.New("the agent has adopted no member here; to see why, run: quorumd status")

// PlanHandOver describes what [HandOver] does. It returns no lines if the agent already owns the member's settings.
func PlanHandOver(ctx context.Context, cfg config.Config) (lines []string, err error) {
	err = visitNode(ctx, cfg, func(v visit) error {
		if v.unit.OwnsSettings() {
			return nil
		}
		plan, err := v.planHandOver(ctx, v.node.newChanges(v.parts))
		lines = plan.Lines
		return err
	})
	return lines, err
}

func (v visit) planHandOver(ctx context.Context, changes *etcdchange.Changes) (none etcdchange.HandOver, _ error) {
	if v.saved.Member == 0 || v.saved.Instance != v.self.Instance || v.node.store.AllowedDirs().Data == "" {
		return none, ErrNotAdopted
	}
	switch id, err := servingMember(ctx, v.client, v.self.ClientURL); {
	case err != nil:
		return none, err
	case id != v.saved.Member:
		return none, errors.New("etcd runs as another member than the agent has saved; to see why, run: quorumd status")
	}
	switch holds, err := v.holdsLock(ctx); {
	case err != nil:
		return none, err
	case holds:
		return none, errors.New("the agent holds the lock; to see why, run: quorumd lock status")
	}
	return changes.PlanHandOver(ctx)
}

// HandOver gives the settings of this node's member to the agent, which must not run. It does not restart etcd,
// and completes a hand-over that was interrupted.
func HandOver(ctx context.Context, cfg config.Config) error {
	lock, err := record.Store{Dir: cfg.StateDir}.Lock()
	if err != nil {
		return err
	}
	defer lock.Close() // ignore the error, because the end of the process releases the lock, too
	return visitNode(ctx, cfg, func(v visit) error {
		if !v.unit.OwnsSettings() {
			changes := v.node.newChanges(v.parts)
			plan, err := v.planHandOver(ctx, changes)
			if err != nil {
				return err
			}
			if err := changes.HandOver(plan); err != nil {
				return err
			}
		}
		if err := v.conn.Reload(ctx); err != nil {
			return err
		}
		v.saved.Adopted = false
		return v.node.store.Save(v.saved)
	})
}
