package etcdproc

import (
	"net"
	"net/netip"
	"sync"
	"testing"

	"github.com/quorumd/quorumd/test/kit/ports"
)

// addrs contains the loopback addresses of one test. Concurrent tests have different addresses.
type addrs struct {
	net   *ports.Net
	ports []int // ports for clients, peers and metrics; all members use the same ports

	mu   sync.Mutex
	used int
}

var (
	allAddrs   = map[testing.TB]*addrs{}
	allAddrsMu sync.Mutex
)

// addrsOf returns the addresses of a test. The first call reserves a subnet for the test.
func addrsOf(tb testing.TB) *addrs {
	tb.Helper()
	allAddrsMu.Lock()
	defer allAddrsMu.Unlock()
	if a, ok := allAddrs[tb]; ok {
		return a
	}
	n, err := ports.Take()
	if err != nil {
		tb.Fatalf("etcdproc: %v", err)
	}
	tb.Cleanup(func() { // runs after the cleanup functions of the members, which were added later
		allAddrsMu.Lock()
		defer allAddrsMu.Unlock()
		delete(allAddrs, tb)
		_ = n.Return() // ignore the error, because the subnet is free when this process ends
	})
	a := &addrs{net: n}
	if a.ports, err = n.Ports(3); err != nil {
		tb.Fatalf("etcdproc: %v", err)
	}
	allAddrs[tb] = a
	return a
}

// certifiedMembers is how many members a test can have if it uses the default certificate of
// CA.Issue. This certificate contains only the addresses of the first ten members.
const certifiedMembers = 10

func (a *addrs) host(member int) netip.Addr { return a.net.Addr(byte(11 + member)) }

// next returns the address for the next member.
func (a *addrs) next() netip.Addr {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.used++
	return a.host(a.used - 1)
}

// IPs returns 127.0.0.1 and the addresses of the test's first ten members, in their order.
func IPs(tb testing.TB) []net.IP {
	tb.Helper()
	a := addrsOf(tb)
	ips := []net.IP{net.IPv4(127, 0, 0, 1)}
	for i := range certifiedMembers {
		ips = append(ips, a.host(i).AsSlice())
	}
	return ips
}
