package certs

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"slices"
	"time"
)

// Usage says on which side of a connection a certificate is.
type Usage int

// A member's peer certificate needs both usages.
const (
	ForServer Usage = 1 << iota
	ForClient
)

// Demand is what the other side of a connection requires of a certificate.
type Demand struct {
	CAs []*x509.Certificate
	// OtherCAs means that the other side can trust further CAs, so an unknown one is no flaw.
	OtherCAs bool
	Usage    Usage
	// Host can be empty.
	Host string
	Now  time.Time
}

// Chain begins with a certificate, and continues with its CAs.
type Chain []*x509.Certificate

// FirstToEnd returns the certificate with whose end the chain stops working.
func (c Chain) FirstToEnd() *x509.Certificate {
	return slices.MinFunc(c, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
}

// FlawKind says why a certificate is refused.
type FlawKind int

// Unfit stands for all other causes, such as a missing usage.
const (
	Unfit FlawKind = iota
	Expired
	Early
	UnknownCA
	WrongHost
)

// Flaw is why the other side refuses a certificate.
type Flaw struct {
	Kind FlawKind
	// Text completes "the certificate".
	Text string
	// Cause is the error of crypto/x509.
	Cause error
}

// Verify judges the certificates that one side presents, as the other side would. It returns the accepted chain that
// lasts longest. With a flaw, that is the chain which is valid at another time, or else only the first certificate.
func Verify(presented Chain, d Demand) (Chain, *Flaw) {
	chain, flaw := verifyAnyTime(presented, d)
	for _, own := range []Chain{presented[1:], presented[:1]} {
		if d.OtherCAs && flaw != nil && flaw.Kind == UnknownCA {
			d.CAs = own
			chain, flaw = verifyAnyTime(presented, d)
		}
	}
	return chain, flaw
}

// verifyAnyTime also tries the times at which the certificates were valid, because crypto/x509 takes an expired CA
// for an unknown one.
func verifyAnyTime(presented Chain, d Demand) (Chain, *Flaw) {
	chain, flaw := verifyAt(presented, d, d.Now)
	if flaw == nil {
		return chain, nil
	}
	chain, found := presented[:1], false
	for _, c := range slices.Concat(presented, d.CAs) {
		when := c.NotAfter
		if d.Now.Before(c.NotBefore) {
			when = c.NotBefore
		} else if !d.Now.After(c.NotAfter) {
			continue
		}
		if then, other := verifyAt(presented, d, when); other == nil && (!found || compareEnds(then, chain) > 0) {
			chain, found = then, true
		}
	}
	if end := chain.FirstToEnd(); d.Now.After(end.NotAfter) {
		flaw.Kind, flaw.Text = Expired, "expired on "+date(end.NotAfter)
		if end != presented[0] {
			flaw.Text += " with its CA " + end.Subject.String()
		}
	} else if i := slices.IndexFunc(chain, func(c *x509.Certificate) bool { return d.Now.Before(c.NotBefore) }); i >= 0 {
		flaw.Kind, flaw.Text = Early, "is not valid before "+date(chain[i].NotBefore)
	}
	return chain, flaw
}

// verifyAt checks each usage alone, because crypto/x509 is content with any one of several.
func verifyAt(presented Chain, d Demand, now time.Time) (chain Chain, _ *Flaw) {
	opts := x509.VerifyOptions{Roots: poolOf(d.CAs), Intermediates: poolOf(presented[1:]), DNSName: d.Host, CurrentTime: now}
	for _, side := range []struct {
		usage   Usage
		key     x509.ExtKeyUsage
		lacking string
	}{
		{ForServer, x509.ExtKeyUsageServerAuth, "is not valid for servers, because it or its CA lacks the usage serverAuth"},
		{ForClient, x509.ExtKeyUsageClientAuth, "is not valid for clients, because it or its CA lacks the usage clientAuth"},
	} {
		if d.Usage&side.usage == 0 {
			continue
		}
		opts.KeyUsages = []x509.ExtKeyUsage{side.key}
		all, err := presented[0].Verify(opts)
		if err != nil {
			return nil, flawOf(err, side.lacking)
		}
		best := Chain(slices.MaxFunc(all, func(a, b []*x509.Certificate) int { return compareEnds(a, b) }))
		if chain == nil || compareEnds(best, chain) < 0 {
			chain = best
		}
	}
	return chain, nil
}

// compareEnds prefers the chain that lasts longer, then the one whose CAs last longer, and then the shorter one.
func compareEnds(a, b Chain) int {
	order := a.FirstToEnd().NotAfter.Compare(b.FirstToEnd().NotAfter)
	if order == 0 && len(a) > 1 && len(b) > 1 {
		order = a[1:].FirstToEnd().NotAfter.Compare(b[1:].FirstToEnd().NotAfter)
	}
	if order == 0 {
		return len(b) - len(a)
	}
	return order
}

func flawOf(err error, lacksUsage string) *Flaw {
	invalid, isInvalid := errors.AsType[x509.CertificateInvalidError](err)
	host, isHost := errors.AsType[x509.HostnameError](err)
	switch {
	case isHost:
		return &Flaw{WrongHost, "is not valid for " + host.Host, err}
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return &Flaw{UnknownCA, "is not from a trusted CA", err}
	case isInvalid && invalid.Reason == x509.IncompatibleUsage:
		return &Flaw{Unfit, lacksUsage, err}
	case isInvalid && invalid.Reason == x509.CANotAuthorizedForThisName:
		return &Flaw{Unfit, "has a name that its CA may not sign (" + invalid.Detail + ")", err}
	}
	return &Flaw{Unfit, "is not valid (" + err.Error() + ")", err}
}

// Against returns the text of the flaw, with the name of the file that lacks the CA.
func (f *Flaw) Against(caFile string) string {
	if f.Kind == UnknownCA {
		return "is not from a CA in " + caFile
	}
	return f.Text
}

func poolOf(all []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range all {
		pool.AddCert(c)
	}
	return pool
}

// ChainOf returns what a pair presents. It skips a damaged CA.
func ChainOf(pair *tls.Certificate) Chain {
	chain := Chain{pair.Leaf}
	for _, der := range pair.Certificate[1:] {
		if c, err := x509.ParseCertificate(der); err == nil {
			chain = append(chain, c)
		}
	}
	return chain
}

// Parse returns the certificates in PEM, and skips all that is no certificate.
func Parse(data []byte) (all []*x509.Certificate) {
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			all = append(all, c)
		}
	}
	return all
}

func date(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 MST") }
