package assemble

import (
	"context"

	"github.com/quorumd/quorumd/agent/control"
	"github.com/quorumd/quorumd/agent/model"
)

// requestRestarts implements [control.RequestRestarts].
func (n *node) requestRestarts(ctx context.Context, all bool) (control.Restarts, error) {
	if n.cfg.Etcd.HasOwner() {
		return control.Restarts{}, control.Refusal{Reason: model.EtcdHasOwner, Text: model.OwnerRefusal}
	}
	client := n.etcd.Load()
	if client == nil {
		return control.Restarts{}, errTooEarly
	}
	ids, joined, err := client.RequestRestarts(ctx, all)
	return control.Restarts{Instances: ids, Joined: joined}, err
}
