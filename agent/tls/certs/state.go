package certs

import (
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// StateOf describes a file, from the results of [Verify]. An expired chain shows only in its end.
func StateOf(file, caFile string, chain Chain, flaw *Flaw) model.Certificate {
	end := chain.FirstToEnd()
	c := model.Certificate{File: file, NotAfter: end.NotAfter, Lifetime: end.NotAfter.Sub(end.NotBefore)}
	if end.NotAfter.Before(chain[0].NotAfter) {
		c.EndsWith = end.Subject.String()
	}
	if flaw != nil && flaw.Kind != Expired {
		c.Refused, c.Early = flaw.Against(caFile), flaw.Kind == Early
	}
	return c
}

// Expect says how the other side judges the Set's own certificate. Without it, that is as a client's, by CAs that
// can differ from those of the Set. It returns the Set, which can be nil.
func (s *Set) Expect(u Usage) *Set {
	if s != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.demand = Demand{Usage: u}
	}
	return s
}

// verifyOwnLocked judges the pair in use, which must exist.
func (s *Set) verifyOwnLocked(host string) (Chain, *Flaw) {
	d := s.demand
	d.CAs, d.OtherCAs, d.Host, d.Now = s.roots, d.OtherCAs || s.roots == nil, host, time.Now()
	return Verify(ChainOf(s.pair), d)
}

// Certificates returns the current state of the files, with the CA file first. That file ends with the CA of the
// Set's own certificate, or else with its last one.
func (s *Set) Certificates() []model.Certificate {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.certificatesLocked()
}

func (s *Set) certificatesLocked() []model.Certificate {
	s.readRootsLocked()
	ca, own := model.Certificate{File: s.files.CA}, model.Certificate{File: s.files.Cert}
	if s.roots != nil {
		last := slices.MaxFunc(s.roots, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
		ca = StateOf(ca.File, "", Chain{last}, nil)
	}
	if ca.Problem = s.rootsErr; own.File == "" {
		return []model.Certificate{ca}
	}
	if s.readPairLocked(); s.pair != nil {
		chain, flaw := s.verifyOwnLocked("")
		own = StateOf(own.File, ca.File, chain, flaw)
		if top := chain[len(chain)-1:]; slices.ContainsFunc(s.roots, top[0].Equal) {
			ca = StateOf(ca.File, "", top, nil)
		}
	}
	ca.Problem, own.Problem = s.rootsErr, s.pairErr
	return []model.Certificate{ca, own}
}

// WhyRefused describes why the other side would refuse the Set's own certificate at this node's address, and says
// whether it only lacks that address. It returns "" also if the certificate cannot be read, and for a nil Set.
func (s *Set) WhyRefused(address string) (why string, lacksAddress bool) {
	if s == nil || s.files.Cert == "" {
		return "", false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.readRootsLocked()
	if s.readPairLocked(); s.pair == nil {
		return "", false
	}
	switch chain, flaw := s.verifyOwnLocked(address); {
	case flaw == nil:
		return "", false
	case flaw.Kind == WrongHost:
		return fmt.Sprintf("the certificate %s %s, but not for the node's address %s", s.files.Cert, validFor(chain[0]), address), true
	default:
		return "the certificate " + s.files.Cert + " " + flaw.Against(s.files.CA), false
	}
}

// Explain adds the known problems of this node's own files to the error of a connection.
func (s *Set) Explain(err error) error {
	if err == nil {
		return nil
	}
	own := s.ownProblems(time.Now())
	if own == "" || strings.Contains(err.Error(), own) {
		return err
	}
	return fmt.Errorf("%w (%s)", err, own)
}

// ownProblems returns the known problems of this node's own files, or "".
func (s *Set) ownProblems(now time.Time) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var wrong []string
	for i, c := range s.certificatesLocked() {
		wrong = append(wrong, c.Problem)
		switch hasExpired := c.HasExpired(now); {
		case hasExpired && i == 0:
			wrong = append(wrong, fmt.Sprintf("the CA in %s expired on %s", c.File, date(c.NotAfter)))
		case hasExpired:
			wrong = append(wrong, fmt.Sprintf("the node's certificate %s expired on %s: renew it, no restart is needed", c.File, date(c.NotAfter)))
		case c.Refused != "":
			wrong = append(wrong, fmt.Sprintf("the node's certificate %s %s: renew it, no restart is needed", c.File, c.Refused))
		}
	}
	return strings.Join(slices.DeleteFunc(append(wrong, s.rootsNote, s.pairNote), func(text string) bool { return text == "" }), "; ")
}
