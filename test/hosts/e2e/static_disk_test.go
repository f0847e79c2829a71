//go:build e2e && packages && linux

package e2e

import (
	"fmt"
	"testing"

	"github.com/quorumd/quorumd/agent/model"
)

// TestStaticDiskSwap gives one node wrong data twice, and types the manual's steps that replace its disk.
func TestStaticDiskSwap(t *testing.T) {
	s := startEmptyMachines(t)
	a, c := s.all[0], s.all[2]
	// The hosts have no block devices, so a disk is a directory that resembles a new ext4 file system.
	putInFstab := func(disk string) {
		c.run(fmt.Sprintf("mkdir -p %[1]s/lost+found; echo '%[1]s /var/lib/etcd none bind 0 0' >/etc/fstab", disk))
	}
	putInFstab("/srv/old-disk")
	c.run("mkdir /var/lib/etcd; systemctl daemon-reload; mount /var/lib/etcd")
	s.installByScript(s.all)
	s.awaitHealthy()

	const (
		right, wrong = "what-the-client-wrote", "what-a-bad-disk-reads"
		etcdctl      = "cd /etc/ssl/certs/etcd; etcdctl --endpoints https://127.0.0.1:2379 --cacert ca.pem --cert server.pem --key server.pem "
	)
	damage := func() {
		awaitWitnesses(s.all)
		c.run("systemctl stop quorumd; systemctl stop etcd-member")
		c.run(fmt.Sprintf("cd /var/lib/etcd/member/snap; grep -q %s db; LC_ALL=C sed -i s/%[1]s/%s/g db", right, wrong))
		c.run("systemctl start --no-block etcd-member quorumd")
	}
	// awaitRepair returns the id of the member that has the right data.
	awaitRepair := func() string {
		c.await(etcdctl + "get --consistency s precious | grep " + right)
		for _, m := range s.all {
			m.await("quorumd status | grep '^etcd OK: 3 of 3'")
		}
		return a.run(etcdctl + "member list | grep ', " + c.Name() + ",' | cut -d, -f1")
	}
	c.run(etcdctl + "put precious " + right)

	t.Log("the agent repairs the first fault")
	damage()
	a.await("quorumd verify || true; quorumd status | grep " + model.WarnDataRepaired)
	repaired := awaitRepair()
	c.run("grep -rq " + wrong + " /var/lib/etcd/.archive")

	t.Log("the operator repairs the second fault")
	damage()
	a.await("quorumd verify || true; quorumd status | grep 'Replace its disk.*quorumd explain " + model.WarnDataRepaired + "'")
	typed := func(text string) {
		commands, err := documented("restore.md", text)
		s.must(err)
		c.run(commands)
	}
	typed("systemctl stop quorumd")
	putInFstab("/srv/new-disk")
	typed("systemctl start quorumd")
	swapped := awaitRepair()
	if swapped == repaired {
		t.Errorf("the node has kept its member %s", repaired)
	}
	a.await("quorumd verify")
	a.run("quorumd status | grep " + model.WarnDataRepaired)

	t.Log("the node keeps its new disk and its member after a reboot")
	boots := map[*plainMachine]string{c: c.BootID()}
	c.run("touch /run/reboot-required")
	s.awaitReboots(boots)
	if now := awaitRepair(); now != swapped {
		t.Errorf("got the member %s, want %s", now, swapped)
	}
	c.run("test /var/lib/etcd/member -ef /srv/new-disk/member")
}
