//go:build linux

package processhosts

import (
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumd/quorumd/test/kit/ports"
	"github.com/quorumd/quorumd/test/kit/seeds"
	"github.com/quorumd/quorumd/units"
)

// Links describes the network between members. Data arrives after Delay. Loss is the probability
// that a segment is lost, for example 0.05. TCP sends a lost segment again, so a loss only delays
// the data. On Linux, this delay is one round trip and 200 ms.
type Links struct {
	Delay time.Duration
	Loss  float64
}

// segmentSize is the number of bytes in a segment, as on Ethernet.
const segmentSize = 1448

// deliveryTime returns how long a segment takes to arrive, including repetitions after losses.
func (l Links) deliveryTime(random *rand.Rand) time.Duration {
	d := l.Delay
	for random.Float64() < l.Loss {
		d += 2*l.Delay + 200*time.Millisecond
	}
	return d
}

// CutLinks(true) cuts the connections between all members, and CutLinks(false) restores them. The
// members keep running. CutLinks needs Config.Links.
func (f *Fleet) CutLinks(cut bool) {
	f.cut.Store(cut)
	for _, h := range f.Hosts() {
		h.cutLinks()
	}
}

// link is a proxy for the connections from other members to one host's etcd. The proxy listens on
// etcd's usual peer port, and etcd listens on another port.
type link struct {
	Links
	ln     net.Listener
	to     string       // address of etcd
	cut    *atomic.Bool // while true, the link refuses new connections
	random *rand.Rand   // selects the lost segments
	mu     sync.Mutex
	conns  map[net.Conn]bool // open connections; nil after close
	tasks  sync.WaitGroup
}

func (f *Fleet) newLink(h *Host) (*link, error) {
	ln, err := net.Listen("tcp", netip.AddrPortFrom(h.Addr, uint16(f.ports.peer)).String())
	if err != nil {
		return nil, err
	}
	l := &link{Links: f.cfg.Links, ln: ln, cut: &f.cut, random: seeds.Rand("link " + h.ID), conns: map[net.Conn]bool{},
		to: netip.AddrPortFrom(h.Addr, uint16(f.ports.etcdPeer)).String()}
	l.tasks.Go(func() {
		for {
			in, err := ln.Accept()
			if err != nil {
				return // the link is closed
			}
			l.tasks.Go(func() { l.forwardConn(in) })
		}
	})
	return l, nil
}

// close closes the listener and all connections.
func (l *link) close() {
	_ = ports.Free(l.ln) // if the port is still in use, the next Listen returns an error
	l.mu.Lock()
	for c := range l.conns {
		c.Close()
	}
	l.conns = nil
	l.mu.Unlock()
	l.tasks.Wait()
}

// cutAll closes all connections if the links are cut.
func (l *link) cutAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for c := range l.conns {
		if l.cut.Load() {
			c.Close()
		}
	}
}

// register records an open connection and returns true. If the link is closed or cut, it closes the
// connection and returns false.
func (l *link) register(c net.Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conns == nil || l.cut.Load() {
		c.Close()
		return false
	}
	l.conns[c] = true
	return true
}

func (l *link) drop(c net.Conn) {
	c.Close()
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.conns, c)
}

// forwardConn forwards one connection until both ends have closed it.
func (l *link) forwardConn(in net.Conn) {
	if !l.register(in) {
		return
	}
	defer l.drop(in)
	out, err := net.Dial("tcp", l.to)
	if err != nil || !l.register(out) {
		return
	}
	defer l.drop(out)
	var both sync.WaitGroup
	both.Go(func() { l.pump(out, in) })
	both.Go(func() { l.pump(in, out) })
	both.Wait()
}

// pump forwards and delays the data of one direction, and the end of the stream.
func (l *link) pump(to, from net.Conn) {
	type parcel struct {
		due  time.Time
		data []byte // nil at the end of the stream
	}
	inFlight := make(chan parcel, 256) // at most 256 segments are on the way, as with a TCP window
	done := make(chan struct{})
	go func() {
		defer close(done)
		for p := range inFlight {
			time.Sleep(time.Until(p.due))
			if p.data == nil {
				if half, ok := to.(interface{ CloseWrite() error }); ok {
					_ = half.CloseWrite() // the other end may already be closed
				}
				continue
			}
			if _, err := to.Write(p.data); err != nil {
				from.Close() // so that the sender notices the error
			}
		}
	}()
	last := time.Time{}
	for {
		b := make([]byte, segmentSize)
		n, err := from.Read(b)
		if due := time.Now().Add(l.deliveryTime(l.random)); due.After(last) {
			last = due // later data must not arrive first
		}
		if n > 0 {
			inFlight <- parcel{last, b[:n]}
		}
		if err != nil {
			if err == io.EOF {
				inFlight <- parcel{due: last}
			} else {
				to.Close()
			}
			break
		}
	}
	close(inFlight)
	<-done
}

// cutLinks closes the host's connections if the links are cut.
func (h *Host) cutLinks() {
	h.power.Lock()
	defer h.power.Unlock()
	for _, p := range h.proxies {
		if l, ok := p.(*link); ok {
			l.cutAll()
		}
	}
}

// operatorsDropIn returns a drop-in for etcd's unit, as an operator could write it. The drop-in
// sets the variables of Config.EtcdEnv. If the host has proxies in front of etcd, it also makes
// etcd listen on other ports.
func (h *Host) operatorsDropIn() units.DropIn {
	text := "[Service]\n"
	set := func(assignment string) { text += "Environment=" + assignment + "\n" }
	if h.fleet.cfg.Answered != nil {
		set("ETCD_LISTEN_CLIENT_URLS=" + httpURL(h.Addr, h.fleet.ports.etcdClient))
	}
	if h.fleet.cfg.Links != (Links{}) {
		set("ETCD_LISTEN_PEER_URLS=" + httpURL(h.Addr, h.fleet.ports.etcdPeer))
	}
	for _, assignment := range h.fleet.cfg.EtcdEnv {
		set(assignment)
	}
	return units.DropIn{Unit: EtcdUnit, Name: "99-operator.conf", Content: []byte(text)}
}
