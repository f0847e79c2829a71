package certs

import (
	"crypto/tls"
	"crypto/x509"

	"github.com/quorumd/quorumd/agent/smallfile"
)

// Leaf returns the certificate in a file, or an error if etcd could not use it with the key in the other file.
func Leaf(certFile, keyFile string) (*x509.Certificate, error) {
	cert, err := smallfile.Read(certFile, smallfile.MaxText)
	if err != nil {
		return nil, err
	}
	key := cert // a second read of the same file could find a renewed one
	if keyFile != certFile {
		if key, err = smallfile.Read(keyFile, smallfile.MaxText); err != nil {
			return nil, err
		}
	}
	pair, err := tls.X509KeyPair(cert, key)
	return pair.Leaf, err
}
