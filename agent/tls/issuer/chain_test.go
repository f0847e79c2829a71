package issuer

import (
	"crypto/x509"
	"errors"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/tls/certs"
	"github.com/quorumd/quorumd/test/kit/testca"
)

// company returns a node whose file has an intermediate CA with its key, after the root.
func company(t *testing.T, edit func(*x509.Certificate)) (n *node, file File, root, sub *testca.CA) {
	t.Helper()
	root, err := testca.New("root")
	must(t, err)
	sub, err = root.Intermediate("issuing", edit)
	must(t, err)
	n, file = newFileNode(t)
	n.cfg.Hosts, n.cfg.Names, n.cfg.CopyFile = []string{"a.corp.example"}, nil, string(file)+".copy"
	n.issuer = New(n.cfg)
	file.set(t, string(root.PEM)+sub.WithKey())
	return n, file, root, sub
}

func forCompany(c *x509.Certificate) {
	c.PermittedDNSDomains, c.PermittedIPRanges = []string{"corp.example"}, []*net.IPNet{{IP: net.IP{10, 0, 0, 0}, Mask: net.CIDRMask(8, 32)}}
}

// trustedBy fails unless a program that has only this CA accepts the node's certificates.
func (n *node) trustedBy(ca *testca.CA) {
	n.t.Helper()
	for _, path := range []string{n.cfg.ServerFile, n.cfg.PeerFile} {
		d := certs.Demand{CAs: certs.Parse(ca.PEM), Usage: certs.ForServer | certs.ForClient, Host: "10.0.0.1", Now: time.Now()}
		if _, flaw := certs.Verify(certs.Parse(readOrNil(path)), d); flaw != nil {
			n.t.Errorf("for %s, %s %s", d.CAs[0].Subject, path, flaw.Text)
		}
	}
}

func (n *node) wantAdmits(ca *testca.CA, want bool, when string) {
	n.t.Helper()
	n.issuer = New(n.cfg)
	n.mustRenew(time.Now())
	if got := strings.Contains(string(readOrNil(n.cfg.CAFile)), string(ca.PEM)); got != want {
		n.t.Errorf("%s, the node accepts the CA: %t, want %t", when, got, want)
	}
}

func TestAncestorAdmitsNobody(t *testing.T) {
	n, file, root, sub := company(t, nil)
	n.wantAdmits(root, false, "in a new cluster")
	n.trustedBy(root)
	n.member = true
	_, err := Replace(t.Context(), file, time.Now())
	must(t, err)
	n.wantAdmits(sub, true, "during a replacement")
	n.wantAdmits(root, false, "during a replacement")
	n.trustedBy(root)
	joins, _ := newFileNode(t)
	joins.cfg.Store = file
	joins.wantAdmits(root, false, "after a join during a replacement")
}

func TestUpgradeKeepsAncestor(t *testing.T) {
	n, file, root, sub := company(t, nil)
	must(t, n.issuer.write(n.cfg.CAFile, slices.Concat(root.PEM, sub.PEM), 0o644))
	n.member = true
	n.wantAdmits(root, true, "after an upgrade")
	file.set(t, sub.WithKey())
	n.wantAdmits(root, false, "after the operator has taken it from the store")
	file.set(t, sub.WithKey()+string(root.PEM))
	n.wantAdmits(root, false, "after it has returned to the store")
}

func TestLimitedCA(t *testing.T) {
	n, file, root, sub := company(t, forCompany)
	n.mustRenew(time.Now())
	n.trustedBy(root)
	if due := n.issuer.dueFiles(time.Now()); len(due) > 0 {
		t.Errorf("certificates without the names of loopback are due again: %v", due)
	}
	_, err := Replace(t.Context(), file, time.Now())
	must(t, err)
	n.wantAdmits(sub, true, "during a replacement")
	n.trustedBy(sub) // as by an etcd that has not restarted
}

func TestUnfitCA(t *testing.T) {
	for want, edit := range map[string]func(*x509.Certificate){
		`"a.corp.example"`: func(c *x509.Certificate) { c.PermittedDNSDomains = []string{"other.example"} },
		`"10.0.0.1"`:       func(c *x509.Certificate) { forCompany(c); c.ExcludedIPRanges = c.PermittedIPRanges },
		"clientAuth":       func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} },
		"cannot sign":      func(c *x509.Certificate) { c.KeyUsage = x509.KeyUsageDigitalSignature },
	} {
		n, file, _, _ := company(t, edit)
		_, load := file.Load(t.Context(), n.cfg.ServerHosts(), time.Now())
		check := Check(t.Context(), file, n.cfg.ServerHosts(), time.Now())
		for _, err := range []error{n.renew(time.Now()), load, check} {
			if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), string(file)) {
				t.Errorf("got %v, want an error with the file and %s", err, want)
			}
		}
		if !errors.As(check, new(Unfit)) || readOrNil(n.cfg.ServerFile) != nil {
			t.Errorf("%s: got %v, want Unfit, and no certificate", want, check)
		}
	}
	_, file, _, _ := company(t, func(c *x509.Certificate) { c.MaxPathLenZero = true })
	if _, err := Replace(t.Context(), file, time.Now()); err == nil || !strings.Contains(err.Error(), "may not sign another CA") {
		t.Errorf("got %v for a CA with the path length 0, want a refusal", err)
	}
}
