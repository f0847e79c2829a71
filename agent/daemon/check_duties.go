package daemon

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/agent/model"
)

// HoldsLock asks etcd whether this node holds the lock. It returns an error if that is unknown. It changes nothing,
// and needs no agent.
func HoldsLock(ctx context.Context, cfg config.Config) (holds bool, err error) {
	err = visitNode(ctx, cfg, func(v visit) (err error) {
		holds, err = v.holdsLock(ctx)
		return err
	})
	return holds, err
}

func (v visit) holdsLock(ctx context.Context) (bool, error) {
	if v.cluster == unnamedCluster {
		return false, errors.New("the cluster's name is unknown")
	}
	urls, err := v.memberURLs(ctx)
	if err != nil {
		return false, err
	}
	v.client.SetEndpoints(urls)
	for end := time.Now().Add(servesWithin); ; {
		lock, err := v.client.Lock(ctx)
		if err == nil || time.Now().After(end) || !sleep.For(ctx, askAgain) {
			return v.isHolderOf(lock), err
		}
	}
}

func (v visit) memberURLs(ctx context.Context) ([]string, error) {
	switch cfg := v.node.cfg; {
	case len(cfg.Etcd.Endpoints) > 0:
		return cfg.Etcd.Endpoints, nil
	case cfg.Worker():
		return memberFinder(cfg.Etcd, v.AWS)(ctx)
	case slices.Contains(v.saved.Endpoints, v.self.ClientURL):
		return v.saved.Endpoints, nil
	}
	return append([]string{v.self.ClientURL}, v.saved.Endpoints...), nil
}

func (v visit) isHolderOf(lock model.Lock) bool {
	return slices.ContainsFunc(lock.Holders, func(h model.Holder) bool { return h.Instance == v.self.Instance })
}

// PendingChanges names the differences between this node's etcd and its next start. It changes nothing, and needs
// no agent.
func PendingChanges(ctx context.Context, cfg config.Config) (pending []string, err error) {
	if cfg.Worker() || cfg.Etcd.HasOwner() {
		return nil, nil
	}
	err = visitNode(ctx, cfg, func(v visit) error {
		change, err := v.node.newChanges(v.parts).Observe(ctx, model.Health{}, time.Time{})
		pending = change.Pending
		return err
	})
	return pending, err
}
