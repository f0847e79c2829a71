package lifecycle_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/lifecycle"
	"github.com/quorumd/quorumd/test/world/fakeaws"
)

// TestParameter checks that Create does not overwrite a parameter that another instance has
// created, and that Read returns an error if AWS cannot be reached.
func TestParameter(t *testing.T) {
	r := newRig(t, groupWithoutHooks(1))
	p := r.client.Parameter("/etcd/ca", "")
	read := func(want string) {
		t.Helper()
		if got, err := p.Read(r.ctx); err != nil || got != want {
			t.Errorf("Read: got %q, error %v, want %q", got, err, want)
		}
	}
	read("")
	r.ok(p.Create(r.ctx, "first\n"))
	r.ok(p.Create(r.ctx, "second"))
	read("first\n")
	// During a fault, the parameter can still exist, so Read must not report it as missing.
	for _, kind := range []fakeaws.FaultKind{fakeaws.Outage, fakeaws.Throttling, fakeaws.Malformed, fakeaws.Cut} {
		r.fault(fakeaws.Fault{Kind: kind, Service: "ssm"})
		if got, err := p.Read(r.ctx); err == nil || got != "" || !strings.Contains(err.Error(), "/etcd/ca") {
			t.Errorf("Read during the fault %s: got %q, error %v, want an error that names the parameter", kind, got, err)
		}
		r.cloud.ClearFaults()
	}
	r.fault(fakeaws.Fault{Kind: fakeaws.AccessDenied, Service: "ssm"})
	var missing *lifecycle.MissingPermission
	if _, err := p.Read(r.ctx); !errors.As(err, &missing) || missing.Action != "ssm:GetParameter" {
		t.Errorf("Read without permission: got error %v, want a MissingPermission for ssm:GetParameter", err)
	}
	if err := p.Create(r.ctx, "third"); !errors.As(err, &missing) || missing.Action != "ssm:PutParameter" {
		t.Errorf("Create without permission: got error %v, want a MissingPermission for ssm:PutParameter", err)
	}
}

// TestOverwriteParameter lets two operators write, while an agent watches the version.
func TestOverwriteParameter(t *testing.T) {
	r := newRig(t, groupWithoutHooks(1))
	agent, first, second := r.client.Parameter("/etcd/ca", "alias/own"), r.client.Parameter("/etcd/ca", ""), r.client.Parameter("/etcd/ca", "")
	r.ok(agent.Create(r.ctx, "old"))
	for _, p := range []*lifecycle.Parameter{agent, first, second} {
		_, err := p.Read(r.ctx)
		r.ok(err)
	}
	changed := func(want bool) {
		t.Helper()
		if got, err := agent.Changed(r.ctx); got != want || err != nil {
			t.Errorf("Changed: got %t, error %v, want %t", got, err, want)
		}
	}
	changed(false)
	if archive, err := first.Overwrite(r.ctx, "new"); err != nil || !strings.Contains(archive, "version 1") || r.cloud.ParameterKey("/etcd/ca") != "alias/own" {
		t.Errorf("Overwrite: got %q, error %v, and the KMS key %q", archive, err, r.cloud.ParameterKey("/etcd/ca"))
	}
	changed(true)
	if got := agent.Version(); got != "/etcd/ca:1" {
		t.Errorf("Version before the next Read: got %q, want /etcd/ca:1", got)
	}
	if _, err := second.Overwrite(r.ctx, "other"); err == nil || !strings.Contains(err.Error(), "twice at the same time") {
		t.Errorf("Overwrite after another writer: got error %v", err)
	}
}

// TestPlainParameter checks that Read rejects a parameter without encryption. The parameter
// contains a key, so AWS must encrypt it.
func TestPlainParameter(t *testing.T) {
	client := clientOf(t, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(`{"Parameter":{"Name":"/etcd/ca","Type":"String","Value":"key"}}`))
	})
	if _, err := client.Parameter("/etcd/ca", "").Read(t.Context()); err == nil || !strings.Contains(err.Error(), "SecureString") {
		t.Errorf("Read of a parameter of type String: got error %v, want one that names SecureString", err)
	}
}
