package main

import (
	"slices"
	"testing"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestGatewayNames has the operator's own certificates.
func TestGatewayNames(t *testing.T) {
	var e config.Etcd
	ca := etcdproc.NewCA(t)
	e.CertFile, e.KeyFile = ca.Issue("agent")
	e.ServerCertFile, e.ServerKeyFile = ca.Issue("etcd-a")
	cert, key := ca.Issue("")
	e.Environment = map[string]string{"ETCD_CLIENT_CERT_FILE": cert, "ETCD_CLIENT_KEY_FILE": key}
	if got := gatewayNames(e); !slices.Equal(got, []string{"quorumd", "etcd-a"}) {
		t.Errorf("got the names %q", got)
	}
}
