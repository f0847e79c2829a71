package etcdchange

import (
	"log/slog"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/member"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/units"
)

// newClosedByDefault returns a member that serves with TLS only. Its agent has a CA for clients, and no etcd.tls.
func newClosedByDefault(t *testing.T) *goingBack {
	m := newGoingBack(t)
	u := m.Unit
	u.Config.TLS, u.Store, u.Log = "", record.Store{Dir: t.TempDir()}, slog.New(slog.DiscardHandler)
	m.Sets, m.Saves, m.ports = member.CertSets{Client: m.Sets.Peer}, true, ownPorts{served: served{onlyTLS, "https"}}
	m.Changes = restarts{change: func() error { return nil }}
	content, err := units.RenderEnvironment([]units.EnvVar{
		{Name: "ETCD_LISTEN_CLIENT_URLS", Value: "https://a:2379"}, {Name: "ETCD_LISTEN_PEER_URLS", Value: "https://a:2380"}})
	m.must(err)
	_, err = u.DropIns.WriteDropIn(units.DropIn{Unit: u.Config.Unit, Name: "90-quorumd.conf", Content: content})
	m.must(err)
	m.must(u.Conn.Reload(t.Context()))
	for _, serves := range []bool{false, true} {
		if _, err := m.Observe(t.Context(), model.Health{Serves: serves}, time.Time{}); err != nil || u.Store.IsClosed() != serves {
			t.Fatalf("serves = %t: got closed = %t and the error %v", serves, u.Store.IsClosed(), err)
		}
	}
	return m
}

func TestOnlyARoundOpens(t *testing.T) {
	for name, c := range map[string]struct {
		value   string
		adopted bool
		how     model.ApplyChange
		opens   bool
	}{
		"a round":                      {config.TLSOptional, false, model.ApplyChange{TLS: model.TLSPeers}, true},
		"another restart":              {config.TLSOff, false, model.ApplyChange{TLS: model.TLSOnly}, false},
		"a correction":                 {config.TLSOptional, true, model.ApplyChange{Corrects: true}, false},
		"a round of an adopted member": {config.TLSOptional, true, model.ApplyChange{}, true},
		"an old unit without etcd.tls": {"", true, model.ApplyChange{}, false},
	} {
		m := newClosedByDefault(t)
		m.Unit.Config.TLS, m.view.Record.Adopted = c.value, c.adopted
		m.writePeerURL("90-quorumd.conf", "https")
		m.must(m.Unit.Conn.Reload(t.Context()))
		if m.must(m.Apply(t.Context(), c.how)); m.Unit.Store.IsClosed() == c.opens {
			t.Errorf("%s: got open = %t, want %t", name, !c.opens, c.opens)
		}
	}
}

// TestOldUnitOfRunningMember guards against a stop of an etcd that still refuses plain text.
func TestOldUnitOfRunningMember(t *testing.T) {
	m := newClosedByDefault(t)
	m.writePeerURL("90-quorumd.conf", "http")
	m.must(m.Unit.Conn.Reload(t.Context()))
	for ports, isOpen := range map[served]bool{{onlyTLS, "https"}: false, {both, "http"}: true} {
		m.ports.served = ports
		if c, err := m.Observe(t.Context(), model.Health{}, time.Time{}); err != nil || c.TLS.Open != isOpen || c.TLS.PlainStart == "" {
			t.Errorf("with the ports %v: got %+v and the error %v", ports, c.TLS, err)
		}
	}
}
