package certs

import (
	"crypto/x509"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/test/kit/testca"
)

// TestOwnFilesAsPeersSeeThem compares the state of a node's files with what a real handshake does with them.
func TestOwnFilesAsPeersSeeThem(t *testing.T) {
	root, now := newCA(t), time.Now().Truncate(time.Second)
	soon, past := now.Add(time.Hour), now.Add(-time.Minute)
	for name, c := range map[string]struct {
		ca      func(*x509.Certificate)
		leaf    testca.Leaf
		noChain bool
		refused string
		caEnd   time.Time
	}{
		"valid":                   {},
		"only for servers":        {leaf: testca.Leaf{Only: x509.ExtKeyUsageServerAuth}, refused: "lacks the usage clientAuth"},
		"only for clients":        {leaf: testca.Leaf{Only: x509.ExtKeyUsageClientAuth}, refused: "lacks the usage serverAuth"},
		"a CA only for servers":   {ca: func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} }, refused: "clientAuth"},
		"a CA for other names":    {ca: func(c *x509.Certificate) { c.PermittedDNSDomains = []string{"corp.example"} }, refused: "may not sign"},
		"without its chain":       {noChain: true, refused: "is not from a CA in "},
		"not valid yet":           {leaf: testca.Leaf{NotBefore: soon}, refused: "is not valid before"},
		"a CA that ends first":    {ca: func(c *x509.Certificate) { c.NotAfter = soon }, caEnd: soon},
		"a CA that has ended now": {ca: func(c *x509.Certificate) { c.NotAfter = past }, caEnd: past},
	} {
		t.Run(name, func(t *testing.T) {
			sub, err := root.Intermediate("issuing", c.ca)
			if err != nil {
				t.Fatal(err)
			}
			a, b := newNode(t), newNode(t)
			a.set.Expect(ForServer | ForClient)
			b.setFiles(root, testca.Leaf{}, root)
			a.setFiles(root, testca.Leaf{}, root)
			a.set.Certificates()
			if a.setFiles(sub, c.leaf); !c.noChain {
				a.set.Certificates()
				a.put(a.Cert, slices.Concat(a.set.cert.data, sub.PEM))
			}
			got := a.set.Certificates()[1]
			if !strings.Contains(got.Refused, c.refused) || (got.Refused == "") != (c.refused == "") {
				t.Errorf("got the flaw %q, want %q", got.Refused, c.refused)
			}
			if !c.caEnd.IsZero() && (!got.NotAfter.Equal(c.caEnd) || got.EndsWith != "CN=issuing") {
				t.Errorf("got %+v, want the end of the CA", got)
			}
			_, asClient := connect(t, a, b)
			asServer, _ := connect(t, b, a)
			if works := asClient == nil && asServer == nil; works != (got.WhyUnusable(time.Now()) == "") {
				t.Errorf("the state is %+v, but the handshakes have returned %v and %v", got, asClient, asServer)
			}
		})
	}
}

// TestEndOfCAFile checks that a CA which nobody uses does not hide the end of the one in use.
func TestEndOfCAFile(t *testing.T) {
	root, end := newCA(t), time.Now().Add(48*time.Hour).Truncate(time.Second)
	used, err := root.Intermediate("used", func(c *x509.Certificate) { c.NotAfter = end })
	if err != nil {
		t.Fatal(err)
	}
	n := newNode(t)
	n.setFiles(used, testca.Leaf{}, used, root)
	if got := n.set.Certificates()[0]; !got.NotAfter.Equal(end) {
		t.Errorf("the CA file ends on %s, want %s", got.NotAfter, end)
	}
	n.setFiles(newCA(t), testca.Leaf{}) // etcd can trust another CA for its clients
	if got := n.set.Certificates()[1]; got.Refused != "" {
		t.Errorf("a client's certificate from another CA %s, want no flaw", got.Refused)
	}
}
