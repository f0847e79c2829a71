package etcdchange

import (
	"context"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/member"
	"github.com/quorumd/quorumd/agent/member/etcdunit"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/tls/certs"
	"github.com/quorumd/quorumd/test/world/fakesystemd"
	"github.com/quorumd/quorumd/units"
)

// restarts changes the unit of an etcd that keeps running.
type restarts struct{ change func() error }

func (restarts) Observe(context.Context, model.Health, time.Time) (model.Change, error) {
	return model.Change{Runs: true}, nil
}
func (r restarts) Apply(context.Context, model.ApplyChange) error { return r.change() }
func (r restarts) FallBack(context.Context, model.FallBack) error { return r.change() }

// goingBack is a member with TLS for its peers, and with etcd.tls: off.
type goingBack struct {
	*TLSWatch
	t    *testing.T
	view model.View
}

func newGoingBack(t *testing.T) *goingBack {
	cfg := config.Default().Etcd
	cfg.TLS, cfg.Username = config.TLSOff, "root"
	host, conn := fakesystemd.DialNew(t, fakesystemd.Unit{Name: cfg.Unit, ExecStart: []string{"/usr/bin/etcd"}})
	peers, err := certs.New(certs.Files{CA: "unread.pem"}, nil)
	m := &goingBack{t: t}
	m.must(err)
	m.TLSWatch = &TLSWatch{Changes: restarts{}, Unit: &etcdunit.Unit{Conn: conn, DropIns: host.Dirs(), Config: cfg}, Sets: member.CertSets{Peer: peers},
		View: func() model.View { return m.view }, ports: ownPorts{served: served{both, "https"}}}
	m.writePeerURL("90-quorumd.conf", "https")
	m.must(conn.Reload(t.Context()))
	return m
}

func (m *goingBack) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Error(err)
	}
}

func (m *goingBack) writePeerURL(dropIn, scheme string) {
	content, err := units.RenderEnvironment([]units.EnvVar{
		{Name: "ETCD_LISTEN_CLIENT_URLS", Value: "http://a:2379,https://a:2379"}, {Name: "ETCD_LISTEN_PEER_URLS", Value: scheme + "://a:2380"}})
	m.must(err)
	_, err = m.Unit.DropIns.WriteDropIn(units.DropIn{Unit: m.Unit.Config.Unit, Name: dropIn, Content: content})
	m.must(err)
}

func (m *goingBack) wantObstacle(want string) {
	c, err := m.Observe(m.t.Context(), model.Health{}, time.Time{})
	if got := c.TLS.Obstacle; err != nil || !c.TLS.HasRound() || !strings.Contains(got, want) || want == "" && got != "" {
		m.t.Errorf("got %+v and the error %v, want a round with the obstacle %q", c.TLS, err, want)
	}
}

func TestOverriddenURLs(t *testing.T) {
	m := newGoingBack(t)
	m.wantObstacle("")
	m.writePeerURL("override.conf", "http")
	m.must(m.Unit.Conn.Reload(t.Context()))
	m.wantObstacle("overrides the URLs")
}

// TestRestartDuringProbe applies a round while the observer waits for another node.
func TestRestartDuringProbe(t *testing.T) {
	m := newGoingBack(t)
	m.Changes = restarts{change: func() error {
		m.writePeerURL("90-quorumd.conf", "http")
		return m.Unit.Conn.Reload(t.Context())
	}}
	other, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	m.AgentPort = other.Addr().(*net.TCPAddr).Port
	m.view.Members.Value.Members = []model.Member{{ID: 2, PeerURLs: []string{"https://" + other.Addr().String()}}}
	var node sync.WaitGroup
	node.Go(func() {
		conn, err := other.Accept()
		if m.must(err); err == nil {
			m.must(m.Apply(t.Context(), model.ApplyChange{}))
			conn.Close()
		}
	})
	m.wantObstacle("")
	node.Wait()
}

// TestObserveDuringRestart begins an observation after the agent has written its drop-in, and before systemd has read it.
func TestObserveDuringRestart(t *testing.T) {
	const slowReload = 200 * time.Millisecond
	for name, restart := range map[string]func(*TLSWatch) error{
		"round":    func(w *TLSWatch) error { return w.Apply(t.Context(), model.ApplyChange{}) },
		"fallback": func(w *TLSWatch) error { return w.FallBack(t.Context(), model.FallBack{}) },
	} {
		t.Run(name, func(t *testing.T) {
			m, observed := newGoingBack(t), make(chan struct{})
			m.Changes = restarts{change: func() error {
				m.writePeerURL("90-quorumd.conf", "http")
				go func() {
					defer close(observed)
					m.wantObstacle("")
				}()
				select {
				case <-observed:
				case <-time.After(slowReload):
				}
				return m.Unit.Conn.Reload(t.Context())
			}}
			m.must(restart(m.TLSWatch))
			<-observed
		})
	}
}
