package issuer

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/tls/certs"
)

// leaf describes a certificate to issue.
type leaf struct {
	name  string   // common name
	units []string // organizational units
	// hosts are DNS names and IP addresses. The certificate is also valid for each of spare that the CA may sign.
	hosts, spare []string
	life         time.Duration
	// clientOnly reports whether the certificate is only for a client, and not for a server.
	clientOnly bool
}

// loopback has the names that only programs on the node itself use. No agent and no member needs them.
var loopback = []string{"127.0.0.1", "localhost"}

// usage has both sides for a node, which also uses a server's certificate for connections to other nodes.
func (l leaf) usage() certs.Usage {
	if l.clientOnly {
		return certs.ForClient
	}
	return certs.ForServer | certs.ForClient
}

// split returns each host once. Clients compare an address only with the addresses of a certificate, never with its DNS names.
func split(hosts []string) (names []string, ips []net.IP) {
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip == nil && !slices.Contains(names, host) {
			names = append(names, host)
		} else if ip != nil && !slices.ContainsFunc(ips, ip.Equal) {
			ips = append(ips, ip)
		}
	}
	return names, ips
}

// describes reports whether a certificate has the names of l, in any order.
func (l leaf) describes(c *x509.Certificate) bool {
	texts := func(names []string, ips []net.IP) []string {
		all := slices.Clone(names)
		for _, ip := range ips {
			all = append(all, ip.String())
		}
		slices.Sort(all)
		return slices.Compact(all)
	}
	has := texts(c.DNSNames, c.IPAddresses)
	spare := slices.DeleteFunc(slices.Clone(l.spare), func(host string) bool { return !slices.Contains(has, host) })
	return c.Subject.CommonName == l.name && slices.Equal(has, texts(split(slices.Concat(l.hosts, spare))))
}

// issue returns a new certificate with its chain and its key, as the content of one file. So a renewal replaces
// them in one step. It fails unless the other side accepts the result.
func (a *authority) issue(l leaf, now time.Time) ([]byte, error) {
	if err := a.canIssue(now); err != nil {
		return nil, err
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	var c *x509.Certificate
	for _, spare := range choicesOf(l.spare) {
		wider := l
		wider.hosts = slices.Concat(l.hosts, spare)
		if c, err = a.signLeaf(wider, key, now); err == nil {
			break
		}
	}
	if err != nil {
		return nil, err
	}
	private, err := keyPEM(key)
	return slices.Concat(certPEM(c.Raw), encode(certBlock, a.chain(now)), private), err
}

// choicesOf returns all of at most two hosts, then each one alone, and then none.
func choicesOf(hosts []string) [][]string {
	all := [][]string{hosts}
	if len(hosts) > 1 {
		all = slices.AppendSeq(all, slices.Chunk(hosts, 1))
	}
	return append(all, nil)
}

// signLeaf judges the result by the top of the chain, so that the limits of each ancestor count.
func (a *authority) signLeaf(l leaf, key *ecdsa.PrivateKey, now time.Time) (*x509.Certificate, error) {
	path := certs.Chain(a.pathOf(a.issuer, now))
	if a.trustsAncestor { // such a cluster works with certificates that its ancestors forbid
		path = path[:1]
	}
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: l.name, OrganizationalUnit: l.units},
		NotBefore: now.Add(-backdate), NotAfter: now.Add(l.life),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	template.DNSNames, template.IPAddresses = split(l.hosts)
	if !l.clientOnly {
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	if a.issuer.NotAfter.Before(template.NotAfter) {
		template.NotAfter = a.issuer.NotAfter
	}
	c, err := sign(template, a.issuer, key.Public(), a.key)
	if err != nil {
		return nil, err
	}
	if _, flaw := certs.Verify(slices.Concat(certs.Chain{c}, path), certs.Demand{CAs: path[len(path)-1:], Usage: l.usage(), Now: now}); flaw != nil {
		why := flaw.Text
		if flaw.Kind == certs.UnknownCA {
			why = fmt.Sprintf("is refused (%v)", flaw.Cause)
		}
		return nil, fmt.Errorf("the CA in %s cannot work, because a certificate from it %s: use another CA, such as one from 'quorumd ca create'", describe(a.store), why)
	}
	return c, nil
}

// tryHosts returns an error if the CA's limits forbid the certificates of nodes with these hosts. It does not judge
// a CA that issues nothing now, because a replacement begins with such a CA.
func (a *authority) tryHosts(hosts []string, now time.Time) error {
	if a.canIssue(now) != nil {
		return nil
	}
	_, err := a.issue(leaf{name: NodeName, hosts: hosts, life: time.Hour}, now)
	return err
}

// Unfit means that a store has been read, and that its CA cannot work.
type Unfit struct{ error }

// Check returns [Unfit] if a store is invalid, or if its CA may not sign for nodes with these hosts.
func Check(ctx context.Context, store Store, hosts []string, now time.Time) error {
	text, err := store.Read(ctx)
	if err != nil || text == "" {
		return err
	}
	ca, err := parseStored(store, text)
	if err == nil {
		err = ca.tryHosts(hosts, now)
	}
	if err != nil {
		return Unfit{err}
	}
	return nil
}
