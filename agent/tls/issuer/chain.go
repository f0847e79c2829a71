package issuer

import (
	"bytes"
	"crypto/x509"
	"errors"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/host/smallfile"
)

// This file tells a CA from its ancestors, which only belong to its chain.

func isRoot(c *x509.Certificate) bool { return bytes.Equal(c.RawIssuer, c.RawSubject) }

// isAncestor compares names, because a signature that this program cannot check must not make a CA trusted.
func (a *authority) isAncestor(ca *x509.Certificate) bool {
	return !ca.Equal(a.issuer) && slices.ContainsFunc(slices.Concat(a.certs, a.old), func(c *x509.Certificate) bool {
		return !isRoot(c) && bytes.Equal(c.RawIssuer, ca.RawSubject)
	})
}

// trusted returns those of the CAs that admit clients on a node with this CA file. An ancestor does that only
// while the file has it, because earlier releases have accepted it, and clients can rely on that.
func (a *authority) trusted(cas []*x509.Certificate, content []byte) []*x509.Certificate {
	return slices.DeleteFunc(slices.Clone(cas), func(c *x509.Certificate) bool { return a.isAncestor(c) && !inFile(content)(c) })
}

// pathOf returns a CA, followed by those of its ancestors that the store has, and that are valid.
func (a *authority) pathOf(ca *x509.Certificate, now time.Time) []*x509.Certificate {
	path, all := []*x509.Certificate{ca}, slices.Concat(a.certs, a.old)
	for !isRoot(ca) {
		i := slices.IndexFunc(all, func(c *x509.Certificate) bool {
			isValid := !now.Before(c.NotBefore) && !now.After(c.NotAfter)
			return isValid && bytes.Equal(ca.RawIssuer, c.RawSubject) && ca.CheckSignatureFrom(c) == nil && !slices.ContainsFunc(path, c.Equal)
		})
		if i < 0 {
			break
		}
		ca = all[i]
		path = append(path, ca)
	}
	return path
}

// chain returns what follows each certificate: the links for all that trust only an earlier CA, and the way to a root.
func (a *authority) chain(now time.Time) []*x509.Certificate {
	links, top := a.validLinks(now), a.issuer
	if len(links) > 0 {
		i := slices.IndexFunc(a.old, func(c *x509.Certificate) bool { return !isRoot(c) && links[len(links)-1].CheckSignatureFrom(c) == nil })
		if i < 0 {
			return links
		}
		top = a.old[i]
	}
	return slices.Concat(links, slices.DeleteFunc(a.pathOf(top, now), isRoot))
}

// limitLike gives a new CA the limits of names that the old one has, because its certificates must also work through the link.
func limitLike(template *x509.Certificate, path []*x509.Certificate) {
	for _, c := range path {
		if template.PermittedDNSDomains == nil {
			template.PermittedDNSDomains = c.PermittedDNSDomains
		}
		if template.PermittedIPRanges == nil {
			template.PermittedIPRanges = c.PermittedIPRanges
		}
		template.ExcludedDNSDomains = append(template.ExcludedDNSDomains, c.ExcludedDNSDomains...)
		template.ExcludedIPRanges = append(template.ExcludedIPRanges, c.ExcludedIPRanges...)
	}
	template.PermittedDNSDomainsCritical = true
}

// AcceptAncestors adds those ancestors to this node's CA file that its cluster accepts. It is only for a node
// whose etcd has never started.
func (i *Issuer) AcceptAncestors(clusterAccepts func(*x509.Certificate) bool) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	change, stored := i.Change(), i.stored
	if change.CA == nil {
		return errors.New("the agent has not read the CA yet")
	}
	current, _ := smallfile.Read(i.cfg.CAFile, smallfile.MaxText) // a file that cannot be read is written again
	added := slices.DeleteFunc(slices.Clone(change.Ancestors), func(c *x509.Certificate) bool { return !clusterAccepts(c) })
	wanted := slices.Concat(current, encode(certBlock, added))
	content, err := i.updateCAFile(&stored, current, wanted, stored.keptBy(wanted))
	if err == nil && i.acceptedCAs != nil {
		i.acceptedCAs = content
	}
	return err
}
