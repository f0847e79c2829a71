//go:build e2e && linux

package clients

import (
	"math/rand/v2"
	"net"
	"net/netip"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// ttl is endpoint.ttl in docs/clients.md.
const ttl = 10 * time.Second

// ServeDNS starts a name server for one name, which ends with the lab. lookUp returns the addresses in
// Route 53. The response has them in a random order, as on AWS.
func ServeDNS(lab *systemdlab.Lab, addr netip.Addr, name string, lookUp func(name string) []string) error {
	place, err := lab.AddNet("dns", addr)
	if err != nil {
		return err
	}
	conn, err := lab.ListenUDP(place, netip.AddrPortFrom(addr, 53))
	if err == nil {
		go serveDNS(conn, name, lookUp)
	}
	return err
}

func serveDNS(conn *net.UDPConn, name string, lookUp func(name string) []string) {
	var addresses []string
	var expires time.Time
	for buf := make([]byte, 1500); ; {
		n, from, err := conn.ReadFromUDPAddrPort(buf)
		if err != nil {
			return
		}
		var m dnsmessage.Message
		if m.Unpack(buf[:n]) != nil || len(m.Questions) != 1 {
			continue
		}
		if time.Now().After(expires) {
			addresses, expires = lookUp(name), time.Now().Add(ttl)
		}
		m.Response, m.RecursionAvailable, m.Additionals = true, true, nil
		switch q := m.Questions[0]; {
		case q.Name.String() != name+"." || len(addresses) == 0:
			m.RCode = dnsmessage.RCodeNameError
		case q.Type == dnsmessage.TypeA:
			for _, i := range rand.Perm(len(addresses)) {
				m.Answers = append(m.Answers, dnsmessage.Resource{
					Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class, TTL: uint32(time.Until(expires).Seconds())},
					Body:   &dnsmessage.AResource{A: netip.MustParseAddr(addresses[i]).As4()},
				})
			}
		}
		if out, err := m.Pack(); err == nil {
			_, _ = conn.WriteToUDPAddrPort(out, from) // ignore the error, because the client repeats its query
		}
	}
}
