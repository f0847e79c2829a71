//go:build e2e && packages && linux

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/test/kit/checkout"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// controlPlane has three hosts whose certificates, manifests and members the real kubeadm manages. The program
// in staticpods runs the manifests. Only the first host has a kube-apiserver. The page's address 10.0.0.N is
// the lab's 10.77.0.1N.
type controlPlane struct{ *staticCluster }

const staticPodsUnit = "[Service]\nExecStart=/usr/local/bin/staticpods\nEnvironment=PATH=/usr/local/bin\n[Install]\nWantedBy=multi-user.target\n"

// kubeadmConfig has the address of the first host, and the name and the address of this one.
const kubeadmConfig = `apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: %[3]s}
nodeRegistration: {name: %[2]s, criSocket: "unix:///run/none.sock"}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: v1.34.3
controlPlaneEndpoint: %[1]s:6443
encryptionAlgorithm: ECDSA-P256
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: JoinConfiguration
controlPlane: {localAPIEndpoint: {advertiseAddress: %[3]s}}
discovery: {file: {kubeConfigPath: /root/discovery.conf}}
nodeRegistration: {name: %[2]s, criSocket: "unix:///run/none.sock"}
`

// newControlPlane boots the hosts, and starts etcd and kube-apiserver on the first.
func newControlPlane(t *testing.T) controlPlane {
	c := controlPlane{&staticCluster{t: t, unit: "kubelet.service"}}
	root, err := buildReleases()
	c.must(err)
	var cfg Config
	cfg.setDefaults()
	etcd, err := checkout.Etcd(t.Context(), cfg.Etcd, os.Stderr)
	c.must(err)
	pods, err := checkout.Build(t.Context(), "./test/e2e/staticpods", os.Stderr)
	c.must(err)
	clients, err := exec.CommandContext(t.Context(), filepath.Join(root, "test/world/clients/prepare.sh")).Output()
	c.must(err)
	kubernetes := filepath.Join(strings.TrimSpace(string(clients)), "kubernetes/bin")
	c.lab, err = systemdlab.New(t.Context(), systemdlab.Options{Logf: t.Logf})
	c.must(err)
	t.Cleanup(c.close)
	for n := range byte(3) {
		h, err := c.lab.AddHost(systemdlab.HostSpec{Name: fmt.Sprintf("cp-%d", n+1), Addr: cfg.address(11 + n)})
		c.must(err)
		for _, program := range []string{pods, etcd + "/etcd", etcd + "/etcdutl", etcd + "/etcdctl", kubernetes + "/kubeadm", kubernetes + "/kubectl", kubernetes + "/kube-apiserver"} {
			h.Bind(program, "/usr/local/bin/"+filepath.Base(program))
		}
		h.Bind(filepath.Join(root, ".cache/dist", oldVersion), oldDir)
		c.must(h.WriteFile("/etc/systemd/system/kubelet.service", []byte(staticPodsUnit), 0o644))
		c.must(h.WriteFile("/root/kubeadm.yaml", fmt.Appendf(nil, kubeadmConfig, cfg.address(11), h.Name(), h.Addr()), 0o644))
		c.must(shareBootID(h))
		c.forbidMetadata(h)
		c.must(h.Start(t.Context()))
		m := &plainMachine{Host: h, t: t, env: "PATH=/usr/local/bin:$PATH KUBECONFIG=/etc/kubernetes/admin.conf HOME=/root"}
		m.run("systemctl enable --now kubelet")
		c.all = append(c.all, m)
	}
	first := c.all[0]
	kubeadm(first, "init phase certs all", "init phase kubeconfig all", "init phase etcd local", "init phase control-plane apiserver")
	first.await("kubectl --kubeconfig /etc/kubernetes/super-admin.conf get --raw /readyz")
	kubeadm(first, "init phase upload-config all", "init phase bootstrap-token")
	c.register(first)
	return c
}

func kubeadm(m *plainMachine, phases ...string) {
	m.t.Helper()
	for _, phase := range phases {
		m.run("timeout 60 kubeadm " + phase + " --config /root/kubeadm.yaml --v 2")
	}
}

// register creates what a kubelet would: the node, and the mirror pod by which kubeadm finds its member.
func (c controlPlane) register(m *plainMachine) {
	c.all[0].await(fmt.Sprintf(`kubectl apply -f - <<END
{"apiVersion": "v1", "kind": "Node", "metadata": {"name": %[1]q, "annotations": {"kubeadm.alpha.kubernetes.io/cri-socket": "unix:///run/none.sock"}}}
---
{"apiVersion": "v1", "kind": "Pod", "spec": {"nodeName": %[1]q, "containers": [{"name": "etcd", "image": "etcd"}]},
 "metadata": {"name": "etcd-%[1]s", "namespace": "kube-system", "labels": {"component": "etcd", "tier": "control-plane"},
  "annotations": {"kubernetes.io/config.mirror": "1", "kubeadm.kubernetes.io/etcd.advertise-client-urls": "https://%[2]s:2379"}}}
END`, m.Name(), m.Addr()))
}

// join lets kubeadm add a host's member as a learner, and promote it.
func (c controlPlane) join(m *plainMachine) {
	for _, name := range []string{"ca.crt", "ca.key", "sa.key", "sa.pub", "front-proxy-ca.crt", "front-proxy-ca.key", "etcd/ca.crt", "etcd/ca.key"} {
		c.copyFile(c.all[0], m, "/etc/kubernetes/pki/"+name)
	}
	c.all[0].run("cp /etc/kubernetes/admin.conf /root/discovery.conf")
	c.copyFile(c.all[0], m, "/root/discovery.conf")
	kubeadm(m, "join phase control-plane-prepare certs", "join phase control-plane-prepare kubeconfig", "join phase etcd-join")
	c.register(m)
}

func (c controlPlane) copyFile(from, to *plainMachine, path string) {
	data, err := from.ReadFile(path)
	c.must(err)
	c.must(to.WriteFile(path, data, 0o600))
}

var firstIndent = regexp.MustCompile(`\A *`)

// block returns the commands of docs/kubernetes.md that contain a text, after it has replaced pairs of texts.
func (c controlPlane) block(text string, replace ...string) string {
	c.t.Helper()
	block, err := documented("kubernetes.md", text)
	c.must(err)
	block = strings.ReplaceAll("\n"+block, "\n"+firstIndent.FindString(block), "\n")
	return "cd " + oldDir + strings.NewReplacer(append(replace, "10.0.0.", "10.77.0.1")...).Replace(block)
}

// types runs such a block on a host.
func (c controlPlane) types(m *plainMachine, text string, replace ...string) string {
	c.t.Helper()
	out := m.run(c.block(text, replace...))
	c.t.Logf("%s: %s:\n%s", m.Name(), text, out)
	c.said(out)
	return out
}

// onAnyNode repeats a script on each host in turn, until it succeeds on one, and returns that host.
func (c controlPlane) onAnyNode(script string) *plainMachine {
	c.t.Helper()
	var err error
	for range 10 {
		for _, m := range c.all {
			var out string
			if out, err = m.try(c.t.Context(), script); err == nil {
				c.t.Logf("%s:\n%s", m.Name(), out)
				return m
			}
		}
	}
	c.t.Fatal(err)
	return nil
}
