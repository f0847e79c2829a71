package daemon

import (
	"context"
	"slices"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/model"
)

// IsRemoved reports whether this node's cluster responds, and has no member of this node. It changes nothing, and
// needs no agent.
func IsRemoved(ctx context.Context, cfg config.Config) (removed bool, err error) {
	err = visitNode(ctx, cfg, func(v visit) error {
		urls, err := v.memberURLs(ctx)
		if err != nil {
			return err
		}
		v.client.SetEndpoints(urls)
		ctx, cancel := context.WithTimeout(ctx, servesWithin)
		defer cancel()
		list, err := v.client.Members(ctx)
		removed = err == nil && lacksNode(list, v.saved, v.self)
		return err
	})
	return removed, err
}

func lacksNode(list model.MemberList, saved model.Record, self model.Self) bool {
	isOwn := func(m model.Member) bool {
		return m.ID == saved.Member || list.Instance(m) == self.Instance || slices.Contains(m.PeerURLs, self.PeerURL)
	}
	return (saved.Cluster == 0 || saved.Cluster == list.Cluster) && !slices.ContainsFunc(list.Members, isOwn)
}
