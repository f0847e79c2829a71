//go:build linux

package processhosts

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/quorumd/quorumd/test/kit/ports"
)

// portSet contains the ports of a host. All hosts of a cluster use the same ports, because an agent
// connects to the other instances on the ports of its own configuration.
//
// If a host has proxies in front of etcd, the proxies listen on etcd's usual ports, and etcd
// listens on etcdClient and etcdPeer.
type portSet struct{ client, peer, metrics, agentPeer, agentMetrics, fleetLock, etcdClient, etcdPeer int }

func (p *portSet) all() (all []int) {
	for _, port := range p.each() {
		all = append(all, *port)
	}
	return all
}

func (p *portSet) each() []*int {
	return []*int{&p.client, &p.peer, &p.metrics, &p.agentPeer, &p.agentMetrics, &p.fleetLock, &p.etcdClient, &p.etcdPeer}
}

var usualPorts = portSet{client: 2379, peer: 2380, metrics: 2381, agentPeer: 2382, agentMetrics: 9382, fleetLock: 2383, etcdClient: 2378, etcdPeer: 2377}

// The emulated AWS has the address .1 in a fleet's subnet, and the hosts have .11 and up.
const awsHost, firstHost, lastHost = 1, 11, 250

// pickNet reserves a subnet for a fleet, and returns the ports for its hosts. If another program
// uses one of the usual ports, such as 2379, pickNet chooses other ports for the fleet.
func pickNet() (*ports.Net, portSet, error) {
	n, err := ports.Take()
	if err != nil {
		return nil, portSet{}, err
	}
	p := usualPorts
	if n.Listenable(p.all()...) {
		return n, p, nil
	}
	if p, err = freePorts(n); err != nil {
		return nil, p, errors.Join(err, n.Return())
	}
	return n, p, nil
}

// freePorts returns ports that are free at every address of a subnet.
func freePorts(n *ports.Net) (p portSet, err error) {
	found, err := n.Ports(len(p.each()))
	if err != nil {
		return p, err
	}
	for i, port := range p.each() {
		*port = found[i]
	}
	return p, nil
}

func httpURL(a netip.Addr, port int) string { return hostURL("http", a, port) }

func hostURL(scheme string, a netip.Addr, port int) string {
	return fmt.Sprintf("%s://%s", scheme, netip.AddrPortFrom(a, uint16(port)))
}
