//go:build e2e && linux

package e2e

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

const wentBack = "^etcd DEGRADED.*the data went back"

// TestEmptiedKubeadmNode lets the only etcd start without its data, and so with its old id.
func TestEmptiedKubeadmNode(t *testing.T) {
	t.Parallel()
	c := startKubeadmCluster(t, 1)
	m := c.all[0]
	c.usePair(m.run("cat /etc/kubernetes/pki/apiserver-etcd-client.*"), m.run("cat /etc/kubernetes/pki/etcd/ca.crt"))
	c.put("/registry/namespaces/shop", "from before the agent")
	c.setUpAgent(m, "dpkg -i", "# dpkg -i")
	c.awaitHealthy()
	whileStopped := func(script string) {
		m.run("mv /etc/kubernetes/manifests/etcd.yaml /root; while pidof etcd; do sleep 0.2; done; cd " + ownDataDir + "; " + script +
			"; mv /root/etcd.yaml /etc/kubernetes/manifests")
	}

	t.Log("step: the old directory is put back")
	secrets := c.fillLogged("/registry/secrets/")
	whileStopped("mv member ../aside")
	c.awaitAlarm()
	c.awaitLogOfNow()
	whileStopped("rm -r member; mv ../aside member")
	c.mustHave("/registry/secrets/", secrets)
	c.awaitHealthy()

	t.Log("step: without a backup, the new data passes the old while the agent is down")
	old := c.do(clientv3.OpGet("/any")).Get().Header
	m.run("systemctl stop quorumd; find /var/lib/backups/etcd -mindepth 1 -delete")
	whileStopped("rm -r member")
	for c.do(clientv3.OpGet("/any")).Get().Header.RaftTerm < old.RaftTerm {
		whileStopped("true")
	}
	c.fill("/registry/leases/", 4*int(old.Revision))                      // the old log also has entries without a revision
	m.run("rm -f /var/lib/quorumd/crashes.json; systemctl start quorumd") // the stops would count as crashes for five minutes
	c.awaitAlarm()
	m.run("quorumd backup now")
	c.reader().follow(m.Host, model.CmdExplain, "No agent has found a backup")
	m.refuses("quorumd accept-loss </dev/null", "not confirmed")
	m.run("quorumd accept-loss --yes; quorumd health; quorumd accept-loss --yes; systemctl restart quorumd")
	c.awaitHealthy()

	t.Log("step: the advice restores the data, also after many backups with higher revisions")
	maps := c.fillLogged("/registry/configmaps/")
	whileStopped("rm -r member")
	c.awaitAlarm()
	for range 10 {
		c.fill("/registry/leases/", 30)
		m.run("quorumd backup now")
	}
	m.run("quorumd backup prune --keep 8 --yes; systemctl restart quorumd")
	c.reader().follow(m.Host, model.CmdPrepareRestore, wentBack+".*--time")
	c.restorePrepared()
	c.mustHave("/registry/configmaps/", maps)
	c.awaitHealthy()

	t.Log("step: the restored cluster is emptied, and gets the first id again")
	m.run("rm -r /root/restore " + ownDataDir + ".archive") // the remains of the first restore
	pods := c.fillLogged("/registry/pods/")
	whileStopped("rm -r member")
	c.awaitAlarm()
	c.reader().follow(m.Host, model.CmdPrepareRestore, wentBack+".*--time")
	c.restorePrepared()
	c.mustHave("/registry/pods/", pods)
	c.awaitHealthy()
	m.await("test $(ls /var/lib/backups/etcd/successors | wc -l) = 2") // the three clusters form one chain
}

// TestOlderCopiesOnMachines gives all members an older copy of their directories.
func TestOlderCopiesOnMachines(t *testing.T) {
	l := startCALab(t, 3)
	l.useCertificate(l.home, "billing")
	onAll := func(scripts ...string) {
		for _, script := range scripts {
			for _, m := range l.all {
				m.run(script)
			}
		}
	}
	whileStopped := func(script string) {
		onAll("systemctl stop quorumd", "systemctl stop "+l.unit, "cd /var/lib/etcd; "+script, "systemctl start quorumd")
	}
	onAll(`ln -s "$(command -v quorumd)" /opt/bin/`) // for the PATH of the operator's shell
	const putBack = "rm -r member; cp -a /root/copy member"
	whileStopped("cp -a member /root/copy")
	l.awaitHealthy()

	t.Log("step: one node accepts the loss")
	l.fillLogged("/tried/")
	whileStopped(putBack)
	l.awaitAlarm()
	l.all[1].run("quorumd accept-loss --yes")
	l.awaitHealthy()

	t.Log("step: the advice restores the next loss")
	want := l.fillLogged("/app/")
	whileStopped(putBack)
	l.awaitAlarm()
	l.mustHave("/app/", nil)
	l.reader().follow(l.all[2].Host, model.CmdRestore, wentBack+".*--time", func() { onAll("quorumd restore --stop --yes") })
	onAll("systemctl is-active quorumd || quorumd restore --join --yes")
	l.awaitHealthy()
	l.mustHave("/app/", want)
}

// reader returns an operator who reads the status of these hosts.
func (s *staticCluster) reader() operator {
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*forOneChange)
	s.t.Cleanup(cancel)
	return operator{t: s.t, ctx: ctx, host: func(node string) *systemdlab.Host {
		return s.all[slices.IndexFunc(s.all, func(m *plainMachine) bool { return m.Name() == node })].Host
	}}
}

func (s *staticCluster) fill(prefix string, keys int) map[string]string {
	written := map[string]string{}
	for n := range keys {
		key := fmt.Sprint(prefix, n)
		written[key] = "value"
		s.put(key, "value")
	}
	return written
}

// fillLogged writes keys that only the stored log has.
func (s *staticCluster) fillLogged(prefix string) map[string]string {
	s.awaitLogOfNow()
	written := s.fill(prefix, 30)
	s.awaitLogOfNow()
	return written
}

// awaitLogOfNow waits until the first node's log has all writes so far. It asks for a time, because two histories can
// have the same revision.
func (s *staticCluster) awaitLogOfNow() {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), forOneChange)
	defer cancel()
	s.must(fleetcheck.Until(ctx, time.Second, "the log to reach the present", func(ctx context.Context) error {
		now := time.Now().UTC().Format(time.RFC3339Nano)
		s.put("/probe", "")
		_, err := s.all[0].try(ctx, "rm -f /root/try.db; quorumd backup export --time "+now+" /root/try.db")
		return err
	}))
}

// awaitAlarm checks each way in which a node tells that the data went back.
func (s *staticCluster) awaitAlarm() {
	s.t.Helper()
	for _, m := range s.all {
		m.await("quorumd status | head -1 | tee /dev/stderr | grep '" + wentBack + "'")
		m.refuses("quorumd health", "the data went back")
		m.run("curl -s http://127.0.0.1:9382/metrics | grep -x 'quorumd_data_went_back 1'")
	}
	s.all[0].refuses("quorumd doctor", "DataWentBack")
}
