package know

import (
	"slices"

	"github.com/quorumd/quorumd/agent/model"
)

// Founding returns the new cluster that this node has proposed, or to which it has agreed. It returns
// false if there is none.
func (p *Pass) Founding() (model.Founding, bool) {
	f, ok := p.Record().Proposal.Founding()
	return f, ok && p.HasOwnFence()
}

// Founds is like Founding, but only if this node is the founder, and all other nodes have agreed.
func (p *Pass) Founds() (model.Founding, bool) {
	f, ok := p.Founding()
	rec := p.Record()
	return f, ok && rec.Proposal.Committed && rec.Cluster == f.Cluster()
}

// HasServed reports whether a member of a cluster responds, or another node has its data. A founder's
// record can be older than that, for example if the machine was reset to a snapshot.
func (p *Pass) HasServed(c model.ClusterID) bool {
	hasItsData := func(o model.Peer) bool { return o.HasData && o.DataCluster == c }
	return p.Serves(c) || slices.ContainsFunc(p.RecentPeers(), hasItsData)
}

// WithoutFence returns the listed nodes that are not known to have a cluster in their fence. It
// includes a node whose agent has another list.
func (p *Pass) WithoutFence(c model.ClusterID) (nodes []model.InstanceID) {
	g := p.View.Group
	for _, i := range g.Value.Instances {
		o := p.View.Peers[i.ID].Value
		has := g.Known() && g.Value.Fence().Cluster == c
		if i.ID != p.View.Self.Instance {
			has = p.AgentResponds(i.ID) && o.ListHash == g.Value.ListHash && o.Fence.Cluster == c
		}
		if !has {
			nodes = append(nodes, i.ID)
		}
	}
	return nodes
}
