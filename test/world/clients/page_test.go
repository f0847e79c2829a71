package clients

import (
	"go/parser"
	"go/token"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// TestPage checks that make clients finds its settings in the manual, because the gate does not run
// make clients.
func TestPage(t *testing.T) {
	p, err := ReadPage()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := parser.ParseFile(token.NewFileSet(), "connect.go", "package main\n"+p.Go, 0); err != nil {
		t.Errorf("the settings for Go are invalid: %v", err)
	}
	var patroni struct {
		Etcd3     struct{ Host, Hosts string }
		Bootstrap struct {
			DCS struct {
				Failsafe bool `yaml:"failsafe_mode"`
			}
		}
	}
	if err := yaml.Unmarshal([]byte(p.Patroni), &patroni); err != nil {
		t.Errorf("the settings for Patroni are invalid: %v", err)
	}
	if patroni.Etcd3.Host != "" || patroni.Etcd3.Hosts == "" || !patroni.Bootstrap.DCS.Failsafe {
		t.Errorf("the settings for Patroni are %+v, want hosts and failsafe_mode: without them, Patroni demotes the primary", patroni)
	}
	if !strings.Contains(p.Text, "must retry") {
		t.Error("the page does not say that clients must retry, although a request fails when its member leaves")
	}
	for _, settings := range []string{p.Kubernetes, p.Patroni, p.Go} {
		if !strings.Contains(settings, Name+":2379") || !strings.Contains(settings, Dir+"/ca.pem") {
			t.Errorf("these settings lack the name %s or the CA in %s:\n%s", Name, Dir, settings)
		}
	}
}
