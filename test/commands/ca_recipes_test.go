package commands

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/tls/issuer"
)

// TestNoPageNeedsOpenSSL looks at the commands of the manual.
func TestNoPageNeedsOpenSSL(t *testing.T) {
	for name, text := range documents(t) {
		if line := regexp.MustCompile(`(?m)^ {4}.*\bopenssl .*`).FindString(text); line != "" {
			t.Errorf("%v has the command: %s", name, line)
		}
	}
}

// TestCAsPassStrictCheck verifies certificates as Python 3.13 does: from the CAs of quorumd init and of quorumd ca create,
// after their renewal, and from the CA that replaces each.
func TestCAsPassStrictCheck(t *testing.T) {
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("openssl is not installed")
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ofInit, err := issuer.NewCA("etcd", time.Now())
	must(err)
	created, _, err := issuer.NewOwnCA(time.Now())
	must(err)
	for _, text := range []string{ofInit, created} {
		dir := t.TempDir()
		run := func(script string) {
			cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
			cmd.Dir = dir
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%s: %v\n%s", script, err, out)
			}
		}
		renewed, _, err := issuer.Extend(text, time.Now().Add(-time.Minute))
		must(err)
		run("echo '" + text + "' >ca.pem; echo '" + string(renewed) + "' >renewed.crt; openssl x509 -in ca.pem -out first.crt")
		ca := issuer.File(filepath.Join(dir, "ca.pem"))
		for range 2 {
			issued, err := issuer.ClientCertificate(t.Context(), ca, issuer.Application{Name: "billing", Life: time.Hour}, time.Now())
			must(err)
			must(os.WriteFile(filepath.Join(dir, "billing.pem"), issued.Pair, 0o600))
			run("openssl x509 -in ca.pem -out own.crt; for ca in first.crt renewed.crt own.crt; do openssl verify -x509_strict -CAfile $ca -untrusted billing.pem billing.pem; done")
			_, err = issuer.Replace(t.Context(), ca, time.Now())
			must(err)
		}
	}
}
