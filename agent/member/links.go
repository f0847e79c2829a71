package member

import (
	"context"

	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/model"
)

// LinkReader checks the connections between this node's member and the other members.
type LinkReader struct {
	Client     *etcd.Client
	MetricsURL string
}

// Links implements [agent.LinkReader].
func (r LinkReader) Links(ctx context.Context, clientURL string) (model.Links, error) {
	return r.Client.Links(ctx, etcd.Ports{Client: clientURL, Metrics: r.MetricsURL})
}
