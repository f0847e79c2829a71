package issuer

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/tls/certs"
)

// maxLinks is through how many replacements a client can keep its CA. With more, the store would not fit
// into a standard SSM parameter.
const maxLinks = 3

// Editable is a [Store] that an operator can change.
type Editable interface {
	Store
	// Overwrite replaces what Read has returned, and returns where that is kept.
	Overwrite(ctx context.Context, ca string) (archive string, err error)
}

// Change is the state of a CA and of its replacement. It has no key.
type Change struct {
	// CA issues the certificates. It is nil if the store has no key.
	CA *x509.Certificate
	// Accepted are the CAs that a node accepts after the replacement.
	Accepted []*x509.Certificate
	// Ancestors have only signed another CA of the store.
	Ancestors []*x509.Certificate
	// Old are the replaced CAs that the store still has, with the newest first. Kept are those that this
	// node's CA file has, and AcceptsOld reports whether there is one.
	Old, Kept  []*x509.Certificate
	AcceptsOld bool
	// IsReplacement reports whether the store shows that CA has replaced another one.
	IsReplacement bool
}

// ID identifies a CA that has replaced another one. Otherwise it is empty.
func (c Change) ID() string {
	if !c.IsReplacement {
		return ""
	}
	return fmt.Sprintf("%.8x", sha256.Sum256(c.CA.Raw))
}

// AcceptedAncestor names an ancestor of the CA that this node still accepts, or returns "".
func (c Change) AcceptedAncestor() string {
	if i := slices.IndexFunc(c.Ancestors, func(a *x509.Certificate) bool { return slices.Contains(c.Accepted, a) }); i >= 0 {
		return c.Ancestors[i].Subject.String()
	}
	return ""
}

// Created returns when [Replace] has created the CA. It is zero if the CA has replaced no other.
func (c Change) Created() time.Time {
	if !c.IsReplacement {
		return time.Time{}
	}
	return c.CA.NotBefore.Add(backdate)
}

// OldExpires returns when the next of the CAs in Kept expires, or else the newest one in Old. It is zero if the
// store has no replaced CA.
func (c Change) OldExpires(now time.Time) (end time.Time) {
	if len(c.Old) > 0 {
		end = c.Old[0].NotAfter
	}
	for _, old := range c.Kept {
		if old.NotAfter.After(now) && old.NotAfter.Before(end) {
			end = old.NotAfter
		}
	}
	return end
}

// Code returns what [ForgetOld] needs. It is no secret. An operator sees it only after all members have
// ended the old CA, so it carries that observation to a machine that cannot reach them.
func (c Change) Code() string {
	return fmt.Sprintf("%.4x", sha256.Sum256([]byte("ended "+c.ID())))
}

func (a *authority) isReplacement() bool { return len(a.old)+len(a.links) > 0 }

func (a *authority) change() Change {
	ancestors := slices.DeleteFunc(slices.Concat(a.certs, a.old), func(c *x509.Certificate) bool { return !a.isAncestor(c) })
	return Change{CA: a.issuer, Accepted: a.trusted(a.certs, nil), Ancestors: ancestors, Old: a.old, IsReplacement: a.isReplacement()}
}

// Edit is the result of [Replace] and [ForgetOld].
type Edit struct {
	Change
	// Archive is where the earlier content of the store is kept. It is empty if nothing was changed.
	Archive string
	// Linked reports whether the old CA has signed the new one. An expired CA cannot.
	Linked bool
	// Unfinished is when the replaced CA was created, if that earlier replacement was not complete.
	Unfinished time.Time
}

// ErrTooManyUnfinished means that [Replace] has refused, because an etcd can still have loaded only a CA that
// would no longer accept the new certificates.
var ErrTooManyUnfinished = fmt.Errorf("the last %d replacements are not complete", maxLinks)

// Replace stores a new CA. It always creates one, because it cannot know whether the present key was stolen
// after an earlier call. If an earlier replacement is not complete, both end together.
func Replace(ctx context.Context, store Editable, now time.Time) (Edit, error) {
	old, err := load(ctx, store)
	if err != nil {
		return Edit{}, err
	}
	if old.unfinished() >= maxLinks {
		return Edit{}, ErrTooManyUnfinished
	}
	if old.issuer == nil {
		return Edit{}, fmt.Errorf("%s has no private key, so the old CA cannot sign a new one (docs/tls.md, Replace the CA by hand)", describe(store))
	}
	subject := pkix.Name{CommonName: caName(now), SerialNumber: rand.Text()[:8]} // etcd names its CAs only by their subjects
	if _, cluster, found := strings.Cut(old.issuer.Subject.CommonName, " for "); found {
		subject.CommonName += " for " + cluster
	}
	next, err := createAuthority(subject, old.pathOf(old.issuer, now), now)
	if err != nil {
		return Edit{}, err
	}
	next.old = slices.Concat(old.certs, old.old)
	if !now.After(old.issuer.NotAfter) {
		if err := next.linkTo(old, now); err != nil {
			return Edit{}, err
		}
	}
	e, err := next.save(ctx, store)
	if len(old.old) > 0 {
		e.Unfinished = old.change().Created()
	}
	return e, err
}

// unfinished counts the links that lead to a replaced CA in the store.
func (a *authority) unfinished() (n int) {
	for _, link := range a.links {
		if isSignedByOneOf(link, a.old) {
			n++
		}
	}
	return n
}

func isSignedByOneOf(link *x509.Certificate, cas []*x509.Certificate) bool {
	return slices.ContainsFunc(cas, func(c *x509.Certificate) bool { return link.CheckSignatureFrom(c) == nil })
}

// linkTo lets the old CA sign the key of a. The link is a certificate of its own, because OpenSSL takes a
// copy of a's certificate with another signature for a root.
func (a *authority) linkTo(old *authority, now time.Time) error {
	if err := old.canIssue(now); err != nil {
		return err
	}
	template := caTemplate(a.issuer.Subject, now, old.issuer.NotAfter)
	template.SubjectKeyId = a.issuer.SubjectKeyId
	link, err := sign(template, old.issuer, a.key.Public(), old.key)
	if err != nil {
		return fmt.Errorf("sign the new CA: %w", err)
	}
	if err := a.tryLink(link, old.issuer, now); err != nil {
		return err
	}
	a.links = append([]*x509.Certificate{link}, old.validLinks(now)...)
	a.links = a.links[:min(len(a.links), maxLinks)]
	return nil
}

// tryLink returns an error unless a member that has loaded only the old CA accepts the new certificates.
func (a *authority) tryLink(link, old *x509.Certificate, now time.Time) error {
	l := leaf{name: NodeName, spare: loopback, life: time.Hour}
	pair, err := a.issue(l, now)
	if err != nil {
		return err
	}
	if _, flaw := certs.Verify(append(certs.Parse(pair), link), certs.Demand{CAs: certs.Chain{old}, Usage: l.usage(), Now: now}); flaw != nil {
		return fmt.Errorf("the old CA may not sign another CA, for example because its path length is 0 (%v): replace it by hand (docs/tls.md, Replace the CA by hand)", flaw.Cause)
	}
	return nil
}

// validLinks returns the links up to the first one that has expired. Some clients refuse a chain with an
// expired certificate, even if they do not need it.
func (a *authority) validLinks(now time.Time) []*x509.Certificate {
	if i := slices.IndexFunc(a.links, func(c *x509.Certificate) bool { return now.After(c.NotAfter) }); i >= 0 {
		return a.links[:i]
	}
	return a.links
}

// ErrWrongCode means that [ForgetOld] has got another code than [Change.Code].
var ErrWrongCode = errors.New("the code does not belong to this CA")

// ForgetOld takes the replaced CA out of the store, so that no new node accepts it.
func ForgetOld(ctx context.Context, store Editable, code string) (Edit, error) {
	a, err := load(ctx, store)
	switch {
	case err != nil:
		return Edit{}, err
	case a.isReplacement() && code != a.change().Code():
		return a.edit(), ErrWrongCode
	case len(a.old) == 0:
		return a.edit(), nil
	}
	a.old = nil
	return a.save(ctx, store)
}

func (a *authority) edit() Edit { return Edit{Change: a.change(), Linked: len(a.links) > 0} }

func (a *authority) save(ctx context.Context, store Editable) (Edit, error) {
	text, err := a.text()
	if err != nil {
		return Edit{}, err
	}
	e := a.edit()
	e.Archive, err = store.Overwrite(ctx, text)
	return e, err
}
