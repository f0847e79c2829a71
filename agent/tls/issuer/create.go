package issuer

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"slices"
	"time"
)

// NewCA returns the content of a [File] with a new CA for a cluster.
func NewCA(cluster string, now time.Time) (string, error) {
	return newNamedAuthority(pkix.Name{CommonName: caName(now) + " for " + cluster}, now)
}

// NewOwnCA is like NewCA for an unknown cluster, and also returns the CA's end. The name is unique, because etcd
// names its CAs only by their subjects.
func NewOwnCA(now time.Time) (text string, expires time.Time, err error) {
	text, err = newNamedAuthority(pkix.Name{CommonName: caName(now) + " for etcd", SerialNumber: rand.Text()[:8]}, now)
	return text, now.Add(caLife), err
}

// Extend returns the certificates of a store, of which the one with the key is valid for another ten years. All that it
// has issued stays valid. The result has no key.
func Extend(text string, now time.Time) (cas []byte, expires time.Time, err error) {
	a, err := parseAuthority(text)
	switch {
	case err != nil:
		return nil, expires, fmt.Errorf("the input %w", err)
	case a.issuer == nil:
		return nil, expires, errors.New("the input contains no private key")
	case !isRoot(a.issuer):
		return nil, expires, fmt.Errorf("only %s can renew this CA, because it has signed it", a.issuer.Issuer)
	}
	template := *a.issuer
	// It begins now, which shows the agents that a running etcd has not loaded it.
	template.NotBefore, template.NotAfter = now, now.Add(caLife)
	template.ExtraExtensions, template.SignatureAlgorithm = a.issuer.Extensions, x509.UnknownSignatureAlgorithm
	next, err := sign(&template, &template, a.key.Public(), a.key)
	if err != nil {
		return nil, expires, err
	}
	a.certs[slices.Index(a.certs, a.issuer)] = next
	return encode(certBlock, a.certs), next.NotAfter, nil
}
