package issuer

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/smallfile"
)

// This file decides which CAs a node accepts.

// Watched is a [Store] that can be checked often. The [Issuer] reads any other store only when a file is due.
type Watched interface {
	// Changed returns false only if Read would return the same as the last time.
	Changed(ctx context.Context) (bool, error)
}

// storeHasNextStage reports whether a replacement has begun, ended or been taken back in the store. A change
// by hand does not count, because it can need a restart of etcd first. Errors show at the next renewal.
func (i *Issuer) storeHasNextStage(ctx context.Context) bool {
	store, watched := i.cfg.Store.(Watched)
	if !watched {
		return false
	}
	if changed, err := store.Changed(ctx); err != nil || !changed {
		return false
	}
	next, err := load(ctx, i.cfg.Store)
	if err != nil {
		return false
	}
	same := bytes.Equal(next.acceptedCAs, i.stored.acceptedCAs) && len(next.old) == len(i.stored.old)
	return !same && (next.isReplacement() || len(i.stored.old) > 0)
}

// inFile returns a function that reports whether a CA file has a certificate.
func inFile(content []byte) func(*x509.Certificate) bool {
	return func(c *x509.Certificate) bool { return bytes.Contains(content, certPEM(c.Raw)) }
}

// stillAccepted returns the replaced CAs that a node accepts until an operator ends them. A CA without a
// link had already expired.
func (a *authority) stillAccepted() []*x509.Certificate {
	if len(a.links) == 0 {
		return nil
	}
	return a.old
}

// hasEndedIn reports whether a CA file shows that its node has ended the replaced CAs.
func (a *authority) hasEndedIn(content []byte) bool {
	known := inFile(content)
	return a.issuer != nil && known(a.issuer) && !slices.ContainsFunc(a.old, known)
}

// follows reports whether a member with this CA file can switch to a at once: one of its CAs has signed a,
// or a replaces them after they have all expired.
func (a *authority) follows(content []byte, now time.Time) bool {
	own, err := parseAuthority(string(content))
	if err != nil {
		return false
	}
	for _, link := range a.validLinks(now) {
		if slices.ContainsFunc(own.certs, func(c *x509.Certificate) bool { return link.CheckSignatureFrom(c) == nil }) {
			return true
		}
	}
	valid := func(c *x509.Certificate) bool { return !now.After(c.NotAfter) }
	return slices.ContainsFunc(a.old, inFile(content)) && !slices.ContainsFunc(own.certs, valid)
}

// check returns an error if etcd on this node would reject certificates from the CA in the store.
// etcd accepts only the CAs in its current file.
func (i *Issuer) check(ca *authority, current []byte, now time.Time) error {
	known := inFile(current)
	switch {
	case len(current) == 0 || !i.cfg.Member(), ca.follows(current, now):
		return nil
	case ca.isReplacement() && !known(ca.issuer):
		return fmt.Errorf("%s has a new CA (%s), but no valid CA of this node has signed it: put its earlier content back (docs/tls.md, If a step fails)",
			describe(ca.store), ca.issuer.Subject)
	case ca.issuer != nil && !known(ca.issuer):
		return fmt.Errorf("%s has the key of a CA that this node does not accept yet (%s). "+
			"Keep the key of the old CA in it until all nodes accept both CAs (docs/tls.md, Replace the CA)", describe(ca.store), ca.issuer.Subject)
	case !slices.ContainsFunc(ca.certs, known):
		return fmt.Errorf("%s has none of the CAs that this node accepts: add the certificate of the old CA to it", describe(ca.store))
	}
	return nil
}

// updateCAFile writes the accepted CAs to CAFile, unless the file is already correct. It returns the content.
func (i *Issuer) updateCAFile(ca *authority, current []byte, keepOld bool) ([]byte, error) {
	content, change := ca.acceptedCAs, ca.change()
	if old := ca.stillAccepted(); keepOld && len(old) > 0 {
		content, change.AcceptsOld = slices.Concat(content, encode(certBlock, old)), true
	}
	if !bytes.Equal(current, content) {
		if err := i.write(i.cfg.CAFile, content, 0o644); err != nil {
			return nil, err
		}
	}
	i.stored = *ca
	i.stored.key = nil
	i.change.Store(&change)
	return content, nil
}

// Change returns the state of this node's CA. It is zero until the Issuer has read the store.
func (i *Issuer) Change() Change {
	if c := i.change.Load(); c != nil {
		return *c
	}
	return Change{}
}

// EndOldCA takes the replaced CAs out of this node's CA file. id is the [Change.ID] for which the caller
// has observed that no member needs them. The agent then refuses them at once, and etcd after its next start.
func (i *Issuer) EndOldCA(id string) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.Change().ID() != id {
		return errors.New("the CA has changed again in the meantime")
	}
	stored := i.stored
	if slices.ContainsFunc(i.targets(), func(t target) bool { return t.otherIssuer(&stored) != "" }) {
		return errors.New("this node has no certificates of the new CA yet")
	}
	current, _ := smallfile.Read(i.cfg.CAFile, smallfile.MaxText) // a file that cannot be read is written again
	content, err := i.updateCAFile(&stored, current, false)
	if err == nil && i.acceptedCAs != nil {
		i.acceptedCAs = content
	}
	return err
}
