package cachange

import (
	"context"
	"crypto/x509"
	"slices"

	"github.com/quorumd/quorumd/agent/tls/issuer"
)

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

// ancestorWarning describes an ancestor of the present CA that this node accepts, or returns "".
func ancestorWarning(change issuer.Change) string {
	i := slices.IndexFunc(change.Ancestors, func(c *x509.Certificate) bool { return slices.Contains(change.Accepted, c) })
	if i < 0 {
		return ""
	}
	return "each certificate of " + change.Ancestors[i].Subject.String() + " has access, although that CA has only signed the cluster's; to end that, read: quorumd docs certificates"
}
