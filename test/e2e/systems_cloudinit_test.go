//go:build e2e && systems && linux

package e2e

import (
	"strings"
	"testing"

	"github.com/quorumd/quorumd/test/world/distros"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// TestSystemsCloudInit boots one host with the real cloud-init. The certificates are below
// /etc/etcd. The system lacks this directory, and the agent cannot create it in its sandbox.
func TestSystemsCloudInit(t *testing.T) {
	var bin binaries
	f := newIssued(t, Config{
		System: distros.CloudInit, Size: 1,
		Agent: "certificates: {ca: " + caParameter + ", dir: /etc/etcd/tls}\n",
		UserData: func(f *Fleet) []byte {
			bin = f.bin
			data, err := f.userData()
			f.must(err)
			return data
		},
		Provision: func(h *systemdlab.Host) error {
			h.Bind(bin.quorumd, "/srv/quorumd")
			h.Bind(bin.etcd, "/srv/etcd")
			return nil
		},
	})
	ctx := f.Within(forBootstrap)
	f.Settle(ctx)
	h := f.Host(f.Leader(ctx))
	// The command also fails if cloud-init has logged a warning.
	if out := f.exec(ctx, h, "cloud-init", "status", "--wait", "--long"); !strings.Contains(out, "DataSourceEc2") {
		t.Errorf("cloud-init has not read the user data from instance metadata:\n%s", out)
	}
	f.exec(ctx, h, "test", "-s", "/etc/etcd/tls/server.pem")
	f.reboot(ctx, h)
	f.Settle(ctx)
}
