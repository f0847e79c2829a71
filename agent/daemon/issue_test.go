package daemon

import (
	"errors"
	"os"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/testca"
)

// TestOverdue checks that the status reports a certificate only if the agent cannot renew it in
// time.
func TestOverdue(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Unix(1e9, 0)
	cfg := config.Certificates{Dir: "/tls", Lifetime: 30 * day}
	file := func(name string, left time.Duration, problem, renewal string) model.Certificate {
		return model.Certificate{File: "/tls/" + name + ".pem", NotAfter: now.Add(left), Problem: problem, Renewal: renewal}
	}
	ca := file("ca", 400*day, "", "")
	for name, c := range map[string]struct {
		problem  string
		in, want model.Certificate
	}{
		"renewed in time":      {"", file("peer", 25*day, "", ""), model.Certificate{}},
		"renewal just failed":  {"AccessDenied", file("peer", 10*day-time.Hour, "", ""), model.Certificate{}},
		"overdue":              {"AccessDenied", file("peer", 9*day-time.Hour, "", ""), file("peer", 9*day-time.Hour, "", "AccessDenied")},
		"expired":              {"", file("peer", -day, "", ""), file("peer", -day, "", "")},
		"the file is unusable": {"", file("peer", 25*day, "no key", ""), file("peer", 25*day, "no key", "")},
	} {
		want := []model.Certificate{ca}
		if c.want.File != "" {
			want = append(want, c.want)
		}
		if d := cmp.Diff(want, overdueFiles([]model.Certificate{ca, c.in}, cfg, c.problem, now)); d != "" {
			t.Errorf("%s: the overdue certificates in the status (-want +got):\n%s", name, d)
		}
	}
}

// TestGatewayFile checks that the status reports the certificate of etcd's gateway if the agent fails to issue it.
func TestGatewayFile(t *testing.T) {
	cfg := config.Certificates{CA: "/ca", Dir: t.TempDir(), Lifetime: 30 * 24 * time.Hour}
	check := func(when, problem string, want ...model.Certificate) {
		t.Helper()
		if d := cmp.Diff(want, overdueFiles(gatewayFile(cfg, problem), cfg, problem, time.Now())); d != "" {
			t.Errorf("%s (-want +got):\n%s", when, d)
		}
	}
	check("just after an upgrade", "")
	check("never issued", "AccessDenied", model.Certificate{File: cfg.GatewayFile(), OfGateway: true, Renewal: "AccessDenied"})

	ca, err := testca.New("ca")
	if err != nil {
		t.Fatal(err)
	}
	end := time.Now().Add(time.Hour).Truncate(time.Second)
	cert, key, err := ca.Issue(testca.Leaf{NotAfter: end})
	if err = errors.Join(err, os.WriteFile(cfg.GatewayFile(), append(cert, key...), 0o600)); err != nil {
		t.Fatal(err)
	}
	check("renewals work", "")
	check("overdue", "AccessDenied", model.Certificate{File: cfg.GatewayFile(), OfGateway: true, NotAfter: end, Renewal: "AccessDenied"})
}
