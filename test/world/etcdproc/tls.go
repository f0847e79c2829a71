package etcdproc

import (
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/quorumd/quorumd/test/kit/testca"
)

// CA is a certificate authority for one test.
type CA struct {
	*testca.CA
	// File is the path of its certificate, in PEM.
	File string

	tb  testing.TB
	dir string
}

// NewCA creates a certificate authority.
func NewCA(tb testing.TB) *CA {
	tb.Helper()
	authority, err := testca.New("test ca")
	if err != nil {
		tb.Fatal(err)
	}
	ca := &CA{CA: authority, tb: tb, dir: tb.TempDir()}
	ca.File = filepath.Join(ca.dir, "ca.pem")
	write(tb, ca.File, authority.PEM)
	return ca
}

// Issue writes a certificate for servers and clients, and its key. The certificate is valid for the
// given addresses. Without addresses, it is valid for 127.0.0.1 and the first ten members of the
// test.
func (ca *CA) Issue(name string, ips ...net.IP) (certFile, keyFile string) {
	ca.tb.Helper()
	if len(ips) == 0 {
		ips = IPs(ca.tb)
	}
	return ca.IssueLeaf(testca.Leaf{Name: name, IPs: ips})
}

// IssueLeaf writes the certificate that the leaf describes, and its key.
func (ca *CA) IssueLeaf(l testca.Leaf) (certFile, keyFile string) {
	ca.tb.Helper()
	cert, key, err := ca.CA.Issue(l)
	if err != nil {
		ca.tb.Fatal(err)
	}
	certFile, keyFile = filepath.Join(ca.dir, l.Name+".pem"), filepath.Join(ca.dir, l.Name+".key")
	write(ca.tb, certFile, cert)
	write(ca.tb, keyFile, key)
	return certFile, keyFile
}

func write(tb testing.TB, path string, data []byte) {
	tb.Helper()
	if err := os.WriteFile(path, data, 0o600); err != nil {
		tb.Fatal(err)
	}
}
