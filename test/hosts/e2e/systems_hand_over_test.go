//go:build e2e && systems && linux

package e2e

import (
	"strings"
	"testing"

	"github.com/quorumd/quorumd/test/world/distros"
)

// TestSystemsHandOver hands over a member that runs in a container. It has another name than its node.
func TestSystemsHandOver(t *testing.T) {
	const (
		dropIns = "/etc/systemd/system/etcd-member.service.d/"
		urls    = "ETCD_LISTEN_PEER_URLS=http://10.77.0.11:2380 ETCD_INITIAL_ADVERTISE_PEER_URLS=http://10.77.0.11:2380 " +
			"ETCD_LISTEN_CLIENT_URLS=http://10.77.0.11:2379 ETCD_ADVERTISE_CLIENT_URLS=http://10.77.0.11:2379"
	)
	for system, own := range map[*distros.System]struct{ settings, certificates string }{
		distros.Flatcar:      {"ExecStart=\nExecStart=/usr/lib/flatcar/etcd-wrapper $ETCD_OPTS --snapshot-count=4711", ""},
		distros.FedoraCoreOS: {"Environment=ETCD_SNAPSHOT_COUNT=4711", ", dir: /etc/etcd/tls"},
	} {
		t.Run(system.Name, func(t *testing.T) {
			o := newOwnMachines(t, system)
			o.computer.run("cd /root; quorumd init etcd --nodes etcd-a=10.77.0.11 " + o.offerAgent())
			m := o.addMachine(1)
			m.env = "PATH=/opt/bin:/usr/local/bin:$PATH"
			configure := func(more string) {
				o.must(m.WriteFile("/etc/quorumd/quorumd.yaml", []byte("cluster: a\nplatform: {kind: static, nodes: [etcd-a=10.77.0.11]}\n"+
					"reboot: {allow_small_clusters: true}\nbackup: {url: /var/lib/backups/etcd}\n"+more+"\n"), 0o644))
				m.run("systemctl restart quorumd")
			}
			restart := func(want string) {
				t.Helper()
				m.await("quorumd status --verbose | grep pending")
				if out, err := (caLab{o.staticCluster, m}).long(m, "quorumd restart --all"); !strings.Contains(out, want) {
					t.Fatalf("the restart has ended with %v, and without %q", err, want)
				}
			}

			t.Log("etcd runs without the agent")
			m.await("systemctl is-active quorumd && systemctl show quorumd-etcd-image | grep -x SubState=exited")
			o.must(m.WriteFile(dropIns+"20-own.conf", []byte("[Service]\nEnvironment=ETCD_NAME=old "+urls+"\n"+own.settings+"\n"), 0o644))
			m.run("systemctl stop quorumd; rm -rf /var/lib/quorumd/* " + dropIns + "[12]0-quorumd-[gs]*; systemctl daemon-reload; systemctl start etcd-member")
			configure("")
			m.await("quorumd status --verbose | grep 'member .* adopted'")
			m.refuses("quorumd hand-over --yes", "rename it to 05-20-own.conf")
			m.run("cd " + dropIns + "; mv 20-own.conf 05-20-own.conf; systemctl daemon-reload")
			t.Log(m.run("quorumd hand-over --yes"))
			if system == distros.Flatcar {
				m.run("test -e " + dropIns + "20-quorumd-stop.conf")
			}

			configure("etcd: {environment: {ETCD_HEARTBEAT_INTERVAL: often}}")
			restart("(exit status 1), and was started as before")
			configure("etcd: {tls: optional}\ncertificates: {ca: /etc/quorumd/ca.pem" + own.certificates + "}")
			restart("All members serve TLS")
			m.run(`journalctl --unit etcd-member | grep '"starting an etcd server"' | tail -n 1 | grep '"name":"etcd-a"' | grep '"snapshot-count":4711'`)
		})
	}
}
