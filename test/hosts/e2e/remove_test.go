//go:build e2e && linux

package e2e

import (
	"context"
	"slices"
	"testing"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// TestRemoveOnStatic follows the advice for two machines that are no longer on the list. The first one still runs and
// leads. The second one is off, holds the lock, and returns after its removal.
func TestRemoveOnStatic(t *testing.T) {
	t.Parallel()
	all := startPlainMachines(t, 4)
	a, b, off, running := all[0], all[1], all[2], all[3]
	startEtcd(all, "LISTEN_METRICS_URLS=http://0.0.0.0:2381")
	adopt(all)
	ctx, cancel := context.WithTimeoutCause(t.Context(), 4*forOneChange, result.NotWithin(4*forOneChange))
	defer cancel()
	o := operator{t: t, ctx: ctx, host: func(node string) *systemdlab.Host {
		return all[slices.IndexFunc(all, func(m *plainMachine) bool { return m.Name() == node })].Host
	}}
	unlist := func(gone *plainMachine, on ...*plainMachine) {
		for _, m := range on {
			m.run("sed -i 's/, " + gone.Name() + "=[0-9.]*//' /etc/quorumd/quorumd.yaml; systemctl restart quorumd")
		}
	}
	a.run("etcdctl put precious yes")
	a.refuses("quorumd remove "+running.Name(), "is still on the list")
	a.refuses("quorumd remove "+a.Name(), "is this node")
	a.refuses("quorumd remove typo", "typo has no member")

	t.Log("the leader is removed while its agent runs with the old list")
	a.run("ETCDCTL_ENDPOINTS=$(etcdctl member list | cut -d, -f5 | xargs | tr ' ' ,) etcdctl move-leader $(etcdctl member list | grep " + running.Name() + " | cut -d, -f1)")
	unlist(running, a, b, off)
	o.expect(o.follow(b.Host, model.CmdRemove, running.Name()+" is not on the list"), "the cluster has 3 voters")
	a.run("journalctl --unit quorumd | grep move-leader")
	o.awaitOK(a.Host, b.Host, off.Host)

	t.Log("a machine is removed while it is off with the lock")
	off.run("systemctl enable quorumd; " + acquireLock)
	off.PowerOff()
	unlist(off, a, b)
	o.expect(o.follow(b.Host, model.CmdRemove, off.Name()+" is not on the list"), "the cluster has 2 voters")
	a.run("quorumd lock status | grep 'slots 1, free'")
	o.expect(a.run("quorumd remove "+off.Name()), off.Name()+" is removed") // a repeat, on another node

	t.Log("both machines run with their old lists, and stay out")
	if err := off.Start(ctx); err != nil {
		result.Fatal(t, err)
	}
	for _, m := range []*plainMachine{off, running} {
		m.await("quorumd status | grep ListDiffers")
		t.Log(m.run("quorumd status | head -n 2"))
	}
	running.run("cp /opt/bin/quorumd /root/; umount --lazy /opt/bin/quorumd; /root/quorumd uninstall --yes --delete-ca | grep 'turned etcd off'")
	o.awaitOK(a.Host, b.Host)
	a.run("test $(etcdctl member list | wc -l) = 2; etcdctl get precious | grep yes")
}
