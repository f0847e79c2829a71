//go:build e2e && linux

package e2e

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/kit/testca"
	"github.com/quorumd/quorumd/test/world/systemdlab"
	"github.com/quorumd/quorumd/units"
)

const (
	etcdDropIns = "/etc/systemd/system/etcd.service.d/"
	// etcdVariables prints the variables of the running etcd.
	etcdVariables = `tr '\0' '\n' </proc/$(systemctl show --value -p MainPID etcd)/environ`
)

// startOwnersCluster starts members with a flag, a quota and a separate log. The machines have the agent's unit,
// as after the installation of the package.
func startOwnersCluster(t *testing.T, size byte) closedLab {
	unit, err := units.File("quorumd.service")
	if err != nil {
		t.Fatal(err)
	}
	l := startClosedLab(t, size, func(h *systemdlab.Host) error {
		return errors.Join(shareBootID(h), h.WriteFile("/etc/systemd/system/quorumd.service", unit, 0o644),
			h.WriteFile("/etc/systemd/system/quorumd.service.d/data.conf", []byte("[Service]\nReadWritePaths=-/srv/etcd\n"), 0o644))
	})
	startEtcd(l.all, "QUOTA_BACKEND_BYTES=3000000000", "WAL_DIR=/srv/etcd/wal", "INITIAL_CLUSTER_STATE=new")
	for _, m := range l.all {
		m.await("systemctl is-active etcd") // an etcd that is stopped before it has saved its members never gets a leader
		m.run(`echo 'DAEMON_ARGS=--snapshot-count 4711' >>/etc/default/etcd; systemctl restart --no-block etcd`)
	}
	for _, m := range l.all {
		m.await("systemctl is-active etcd && pgrep -f 'snapshot-count 471[1]'")
	}
	return l
}

func (m *plainMachine) mustHaveOwnersSettings(name string) {
	m.t.Helper()
	got := m.run(etcdVariables) + "\n"
	for _, want := range []string{"NAME=" + name, "QUOTA_BACKEND_BYTES=3000000000", "WAL_DIR=/srv/etcd/wal", "SNAPSHOT_COUNT=4711"} {
		if !strings.Contains(got, "ETCD_"+want+"\n") {
			m.t.Errorf("etcd on %s lacks %s:\n%s", m.Name(), want, got)
		}
	}
	if strings.Contains(got, "COMPACTION") {
		m.t.Errorf("etcd on %s has got compaction:\n%s", m.Name(), got)
	}
}

// pageReader types the blocks of the manual, and counts their commands. The edit of a file is one.
type pageReader struct {
	closedLab
	count int
}

// block returns a block with the names, addresses and data directory of the lab.
func (r *pageReader) block(page, text string) string {
	block, err := documented(page, text)
	r.must(err)
	block = strings.NewReplacer("10.0.0.", "10.77.0.1", "etcd-a", "etcd0", "etcd-b", "etcd1", "etcd-c", "etcd2", "/var/lib/etcd/default", "/srv/etcd/data").Replace(block)
	return strings.TrimSpace(regexp.MustCompile(`(?m)^ {4}( {3})?`).ReplaceAllString(block, ""))
}

// types runs a block on some machines, and answers each question with yes. The hosts have no package to install.
func (r *pageReader) types(page, text string, on ...*plainMachine) (out string) {
	r.t.Helper()
	block := r.block(page, text)
	for _, m := range on {
		r.count += 1 + strings.Count(block, "\n")
		var err error
		out, err = caLab{r.staticCluster, m}.long(m, `sudo() { "$@"; }; dpkg() { :; }; cd /root; echo yes | {`+"\n"+block+"\n}")
		r.must(err)
	}
	return out
}

// copies does what the lines with scp do, because the hosts have no SSH.
func (r *pageReader) copies(from *plainMachine) {
	for line := range strings.Lines(r.block("take-over.md", "scp")) {
		r.count++
		for _, m := range r.all {
			if strings.Contains(line, "@"+m.Addr().String()+":") {
				m.run("echo " + from.run("tar -cP /etc/quorumd/* | base64 -w0") + " | base64 -d | tar -xP")
			}
		}
	}
}

// TestTakeOverWithTLS follows docs/take-over.md, while a client writes.
func TestTakeOverWithTLS(t *testing.T) {
	const takeOver, limit = "take-over.md", 25
	r := &pageReader{closedLab: startOwnersCluster(t, 3)}
	a, b := r.all[0], r.all[1]
	r.lab = a.Lab()
	plain, before := r.startWriter("plain/"), r.etcdRuns()

	r.types(takeOver, "dpkg -i", r.all...)
	r.must(a.WriteFile("/etc/quorumd/quorumd.yaml", []byte(strings.ReplaceAll(r.block(takeOver, "cluster: payments"), "#", "")+"\n"), 0o644))
	r.count++
	r.types(takeOver, "ca create", a)
	r.copies(a)
	r.types(takeOver, "enable --now quorumd", r.all...)
	r.types(takeOver, "quorumd hand-over", r.all...)
	if after := r.etcdRuns(); after != before {
		t.Errorf("the hand-over has restarted etcd: its runs were %s, and are %s", before, after)
	}
	r.types(takeOver, "restart --all", a)

	r.types(takeOver, "quorumd certificate", a)
	plain.Stop()
	r.usePair(a.run("cat /root/app.pem"), a.run("cat /root/app-ca.pem"))
	writers := []*fleetcheck.Writer{plain, r.startWriter("tls/")}
	r.types(takeOver, "tls: required", r.all...)
	if out := r.types(takeOver, "quorumd restart --all", a); !strings.Contains(out, "All members refuse plain text") {
		t.Errorf("the last command has not closed the cluster:\n%s", out)
	}
	if t.Logf("the take-over has taken %d commands", r.count); r.count > limit {
		t.Errorf("that is more than %d", limit)
	}
	r.awaitClosed()

	t.Log("the old role writes its files again, and restarts etcd")
	r.must(b.WriteFile("/etc/systemd/system/etcd.service", []byte(strings.Replace(distributionUnit, "$DAEMON_ARGS", "--name other\nEnvironment=ETCD_AUTO_COMPACTION_RETENTION=1", 1)), 0o644))
	b.run("echo ETCD_QUOTA_BACKEND_BYTES=1 >>/etc/default/etcd; systemctl daemon-reload; systemctl restart etcd")
	r.awaitClosed()
	for _, m := range r.all {
		m.mustHaveOwnersSettings(m.Name())
	}
	writers[1].Stop()
	r.check(writers...)
}

// TestHandOver has the refusals, an interruption, and a first restart that fails.
func TestHandOver(t *testing.T) {
	l := startOwnersCluster(t, 1)
	m := l.all[0]
	const handOver = "quorumd hand-over --yes"
	config := func(more string) string { // the node's name differs from the member's
		return "reboot: {allow_small_clusters: true}\n" + strings.Replace(l.config(more), "etcd0=", "node0=", 1)
	}
	write := func(text string) { l.must(m.WriteFile("/etc/quorumd/quorumd.yaml", []byte(text), 0o644)) }
	startAgent(m, config(""))
	m.await("quorumd status --verbose | grep 'member .* adopted'")

	m.refuses("echo no | quorumd hand-over", "changes ETCD_NAME from etcd0 to node0")
	m.run("cp /etc/default/etcd /root; echo ETCD_LOG_LEVEL=warn >>/etc/default/etcd")
	m.refuses(handOver, "have changed since etcd has started")
	m.run("cp /root/etcd /etc/default")
	write(config("  peer_port: 2390\n"))
	m.refuses(handOver, "quorumd.yaml would make that")
	write(strings.Replace(config(""), "/srv/etcd/data", "/srv/other", 1))
	m.refuses(handOver, "etcd.data_dir is /srv/other")
	write(strings.Replace(config(""), "etcd.service", "none", 1))
	m.refuses(handOver, "another program owns")
	m.run("test ! -e " + etcdDropIns + "14-quorumd-carried.conf; systemctl is-active quorumd")

	t.Log("the command ends between two of its files")
	write(config(""))
	const second = etcdDropIns + "90-quorumd.conf"
	m.run("install -D /dev/null " + second + "; mount --bind " + second + " " + second) // nothing can replace a mount point
	m.refuses(handOver, "run the command again")
	m.run("systemctl stop quorumd; umount " + second + "; rm " + second + "; test -e " + etcdDropIns + "14-quorumd-carried.conf; systemctl daemon-reload")
	write(config("  environment: {ETCD_HEARTBEAT_INTERVAL: often}\n"))
	m.run("cp /var/lib/quorumd/record.json /root; " + handOver + "; systemctl stop quorumd; cp /root/record.json /var/lib/quorumd")
	m.run(handOver + " | grep 'The agent owns'; " + handOver + " | grep 'already owns'; ! quorumd status --verbose | grep 'member .* adopted'")

	t.Log("the first restart falls back to the old settings")
	if out, err := (caLab{l.staticCluster, m}).long(m, "quorumd restart"); err == nil || !strings.Contains(out, "(exit status 1), and was started as before") {
		t.Fatalf("want a fallback from the invalid setting, got %v", err)
	}
	m.await("etcdctl put key value")
	m.mustHaveOwnersSettings("node0")

	t.Log("quorumd.yaml overrides a carried setting")
	write(config("  quota: 4GiB\n"))
	m.run("systemctl restart quorumd")
	m.await(fmt.Sprintf("%s | grep -x ETCD_QUOTA_BACKEND_BYTES=%d || { quorumd restart; false; }", etcdVariables, 4<<30))
	m.await("etcdctl member list | grep -w node0 && quorumd status | grep '1 of 1'")

	t.Log("a change that the guard refuses has a fallback, too")
	l.must(m.WriteFile(etcdDropIns+"override.conf", []byte("[Service]\nEnvironment=QUORUMD_SYSTEMD_BOOT_ID_FILE=/none\n"), 0o644))
	m.run("systemctl daemon-reload")
	if out, err := (caLab{l.staticCluster, m}).long(m, "quorumd restart"); !strings.Contains(out, "(the guard refuses its start), and was started as before") {
		t.Fatalf("want a fallback, got %v", err)
	}
	m.await("etcdctl put key value")
}

// TestHandOverClosed hands over a member with its own certificates, and then puts its file without TLS back.
func TestHandOverClosed(t *testing.T) {
	ca, err := testca.New("etcd")
	if err != nil {
		t.Fatal(err)
	}
	l := startClosedLab(t, 1, func(h *systemdlab.Host) error { return certify(h, ca, ca) })
	m := l.all[0]
	l.adoptClosed("")
	m.run(`echo >>/etc/quorumd/quorumd.yaml; echo 'reboot: {allow_small_clusters: true}' >>/etc/quorumd/quorumd.yaml`)
	m.refuses("quorumd hand-over --yes", "quorumd.yaml would make that /etc/etcd/peer-ca.pem")
	t.Log(m.run("sed -i s/peer-ca.pem/ca.pem/ /etc/quorumd/quorumd.yaml; quorumd hand-over --yes"))
	m.run("cp /root/plain /etc/default/etcd")
	_, err = caLab{l.staticCluster, m}.long(m, "quorumd restart")
	l.must(err)
	l.awaitClosed()
	m.run(etcdVariables + " | grep -x ETCD_CERT_FILE=/etc/etcd/server.pem")
}
