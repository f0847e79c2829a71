package static

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/model"
)

// Node is one entry of the list.
type Node struct {
	Name    model.InstanceID `json:"name"`
	Address netip.Addr       `json:"address"`
}

// String returns the entry in the form of the key platform.nodes.
func (n Node) String() string { return string(n.Name) + "=" + n.Address.String() }

// list has the nodes that should have members, sorted by name.
type list []Node

// parseList reads the entries of the key platform.nodes.
func parseList(entries []string) (list, error) {
	var l list
	for _, e := range entries {
		name, address, _ := strings.Cut(e, "=")
		ip, err := netip.ParseAddr(address)
		if err != nil {
			return nil, fmt.Errorf("invalid node %q: %w", e, err)
		}
		l = append(l, Node{model.InstanceID(name), ip})
	}
	return l.sorted()
}

// sorted returns the list in its order, or an error if a name is invalid, or if two entries have
// the same name or address.
func (l list) sorted() (list, error) {
	l = slices.SortedFunc(slices.Values(l), func(a, b Node) int { return cmp.Compare(a.Name, b.Name) })
	for i, n := range l {
		if !n.Name.ValidName() || n.Name.Valid() || !n.Address.IsValid() {
			return nil, fmt.Errorf("%q is not valid for a node", n)
		}
		for _, earlier := range l[:i] {
			if earlier.Name == n.Name || earlier.Address == n.Address {
				return nil, fmt.Errorf("%s and %s are the same node: list each node once", earlier, n)
			}
		}
	}
	return l, nil
}

func (l list) String() string {
	entries := make([]string, len(l))
	for i, n := range l {
		entries[i] = n.String()
	}
	return strings.Join(entries, ", ")
}

// hash identifies the list. Agents of different releases compare it, so it must never change.
func (l list) hash() string {
	sum := sha256.Sum256([]byte(l.String()))
	return fmt.Sprintf("%x", sum[:8])
}

// self returns this machine's entry. The parameter name is the configured name, or empty. Even a
// named entry must have an address of this machine. Otherwise a copied configuration would give two
// machines one name, and so one slot of the lock.
func (l list) self(name model.InstanceID, isLocal func(netip.Addr) bool) (Node, error) {
	named := slices.DeleteFunc(slices.Clone(l), func(n Node) bool { return name != "" && n.Name != name })
	local := slices.DeleteFunc(slices.Clone(named), func(n Node) bool { return !isLocal(n.Address) })
	switch {
	case len(local) == 1:
		return local[0], nil
	case len(local) > 1:
		return Node{}, fmt.Errorf("this machine has the addresses of several nodes (%s): correct the list, or set platform.self", local)
	case name == "":
		return Node{}, fmt.Errorf("the list lacks this node, because this machine has none of its addresses (%s): add this node to the list on all nodes", l)
	case len(named) == 0:
		return Node{}, fmt.Errorf("the list (%s) lacks this node, %s: correct the list or platform.self", l, name)
	}
	return Node{}, fmt.Errorf("platform.self is %s, but this machine does not have the address %s: correct the list or platform.self", name, named[0].Address)
}

// IsLocal reports whether this machine has an address. It cannot list the interfaces, because the
// agent's sandbox has no netlink. It connects a UDP socket instead, which sends nothing.
//
// A successful bind is no proof, because machines with a floating address often set
// ip_nonlocal_bind. With IPv4, the connect then still fails. With IPv6, Linux chooses the
// destination as the source only if the address is local.
func IsLocal(ip netip.Addr) bool {
	var from *net.UDPAddr
	if ip.Is4() {
		from = net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, 0))
	}
	source, err := sourceFor(from, ip)
	return err == nil && source == ip
}

// sourceFor returns the address from which this machine would send to another one. The parameter
// from can be nil.
func sourceFor(from *net.UDPAddr, to netip.Addr) (netip.Addr, error) {
	const discardPort = 9
	conn, err := net.DialUDP("udp", from, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, discardPort)))
	if err != nil {
		return netip.Addr{}, err
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap(), nil
}
