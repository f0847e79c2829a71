package certs

import (
	"bytes"
	"testing"
)

// FuzzRoots checks that parseRoots never ignores a part of a CA file. For example, it must return
// an error if the file ends in the middle of a certificate.
func FuzzRoots(f *testing.F) {
	one, two := newCA(f).PEM, newCA(f).PEM
	bundle := bytes.Join([][]byte{[]byte("# authorities\n"), one, two}, nil)
	f.Add(bundle)
	f.Add(bundle[:len(bundle)-30])
	f.Add([]byte("-----BEGIN CERTIFICATE-----\n-----END CERTIFICATE-----\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		pool, err := parseRoots(data)
		if (err == nil) != (pool != nil) {
			t.Fatalf("parseRoots returned the pool %v and the error %v, want either a pool or an error", pool, err)
		}
		if err != nil {
			return
		}
		cut := bytes.LastIndex(data, []byte("-----END CERTIFICATE-----"))
		if _, err := parseRoots(data[:cut]); err == nil {
			t.Fatal("parseRoots accepted a truncated certificate")
		}
	})
}
