package certs

import (
	"crypto/x509"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// rejectionKept is how long a rejection counts without another attempt. The agent connects to each
// member much more often.
const rejectionKept = 30 * time.Second

// rejections has the hosts whose certificate was rejected in their last handshake.
type rejections struct {
	mu     sync.Mutex
	byHost map[string]rejection
}

type rejection struct {
	Rejection
	at time.Time
}

// Rejection is why the certificate of a server was rejected.
type Rejection struct {
	// Flaw completes "the certificate of Host". Hint can follow it.
	Host, Flaw, Hint string
	// Early means that the certificate is not valid yet, and UnknownCA that no accepted CA has issued it.
	Early, UnknownCA bool
}

func (r Rejection) String() string { return "the certificate of " + r.Host + " " + r.Flaw + r.Hint }

// set records why the certificate of a host was rejected. Without a flaw, it was accepted.
func (r *rejections) set(host string, why Rejection) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if why.Flaw == "" {
		delete(r.byHost, host)
		return
	}
	if r.byHost == nil {
		r.byHost = map[string]rejection{}
	}
	r.byHost[host] = rejection{why, time.Now()}
}

func (r *rejections) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.byHost)
}

// Rejected returns the results of [Set.Rejections] as texts.
func (s *Set) Rejected() (out []string) {
	for _, r := range s.Rejections() {
		out = append(out, r.String())
	}
	return out
}

// Rejections describes each certificate of a server that the Set has rejected recently, sorted by
// host. This node's address is first, because the names of the other members can be unknown only for
// that reason. A nil Set has rejected none.
func (s *Set) Rejections() (out []Rejection) {
	if s == nil {
		return nil
	}
	s.names.mu.Lock()
	self := s.names.address
	s.names.mu.Unlock()
	r := &s.rejected
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.byHost, func(_ string, one rejection) bool { return time.Since(one.at) > rejectionKept })
	for _, host := range slices.Sorted(maps.Keys(r.byHost)) {
		if why := r.byHost[host].Rejection; host == self {
			out = slices.Insert(out, 0, why)
		} else {
			out = append(out, why)
		}
	}
	return out
}

// validFor describes the first names and addresses of a certificate.
func validFor(c *x509.Certificate) string {
	const shown = 3
	all := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		all = append(all, ip.String())
	}
	switch {
	case len(all) == 0:
		return "is valid for no name (it has no subject alternative name)"
	case len(all) > shown:
		all = append(all[:shown], "...")
	}
	return "is valid for " + strings.Join(all, ", ")
}
