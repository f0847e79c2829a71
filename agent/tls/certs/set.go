package certs

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Files contains the paths of PEM files. Cert and Key are this node's own certificate and its key.
// They can be empty if the node is only a client, and the servers accept clients without a
// certificate.
type Files struct{ CA, Cert, Key string }

// Set contains a node's certificates and the CAs that it accepts, as last read from valid files.
// Its methods are safe for concurrent use.
type Set struct {
	files Files
	log   *slog.Logger

	names    names
	rejected rejections
	use      atomic.Int32

	mu     sync.Mutex
	ca     file
	cert   file
	key    file
	roots  []*x509.Certificate
	demand Demand // see Expect
	pair   *tls.Certificate
	// rootsErr and pairErr describe why the current files cannot be used. They are empty if the files
	// are valid.
	rootsErr, pairErr string
	// rootsNote and pairNote are set while the agent can read the files, but etcd cannot.
	rootsNote, pairNote string
	expectsIssue        bool
}

// New returns a Set. The files need not exist yet. The Set logs when a file becomes invalid, and
// when it is valid again. log can be nil.
func New(f Files, log *slog.Logger) (*Set, error) {
	if f.CA == "" {
		return nil, errors.New("tls: CA file is not set")
	}
	if (f.Cert == "") != (f.Key == "") {
		return nil, errors.New("tls: certificate file and key file must be set together")
	}
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &Set{files: f, log: log, demand: Demand{Usage: ForClient, OtherCAs: true}, ca: file{path: f.CA}, cert: file{path: f.Cert}, key: file{path: f.Key}}, nil
}

// ExpectIssue tells the Set that the agent issues its files. A request before the first issue then causes no
// warning, because the issuer reports its own failures.
func (s *Set) ExpectIssue() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expectsIssue = true
}

// Client returns the TLS configuration for connections to a host. The server's certificate must be
// valid for this host. crypto/tls itself would always use the CAs from the time when Client was
// called. So VerifyConnection verifies the certificate instead, with the current CAs.
func (s *Set) Client(host string) *tls.Config {
	cfg := &tls.Config{
		MinVersion:             tls.VersionTLS12,
		ServerName:             host,
		SessionTicketsDisabled: true, // in a resumed session, the server presents no certificate to verify
		InsecureSkipVerify:     true, // VerifyConnection verifies the certificate
		VerifyConnection:       func(cs tls.ConnectionState) error { return s.verify(cs, host) },
	}
	if s.files.Cert != "" {
		cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return s.currentPair() }
	}
	return cfg
}

// Server returns the TLS configuration of a server that accepts only clients with a certificate
// from one of the CAs. The Set must have Cert and Key.
func (s *Set) Server() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			pair, err := s.currentPair()
			if err != nil {
				return nil, err
			}
			roots, err := s.currentCAs()
			if err != nil {
				return nil, err
			}
			return &tls.Config{
				MinVersion:             tls.VersionTLS12,
				SessionTicketsDisabled: true,
				Certificates:           []tls.Certificate{*pair},
				ClientAuth:             tls.RequireAndVerifyClientCert,
				ClientCAs:              poolOf(roots),
				NextProtos:             []string{"http/1.1"},
			}, nil
		},
	}
}

func (s *Set) verify(cs tls.ConnectionState, host string) error {
	roots, err := s.currentCAs()
	if err != nil {
		return err
	}
	if len(cs.PeerCertificates) == 0 {
		return errors.New("tls: the server presents no certificate")
	}
	leaf := cs.PeerCertificates[0]
	_, flaw := Verify(cs.PeerCertificates, Demand{CAs: roots, Usage: ForServer, Host: s.names.expected(leaf, host), Now: time.Now()})
	if flaw == nil {
		s.rejected.set(host, Rejection{})
		return nil
	}
	why := Rejection{Host: host, Flaw: flaw.Against(s.files.CA), Early: flaw.Kind == Early, UnknownCA: flaw.Kind == UnknownCA}
	switch flaw.Kind {
	case Early:
		why.Hint = "; a clock is wrong, there or here"
	case Expired:
		why.Hint = "; renew it there"
	case WrongHost:
		why.Flaw = validFor(leaf) + ", but not for this host"
	}
	s.rejected.set(host, why)
	return fmt.Errorf("%s: %w", why, flaw.Cause)
}

// currentCAs returns the CAs in the CA file. If the file is invalid, it returns the last valid CAs.
func (s *Set) currentCAs() ([]*x509.Certificate, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.readRootsLocked()
	if s.roots == nil {
		return nil, errors.New("tls: " + s.rootsErr)
	}
	return s.roots, nil
}

func (s *Set) readRootsLocked() {
	changed, err := s.ca.read()
	if err == nil && !changed && s.rootsErr == "" {
		return
	}
	if err != nil {
		s.setProblem(&s.rootsErr, fmt.Sprintf("cannot read CA file: %v", err), s.roots != nil)
		return
	}
	roots, err := parseRoots(s.ca.data)
	note := ""
	if err != nil {
		roots, err = parseRoots(plainPEM(s.ca.data))
		note = s.ca.notPlain()
	}
	if err != nil {
		s.setProblem(&s.rootsErr, cmp.Or(s.ca.otherFormat(), fmt.Sprintf("%s: %v", s.files.CA, err)), s.roots != nil)
		return
	}
	s.setNote(&s.rootsNote, note)
	s.roots = roots
	s.setProblem(&s.rootsErr, "", true)
}

// parseRoots parses a CA file. It returns an error for any invalid block, because the file may be
// incomplete.
func parseRoots(data []byte) (roots []*x509.Certificate, err error) {
	ends := bytes.Count(data, []byte("-----END "))
	for n := 0; ; n++ {
		var block *pem.Block
		block, data = pem.Decode(data)
		switch {
		case block == nil && n == 0:
			return nil, errors.New("contains no certificate")
		case block == nil && bytes.Contains(data, []byte("-----BEGIN")):
			return nil, errors.New("the last certificate is incomplete")
		case block == nil && n != ends:
			return nil, fmt.Errorf("only %d of %d certificates are valid", n, ends) // pem.Decode skips invalid blocks
		case block == nil:
			return roots, nil
		}
		if block.Type != "CERTIFICATE" {
			return nil, fmt.Errorf("contains a %s: must contain only certificates", block.Type)
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(roots, c.Equal) {
			roots = append(roots, c)
		}
	}
}

// currentPair returns the certificate with its key. If the files are invalid, it returns the last
// valid pair.
func (s *Set) currentPair() (*tls.Certificate, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.readPairLocked()
	if s.pair == nil {
		return nil, errors.New("tls: " + s.pairErr)
	}
	return s.pair, nil
}

func (s *Set) readPairLocked() {
	certChanged, certErr := s.cert.read()
	keyChanged, keyErr := s.key.read()
	if err := cmp.Or(certErr, keyErr); err != nil {
		s.setProblem(&s.pairErr, fmt.Sprintf("cannot read certificate and key: %v", err), s.pair != nil)
		return
	}
	if !certChanged && !keyChanged && s.pairErr == "" {
		return
	}
	pair, err := tls.X509KeyPair(s.cert.data, s.key.data)
	note := ""
	if err != nil {
		pair, err = tls.X509KeyPair(plainPEM(s.cert.data), plainPEM(s.key.data))
		note = cmp.Or(s.cert.notPlain(), s.key.notPlain())
	}
	if err != nil {
		// An operator replaces certificate and key one after the other. Between these two steps the
		// files do not match, and the old pair stays in use.
		s.setProblem(&s.pairErr, cmp.Or(s.cert.otherFormat(), s.key.otherFormat(), fmt.Sprintf("%s and %s: %v", s.files.Cert, s.files.Key, err)), s.pair != nil)
		return
	}
	s.setNote(&s.pairNote, note)
	s.pair = &pair
	s.setProblem(&s.pairErr, "", true)
}

// setProblem saves why the files cannot be used, or "" if they are valid. It logs each change. The
// parameter saved is &s.rootsErr or &s.pairErr. hasOld reports whether older valid content stays in
// use.
func (s *Set) setProblem(saved *string, problem string, hasOld bool) {
	was := *saved
	*saved = problem
	switch {
	case problem == was:
	case problem == "":
		s.log.Info("certificate files are valid again", "problem", was)
	case hasOld:
		s.log.Warn("invalid certificate files, the old content stays in use", "problem", problem)
	case s.expectsIssue:
		s.log.Info("waiting for the first certificates", "problem", problem)
	default:
		s.log.Warn("invalid certificate files", "problem", problem)
	}
}

// setNote saves and logs why etcd cannot read the files, or saves "". The parameter saved is
// &s.rootsNote or &s.pairNote.
func (s *Set) setNote(saved *string, note string) {
	if note != "" && note != *saved {
		s.log.Warn("etcd and etcdctl cannot read a certificate file", "problem", note)
	}
	*saved = note
}
