package policy

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// TestSummaryNamesCertificate checks when the summary begins with a certificate, and when the agent
// warns about a rejected one.
func TestSummaryNamesCertificate(t *testing.T) {
	rejected, noAddress := Certificate{Rejected: "the certificate of 10.0.0.1 is wrong"}, Certificate{Rejected: "a.pem lacks the address", OnlyIfJoined: true}
	// adopted is a node that runs an older member, and has never read the member list.
	adopted := func(client PortAnswer) View {
		v := steady()
		v.Members, v.Health, v.Peers, v.LocalHealth = Fact[MemberList]{Err: "x509"}, nil, nil, Fact[Health]{Err: "x509"}
		v.Record.Adopted, v.Record.Voters = true, nil
		v.LocalEtcd = Observed(LocalEtcd{Client: Port{Answer: client}}, t0)
		return v
	}
	newNode := steady()
	newNode.Self.Instance, newNode.Record, newNode.Data.Value, newNode.LocalHealth = "i-4", Record{}, Data{Empty: true}, Fact[Health]{}
	newNode.Unit.Value = Unit{Load: "loaded", Active: "inactive", Sub: "dead"}
	for _, c := range []struct {
		name  string
		view  View
		files []Certificate
		cause string
		warns bool
	}{
		{"etcd's certificate is rejected", adopted(PortInconclusive), []Certificate{noAddress, rejected}, rejected.Rejected, true},
		{"the agent's certificate has expired", adopted(PortInconclusive), []Certificate{{File: "a.pem", NotAfter: t0.Add(-time.Hour)}}, "the certificate a.pem expired on", false},
		{"the CA is missing", adopted(PortInconclusive), []Certificate{{File: "ca.pem", Problem: "no such file"}}, "the certificate ca.pem cannot be used: no such file", false},
		{"etcd rejects the agent", adopted(PortInconclusive), nil, "certificates or a password prevent", false},
		{"an adopted member needs no address", adopted(PortUnresponsive), []Certificate{noAddress}, "this node has not found a cluster yet", false},
		{"a new member needs its address", newNode, []Certificate{noAddress}, noAddress.Rejected, true},
		{"the cluster is healthy", steady(), []Certificate{rejected}, "", true},
	} {
		c.view.Certificates = Observed(c.files, t0)
		_, d := Next(DefaultConfig(), State{}, c.view)
		if s := d.Summary; !strings.HasPrefix(s.Cause, c.cause) || (s.Do == "") != (c.cause == "") {
			t.Errorf("%s: got the cause %q and the advice %q, want a cause that begins with %q", c.name, s.Cause, s.Do, c.cause)
		}
		if got := slices.ContainsFunc(d.Warnings, func(w Warning) bool { return w.Name == WarnCertificateRejected }); got != c.warns {
			t.Errorf("%s: got the warnings %v; want %s: %t", c.name, d.Warnings, WarnCertificateRejected, c.warns)
		}
	}
}
