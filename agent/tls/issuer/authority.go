package issuer

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/host/smallfile"
)

const (
	// caLife is how long a new CA is valid.
	caLife = 10 * 365 * 24 * time.Hour
	// backdate is how far in the past a new certificate begins to be valid. Without it, a node
	// whose clock is behind would reject the certificate.
	backdate = time.Hour
)

// NodeName is the common name of the certificate with which etcd serves its clients. The agent also
// uses this certificate as a client of etcd. If etcd's authentication is enabled, the agent's user
// in etcd has this name.
const NodeName = "quorumd"

// PeerName is the common name of the certificates for connections between members and between
// agents. etcd accepts only this name on its peer port. Otherwise its clients could also connect to
// this port, because their certificates are from the same CA.
const PeerName = "quorumd-peer"

// authority is the content of a [Store]: the certificates of the CAs, and the private key that issues
// certificates.
type authority struct {
	store Store
	// acceptedCAs has the certificates of all CAs, in PEM, as an application trusts them. A node omits the ancestors.
	acceptedCAs []byte
	certs       []*x509.Certificate
	// issuer and key are the certificate and the private key of the CA that issues certificates. Both
	// are nil if the store contains no key.
	issuer *x509.Certificate
	key    crypto.Signer
	// old are the CAs that [Replace] has replaced, until [ForgetOld]. links has the cross-signed
	// certificates of this CA and of the ones before it, with the newest first.
	old, links []*x509.Certificate
	// trustsAncestor reports whether this node still accepts an ancestor of the CA.
	trustsAncestor bool
}

// newAuthority creates a CA, and returns the content for the SSM parameter.
func newAuthority(now time.Time) (string, error) {
	return newNamedAuthority(pkix.Name{CommonName: caName(now)}, now)
}

func newNamedAuthority(subject pkix.Name, now time.Time) (string, error) {
	a, err := createAuthority(subject, nil, now)
	if err != nil {
		return "", err
	}
	return a.text()
}

// createAuthority creates a CA that may sign the same names as the CAs in limits.
func createAuthority(subject pkix.Name, limits []*x509.Certificate, now time.Time) (*authority, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := caTemplate(subject, now, now.Add(caLife))
	limitLike(template, limits)
	ca, err := sign(template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	return &authority{certs: []*x509.Certificate{ca}, acceptedCAs: certPEM(ca.Raw), issuer: ca, key: key}, nil
}

func caTemplate(subject pkix.Name, now, end time.Time) *x509.Certificate {
	return &x509.Certificate{Subject: subject, NotBefore: now.Add(-backdate), NotAfter: end,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
}

func sign(template, parent *x509.Certificate, public crypto.PublicKey, key crypto.Signer) (*x509.Certificate, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, parent, public, key)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

// text returns the content of a store.
func (a *authority) text() (string, error) {
	private, err := keyPEM(a.key)
	return string(slices.Concat(a.acceptedCAs, private, encode(oldBlock, a.old), encode(linkBlock, a.links))), err
}

// caName returns the common name of a CA that an agent creates at the given time.
func caName(created time.Time) string { return "quorumd CA " + created.UTC().Format(time.DateOnly) }

// CACreated returns when an agent created the CA in this node's CA file. It returns the zero time if
// an operator has created the CA, or if the file cannot be read.
func (i *Issuer) CACreated() time.Time {
	data, _ := smallfile.Read(i.cfg.CAFile, smallfile.MaxText) // a node without a member has just written the file
	a, err := parseAuthority(string(data))
	if err != nil {
		return time.Time{}
	}
	for _, c := range a.certs {
		if created := c.NotBefore.Add(backdate); c.Subject.CommonName == caName(created) && c.NotAfter.Sub(created) == caLife {
			return created
		}
	}
	return time.Time{}
}

// parseStored is like parseAuthority, but its errors name the store.
func parseStored(from Store, text string) (*authority, error) {
	a, err := parseAuthority(text)
	if err != nil {
		return nil, fmt.Errorf("%s with the CA is invalid: it %w", describe(from), err)
	}
	a.store = from
	return a, nil
}

// parseAuthority parses the content of a store: the certificates of one or more CAs, and
// the private key of at most one of them.
func parseAuthority(text string) (*authority, error) {
	a := &authority{}
	text = strings.ReplaceAll(text, "\ufeff", "") // pem.Decode would skip a block after a byte order mark
	for rest := bytes.TrimSpace([]byte(text)); len(rest) > 0; {
		block, after := pem.Decode(rest)
		if block == nil {
			return nil, errors.New("contains text that is not PEM")
		}
		rest = bytes.TrimSpace(after)
		if err := a.add(block); err != nil {
			return nil, err
		}
	}
	if len(a.certs) == 0 {
		return nil, errors.New("contains no certificate of a CA")
	}
	if a.key == nil && a.isReplacement() {
		return nil, errors.New("lacks the private key of the new CA")
	}
	if a.key == nil {
		return a, nil
	}
	for _, c := range a.certs {
		if public, ok := c.PublicKey.(interface{ Equal(crypto.PublicKey) bool }); ok && public.Equal(a.key.Public()) {
			a.issuer = c
			return a, nil
		}
	}
	return nil, errors.New("contains a private key that belongs to none of its certificates")
}

func (a *authority) add(block *pem.Block) error {
	switch block.Type {
	case certBlock, oldBlock, linkBlock:
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return err
		}
		if !c.IsCA {
			return fmt.Errorf("contains the certificate of %s, which is not a CA", c.Subject)
		}
		switch block.Type {
		case oldBlock:
			a.old = append(a.old, c)
		case linkBlock:
			a.links = append(a.links, c)
		default:
			a.certs = append(a.certs, c)
			a.acceptedCAs = append(a.acceptedCAs, certPEM(c.Raw)...)
		}
		return nil
	case "EC PARAMETERS": // OpenSSL writes this block before a key, and it is not needed
		return nil
	}
	key, err := parseKey(block)
	if err != nil {
		return err
	}
	if a.key != nil {
		return errors.New("contains several private keys: keep only the key of the CA that issues certificates")
	}
	a.key = key
	return nil
}

func parseKey(block *pem.Block) (crypto.Signer, error) {
	var key any
	var err error
	switch block.Type {
	case "PRIVATE KEY":
		key, err = x509.ParsePKCS8PrivateKey(block.Bytes)
	case "EC PRIVATE KEY":
		key, err = x509.ParseECPrivateKey(block.Bytes)
	case "RSA PRIVATE KEY":
		key, err = x509.ParsePKCS1PrivateKey(block.Bytes)
	default:
		return nil, fmt.Errorf("contains a %s: must contain only certificates and one private key without password", block.Type)
	}
	if err != nil {
		return nil, err
	}
	signer, ok := key.(crypto.Signer)
	if !ok {
		return nil, fmt.Errorf("contains a key of type %T, which cannot sign certificates", key)
	}
	return signer, nil
}

// canIssue returns an error if the CA cannot issue a certificate now.
func (a *authority) canIssue(now time.Time) error {
	_, inFile := a.store.(File)
	switch {
	case a.issuer == nil:
		return fmt.Errorf("%s with the CA contains no private key, so no certificate can be issued", describe(a.store))
	case now.After(a.issuer.NotAfter):
		return fmt.Errorf("the CA expired on %s: replace it (docs/tls.md, If the CA has expired)", date(a.issuer.NotAfter))
	case inFile && now.Before(a.issuer.NotBefore): // without AWS, nothing else shows that the clock was reset
		return fmt.Errorf("the CA is not valid before %s, but this machine's clock shows %s: start its NTP client", date(a.issuer.NotBefore), date(now))
	}
	return nil
}

// The types of the PEM blocks with certificates. Earlier releases refuse a store with one of the last two,
// and so never issue a certificate without its link. Another meaning needs another type.
const (
	certBlock = "CERTIFICATE"
	oldBlock  = "REPLACED CERTIFICATE"
	linkBlock = "CROSS-SIGNED CERTIFICATE"
)

func certPEM(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: certBlock, Bytes: der})
}

func encode(blockType string, all []*x509.Certificate) (out []byte) {
	for _, c := range all {
		out = append(out, pem.EncodeToMemory(&pem.Block{Type: blockType, Bytes: c.Raw})...)
	}
	return out
}

func keyPEM(key crypto.Signer) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), nil
}

func date(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 MST") }
