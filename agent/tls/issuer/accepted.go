package issuer

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/host/smallfile"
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
	began := time.Now()
	changed, err := store.Changed(ctx)
	if err != nil {
		return false
	}
	if !changed {
		i.noteAnswer(began)
		return false
	}
	next, err := load(ctx, i.cfg.Store)
	if err != nil {
		return false
	}
	i.noteAnswer(began)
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

// keptBy returns the replaced CAs that a node with this CA file accepts. A CA that the node has ended never
// returns, even if the store still has it. A new node accepts all of them.
func (a *authority) keptBy(content []byte) []*x509.Certificate {
	known := inFile(content)
	old := a.trusted(a.stillAccepted(), content)
	kept := upToLast(old, known)
	if len(kept) == 0 && a.issuer != nil && !known(a.issuer) {
		return old
	}
	return kept
}

// upToLast returns the CAs up to the last one that matches. The newest one is first, and a node ends the
// oldest ones first.
func upToLast(all []*x509.Certificate, matches func(*x509.Certificate) bool) []*x509.Certificate {
	for len(all) > 0 && !matches(all[len(all)-1]) {
		all = all[:len(all)-1]
	}
	return all
}

// follows reports whether a member with this CA file can switch to a at once: one of its CAs has signed a,
// or a replaces them after they have all expired.
func (a *authority) follows(content []byte, now time.Time) bool {
	own, err := parseAuthority(string(content))
	if err != nil {
		return false
	}
	for _, link := range a.validLinks(now) {
		if isSignedByOneOf(link, own.certs) {
			return true
		}
	}
	valid := func(c *x509.Certificate) bool { return !now.After(c.NotAfter) }
	return slices.ContainsFunc(a.old, inFile(content)) && !slices.ContainsFunc(own.certs, valid)
}

// check returns an error if etcd on this node would reject certificates from the CA in the store.
// etcd accepts only the CAs in its current file.
func (i *Issuer) check(ca *authority, current []byte, now time.Time) error {
	if len(current) == 0 || !i.cfg.Member() {
		return nil
	}
	return ca.checkAgainst(current, now)
}

// checkAgainst returns an error unless a member with this CA file can switch to the CA.
func (a *authority) checkAgainst(current []byte, now time.Time) error {
	known := inFile(current)
	switch {
	case a.follows(current, now):
		return nil
	case a.isReplacement() && !known(a.issuer):
		return fmt.Errorf("%s has a new CA (%s), but no valid CA of the node has signed it: put its earlier content back (docs/tls.md, If a step fails)",
			describe(a.store), a.issuer.Subject)
	case a.issuer != nil && !known(a.issuer):
		return fmt.Errorf("%s has the key of a CA that the node does not accept yet (%s). "+
			"Keep the key of the old CA in it until all nodes accept both CAs (docs/tls.md, Replace the CA)", describe(a.store), a.issuer.Subject)
	case !slices.ContainsFunc(a.certs, known):
		return fmt.Errorf("%s has none of the CAs that the node accepts: add the certificate of the old CA to it", describe(a.store))
	}
	return nil
}

// updateCAFile writes the CAs of the store and the replaced ones in old to CAFile, unless the file is already
// correct. Of the ancestors, it writes only those in last. It returns the content.
func (i *Issuer) updateCAFile(ca *authority, current, last []byte, old []*x509.Certificate) ([]byte, error) {
	change := ca.change()
	change.Accepted, change.Kept, change.AcceptsOld = ca.trusted(ca.certs, last), old, len(old) > 0
	content := encode(certBlock, slices.Concat(change.Accepted, old))
	ca.trustsAncestor = slices.ContainsFunc(change.Accepted, ca.isAncestor)
	if !bytes.Equal(current, content) {
		// The copy is first, because a CA that only the file has counts as ended.
		if err := i.saveCopy(content); err != nil {
			return nil, err
		}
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
	return i.KeepOldCAs(id, func(*x509.Certificate) bool { return false })
}

// KeepOldCAs is like [Issuer.EndOldCA], but keeps each replaced CA that is still needed, and all later ones.
func (i *Issuer) KeepOldCAs(id string, needed func(*x509.Certificate) bool) error {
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
	content, err := i.updateCAFile(&stored, current, i.lastAccepted(current), upToLast(i.Change().Kept, needed))
	if err == nil && i.acceptedCAs != nil {
		i.acceptedCAs = content
	}
	return err
}
