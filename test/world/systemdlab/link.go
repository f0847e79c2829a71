//go:build linux

package systemdlab

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"
)

// Deaf drops every packet that this host receives from another host, until the returned function is
// called. The other host still receives the packets of this host.
func (n *Net) Deaf(to netip.Addr) (stop func() error, err error) {
	return n.drop("deaf", "input", "ip saddr "+to.String())
}

// CutPeers drops every packet between this host and the given addresses until the returned function
// is called. To separate two groups of hosts, call CutPeers on each host of one group with the
// addresses of the other group.
func (n *Net) CutPeers(peers ...netip.Addr) (stop func() error, err error) {
	var set []string
	for _, p := range peers {
		set = append(set, p.String())
	}
	all := "{ " + strings.Join(set, ", ") + " }"
	in, err := n.drop("cutin", "input", "ip saddr "+all)
	if err != nil {
		return nil, err
	}
	out, err := n.drop("cutout", "output", "ip daddr "+all)
	return func() error { return errors.Join(in(), out()) }, err
}

// ClosePort drops every packet that another host sends to a TCP port of this host, until the returned
// function is called.
func (n *Net) ClosePort(port uint16) (stop func() error, err error) {
	return n.drop("closed", "input", fmt.Sprintf(`iifname != "lo" tcp dport %d`, port))
}

// CloseBothWays is like ClosePort, but also drops the responses to this host's own connections to that port.
func (n *Net) CloseBothWays(port uint16) (stop func() error, err error) {
	return n.drop("closed", "input", fmt.Sprintf("iifname != \"lo\" tcp dport %d drop\n iifname != \"lo\" tcp sport %[1]d", port))
}

// AllowOnly is like ClosePort, for the new connections to all other ports.
func (n *Net) AllowOnly(port uint16) (stop func() error, err error) {
	return n.drop("closed", "input", fmt.Sprintf(`iifname != "lo" tcp dport != %d tcp flags & (syn | ack) == syn`, port))
}

// Lose drops a random share of the packets from other hosts, until the returned function is called.
func (n *Net) Lose(percent int) (stop func() error, err error) {
	return n.drop("lossy", "input", fmt.Sprintf(`iifname != "lo" numgen random mod 100 < %d`, percent))
}

// LoseLarge drops every packet from another host that has more bytes than a limit, as a link with a small MTU
// does, until the returned function is called.
func (n *Net) LoseLarge(limit int) (stop func() error, err error) {
	if err := n.splitBursts(); err != nil {
		return nil, err
	}
	return n.drop("small", "input", fmt.Sprintf(`iifname != "lo" meta length > %d`, limit))
}

// ThrottlePort drops the large packets from or to a port that exceed a rate, until the returned function is called.
func (n *Net) ThrottlePort(port uint16, bytesPerSecond int) (stop func() error, err error) {
	if err := n.splitBursts(); err != nil {
		return nil, err
	}
	excess := fmt.Sprintf("meta length > 1000 limit rate over %d bytes/second", bytesPerSecond)
	return n.drop("narrow", "input", fmt.Sprintf("iifname != \"lo\" tcp dport %d %s drop\n iifname != \"lo\" tcp sport %[1]d %s", port, excess))
}

// splitBursts makes each packet arrive by itself, as on a wire. A virtual link passes a burst on as one large packet.
func (n *Net) splitBursts() error {
	ctx, cancel := context.WithTimeout(context.Background(), netTimeout)
	defer cancel()
	_, err := run(ctx, "ip", "-n", n.lab.hub.namespace(), "link", "set", "dev", n.port, "gso_max_segs", "1")
	return err
}

// Throttle limits the bits per second that reach this host, until the returned function is called.
func (n *Net) Throttle(bits int) (stop func() error, err error) {
	tc := func(verb string, args ...string) error {
		ctx, cancel := context.WithTimeout(context.Background(), netTimeout)
		defer cancel()
		_, err := run(ctx, append([]string{"tc", "-n", n.lab.hub.namespace(), "qdisc", verb, "dev", n.port, "root"}, args...)...)
		return err
	}
	return func() error { return tc("del") }, tc("add", "tbf", "rate", fmt.Sprintf("%dbit", bits), "burst", "16k", "latency", "300ms")
}

// Translate sends this host's packets for a public IPv4 address to a private one, as a router with NAT would.
func (n *Net) Translate(public, private netip.Addr) error {
	return n.nft(fmt.Sprintf("table ip translate {\n chain out {\n type nat hook output priority -100;\n ip daddr %s dnat to %s\n }\n}", public, private))
}

// drop drops all packets that match, either incoming packets (hook "input") or outgoing packets
// (hook "output"). The rules end when the returned function is called or the namespace is deleted.
func (n *Net) drop(table, hook, match string) (stop func() error, err error) {
	err = n.nft(fmt.Sprintf("table inet %s {\n chain drops {\n type filter hook %s priority 0;\n %s drop\n }\n}", table, hook, match))
	return func() error {
		if _, gone := os.Stat(n.path()); gone != nil {
			return nil
		}
		return n.nft("delete table inet " + table)
	}, err
}

func (n *Net) nft(rules string) error {
	ctx, cancel := context.WithTimeout(context.Background(), netTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "ip", "netns", "exec", n.namespace(), "nft", "-f", "-")
	cmd.Stdin = strings.NewReader(rules)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("nft in %s: %w: %s", n.name, err, out)
	}
	return nil
}
