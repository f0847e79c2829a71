//go:build e2e && packages && linux

package e2e

import (
	"strconv"
	"strings"
	"testing"
)

// TestKubeadm types docs/kubernetes.md on three nodes of a real kubeadm, with a real kube-apiserver.
func TestKubeadm(t *testing.T) {
	c := newControlPlane(t, ownDataDir)
	for _, step := range []struct {
		name string
		run  func()
	}{
		{"set up, and a member joins", c.setUp},
		{"back up, compare and defragment", c.maintain},
		{"commands that need etcd's unit", c.refuse},
		{"the port of an agent is closed", c.closeAgentPort},
		{"etcd is stopped", c.stopMember},
		{"reboot", c.rebootAll},
		{"renew the certificates", c.renewCertificates},
		{"undo a delete", c.undelete},
		{"restore", c.restore},
		{"a lost member is replaced", c.replaceLost},
		{"a member leaves", c.leave},
	} {
		t.Log("step:", step.name)
		step.run()
		c.awaitHealthy()
	}
}

func (c controlPlane) setUp() {
	first, second, third := c.all[0], c.all[1], c.all[2]
	c.join(second)
	first.refuses(oldDir+"/quorumd-*-linux-* doctor", "run: quorumd setup-kubeadm")
	c.setUpAgent(first)
	c.setUpAgent(second)
	first.await("quorumd status | grep '^etcd OK: 2 of 2'")
	c.join(third)
	first.await("quorumd status | tr '\\n' ' ' | grep '^etcd OK: 3 of 3.*do: nothing.*cp-3 .* healthy .* no agent'")
	c.types(first, "quorumd doctor")
	c.setUpAgent(third)
	if out := third.run("quorumd setup-kubeadm"); !strings.Contains(out, "Kept") {
		c.t.Errorf("a second setup must keep the file, but says: %s", out)
	}
	// Only etcd's metrics show these two, and kubeadm offers them only on loopback.
	third.await("curl -sf localhost:9382/v1/status | tr -d ' \\n' | grep '\"reaches\":\\[\"[0-9a-f]*\",\"' | grep -q sync_seconds")
}

func (c controlPlane) refuse() {
	for _, command := range []string{"restart --all", "force-election", "rejoin", "remove cp-2", "restore --join", "recover", "bootstrap --fresh"} {
		c.all[0].refuses("quorumd "+command, "these are the kubelet and kubeadm")
	}
	// With another file, only the agent knows that etcd has an owner.
	for _, command := range []string{"restart --all", "rejoin --yes"} {
		c.all[0].refuses("quorumd --config /dev/null "+command, "etcd.unit")
	}
}

func (c controlPlane) closeAgentPort() {
	open, err := c.all[2].ClosePort(2382)
	c.must(err)
	c.all[0].await("quorumd status | tr '\\n' ' ' | grep '^etcd OK: 3 of 3.*no agent responds on cp-3: timed out'")
	c.all[0].refuses("quorumd doctor", "(cp-3) does not respond on 2382")
	c.must(open())
}

// stopMember checks that no agent starts a stopped etcd, or reboots next to it.
func (c controlPlane) stopMember() {
	stopped, other := c.all[1], c.all[2]
	stopped.run("mv /etc/kubernetes/manifests/etcd.yaml /root")
	other.await("quorumd status | grep '^etcd AT RISK.*cp-2 has an etcd that is starting or stopped'")
	other.run("quorumd reboot --reason test")
	other.await("quorumd status | grep 'reboot: VotersUnhealthy'")
	for _, m := range c.all {
		if out := m.run("quorumd status || true; quorumd doctor || true"); strings.Contains(out, "systemctl") || strings.Contains(out, "journalctl") {
			c.t.Errorf("%s advises a command for a unit:\n%s", m.Name(), out)
		}
	}
	c.show(stopped)
	other.run("quorumd reboot --cancel")
	stopped.run("! pgrep -x etcd; mv /root/etcd.yaml /etc/kubernetes/manifests")
}

func (c controlPlane) rebootAll() {
	first := c.all[0]
	first.run("kubectl cordon cp-3")
	boots := map[*plainMachine]string{}
	for _, m := range c.all {
		boots[m] = m.BootID()
		if m != first {
			kubeadm(m, "init phase kubeconfig kubelet") // a real kubelet gets this file when it joins
		}
		c.types(m, "kubeadm-drain")
		c.types(m, "strategy: lock")
	}

	c.t.Log("a drain fails, and is undone")
	second := c.all[1]
	first.run(`kubectl create serviceaccount default; kubectl run stubborn --image=none --overrides='{"spec": {"nodeName": "cp-2"}}'`)
	c.types(second, "new kernel")
	second.await("journalctl -u quorumd | grep -q 'node/cp-2 uncordoned'; quorumd status | grep 'ScriptFailed.*10-drain'")
	first.run("kubectl delete pod stubborn --force --grace-period 0")
	second.run("systemctl restart quorumd")

	first.run("touch /run/reboot-required")
	c.all[2].run("touch /run/reboot-required")
	c.awaitReboots(boots)
	c.awaitHealthy()
	const cordons = "kubectl get nodes --no-headers -o custom-columns=N:.metadata.name,U:.spec.unschedulable,A:.metadata.annotations.quorumd-cordoned | xargs"
	if got, want := first.run(cordons), "cp-1 <none> <none> cp-2 <none> <none> cp-3 true <none>"; got != want {
		c.t.Errorf("the nodes, their cordons and their annotations are %q, want %q", got, want)
	}
	first.run("journalctl -u quorumd | grep -q 'node/cp-1 uncordoned'")
}

// renewCertificates also stands in for kubeadm upgrade, which needs a real kubelet.
func (c controlPlane) renewCertificates() {
	m := c.all[0]
	const serial = "sha256sum </etc/kubernetes/pki/etcd/peer.crt; pgrep -x etcd"
	before := strings.Split(m.run(serial), "\n")
	c.restartPods(m)
	if after := strings.Split(m.run(serial), "\n"); after[0] == before[0] || after[1] == before[1] {
		c.t.Errorf("the certificate and the process were %q, and are %q; want new ones", before, after)
	}
	c.awaitHealthy()
	m.await("kubectl get --raw /readyz")
	c.types(m, "kubeadm upgrade node", "kubeadm upgrade node", "quorumd lock status | grep 'kubeadm upgrade'")
}

// revision creates a ConfigMap, waits until the log has it, and returns etcd's revision.
func (c controlPlane) revision(name string) int64 {
	text := c.all[0].run("kubectl create configmap " + name + " -o jsonpath='{.metadata.resourceVersion}'")
	revision, err := strconv.ParseInt(text, 10, 64)
	c.must(err)
	return revision
}

func (c controlPlane) undelete() {
	first := c.all[0]
	const uid = "kubectl get configmap settings -o jsonpath='{.metadata.uid}'"
	uploader := c.awaitLog(c.revision("settings"))
	was, moment := first.run(uid), first.run("sleep 1; date -u +%FT%TZ") // the time has only whole seconds
	c.awaitLog(c.revision("before-the-delete"))
	first.run("kubectl delete configmap settings")
	c.said(uploader.run(c.blockOf("undo.md", "default/settings", "--time 10m", "--yes --time "+moment)))
	if is := first.run(uid); is != was {
		c.t.Errorf("the uid is %s, want %s", is, was)
	}
}

func (c controlPlane) restore() {
	first := c.all[0]
	c.prepareLatest(c.revision("kept"))
	newest := c.revision("lost")
	c.restorePrepared()
	first.await("kubectl get configmap kept")
	first.refuses("kubectl get configmap lost", "not found")
	later := c.revision("later")
	if later <= newest {
		c.t.Errorf("the revision has gone back from %d to %d", newest, later)
	}
	c.awaitHealthy()
	c.types(c.awaitLog(later), prepareStep, "--latest", "--latest --dir /root/again")
}

func (c controlPlane) leave() {
	leaving := c.all[2]
	leaving.run("ip route add default via " + c.all[0].Addr().String()) // without an API server on the node, kubeadm finds its address by this route
	// Without this file, kubeadm would take the host's name for the node's.
	kubeadm(leaving, "init phase kubeconfig kubelet")
	c.types(leaving, "a node leaves")
	c.types(leaving, "kubeadm reset", "kubeadm reset", "kubeadm reset phase remove-etcd-member; rm /etc/kubernetes/manifests/*")
	c.all = c.all[:2]
	c.all[0].run("quorumd resume-reboots")
	c.all[0].await("quorumd status | grep '^etcd OK: 2 of 2'; ! quorumd status | grep cp-3")
}

// replaceLost removes a member whose node was reset without the cluster, and lets that node join again.
func (c controlPlane) replaceLost() {
	first, lost := c.all[0], c.all[2]
	id := first.run("quorumd status | awk '$1 == \"cp-3\" {print $4}'")
	lost.run("rm /etc/kubernetes/manifests/*; while pidof etcd; do sleep 1; done; rm -r /etc/kubernetes/kubelet.conf " + ownDataDir + "/member")
	// etcd drops a request that it has sent to a leader that is gone.
	first.await("quorumd status | grep '^etcd AT RISK.*cp-3'; quorumd status | grep '^cp-[12] .* healthy *yes'")
	c.types(first, "member remove ID", "remove ID", "remove "+id)
	lost.await("quorumd status | grep EtcdHasOwner")
	c.join(lost)
	lost.run("quorumd setup-kubeadm")
	c.awaitHealthy()
	first.run("! quorumd status | grep -v '^data: compared ' | grep " + id) // the last comparison can be from before the removal
}
