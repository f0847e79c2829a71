package certs

import (
	"bytes"
	"crypto/x509"
	"regexp"

	"github.com/quorumd/quorumd/agent/host/paths"
	"github.com/quorumd/quorumd/agent/host/smallfile"
	"github.com/quorumd/quorumd/agent/model/shell"
)

// lineStart matches what package pem does not accept at the start of a line. In joined files, a byte
// order mark can be on any line.
var lineStart = regexp.MustCompile(`(?m)^[ \t\x{feff}]+`)

// plainPEM returns PEM in UTF-8, without byte order marks and without indentation.
func plainPEM(data []byte) []byte {
	return lineStart.ReplaceAll(smallfile.UTF8(data), nil)
}

// notPlain returns why etcd cannot read a file that needs plainPEM, or "".
func (f *file) notPlain() string {
	switch {
	case bytes.IndexByte(f.data, 0) >= 0:
		return f.path + " is in UTF-16, which etcd cannot read: save it as UTF-8 without a byte order mark"
	case bytes.Contains(f.data, []byte("\ufeff")):
		return f.path + " has a byte order mark, which etcd cannot read: save it as UTF-8 without that mark"
	case indentedBlock.Match(f.data):
		return f.path + " is indented, which etcd cannot read: remove the spaces at the start of its lines"
	}
	return ""
}

var indentedBlock = regexp.MustCompile(`(?m)^[ \t]+-----(BEGIN|END) `)

// otherFormat returns how to convert a file that is in another format than PEM without a password.
// It returns "" for any other file.
func (f *file) otherFormat() string {
	convert := func(what, command string) string {
		return f.path + " " + what + ": use the file that this command writes: openssl " + command + " -in " + shell.Quote(paths.Whole(f.path)) + " -out " + shell.Quote(paths.Whole(f.path)+".converted")
	}
	text := plainPEM(f.data)
	_, certErr := x509.ParseCertificate(f.data)
	switch {
	case bytes.Contains(text, []byte("-----BEGIN ENCRYPTED PRIVATE KEY")), bytes.Contains(text, []byte("Proc-Type: 4,ENCRYPTED")):
		return convert("has a key with a password", "pkey")
	case certErr == nil:
		return convert("is a certificate in DER, not in PEM", "x509 -inform DER")
	case isKeyInDER(f.data):
		return convert("is a key in DER, not in PEM", "pkey -inform DER")
	case bytes.HasPrefix(f.data, []byte{0x30, 0x82}): // the start of a long structure in ASN.1
		return f.path + " is in a binary format such as PKCS #12: export the certificate and the key as PEM, without a password"
	}
	return ""
}

func isKeyInDER(data []byte) bool {
	_, pkcs8 := x509.ParsePKCS8PrivateKey(data)
	_, rsa := x509.ParsePKCS1PrivateKey(data)
	_, ec := x509.ParseECPrivateKey(data)
	return pkcs8 == nil || rsa == nil || ec == nil
}
