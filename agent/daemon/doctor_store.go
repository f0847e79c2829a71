package daemon

import (
	"context"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

const (
	// tryStoreWithin leaves time for the other checks, and for some retries of the SDK.
	tryStoreWithin = 20 * time.Second
	// noCluster has no backups, so its list is short however large the store is.
	noCluster model.ClusterID = 1
)

// tryStore returns why this node cannot use the backup store, or nil. Only one agent writes to a shared store, so
// nothing else shows a fault of another node before that node must take over.
func (n *node) tryStore(ctx context.Context, p parts, own model.ClusterID) error {
	if n.cfg.Backup.URL == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, tryStoreWithin)
	defer cancel()
	store, err := n.openStore(ctx, p)
	if err != nil {
		return err
	}
	if _, err := store.List(ctx, noCluster, 1); err != nil {
		return err
	}
	return store.TryEmergencyWrites(ctx, own)
}
