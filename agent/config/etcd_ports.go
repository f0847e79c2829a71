package config

import (
	"net"
	"net/netip"
	"net/url"
	"strings"
)

// EtcdListenOptions returns the options with which etcd opens ports.
func EtcdListenOptions() []string {
	return []string{"listen-client-urls", "listen-client-http-urls", "listen-peer-urls", "listen-metrics-urls"}
}

// Port is a TCP address on which the agent listens, and the key that sets it.
type Port struct{ Key, Address string }

// Ports returns the agent's TCP addresses. The first one is that for other agents.
func (l Listen) Ports() []Port {
	all := []Port{{"listen.agents", l.Agents}, {"listen.metrics", l.Metrics}}
	if l.FleetLock != "" {
		all = append(all, Port{"listen.fleetlock", l.FleetLock})
	}
	return all
}

// Blocks returns the first URL at which etcd could not listen while the agent has this port, or "". Each
// list is the value of one of the [EtcdListenOptions].
func (p Port) Blocks(lists []string) string {
	host, _, _ := net.SplitHostPort(p.Address) // an invalid address has no port either
	for raw := range strings.SplitSeq(strings.Join(lists, ","), ",") {
		u, err := url.Parse(strings.TrimSpace(raw))
		if err != nil || u.Scheme != "http" && u.Scheme != "https" {
			continue
		}
		if port := portOf(u.Host); port != 0 && port == portOf(p.Address) && mayOverlap(host, u.Hostname()) {
			return u.Scheme + "://" + u.Host
		}
	}
	return ""
}

// mayOverlap reports whether two hosts of listeners can have an address in common.
func mayOverlap(a, b string) bool {
	var ips []netip.Addr
	for _, host := range []string{a, b} {
		ip, err := netip.ParseAddr(strings.Replace(host, "localhost", "127.0.0.1", 1))
		if err != nil || ip.IsUnspecified() {
			return true
		}
		ips = append(ips, ip.Unmap())
	}
	return ips[0] == ips[1]
}

// Remedy says how an operator gives the agent another port.
func (p Port) Remedy() string {
	if p.Key == "listen.agents" { // each agent expects the others on its own port
		return "set " + p.Key + " in quorumd.yaml to a free port, the same on all nodes"
	}
	return "set " + p.Key + " in quorumd.yaml to a free port"
}
