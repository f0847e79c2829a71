package daemon

import (
	"context"

	"github.com/quorumd/quorumd/agent/tls/issuer"
)

// beforeStart returns what must succeed before the agent starts etcd.
func (n *node) beforeStart(issued *issuer.Issuer) func(context.Context) error {
	return func(ctx context.Context) error {
		if o := n.ca.Load(); o != nil {
			if rec, err := n.store.Load(); err == nil && !rec.EtcdStarted {
				if err := o.Inherit(ctx); err != nil {
					return err
				}
			}
			o.Follow(ctx)
		}
		if err := n.refuseEndedCAs(issued); err != nil {
			return err
		}
		if err := n.markCAUsed(ctx); err != nil {
			return err
		}
		if b := n.backups.Load(); b != nil {
			return b.BeforeStart(ctx)
		}
		return nil
	}
}
