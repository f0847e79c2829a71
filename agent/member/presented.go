package member

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/tls/certs"
)

// etcd logs each handshake without a client certificate that it accepts, so the agent reads a
// certificate often only while an operator must replace it.
const (
	presentedEvery  = time.Hour
	expiringEvery   = time.Minute
	presentedWithin = 2 * time.Second
)

// Presented reads the certificates that this node's etcd presents. The unit of an adopted member can
// name files that the configuration does not have. Presented is not safe for concurrent use.
type Presented struct {
	Sets CertSets
	// Address is this node's address, and IsLocal reports whether this machine has an address.
	Address string
	IsLocal func(netip.Addr) bool

	client, peer presentedPort
}

// presentedPort is the last certificate that a port has presented.
type presentedPort struct {
	url   string
	read  time.Time
	state model.Certificate
	// configured reports whether a file of the configuration had this certificate. That file is watched
	// already, and the agent possibly renews it.
	configured bool
}

// PresentedCertificates implements [loop.Probes].
func (p *Presented) PresentedCertificates(ctx context.Context, now time.Time, clientURL, peerURL string) (out []model.Certificate) {
	for _, port := range []struct {
		last         *presentedPort
		set          *certs.Set
		url, setting string
	}{{&p.client, p.Sets.Client, clientURL, "ETCD_CERT_FILE"}, {&p.peer, p.Sets.Peer, peerURL, "ETCD_PEER_CERT_FILE"}} {
		last := port.last
		if last.url != port.url {
			*last = presentedPort{url: port.url}
		}
		if last.isDue(now) {
			p.read(ctx, now, port.set, last)
		}
		if c := last.state; !c.NotAfter.IsZero() && !last.configured {
			c.Setting = port.setting
			out = append(out, c)
		}
	}
	return out
}

// Until reads the certificates at these URLs now, and returns when the first one expires. That is zero without TLS.
func (p *Presented) Until(ctx context.Context, clientURL, peerURL string) (first time.Time, err error) {
	for i, set := range []*certs.Set{p.Sets.Client, p.Sets.Peer} {
		port := presentedPort{url: []string{clientURL, peerURL}[i]}
		switch p.read(ctx, time.Now(), set, &port); {
		case !strings.HasPrefix(port.url, "https://"):
		case port.state.NotAfter.IsZero():
			return time.Time{}, fmt.Errorf("etcd presents no certificate at %s", port.url)
		case first.IsZero() || port.state.NotAfter.Before(first):
			first = port.state.NotAfter
		}
	}
	return first, nil
}

func (c presentedPort) isDue(now time.Time) bool {
	every := presentedEvery
	if !c.configured && c.state.IsDue(now, model.ExpiresSoon) {
		every = expiringEvery
	}
	return now.Sub(c.read).Abs() >= every
}

// read keeps the last certificate if the port does not respond, because etcd presents it again after a restart.
func (p *Presented) read(ctx context.Context, now time.Time, set *certs.Set, port *presentedPort) {
	u, err := url.Parse(port.url)
	if err != nil || u.Scheme != "https" {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, presentedWithin)
	defer cancel()
	before := p.Sets.Certificates() // the agent can renew a file during the handshake
	for _, address := range p.ownAddresses(ctx, u.Hostname()) {
		if chain, err := set.Presented(ctx, net.JoinHostPort(address, u.Port()), u.Hostname()); err == nil {
			state := certs.StateOf(port.url, "", chain, nil)
			same := func(c model.Certificate) bool { return c.NotAfter.Equal(state.NotAfter) }
			port.read, port.state, port.configured = now, state, slices.ContainsFunc(append(before, p.Sets.Certificates()...), same)
			return
		}
	}
}

// ownAddresses returns the addresses of a host that this machine has, and then the node's address. The
// URL of a member can lead to another machine, which has another certificate.
func (p *Presented) ownAddresses(ctx context.Context, host string) (own []string) {
	ctx, cancel := context.WithTimeout(ctx, presentedWithin/2)
	defer cancel()
	found, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host) // after an error, the node's address remains
	for _, a := range found {
		if a = a.Unmap(); p.IsLocal(a) && a.String() != p.Address {
			own = append(own, a.String())
		}
	}
	return append(own, p.Address)
}
