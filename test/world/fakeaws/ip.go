package fakeaws

import (
	"fmt"
	"net/netip"
	"sync"
)

// IPAllocator allocates the private addresses of instances. The Cloud is locked while it calls
// these methods, so they must not call the Cloud.
type IPAllocator interface {
	Allocate(instanceID string) (netip.Addr, error)
	// Release frees the address of a machine that no longer runs. Afterwards, Allocate can return
	// this address again.
	Release(netip.Addr)
}

// IPPool allocates the addresses of a range in order.
type IPPool struct {
	mu          sync.Mutex
	first, last netip.Addr
	next        netip.Addr
	reuse       bool
	free        map[netip.Addr]bool
}

// NewIPPool returns a pool of the addresses from first to last. With reuse, a new instance gets the
// lowest address that a terminated instance has released. A test can then check that a cluster does
// not confuse these two instances. Without reuse, the pool never allocates an address twice.
func NewIPPool(first, last netip.Addr, reuse bool) *IPPool {
	return &IPPool{first: first, last: last, next: first, reuse: reuse, free: map[netip.Addr]bool{}}
}

func defaultPool() *IPPool {
	return NewIPPool(netip.MustParseAddr("10.0.0.10"), netip.MustParseAddr("10.0.255.254"), false)
}

func (p *IPPool) Allocate(string) (netip.Addr, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var best netip.Addr
	for a := range p.free {
		if !best.IsValid() || a.Less(best) {
			best = a
		}
	}
	if best.IsValid() {
		delete(p.free, best)
		return best, nil
	}
	if !p.next.IsValid() || p.last.Less(p.next) {
		return netip.Addr{}, fmt.Errorf("all addresses from %s to %s are in use", p.first, p.last)
	}
	a := p.next
	p.next = a.Next()
	return a, nil
}

func (p *IPPool) Release(a netip.Addr) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.reuse {
		p.free[a] = true
	}
}
