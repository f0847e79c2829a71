package etcdunit

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/host/static"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/tls/issuer"
	"github.com/quorumd/quorumd/units"
	"github.com/quorumd/quorumd/units/launch"
)

// This file finds the URLs of this node's member. They come from the node's entry and quorumd.yaml,
// unless the member keeps those of etcd's own unit.

// lookupTimeout limits the lookup of one host name in etcd's unit.
const lookupTimeout = 3 * time.Second

// NewUnit returns the unit of a node, and adds the URLs of its member to self. If systemd does not
// respond, the URLs come only from the configuration, and [Unit.JoinObstacles] reports a difference.
func NewUnit(ctx context.Context, conn *units.Conn, cfg config.Config, node static.Node, self model.Self, log *slog.Logger) *Unit {
	u := &Unit{Conn: conn, DropIns: units.Dirs{System: cfg.Systemd.SystemDir, Runtime: cfg.Systemd.RuntimeDir}, Config: cfg.Etcd,
		Self: self, Address: node.Address.String(), Store: record.Store{Dir: cfg.StateDir}, Log: log,
		node: node, listed: cfg.Platform.Static(), addresses: systemAddresses{net.DefaultResolver.LookupNetIP, static.IsLocal}}
	u.crashes.load(u.Store.LoadCrashes(), self.Boot)
	if cfg.Certificates.CA != "" {
		u.PeerName, u.gatewayFile = issuer.PeerName, cfg.Certificates.GatewayFile()
	}
	ctx, cancel := context.WithTimeout(ctx, SystemdTimeout+lookupTimeout)
	defer cancel()
	s, _ := u.withoutDropIns(ctx) // after an error, the unit has no settings
	u.locate(ctx, launch.Read(s))
	return u
}

// systemAddresses resolves host names, and reports whether this machine has an address.
type systemAddresses struct {
	lookup  func(ctx context.Context, network, host string) ([]netip.Addr, error)
	isLocal func(netip.Addr) bool
}

// locate sets the member's URLs, and where this machine reaches them. The parameter own has the
// settings of the unit without quorumd's.
func (u *Unit) locate(ctx context.Context, own *launch.Etcd) {
	c, n := u.Config, u.node
	u.routes = Routes{}
	u.routes.add(n.Host, n.Address)
	u.routes.add(n.ClientHost(), n.ClientAddress)
	u.Self.ClientURL = c.ClientURL(n.ClientHost())
	u.Ports = etcd.Ports{Peer: c.PeerURL(n.Host), Metrics: u.metricsURL()}
	if c.HasOwner() { // kubeadm offers the metrics only on loopback
		u.Ports.Metrics = "http://" + net.JoinHostPort("localhost", strconv.Itoa(c.MetricsPort))
		u.routes.add("localhost", n.Address, netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback())
	}
	u.Self.OwnSettings = u.keepsOwnSettings(ctx, own)
	peers := u.peerURLs(own, u.Self.OwnSettings)
	u.Self.PeerURL, u.Self.OtherPeerURLs = peers[0], strings.Join(peers[1:], ",")
	if u.Self.OwnSettings {
		u.Ports.Peer = u.firstHere(ctx, peers, u.Ports.Peer)
		u.Ports.Metrics = u.firstHere(ctx, urlsOf(own, "listen-metrics-urls", "http://"), u.Ports.Metrics)
		u.Self.ClientURL = u.ownClientURL(ctx, own)
	} else if carried := u.carried(); carried[listenMetrics] != "" {
		u.Ports.Metrics = u.firstHere(ctx, urlsOf(withVariables(carried), "listen-metrics-urls", "http://"), u.Ports.Metrics)
	}
	u.Ports.Client = u.Self.ClientURL
}

// Node returns the node for which [NewUnit] has found the URLs.
func (u *Unit) Node() static.Node { return u.node }

// AdvertisedPeerURLs returns the peer URLs in etcd's unit, or none if the unit cannot be read.
func (u *Unit) AdvertisedPeerURLs(ctx context.Context) []string {
	next, err := u.NextStart(ctx)
	if err != nil {
		return nil
	}
	return strings.Split(next.Option("initial-advertise-peer-urls").Text, ",")
}

func (u *Unit) metricsURL() string {
	return "http://" + net.JoinHostPort(u.Address, strconv.Itoa(u.Config.MetricsPort))
}

// keepsOwnSettings reports whether a new member gets the name, the URLs and the TLS settings of the
// unit. That needs a peer URL in the unit. An instance must also have been adopted, because its image
// can have the settings of any machine. A listed machine can be the replacement of an adopted one, but
// its settings must not turn off the TLS of quorumd.yaml. A member to which the agent has given all its
// settings keeps them, because the unit's could lack client-cert-auth, for example.
func (u *Unit) keepsOwnSettings(ctx context.Context, own *launch.Etcd) bool {
	peer := own.Option("initial-advertise-peer-urls")
	if !peer.IsSet() || peer.Generated || u.isOnlyForThisMachine(hostOf(peer.Text)) || u.hasSetPeerURL() {
		return false
	}
	dropsTLS := u.Config.PeerScheme() == "https" && !u.Config.AllowsPlainText() && !strings.HasPrefix(peer.Text, "https://")
	return u.Self.OwnSettings || u.listed && !dropsTLS || u.wasAdopted(ctx)
}

// hasSetPeerURL reports whether the agent's drop-in has a peer URL.
func (u *Unit) hasSetPeerURL() bool {
	written, _ := u.MemberSettings() // withoutDropIns reports an error
	return bytes.Contains(written, []byte("ETCD_INITIAL_ADVERTISE_PEER_URLS="))
}

// isOnlyForThisMachine reports whether other nodes cannot use a host, as with etcd's default.
func (u *Unit) isOnlyForThisMachine(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host != u.node.Host && (host == "localhost" || err == nil && (ip.IsLoopback() || ip.IsUnspecified()))
}

// wasAdopted reports whether this node has or had a member that ran before quorumd was installed.
func (u *Unit) wasAdopted(ctx context.Context) bool {
	rec, err := u.Store.Load()
	if err == nil && rec.Adopted && rec.Instance == u.Self.Instance || u.Store.WasAdopted(u.Self.Instance) {
		return true
	}
	if managed, err := u.isManaged(); managed || err != nil || rec.Member != 0 {
		return false
	}
	dirs, err := u.Dirs().Find(ctx)
	if err != nil {
		return false
	}
	data, err := datadir.Inspect(dirs)
	return err == nil && !data.Empty // the adoption is still to come
}

// peerURLs returns the peer URLs of a new member, in the order of etcd's member list.
func (u *Unit) peerURLs(own *launch.Etcd, keepsOwn bool) []string {
	if all := sortedURLs(own, "initial-advertise-peer-urls"); keepsOwn && len(all) > 0 {
		return all
	}
	return []string{u.Config.PeerURL(u.node.Host)}
}

// ownClientURL returns the URL at which the agent reaches its member. That is the configured one, unless
// the unit advertises only other ports or addresses of this machine.
func (u *Unit) ownClientURL(ctx context.Context, own *launch.Etcd) string {
	configured := u.Config.ClientURL(u.node.ClientHost())
	advertised := urlsOf(own, "advertise-client-urls", u.Config.ClientScheme()+"://")
	for _, raw := range advertised {
		at, _ := u.addressesHere(ctx, hostOf(raw)) // empty after an error
		if slices.Contains(at, u.node.ClientAddress) && strings.HasSuffix(raw, ":"+strconv.Itoa(u.Config.ClientPort)) {
			return configured
		}
	}
	return u.firstHere(ctx, advertised, configured)
}

// firstHere returns the first URL that leads to this machine, and saves its route. If there is none, it
// returns otherwise, because the agent must never take another machine's etcd for its own.
func (u *Unit) firstHere(ctx context.Context, urls []string, otherwise string) string {
	for _, raw := range urls {
		if at, _ := u.addressesHere(ctx, hostOf(raw)); len(at) > 0 {
			u.routes.add(hostOf(raw), at...)
			return raw
		}
	}
	return otherwise
}

// addressesHere returns the addresses of this machine at which other machines arrive if they use a host.
// Its error continues a sentence about the host. Both are nil if the host has only loopback addresses
// here, because Debian gives a machine's own name 127.0.1.1, while other machines get the right address.
func (u *Unit) addressesHere(ctx context.Context, host string) (here []netip.Addr, err error) {
	switch host {
	case u.node.Host:
		return []netip.Addr{u.node.Address}, nil
	case u.node.Client:
		return []netip.Addr{u.node.ClientAddress}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	all, err := u.addresses.lookup(ctx, "ip", host)
	if err != nil {
		return nil, static.NotResolved(err)
	}
	var elsewhere netip.Addr
	for _, a := range all {
		switch a = a.Unmap(); {
		case a.IsLoopback() || a.IsUnspecified():
		case u.addresses.isLocal(a):
			here = append(here, a)
		case a.String() == u.node.Host || a.String() == u.node.Client: // behind NAT
			here = append(here, u.routes[a.String()]...)
		default:
			elsewhere = a
		}
	}
	if len(here) == 0 && elsewhere.IsValid() {
		return nil, fmt.Errorf("leads to %s, which is not an address of this machine", elsewhere)
	}
	return here, nil
}

// urlsOf returns the valid URLs of one of etcd's options that begin with a prefix.
func urlsOf(etcd *launch.Etcd, option, prefix string) (valid []string) {
	for raw := range strings.SplitSeq(etcd.Option(option).Text, ",") {
		if raw = strings.TrimSpace(raw); model.IsPeerURL(raw) && strings.HasPrefix(raw, prefix) {
			valid = append(valid, raw)
		}
	}
	return valid
}

func sortedURLs(etcd *launch.Etcd, option string) []string {
	return slices.Sorted(slices.Values(urlsOf(etcd, option, "")))
}

// hostOf returns the canonical host of the first URL in a list, or "".
func hostOf(urls string) string {
	first, _, _ := strings.Cut(urls, ",")
	u, err := url.Parse(first)
	if err != nil {
		return ""
	}
	return model.CanonicalHost(u.Hostname())
}
