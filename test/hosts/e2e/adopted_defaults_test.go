//go:build e2e && linux

package e2e

import (
	"strings"
	"testing"
)

// adoptWithDefaults takes over three members, whose nodes can join again.
func adoptWithDefaults(t *testing.T) (all []*plainMachine) {
	t.Parallel()
	all = startPlainMachines(t, 3)
	startEtcd(all)
	for _, m := range all {
		m.await("systemctl is-active etcd")
		m.run("sed -i /^ETCD_INITIAL_CLUSTER/d /etc/default/etcd")
	}
	adopt(all)
	return all
}

// TestJoinWithSmallQuota replaces a machine with one whose quota is below the cluster's data.
func TestJoinWithSmallQuota(t *testing.T) {
	all := adoptWithDefaults(t)
	a, c := all[0], all[2]
	a.run("for i in $(seq 24); do " + writeMegabyte + "; done")
	c.run(`systemctl stop quorumd; systemctl stop etcd; rm -r /srv/etcd/* /var/lib/quorumd
		echo ETCD_QUOTA_BACKEND_BYTES=16777216 >>/etc/default/etcd; systemctl start quorumd`)
	c.await("quorumd status | grep 'leaves no room' || timeout 3 etcdctl get key")
	a.run("etcdctl put first value; etcdctl put second value") // a member without room raises its alarm after a write
	if out := c.run("quorumd status || true"); !strings.Contains(out, "raise etcd.quota") {
		t.Fatalf("the status does not name the quota:\n%s", out)
	}
	c.run("sed -i /QUOTA/d /etc/default/etcd; systemctl restart quorumd")
	c.await("quorumd status | grep '^etcd OK: 3 of 3' && etcdctl put third value")
}

// TestWrongDataIsRepairedUnasked changes a value on the disk of one member.
func TestWrongDataIsRepairedUnasked(t *testing.T) {
	const right, wrong = "what-the-client-wrote", "what-a-bad-disk-reads"
	all := adoptWithDefaults(t)
	a, c := all[0], all[2]
	awaitWitnesses(all)
	c.awaitSteady()
	c.run("etcdctl put precious " + right + "; " + acquireLock + "; systemctl stop quorumd; systemctl stop etcd")
	c.run("LC_ALL=C sed -i s/" + right + "/" + wrong + "/g /srv/etcd/data/member/snap/db; systemctl start etcd quorumd")
	a.await("quorumd verify || code=$?; test $code = 5")
	c.await("quorumd lock release")
	c.await(`out=$(timeout 3 etcdctl get --consistency s precious); echo "$out"; echo "$out" | grep ` + right)
}
