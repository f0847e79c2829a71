//go:build unix

package ports

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
)

// Net is a reserved subnet 127.x.y.0/24 of the loopback device. Other tests use other subnets, even
// in other processes. So a free port stays free until the test listens on it.
type Net struct {
	x, y byte
	held net.Listener
}

// reservedHost and reservedPort are the address of the listener that reserves a Net.
const (
	reservedHost = 254
	reservedPort = 19999
)

// Take reserves a free Net. The caller must call Return.
func Take() (*Net, error) {
	var last error
	for range 100 {
		// Do not use 127.0.0.0/16, because other programs often listen there.
		n := &Net{x: byte(1 + rand.N(250)), y: byte(rand.N(250))}
		var err error
		if n.held, err = net.Listen("tcp", netip.AddrPortFrom(n.Addr(reservedHost), reservedPort).String()); err == nil {
			return n, nil
		}
		last = err
	}
	return nil, fmt.Errorf("find a free subnet of 127.0.0.0/8: 100 attempts failed, the last with: %w", last)
}

// Return ends the reservation, so that another test can take the subnet.
func (n *Net) Return() error { return Free(n.held) }

// Addr returns 127.x.y.host.
func (n *Net) Addr(host byte) netip.Addr { return netip.AddrFrom4([4]byte{127, n.x, n.y, host}) }

// String returns the subnet as 127.x.y.0/24.
func (n *Net) String() string { return netip.PrefixFrom(n.Addr(0), 24).String() }

// Listenable reports whether a test can listen on the ports. This is not possible if a program
// listens on one of the ports at the address 0.0.0.0.
func (n *Net) Listenable(ports ...int) bool {
	for _, port := range ports {
		ln, err := net.Listen("tcp", netip.AddrPortFrom(n.Addr(reservedHost), uint16(port)).String())
		if err != nil || Free(ln) != nil {
			return false
		}
	}
	return true
}

// Ports returns consecutive ports that are free at every address of the Net. The kernel does not
// use these ports for outgoing connections, because they are below 32768.
func (n *Net) Ports(count int) ([]int, error) {
	for range 20 {
		ports := make([]int, count)
		base := 20000 + rand.N(10000)
		for i := range ports {
			ports[i] = base + i
		}
		if n.Listenable(ports...) {
			return ports, nil
		}
	}
	return nil, errors.New("find free ports between 20000 and 30000: 20 attempts failed")
}
