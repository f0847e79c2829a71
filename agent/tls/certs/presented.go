package certs

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"time"
)

// Presented returns the chain that a server presents at an address to a client of the given host. It accepts
// each flaw, because it must also read an expired one, and sends no request.
// It offers the Set's own certificate, so that the server logs no refusal. s can be nil.
func (s *Set) Presented(ctx context.Context, address, host string) (chain Chain, err error) {
	d := Demand{OtherCAs: true, Usage: ForServer, Now: time.Now()}
	cfg := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: host, InsecureSkipVerify: true,
		VerifyConnection: func(cs tls.ConnectionState) error {
			if len(cs.PeerCertificates) == 0 {
				return errors.New("tls: the server presents no certificate")
			}
			chain, _ = Verify(cs.PeerCertificates, d)
			return nil
		}}
	if s != nil {
		d.CAs, _ = s.currentCAs() // the state of the file has the error
		cfg.GetClientCertificate = s.Client(host).GetClientCertificate
	}
	conn, err := (&tls.Dialer{Config: cfg}).DialContext(ctx, "tcp", address)
	if err == nil {
		conn.Close() // ignore the error, because nothing was sent
	}
	if chain == nil {
		return nil, fmt.Errorf("read the certificate at %s: %w", address, err)
	}
	return chain, nil // a server can refuse the client after it has presented its own certificate
}
