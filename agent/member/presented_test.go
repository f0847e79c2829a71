package member

import (
	"errors"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/testca"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestPresented runs an etcd with certificates that the agent's configuration does not name. Its peer
// port refuses the agent.
func TestPresented(t *testing.T) {
	ca, now := etcdproc.NewCA(t), time.Now().Truncate(time.Second)
	const day = 24 * time.Hour
	const life = 365 * day
	issue := func(name string, left time.Duration) (cert, key string) {
		return ca.IssueLeaf(testca.Leaf{Name: name, IPs: etcdproc.IPs(t), NotBefore: now.Add(left - life), NotAfter: now.Add(left)})
	}
	agentCert, agentKey := issue("agent", 300*day)
	serverCert, serverKey := issue("server", 2*day)
	peerCert, peerKey := issue("peer", 3*day)
	cl := etcdproc.New(t, etcdproc.Options{ClientTLS: &etcdproc.ServerTLS{CertFile: serverCert, KeyFile: serverKey, ClientCAFile: ca.File},
		Args: []string{"--peer-cert-file", peerCert, "--peer-key-file", peerKey, "--peer-trusted-ca-file", ca.File, "--peer-client-cert-auth"}})
	m := cl.Add("i-a")
	m.PeerURL = strings.Replace(m.PeerURL, "http:", "https:", 1)
	cl.StartAll()

	check := func(p *Presented, after time.Duration, server, peer time.Duration) {
		t.Helper()
		var want []model.Certificate
		if server != 0 {
			want = append(want, model.Certificate{File: m.ClientURL, Setting: "ETCD_CERT_FILE", NotAfter: now.Add(server), Lifetime: life})
		}
		want = append(want, model.Certificate{File: m.PeerURL, Setting: "ETCD_PEER_CERT_FILE", NotAfter: now.Add(peer), Lifetime: life})
		if diff := cmp.Diff(want, p.PresentedCertificates(t.Context(), now.Add(after), m.ClientURL, m.PeerURL)); diff != "" {
			t.Errorf("after %s, the certificates differ (-want +got):\n%s", after, diff)
		}
	}
	reader := func(cert, key string) *Presented {
		sets, err := NewCertSets(config.Etcd{CAFile: ca.File, CertFile: cert, KeyFile: key}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return &Presented{Sets: sets, Address: "127.0.0.1", IsLocal: netip.Addr.IsLoopback}
	}
	p := reader(agentCert, agentKey)
	check(p, 0, 2*day, 3*day)
	check(reader(serverCert, serverKey), 0, 0, 3*day) // the configured file is watched already

	for i, left := range []time.Duration{-time.Minute, 90 * day} { // an expired certificate, then a new one
		cert, key := issue("next", left)
		if err := errors.Join(os.Rename(cert, serverCert), os.Rename(key, serverKey)); err != nil {
			t.Fatal(err)
		}
		check(p, time.Duration(i+1)*time.Minute, left, 3*day)
	}
	if end, err := p.Until(t.Context(), m.ClientURL, m.PeerURL); err != nil || !end.Equal(now.Add(3*day)) {
		t.Errorf("Until returns %s and the error %v, want the end of the peer certificate", end, err)
	}
	m.Stop()
	if end, err := p.Until(t.Context(), m.ClientURL, m.PeerURL); err == nil {
		t.Errorf("Until returns %s for a stopped etcd, want an error", end)
	}
	check(p, 2*time.Hour, 90*day, 3*day)
}
