package static

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/quorumd/quorumd/agent/model"
)

// addressBook has what the resolver has returned for the host names of a list.
type addressBook map[string]resolved

// resolved has the last known addresses of a host name, sorted, and why the last lookup has not
// confirmed them.
type resolved struct {
	addresses []netip.Addr
	err       error
}

// of returns the known addresses of a host, which can be an address itself.
func (b addressBook) of(host string) []netip.Addr {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{ip}
	}
	return b[host].addresses
}

// problem returns why a host name of these nodes does not lead to its node, or nil.
func (b addressBook) problem(l list) error {
	for _, e := range l {
		for _, host := range e.Hosts() {
			if err := b[host].err; err != nil {
				return fmt.Errorf("the host name %s of the node %s %w: correct it in DNS, in /etc/hosts or in platform.nodes", host, e.Name, err)
			}
		}
	}
	return nil
}

// resolve looks up the host names of a list. A name whose lookup fails keeps its addresses from last.
func (c Config) resolve(ctx context.Context, l list, last addressBook) addressBook {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var (
		lookups sync.WaitGroup
		mu      sync.Mutex
		book    = addressBook{}
	)
	for _, e := range l {
		for _, host := range e.Hosts() {
			if _, err := netip.ParseAddr(host); err == nil {
				continue
			}
			lookups.Go(func() {
				found, err := c.lookupHost(ctx, host, l.isReachedOverLoopback(e))
				if err != nil {
					found = last[host].addresses
				}
				mu.Lock()
				defer mu.Unlock()
				book[host] = resolved{found, err}
			})
		}
	}
	lookups.Wait()
	return book
}

// isReachedOverLoopback reports whether a loopback address does no harm for a node's name. A node with
// local= does not take its address from the name, and a single node has no other nodes.
func (l list) isReachedOverLoopback(e model.NodeEntry) bool { return e.Local.IsValid() || len(l) == 1 }

// NotResolved shortens the error of a lookup to the rest of a sentence about the name. It leaves out the
// query's port, because a text that changes with each lookup would fill the log.
func NotResolved(err error) error {
	why := err.Error()
	if dns := (*net.DNSError)(nil); errors.As(err, &dns) {
		why = dns.Err
	}
	if _, server, found := strings.CutLast(why, "->"); found {
		why = "DNS server " + server
	}
	return fmt.Errorf("does not resolve (%s)", why)
}

// lookupHost returns the sorted addresses of a host name. Its error continues a sentence about the name.
func (c Config) lookupHost(ctx context.Context, host string, allowLoopback bool) ([]netip.Addr, error) {
	all, err := c.Resolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, NotResolved(err)
	}
	if len(all) == 0 {
		return nil, errors.New("does not resolve")
	}
	for i := range all {
		all[i] = all[i].Unmap()
	}
	slices.SortFunc(all, netip.Addr.Compare)
	switch others := slices.DeleteFunc(slices.Clone(all), netip.Addr.IsLoopback); {
	case len(others) > 0:
		return others, nil
	case allowLoopback:
		return all, nil
	}
	// Debian gives a machine's own name the address 127.0.1.1.
	return nil, fmt.Errorf("has only the address %s here, which other nodes cannot reach", all[0])
}

// addresses returns the part of the book that is saved.
func (b addressBook) addresses() map[string][]netip.Addr {
	all := map[string][]netip.Addr{}
	for host, r := range b {
		if len(r.addresses) > 0 {
			all[host] = r.addresses
		}
	}
	return all
}
