//go:build e2e && packages && linux

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/quorumd/quorumd/test/kit/checkout"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// TestStatic follows docs/take-over.md and docs/nodes.md on three hosts with Debian's unit for etcd. There is no
// emulated AWS, and each connection to the address of instance metadata fails the test.
func TestStatic(t *testing.T) {
	s := startStatic(t)
	a, b, c := s.all[0], s.all[1], s.all[2]
	writer := s.startWriter("before/")

	t.Log("install next to etcd, which keeps running")
	before := s.etcdRuns()
	s.installPackage()
	s.onAll("nodes: [etcd-a", "systemctl enable --now quorumd")
	for _, m := range s.all {
		m.await(s.commands(takeOverPage, "grep 'member .* adopted'"))
	}
	s.installGuard()
	s.awaitHealthy()
	s.onAll("sudo quorumd doctor")
	if after := s.etcdRuns(); after != before {
		t.Errorf("the installation has restarted etcd: its runs were %s, and are %s", before, after)
	}
	a.run("quorumd bootstrap --fresh --yes | grep '^Nothing was changed'")
	a.refuses("quorumd bootstrap --fresh --discard --yes", "a member of cluster")
	a.refuses("quorumd recover --yes", "quorumd restore --join")

	t.Log("no node reboots while the lists differ; then all reboot, one at a time")
	c.run("sed -i.right 's/]$/, etcd-d=10.77.0.14]/' /etc/quorumd/quorumd.yaml; systemctl restart quorumd")
	boots := map[*plainMachine]string{}
	for _, m := range s.all {
		m.await("quorumd status | grep 'warning: ListDiffers'")
		boots[m] = m.BootID()
		m.run("touch /run/reboot-required")
	}
	for _, m := range s.all {
		m.await("quorumd status | grep 'reboot: ListDiffers'")
		s.show(m)
	}
	c.run("mv /etc/quorumd/quorumd.yaml.right /etc/quorumd/quorumd.yaml; systemctl restart quorumd")
	s.awaitReboots(boots)
	s.awaitHealthy()

	t.Log("etcd hangs on all nodes")
	before = s.etcdRuns()
	for _, m := range s.all {
		if m.Kill("etcd.service", syscall.SIGSTOP) == 0 {
			t.Fatalf("no etcd runs on %s", m.Name())
		}
	}
	a.await("quorumd status | grep '^etcd DOWN'")
	s.show(a)
	s.awaitHealthy()
	if s.etcdRuns() == before {
		t.Error("etcd is healthy without a restart, so it has not hung")
	}

	t.Log("back up, and restore while one machine is off")
	writer.Stop()
	s.check(writer)
	name := regexp.MustCompile(`snapshots/\S+`).FindString(a.run("quorumd backup now"))
	a.await("etcdctl put after-the-backup yes")
	a.refuses("quorumd restore --yes "+name, "is healthy")
	s.must(c.Shutdown(t.Context()))
	// These are the steps of the manual before restore --stop, which runbooks still have.
	const join = "systemctl enable quorumd; quorumd restore --join --yes"
	s.said(b.run("systemctl disable --now quorumd; systemctl stop etcd; rm -f /var/lib/quorumd/etcd-allowed"))
	a.run("systemctl stop etcd")
	a.refuses("quorumd restore --yes "+name, "etcd-b, etcd-c may have the old data")
	s.said(a.run("systemctl stop quorumd; systemctl stop etcd; quorumd restore --yes " + name + " --others-stopped"))
	later := s.startWriter("after/")
	s.said(b.run(join))

	t.Log("that machine returns with the old data")
	s.must(c.Boot())
	s.must(c.WaitBooted(t.Context()))
	c.await("quorumd status | grep '^do: .*quorumd restore --join' && ! pgrep -x etcd")
	c.refuses("quorumd guard", "not allowed to start")
	s.show(c)
	s.said(c.run(join))
	s.awaitHealthy()
	if got := c.run("etcdctl get after-the-backup"); got != "" {
		t.Errorf("the restored cluster has a key from after the backup: %s", got)
	}

	t.Log("a new machine has the name of an old one")
	old := c.run("systemctl stop quorumd etcd; etcdctl --endpoints " + a.url(2379) + " member list | grep etcd-c | cut -d, -f1")
	c.run("rm -r /var/lib/quorumd /etc/systemd/system/etcd.service.d")
	for _, text := range []string{"default.unused", "/var/lib/backups/etcd\n       sudo install", "systemctl enable --now quorumd"} {
		s.follow(c, text)
	}
	a.await("members=$(etcdctl member list); echo $members | grep etcd-c | grep -v " + old)
	s.awaitHealthy()
	later.Stop()
	s.check(writer, later)
	for _, m := range s.all {
		s.show(m)
		s.said(m.run("journalctl --catalog --unit quorumd --output short; quorumd explain MemberUnhealthy QuorumLost"))
	}
}

// buildStaticRelease builds the packages, and returns their directory.
var buildStaticRelease = sync.OnceValues(func() (string, error) {
	root, err := checkout.Root()
	if err != nil {
		return "", err
	}
	const version = "v0.0.3"
	if out, err := exec.Command(filepath.Join(root, "units/release/build.sh"), "--test", version).CombinedOutput(); err != nil {
		return "", fmt.Errorf("build release %s: %w\n%s", version, err, out)
	}
	return filepath.Join(root, ".cache/dist", version), nil
})

func startStatic(t *testing.T) *staticCluster {
	s, ctx := &staticCluster{t: t, unit: "etcd.service"}, t.Context()
	var cfg Config
	cfg.setDefaults()
	etcd, err := checkout.Etcd(ctx, cfg.Etcd, os.Stderr)
	s.must(err)
	release, err := buildStaticRelease()
	s.must(err)
	unit := s.debianUnit()
	s.lab, err = systemdlab.New(ctx, systemdlab.Options{Logf: systemdlab.LinesTo(t.Output())})
	s.must(err)
	t.Cleanup(s.close)
	for n, name := range []string{"etcd-a", "etcd-b", "etcd-c"} {
		h, err := s.lab.AddHost(systemdlab.HostSpec{Name: name, Addr: cfg.address(11 + byte(n))})
		s.must(err)
		h.Bind(release, "/srv/release")
		h.Bind(filepath.Join(etcd, "etcd"), "/usr/bin/etcd")
		h.Bind(filepath.Join(etcd, "etcdctl"), "/usr/bin/etcdctl")
		s.must(h.WriteFile("/usr/lib/systemd/system/etcd.service", unit, 0o644))
		s.must(shareBootID(h))
		s.must(h.Start(ctx))
		s.forbidMetadata(h)
		m := &plainMachine{Host: h, t: t}
		m.env = "ETCDCTL_DIAL_TIMEOUT=30s ETCDCTL_COMMAND_TIMEOUT=30s ETCDCTL_ENDPOINTS=" + m.url(2379)
		m.run("systemd-sysusers --inline 'u etcd'; install -d -m 700 -o etcd -g etcd /var/lib/etcd")
		s.all = append(s.all, m)
	}
	for _, m := range s.all {
		m.run(fmt.Sprintf(`printf 'ETCD_%%s\n' NAME=%s INITIAL_CLUSTER=%s INITIAL_CLUSTER_STATE=new LISTEN_PEER_URLS=%s INITIAL_ADVERTISE_PEER_URLS=%[3]s \
			LISTEN_CLIENT_URLS=%s ADVERTISE_CLIENT_URLS=%[4]s LISTEN_METRICS_URLS=%s >/etc/default/etcd`, m.Name(), initialCluster(s.all), m.url(2380), m.url(2379), m.url(2381)))
		m.run("systemctl enable --now --no-block etcd")
	}
	s.all[0].await("etcdctl endpoint health --cluster")
	return s
}

const takeOverPage, staticPage = "take-over.md", "nodes.md"

// commands returns a block of a page as a script. The only change is the network of the addresses.
// A block with a configuration becomes the command that writes it.
func (s *staticCluster) commands(page, text string) string {
	s.t.Helper()
	block, err := documented(page, text)
	s.must(err)
	block = regexp.MustCompile(`(?m)^ {4}( {3})?`).ReplaceAllString(strings.ReplaceAll(block, "10.0.0.", "10.77.0.1"), "")
	if strings.HasPrefix(block, "cluster:") {
		return "cat >/etc/quorumd/quorumd.yaml <<'END'\n" + block + "\nEND"
	}
	return shellHead + "cd /srv/release\n" + block
}

// follow runs a block of docs/nodes.md on one machine.
func (s *staticCluster) follow(m *plainMachine, text string) {
	s.t.Helper()
	s.said(m.run(s.commands(staticPage, text)))
}

// onAll runs each block of docs/take-over.md on all machines before the next block.
func (s *staticCluster) onAll(texts ...string) {
	s.t.Helper()
	for _, text := range texts {
		for _, m := range s.all {
			s.said(m.run(s.commands(takeOverPage, text)))
		}
	}
}

// installPackage does the page's first step on all machines.
func (s *staticCluster) installPackage() {
	s.t.Helper()
	s.onAll("dpkg -i")
}

// installGuard installs the guard on all machines, and deletes etcd's settings for the first start.
func (s *staticCluster) installGuard() {
	s.t.Helper()
	s.onAll(guardFile, "/etc/default/etcd")
}
