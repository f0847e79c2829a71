package daemon

import (
	"testing"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/record"
)

// TestClosedAfterUpgrade has the state of an earlier release, which has only saved the start that has last served.
func TestClosedAfterUpgrade(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*config.Etcd, *record.Launch)
		want   bool
	}{
		"without etcd.tls":  {func(*config.Etcd, *record.Launch) {}, true},
		"on the way back":   {func(e *config.Etcd, _ *record.Launch) { e.TLS = config.TLSOptional }, false},
		"next to kubeadm":   {func(e *config.Etcd, _ *record.Launch) { e.Unit = "none" }, false},
		"without a peer CA": {func(e *config.Etcd, _ *record.Launch) { e.PeerCAFile = "" }, false},
		"with a plain listener": {func(_ *config.Etcd, l *record.Launch) {
			l.Commands = []record.Command{{Argv: []string{"etcd", "--listen-client-http-urls=http://localhost:2378"}}}
		}, false},
	} {
		n := &node{cfg: config.Default(), store: record.Store{Dir: t.TempDir()}}
		n.cfg.Etcd.CAFile, n.cfg.Etcd.PeerCAFile = "ca.pem", "ca.pem"
		served := &record.Launch{Variables: map[string]string{"ETCD_LISTEN_CLIENT_URLS": "https://a:2379", "ETCD_LISTEN_PEER_URLS": "https://a:2380"}}
		c.change(&n.cfg.Etcd, served)
		if err := n.store.SaveStarts(record.Starts{Run: "1", Served: served}); err != nil {
			t.Fatal(err)
		}
		if n.keepClosed(); n.store.IsClosed() != c.want {
			t.Errorf("%s: got closed = %t, want %t", name, !c.want, c.want)
		}
	}
}
