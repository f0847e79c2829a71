//go:build e2e && systems && linux

package e2e

import (
	"testing"

	"github.com/quorumd/quorumd/test/world/distros"
)

// TestSystemsRollback brings back a quadlet with an older image, and a CA that was replaced by hand. The registry
// lacks that image, so only the newer one can serve.
func TestSystemsRollback(t *testing.T) {
	o := newOwnMachines(t, distros.FedoraCoreOS)
	o.computer.run("cd /root; quorumd init etcd --nodes 10.77.0.11 --ssh-key ~/.ssh/id_ed25519.pub " + o.offerAgent())
	m, l := o.addMachine(1), caLab{o.staticCluster, o.computer}
	m.await(bootstrap)
	o.awaitHealthy()
	thief := l.steal()
	l.mustRead("the thief", thief)
	const quadlet = "/etc/containers/systemd/etcd-member.container"
	m.run("cp " + quadlet + " /root/newer; sed -i '/^Image=/s/:v3.*/:v3.5.35/' " + quadlet + "; " + keepEtc + "; cp /root/newer " + quadlet)

	o.must(o.computer.WriteFile("/root/old.crt", []byte(m.run("cat /etc/etcd/tls/ca.pem")+"\n"), 0o600))
	o.computer.run(o.typed(tlsPage, "> step1.pem"))
	for _, step := range []string{"step1.pem", "step2.pem", "step3.pem"} {
		o.must(m.WriteFile("/root/step.pem", []byte(o.computer.run("cat /root/"+step)+"\n"), 0o600))
		m.run(o.typed(tlsPage, "sudo install -m 0600"))
		m.await("quorumd ca status") // the agent has read the file
		m.run("systemctl restart " + etcdUnit)
	}
	o.computer.run("cd /root; cp step3.pem etcd/ca.pem; quorumd init etcd --update")
	m.awaitServed()

	l.rollBack(m)
	m.mustBeSkipped("has a CA that has ended on the node")
	m.run("systemctl start quorumd")
	l.mustRefuse(thief)
	m.awaitOutdated("this node")
	m.run("systemctl stop quorumd; systemctl restart " + etcdUnit + "; systemctl start quorumd")
	m.await("journalctl -u " + etcdUnit + " | grep 'the unit has etcd 3.5.35, but the data needs'")
	l.mustRefuse(thief)
	o.typesFrom("runbook.md", "ssh 10.0.0.1 sudo sh <etcd/install.sh")
	o.awaitHealthy()
	l.mustRefuse(thief)
}
