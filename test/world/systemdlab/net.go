//go:build linux

package systemdlab

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// Net is a network namespace that is connected to the lab's bridge. Every host has a Net. A Net
// without a host is for the test's own servers.
type Net struct {
	lab  *Lab
	name string // within the lab: "aws", "h1"
	addr netip.Addr
	port string // name of the network device that connects the bridge to this namespace
}

// These are the addresses of instance metadata on EC2. Each host has one of them on its own
// loopback device, so that each host can read different metadata.
var (
	metadataAddr  = netip.MustParseAddr("169.254.169.254")
	metadataAddr6 = netip.MustParseAddr("fd00:ec2::254")
)

// MetadataAddr returns the address at which the host expects its metadata. A host with an IPv6
// address has no IPv4 address except 127.0.0.1.
func (h *Host) MetadataAddr() netip.AddrPort {
	if h.addr.Is6() {
		return netip.AddrPortFrom(metadataAddr6, 80)
	}
	return netip.AddrPortFrom(metadataAddr, 80)
}

// Addr returns the address on the lab's network.
func (n *Net) Addr() netip.Addr { return n.addr }

// namespace returns the name that `ip netns` shows.
func (n *Net) namespace() string { return n.lab.id + "-" + n.name }

func (n *Net) path() string { return filepath.Join("/run/netns", n.namespace()) }

// netTimeout limits one change of the network, which normally takes milliseconds.
const netTimeout = 20 * time.Second

func (l *Lab) newHub() (*Net, error) {
	hub := &Net{lab: l, name: "lab", addr: hubAddr}
	ns := hub.namespace()
	return hub, ipAll(
		[]string{"netns", "add", ns},
		[]string{"-n", ns, "link", "set", "lo", "up"},
		[]string{"-n", ns, "link", "add", "br0", "type", "bridge"},
		addAddress(ns, "br0", hub.addr),
		addAddress(ns, "br0", hubAddr6),
		[]string{"-n", ns, "link", "set", "br0", "up"},
	)
}

// AddNet creates a namespace on the bridge. The name must be unique and have at most 12 characters.
func (l *Lab) AddNet(name string, addr netip.Addr) (*Net, error) {
	if len(name) == 0 || len(name) > 12 {
		return nil, fmt.Errorf("name %q: must have 1 to 12 characters", name)
	}
	if !Subnet.Contains(addr) && !Subnet6.Contains(addr) {
		return nil, fmt.Errorf("address %s is neither in %s nor in %s", addr, Subnet, Subnet6)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return nil, errors.New("the lab is closed")
	}
	for _, other := range l.nets {
		if other.name == name || other.addr == addr {
			return nil, fmt.Errorf("add %s at %s: the name or the address is in use by %s at %s", name, addr, other.name, other.addr)
		}
	}
	n := &Net{lab: l, name: name, addr: addr, port: "v-" + name}
	ns, hub := n.namespace(), l.hub.namespace()
	l.nets[name] = n
	return n, ipAll(
		[]string{"netns", "add", ns},
		[]string{"-n", ns, "link", "set", "lo", "up"},
		[]string{"-n", hub, "link", "add", n.port, "type", "veth", "peer", "name", "eth0", "netns", ns},
		[]string{"-n", hub, "link", "set", n.port, "master", "br0", "up"},
		addAddress(ns, "eth0", addr),
		[]string{"-n", ns, "link", "set", "eth0", "up"},
	)
}

// LinkDown cuts the link in both directions, without closing connections.
func (n *Net) LinkDown() error { return n.setLink("down") }

// LinkUp restores the link.
func (n *Net) LinkUp() error { return n.setLink("up") }

func (n *Net) setLink(state string) error {
	return ipAll([]string{"-n", n.lab.hub.namespace(), "link", "set", n.port, state})
}

// addAddress returns the arguments of ip that give a device an address of the lab's network.
func addAddress(ns, device string, a netip.Addr) []string {
	subnet, more := Subnet, []string(nil)
	if a.Is6() {
		// With nodad, the address works at once. Otherwise the kernel first waits a second, to
		// check that no other machine uses the address.
		subnet, more = Subnet6, []string{"nodad"}
	}
	return append([]string{"-n", ns, "addr", "add", netip.PrefixFrom(a, subnet.Bits()).String(), "dev", device}, more...)
}

func ipAll(steps ...[]string) error {
	ctx, cancel := context.WithTimeout(context.Background(), netTimeout)
	defer cancel()
	for _, step := range steps {
		if _, err := run(ctx, append([]string{"ip"}, step...)...); err != nil {
			return err
		}
	}
	return nil
}

// Place is where [Lab.Listen] can listen: a *Net or a *Host.
type Place interface{ net() *Net }

func (n *Net) net() *Net { return n }

// Listen returns a TCP listener inside a namespace of the lab, for a server in this process. addr
// must be "ip:port" with a literal address. The listener is closed with the lab.
func (l *Lab) Listen(where Place, addr string) (net.Listener, error) {
	ln, err := inNamespace(where.net().path(), func() (net.Listener, error) {
		return net.Listen("tcp", addr)
	})
	if err != nil {
		return nil, err
	}
	if err := l.closeLater(ln); err != nil {
		return nil, err
	}
	return ln, nil
}

// ListenUDP is like Listen, for UDP.
func (l *Lab) ListenUDP(where Place, addr netip.AddrPort) (*net.UDPConn, error) {
	conn, err := inNamespace(where.net().path(), func() (*net.UDPConn, error) {
		return net.ListenUDP("udp", net.UDPAddrFromAddrPort(addr))
	})
	if err != nil {
		return nil, err
	}
	if err := l.closeLater(conn); err != nil {
		return nil, err
	}
	return conn, nil
}

// Dial connects from the bridge's namespace into the lab, like a client in the same network. An
// http.Transport can use Dial as its DialContext. addr must be a literal address.
func (l *Lab) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	return l.DialFrom(ctx, l.hub, network, addr)
}

// DialFrom is like Dial, from another namespace of the lab.
func (l *Lab) DialFrom(ctx context.Context, where Place, network, addr string) (net.Conn, error) {
	return inNamespace(where.net().path(), func() (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, network, addr)
	})
}

// DialGRPC is Dial for grpc.WithContextDialer.
func (l *Lab) DialGRPC(ctx context.Context, addr string) (net.Conn, error) {
	return l.Dial(ctx, "tcp", addr)
}

// Command returns a command that runs a program of this machine in the bridge's namespace. The program
// reaches only the lab's network.
func (l *Lab) Command(ctx context.Context, argv ...string) *exec.Cmd {
	return exec.CommandContext(ctx, "nsenter", append([]string{"--net=" + l.hub.path(), "--"}, argv...)...)
}

// inNamespace calls f on a new thread in a network namespace. A socket stays in the namespace in
// which it was created, so the caller can use f's result anywhere. f must not resolve host names,
// because a resolver can use threads outside of the namespace.
func inNamespace[T any](path string, f func() (T, error)) (T, error) {
	type result struct {
		v   T
		err error
	}
	done := make(chan result, 1)
	go func() {
		var r result
		defer func() { done <- r }()
		runtime.LockOSThread()
		ns, err := os.Open(path)
		if err != nil {
			r.err = err
			return
		}
		defer ns.Close()
		if err := unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET); err != nil {
			r.err = fmt.Errorf("enter namespace %s: %w", path, err)
			return
		}
		r.v, r.err = f()
	}()
	r := <-done
	return r.v, r.err
}

// Lab returns the lab to which this network namespace belongs.
func (n *Net) Lab() *Lab { return n.lab }
