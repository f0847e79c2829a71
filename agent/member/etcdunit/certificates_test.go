package etcdunit

import (
	"crypto/x509"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/test/kit/testca"
	"github.com/quorumd/quorumd/units/launch"
)

func TestRefusedAtStart(t *testing.T) {
	ca, err := testca.New("ca")
	other, otherErr := testca.New("other")
	if err = errors.Join(err, otherErr); err != nil {
		t.Fatal(err)
	}
	pair := func(prefix string, by *testca.CA, l testca.Leaf) string {
		if l.DNS == nil {
			l.DNS = []string{"n7.example.com"}
		}
		cert, key, err := by.Issue(l)
		if err != nil {
			t.Fatal(err)
		}
		return " " + prefix + "CERT_FILE=" + writeFile(t, "cert", cert) + " " + prefix + "KEY_FILE=" + writeFile(t, "key", key)
	}
	caFile := writeFile(t, "ca", ca.PEM)
	both, server, client := testca.Leaf{Name: "a"}, testca.Leaf{Only: x509.ExtKeyUsageServerAuth}, testca.Leaf{Only: x509.ExtKeyUsageClientAuth}
	valid := "LISTEN_PEER_URLS=https://0.0.0.0:2380 INITIAL_ADVERTISE_PEER_URLS=https://n7.example.com:2380 PEER_TRUSTED_CA_FILE=" + caFile + pair("PEER_", ca, both) +
		" LISTEN_CLIENT_URLS=https://0.0.0.0:2379 ADVERTISE_CLIENT_URLS=https://n7.example.com:2379" + pair("", ca, both)
	for _, c := range []struct{ command, variables, want string }{
		{"etcd", "", ""},
		{"etcd", pair("PEER_", ca, server), "clientAuth"},
		{"etcd", pair("PEER_", ca, server) + pair("PEER_CLIENT_", ca, client), ""},
		{"etcd", pair("PEER_", ca, server) + " PEER_TRUSTED_CA_FILE=", ""},
		{"etcd", pair("PEER_", other, both), "is not from a CA in " + caFile},
		{"etcd", pair("PEER_", ca, testca.Leaf{DNS: []string{"n8.example.com"}}), "is not valid for n7.example.com"},
		{"etcd", pair("PEER_", ca, testca.Leaf{NotAfter: time.Now().Add(-time.Minute)}), "expired on"},
		{"etcd", pair("PEER_", other, both) + " LISTEN_PEER_URLS=http://0.0.0.0:2380", ""},
		{"etcd", " PEER_CERT_ALLOWED_CN=b", "peer-cert-allowed-cn"},
		{"etcd", " PEER_CERT_ALLOWED_CN=b,a", ""},
		{"etcd", " PEER_TRUSTED_CA_FILE=" + writeFile(t, "empty", nil), "has no certificate"},
		{"etcd", pair("", ca, server), ""},
		{"etcd", pair("", ca, client), "serverAuth"},
		{"etcd", pair("", other, both), "is not from a CA in " + caFile},
		{"/opt/start-etcd", pair("PEER_", ca, server), ""},
	} {
		u, etcd := listedUnit(t, "a=10.0.0.7"), launch.Read(unitWith(t, c.command, valid+c.variables))
		u.Config.CAFile = caFile
		u.locate(t.Context(), etcd)
		if got := u.RefusedAtStart(etcd).WhyUnusable(time.Now()); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s with%s: got %q, want %q", c.command, c.variables, got, c.want)
		}
	}
}
