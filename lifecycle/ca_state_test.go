package lifecycle_test

import (
	"testing"
	"time"

	"github.com/quorumd/quorumd/test/world/fakeaws"
)

// TestCAState checks that a CA counts as unused only between the two marks.
func TestCAState(t *testing.T) {
	r := newRig(t, groupWithoutHooks(1))
	s, created := r.client.CAState("/etcd/ca-state"), time.Now()
	check := func(when string, created time.Time, want bool) {
		t.Helper()
		if got, err := r.client.CAState("/etcd/ca-state").IsUnused(r.ctx, created); got != want || err != nil {
			t.Errorf("%s: got unused %t, error %v, want %t", when, got, err, want)
		}
	}
	check("without the parameter", created, false)
	r.ok(s.MarkUsed(r.ctx))
	if got := r.cloud.Parameter("/etcd/ca-state"); got != "" {
		t.Errorf("a node of an older cluster has written %q, want no parameter", got)
	}
	r.ok(s.MarkUnused(r.ctx, created.Add(time.Second)))
	check("after a failed attempt", created, true)
	check("an operator has put back an older CA", created.Add(-time.Hour), false)
	check("a later CA", created.Add(time.Hour), false)

	// The last fault finds a process that has already read the mark.
	for _, f := range []fakeaws.Fault{{Kind: fakeaws.Outage}, {Kind: fakeaws.Malformed}, {Kind: fakeaws.AccessDenied, Action: "PutParameter"}, {Kind: fakeaws.AccessDenied}} {
		f.Service = "ssm"
		r.fault(f)
		if err := s.MarkUsed(r.ctx); err == nil {
			t.Errorf("the fault %s %s lets etcd start, although the CA counts as unused", f.Kind, f.Action)
		}
		r.cloud.ClearFaults()
	}
	r.fault(fakeaws.Fault{Kind: fakeaws.LostAnswer, Service: "ssm", Action: "PutParameter"})
	r.ok(s.MarkUsed(r.ctx))
	check("after a start of etcd", created, false)
}

// TestCAStateDenied checks that a role without permissions for the parameter sets no mark, and can start etcd.
func TestCAStateDenied(t *testing.T) {
	r := newRig(t, groupWithoutHooks(1))
	s := r.client.CAState("/etcd/ca-state")
	r.fault(fakeaws.Fault{Kind: fakeaws.AccessDenied, Service: "ssm", Action: "GetParameter"})
	if err := s.MarkUnused(r.ctx, time.Now()); err == nil || r.cloud.Parameter("/etcd/ca-state") != "" {
		t.Errorf("MarkUnused: got the error %v, want a refusal and no parameter", err)
	}
	if unused, err := s.IsUnused(r.ctx, time.Now()); unused || err != nil {
		t.Errorf("IsUnused: got %t, error %v, want false", unused, err)
	}
	r.ok(s.MarkUsed(r.ctx))
}
