package cachange

import "context"

// Inherit lets a new node accept the ancestors of the CA that its cluster still accepts, so that a replaced node locks
// no client out. It must run only before etcd's first start. The first agent that presents the CA's certificate decides.
func (o *Observer) Inherit(ctx context.Context) error {
	change := o.Issuer.Change()
	if len(change.Ancestors) == 0 || change.CA == nil {
		return nil
	}
	for _, n := range o.Nodes() {
		if n.AgentURL == "" || n.Member == 0 { // another new node has not inherited yet
			continue
		}
		if h, err := o.handshake(ctx, port{set: o.Peer, url: n.AgentURL}); err == nil && h.Complete && isServerOf(change.CA, h.Chain[0]) {
			return o.Issuer.AcceptAncestors(h.Names)
		}
	}
	return nil
}
