package certs

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"time"
)

// verdictWithin is how long a server has to refuse the client's certificate after the handshake.
const verdictWithin = 500 * time.Millisecond

// Handshake is what a server shows to a new connection. Open connections show nothing, because they
// keep working with certificates and CAs that are long gone.
type Handshake struct {
	// Chain has the certificates that the server presents, with its own one first. They are not verified.
	Chain []*x509.Certificate
	// CAs are the subjects of the CAs that the server has loaded, in DER. Two CAs with the same subject
	// appear twice. The list is empty if the server asks for no certificate.
	CAs [][]byte
	// Complete reports whether the server has proved that it has the key of its certificate.
	Complete bool
	// Refused reports whether the server has refused the certificate of the Set.
	Refused bool
}

// Dial connects to HOST:PORT.
type Dial func(ctx context.Context, address string) (net.Conn, error)

// Handshake opens a new connection to the server at an https URL, and sends no request. It offers the
// Set's own certificate, so that the server logs no refusal.
func (s *Set) Handshake(ctx context.Context, dial Dial, serverURL string) (h Handshake, err error) {
	u, err := url.Parse(serverURL)
	if err != nil || u.Scheme != "https" {
		return h, fmt.Errorf("%q is not an https URL", serverURL)
	}
	raw, err := dial(ctx, u.Host)
	if err != nil {
		return h, err
	}
	defer raw.Close()                                                                                    // ignore the error, because nothing was sent
	cfg := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: u.Hostname(), InsecureSkipVerify: true, // the caller judges the chain
		VerifyConnection: func(cs tls.ConnectionState) error {
			h.Chain = cs.PeerCertificates
			return nil
		},
		GetClientCertificate: func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			h.CAs = request.AcceptableCAs
			if s.files.Cert == "" {
				return &tls.Certificate{}, nil
			}
			return s.currentPair()
		}}
	conn := tls.Client(raw, cfg)
	if err = conn.HandshakeContext(ctx); err == nil {
		h.Complete = true
		h.Refused = isAlert(verdict(conn))
		return h, nil
	}
	if h.Refused = len(h.Chain) > 0 && isAlert(err); h.Refused { // TLS 1.2 refuses during the handshake
		return h, nil
	}
	return Handshake{}, fmt.Errorf("TLS handshake with %s: %w", u.Host, err)
}

// verdict returns how the server ends a connection without a request. In TLS 1.3, it checks the client's
// certificate only after the client has finished its handshake.
func verdict(conn *tls.Conn) error {
	_ = conn.SetDeadline(time.Now().Add(verdictWithin)) // after an error of these two calls, Read fails, too
	_ = conn.CloseWrite()
	_, err := conn.Read(make([]byte, 1))
	return err
}

// OffersNoCertificate reports whether [Set.Handshake] has failed because the server answered in plain text, or sent an
// alert instead of a certificate. A closed connection proves nothing.
func OffersNoCertificate(err error) bool {
	return isAlert(err) || errors.As(err, new(tls.RecordHeaderError))
}

func isAlert(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "remote error"
}

// Names reports whether the server has loaded a CA with the subject of this one.
func (h Handshake) Names(ca *x509.Certificate) bool {
	return slices.ContainsFunc(h.CAs, func(subject []byte) bool { return bytes.Equal(subject, ca.RawSubject) })
}

// HasOtherCAs reports whether the server at a URL has loaded other CAs than the Set's CA file has
// now. For etcd, this means that the file waits for a restart. The result is false for a nil Set, and for
// a server that asks for no certificate.
//
// A server names only subjects. If a CA was exchanged for one with the same subject, the difference shows
// when the server refuses a certificate that the file accepts.
func (s *Set) HasOtherCAs(ctx context.Context, dial Dial, serverURL string) (bool, error) {
	if s == nil {
		return false, nil
	}
	h, err := s.Handshake(ctx, dial, serverURL)
	if err != nil || len(h.CAs) == 0 {
		return false, err
	}
	roots, err := s.currentCAs()
	if err != nil {
		return false, err
	}
	var inFile [][]byte
	for _, c := range roots {
		inFile = append(inFile, c.RawSubject)
	}
	slices.SortFunc(inFile, bytes.Compare)
	slices.SortFunc(h.CAs, bytes.Compare)
	if !slices.EqualFunc(inFile, h.CAs, bytes.Equal) {
		return true, nil
	}
	return h.Refused && s.acceptsOwnCertificate(roots), nil
}

func (s *Set) acceptsOwnCertificate(roots []*x509.Certificate) bool {
	if s.files.Cert == "" {
		return false
	}
	pair, err := s.currentPair()
	if err != nil {
		return false
	}
	_, flaw := Verify(ChainOf(pair), Demand{CAs: roots, Usage: ForClient, Now: time.Now()})
	return flaw == nil
}
