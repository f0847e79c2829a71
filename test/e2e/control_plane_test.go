//go:build e2e && linux

package e2e

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/test/kit/checkout"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// controlPlane has three hosts whose certificates and manifests the real kubeadm writes. The program in staticpods
// runs the manifests. Its methods type docs/kubernetes.md, whose address 10.0.0.N is the lab's 10.77.0.1N.
type controlPlane struct {
	*staticCluster
	dir string // where the operator types
}

const staticPodsUnit = "[Service]\nExecStart=/usr/local/bin/staticpods\nEnvironment=PATH=/usr/local/bin\n[Install]\nWantedBy=multi-user.target\n"

// bootControlPlane boots the hosts. prepare installs kubeadm and its configuration, and gets the first host's address.
func bootControlPlane(t *testing.T, dir string, prepare func(h *systemdlab.Host, first netip.Addr) error) controlPlane {
	c := controlPlane{&staticCluster{t: t, unit: "kubelet.service"}, dir}
	var cfg Config
	cfg.setDefaults()
	etcd, err := checkout.Etcd(t.Context(), cfg.Etcd, os.Stderr)
	c.must(err)
	pods, err := checkout.Build(t.Context(), "./test/e2e/staticpods", os.Stderr)
	c.must(err)
	c.openLab()
	for n := range byte(3) {
		h, err := c.lab.AddHost(systemdlab.HostSpec{Name: fmt.Sprintf("cp-%d", n+1), Addr: cfg.address(11 + n)})
		c.must(err)
		for _, program := range []string{pods, etcd + "/etcd", etcd + "/etcdutl", etcd + "/etcdctl"} {
			h.Bind(program, "/usr/local/bin/"+filepath.Base(program))
		}
		c.must(h.WriteFile("/etc/systemd/system/kubelet.service", []byte(staticPodsUnit), 0o644))
		c.must(prepare(h, cfg.address(11)))
		c.must(shareBootID(h))
		c.forbidMetadata(h)
		c.must(h.Start(t.Context()))
		m := &plainMachine{Host: h, t: t, env: "PATH=/usr/local/bin:$PATH KUBECONFIG=/etc/kubernetes/admin.conf HOME=/root"}
		m.run("systemctl enable --now kubelet")
		c.all = append(c.all, m)
	}
	return c
}

func kubeadm(m *plainMachine, phases ...string) {
	m.t.Helper()
	for _, phase := range phases {
		m.run("timeout 60 kubeadm " + phase + " --config /root/kubeadm.yaml --v 2")
	}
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
	return c.blockOf("kubernetes.md", text, replace...)
}

// blockOf is like block, for any page.
func (c controlPlane) blockOf(page, text string, replace ...string) string {
	c.t.Helper()
	block, err := documented(page, text)
	c.must(err)
	block = strings.ReplaceAll("\n"+block, "\n"+firstIndent.FindString(block), "\n")
	return "cd " + c.dir + strings.NewReplacer(append(replace, "10.0.0.", "10.77.0.1")...).Replace(block)
}

// types runs such a block on a host.
func (c controlPlane) types(m *plainMachine, text string, replace ...string) string {
	c.t.Helper()
	out := m.run(c.block(text, replace...))
	c.t.Logf("%s: %s:\n%s", m.Name(), text, out)
	c.said(out)
	return out
}

// ownersState changes with each file of Kubernetes, with each unit, and with etcd's process.
const ownersState = "pgrep -x etcd; find /etc/kubernetes /etc/systemd/system -type f -printf '%p %T@\\n' | sort"

// setUpAgent replaces pairs of texts in the page's commands.
func (c controlPlane) setUpAgent(m *plainMachine, replace ...string) {
	before := m.run(ownersState)
	c.types(m, "quorumd setup-kubeadm", replace...)
	if after := m.run(ownersState); after != before {
		c.t.Errorf("the setup has changed etcd or its files from\n%s\nto\n%s", before, after)
	}
}

func (c controlPlane) maintain() {
	before := c.etcdProcesses()
	if out := c.types(c.all[1], "quorumd defrag --all"); !strings.Contains(out, "snapshots/") {
		c.t.Error("the output names no backup")
	}
	if after := c.etcdProcesses(); after != before {
		c.t.Errorf("etcd has restarted: its processes were %s, and are %s", before, after)
	}
}

func (c controlPlane) etcdProcesses() (all string) {
	for _, m := range c.all {
		all += m.run("pgrep -x etcd") + " "
	}
	return all
}

// exportLatest waits until the log has a revision, and gives each node the file for a restore.
func (c controlPlane) exportLatest(revision int64) {
	uploader := c.awaitLog(revision)
	c.types(uploader, "backup export")
	for _, m := range c.all {
		c.copyFile(uploader, m, "/root/restore.db")
	}
}

// restoreExported takes the other steps of a restore.
func (c controlPlane) restoreExported() {
	first := c.all[0]
	for _, text := range []string{"echo stopping", "etcdutl snapshot restore", "echo starting"} {
		if text == "etcdutl snapshot restore" { // an operator's shell continues after an error
			first.run("set +e; " + c.block(text, "restore.db", "missing.db") + "\ntest -d /var/lib/etcd/member")
		}
		for _, m := range c.all {
			c.types(m, text)
		}
	}
}
