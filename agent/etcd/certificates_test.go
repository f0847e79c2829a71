package etcd

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestCertificates checks that the member list has the most urgent certificates.
func TestCertificates(t *testing.T) {
	t.Parallel()
	cl := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{})
	m, ctx := cl.Member("i-a"), testContext(t)
	c := clientOf(t, m, cl.ClientURLs())
	var want []model.ClientCertificate
	for n := range MaxListedCertificates + 2 {
		// Neither the names nor the local times have the order of the dates.
		warn := time.Date(2027, 1, 1, n, 0, 0, 0, time.UTC).In(time.FixedZone("", -2*3600*n))
		cert := model.ClientCertificate{Name: fmt.Sprint("app ", 99-n), Warn: warn, Expires: warn.AddDate(0, 0, 30), CA: "0123"}
		must(t, c.NoteCertificate(ctx, cert))
		want = append(want, cert)
	}
	check := func(after string, want []model.ClientCertificate) {
		t.Helper()
		list, err := c.Members(ctx)
		must(t, err)
		if d := cmp.Diff(want, list.Certificates); d != "" {
			t.Errorf("certificates after %s (-want +got):\n%s", after, d)
		}
	}
	check("the first ones were saved", want[:MaxListedCertificates])
	if all, err := c.Certificates(ctx); len(all) != len(want) || err != nil {
		t.Errorf("Certificates returned %d certificates and the error %v, want %d", len(all), err, len(want))
	}

	must(t, c.NoteCertificate(ctx, model.ClientCertificate{Name: want[0].Name, Warn: want[0].Warn.AddDate(1, 0, 0), Expires: want[0].Expires.AddDate(1, 0, 0)}))
	for _, existed := range []bool{true, false} {
		if got, err := c.ForgetCertificate(ctx, want[1].Name); got != existed || err != nil {
			t.Errorf("ForgetCertificate returned %t, %v; want %t", got, err, existed)
		}
	}
	must(t, errOf(admin(t, m).Put(ctx, c.certificatePrefix()+"other", "not JSON")))
	check("a renewal, a deletion, and a write of another program", want[2:MaxListedCertificates+1])

	for _, name := range []string{"", "--help", "two\nlines", strings.Repeat("x", 129)} {
		if err := c.NoteCertificate(ctx, model.ClientCertificate{Name: name, Warn: want[0].Warn, Expires: want[0].Expires}); err == nil {
			t.Errorf("NoteCertificate has accepted the name %q", name)
		}
	}
}
