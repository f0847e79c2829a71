//go:build e2e && linux

package e2e

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/tls/issuer"
	"github.com/quorumd/quorumd/test/kit/checkout"
	"github.com/quorumd/quorumd/test/kit/testca"
	"github.com/quorumd/quorumd/test/world/systemdlab"
	"github.com/quorumd/quorumd/units"
)

const closedGuard = "/etc/systemd/system/etcd.service.d/10-quorumd-guard.conf"

// closedLab has machines whose etcd.service has the guard.
type closedLab struct{ *staticCluster }

func startClosedLab(t *testing.T, size byte, prepare func(*systemdlab.Host) error) closedLab {
	t.Parallel()
	return closedLab{&staticCluster{t: t, unit: "etcd", all: startPlainMachines(t, size, prepare)}}
}

func (l closedLab) installGuards() {
	guard, err := units.File("10-quorumd-guard.conf")
	l.must(err)
	for _, m := range l.all {
		l.must(m.WriteFile(closedGuard, guard, 0o644))
		m.run("systemctl daemon-reload")
	}
}

// config returns quorumd.yaml. It ends with the keys below etcd.
func (l closedLab) config(more string) string {
	var nodes []string
	for _, m := range l.all {
		nodes = append(nodes, m.Name()+"="+m.Addr().String())
	}
	return fmt.Sprintf("cluster: a\nplatform: {kind: static, nodes: [%s]}\nbackup: {url: /var/lib/backups}\netcd:\n  unit: etcd.service\n  data_dir: /srv/etcd/data\n%s",
		strings.Join(nodes, ", "), more)
}

// awaitClosed waits for a healthy cluster in which each port refuses plain text, and no peer URL is http.
func (l closedLab) awaitClosed() {
	l.t.Helper()
	began := time.Now()
	for _, m := range l.all {
		m.await(fmt.Sprintf("quorumd status | grep '^etcd OK: %d of %[1]d'", len(l.all)))
	}
	l.t.Logf("all voters are healthy after %s", time.Since(began).Round(time.Second))
	for _, m := range l.all {
		m.await("test -e /var/lib/quorumd/tls.json")
		m.mustRefusePlainText()
		m.run("! journalctl -u quorumd | grep -w 'peer URL changes to http'")
	}
	l.all[0].run("list=$(env -u ETCDCTL_ENDPOINTS quorumd etcdctl member list); ! echo $list | grep http://")
}

func (m *plainMachine) mustRefusePlainText() {
	m.t.Helper()
	for _, url := range []string{m.url(2379) + "/version", m.url(2380) + "/version", m.url(2382) + "/v1/status"} {
		m.run("! curl -sf -m 3 " + url)
	}
}

// mustStayDown waits for the guard's refusal of the last start.
func (m *plainMachine) mustStayDown() {
	m.t.Helper()
	m.await("journalctl -u etcd -n 6 | grep 'must refuse plain text'")
	m.run("systemctl show etcd | grep -x MainPID=0")
	m.mustRefusePlainText()
}

// awaitStatus waits until the first two lines of the status match. Nothing in it may advise to open a member.
func (m *plainMachine) awaitStatus(pattern string) {
	m.t.Helper()
	m.await(`out=$(quorumd status) || true; echo "$out"; echo "$out" | head -2 | tr '\n' ' ' | grep "` + pattern + `"`)
	out := m.run("quorumd status || true")
	if m.t.Logf("%s:\n%s", m.Name(), out); strings.Contains(out, "optional") {
		m.t.Errorf("the status of %s advises to accept plain text", m.Name())
	}
}

const issuedInFile = "certificates: {ca: /etc/quorumd/ca.pem}\n"

// foundClosedLab starts a new cluster whose agents issue the certificates. more has further keys below etcd.
func foundClosedLab(t *testing.T, size byte, more string) closedLab {
	ca, err := issuer.NewCA("etcd", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	l := startClosedLab(t, size, func(h *systemdlab.Host) error {
		return errors.Join(h.WriteFile("/etc/default/etcd", nil, 0o644), h.WriteFile("/etc/quorumd/ca.pem", []byte(ca), 0o600))
	})
	l.installGuards()
	for _, m := range l.all {
		m.run("systemd-sysusers --inline 'u etcd'; install -d -o etcd /srv/etcd /srv/etcd/data; mkdir -p /etc/ssl/certs/etcd; systemctl enable etcd")
		startAgent(m, l.config(more+issuedInFile))
	}
	l.all[0].await("quorumd bootstrap --fresh --yes")
	l.awaitHealthy()
	return l
}

// TestClosedByDefault has certificates and no etcd.tls, like each cluster of quorumd init.
func TestClosedByDefault(t *testing.T) {
	l := foundClosedLab(t, 3, "")
	b, c := l.all[1], l.all[2]
	l.awaitClosed()
	const oldUnit = `sed -i -E '/LISTEN_CLIENT/s|https(://[^,"]*)|http\1,https\1|' /etc/systemd/system/etcd.service.d/90-quorumd.conf
		systemctl daemon-reload; systemctl restart --no-block etcd`

	t.Log("an old unit, next to an old quorumd.yaml that allows plain text")
	b.run("systemctl stop quorumd; cp /etc/quorumd/quorumd.yaml /root; " + oldUnit)
	b.mustStayDown()
	l.must(b.WriteFile("/etc/quorumd/quorumd.yaml", []byte(l.config("  tls: optional\n"+issuedInFile)), 0o644))
	b.run("systemctl start quorumd")
	l.awaitClosed()
	b.run(newestConfig)
	l.awaitClosed()

	t.Log("without the guard, the agent closes its member, although the cluster needs that vote")
	c.run("systemctl stop quorumd; systemctl stop etcd")
	b.run("systemctl stop quorumd; rm " + closedGuard + "; " + oldUnit)
	b.await("curl -sf -m 3 " + b.url(2379) + "/version")
	b.run("systemctl start quorumd")
	began := time.Now()
	b.await("! curl -sf -m 3 " + b.url(2379) + "/version")
	t.Logf("plain text has ended after %s", time.Since(began).Round(time.Second))
	b.await("env -u ETCDCTL_ENDPOINTS timeout 3 quorumd etcdctl put key value")
	t.Logf("the cluster takes writes after %s", time.Since(began).Round(time.Second))
	b.mustRefusePlainText()
	c.run("systemctl start quorumd")
	l.awaitClosed()
}

// TestClosedAfterRollback turns on TLS, and then brings back the /etc of each earlier step.
func TestClosedAfterRollback(t *testing.T) {
	l := foundClosedLab(t, 3, "  tls: off\n")
	a, back := l.all[0], l.all[1:]
	for _, m := range l.all { // as in a cluster that has never had certificates
		l.must(m.WriteFile("/root/quorumd.yaml", []byte(l.config("")), 0o644))
		m.run(newestConfig + "; rm -f /etc/ssl/certs/etcd/*")
	}
	for _, value := range []string{"optional", "required"} {
		for _, m := range l.all {
			m.run("tar -cPf /var/lib/before-" + value + ".tar /etc/quorumd /etc/systemd/system /etc/ssl/certs/etcd")
			l.must(m.WriteFile("/root/quorumd.yaml", []byte(l.config("  tls: "+value+"\n"+issuedInFile)), 0o644))
			m.run(newestConfig)
		}
		a.await("quorumd status | grep '^etcd OK: 3 of 3'")
		_, err := caLab{l.staticCluster, a}.long(a, "quorumd restart --all")
		l.must(err)
	}
	l.awaitClosed()
	rollBack := func(m *plainMachine, before string) {
		m.run("systemctl stop quorumd; systemctl stop etcd; rm -r /etc/quorumd /etc/systemd/system /etc/ssl/certs/etcd; tar -xPf /var/lib/before-" + before + ".tar")
		m.PowerOff()
		l.must(m.Boot())
		m.mustStayDown()
	}

	t.Log("a majority goes back to before TLS")
	for _, m := range back {
		rollBack(m, "optional")
		m.run("systemctl start quorumd")
	}
	for _, m := range back {
		m.awaitStatus("older than its saved state")
		m.mustRefusePlainText()
	}
	for _, m := range back {
		m.run(newestConfig)
	}
	l.awaitClosed()

	t.Log("a member goes back to optional, which is no decision of an operator")
	b := back[0]
	rollBack(b, "required")
	b.run("systemctl start quorumd")
	l.awaitClosed()
	b.awaitStatus("older than its saved state")
	b.run("echo '# another edit' >>/etc/quorumd/quorumd.yaml; systemctl restart quorumd")
	l.awaitClosed()
	b.run(newestConfig)
	l.awaitClosed()
}

const newestConfig = "cp /root/quorumd.yaml /etc/quorumd/; systemctl restart quorumd"

// adoptClosed takes over an etcd with TLS only. /root has its environment file, and those of two earlier stages.
func (l closedLab) adoptClosed(more string) {
	startEtcd(l.all)
	for _, m := range l.all {
		m.run(`systemctl stop etcd; rm -rf /srv/etcd/data; cp /etc/default/etcd /root/plain; sed -i s/http:/https:/g /etc/default/etcd; cd /etc/etcd
			printf 'ETCD_%s\n' CERT_FILE=$PWD/server.pem KEY_FILE=$PWD/server.key TRUSTED_CA_FILE=$PWD/ca.pem CLIENT_CERT_AUTH=true \
				PEER_CERT_FILE=$PWD/peer.pem PEER_KEY_FILE=$PWD/peer.key PEER_TRUSTED_CA_FILE=$PWD/ca.pem PEER_CLIENT_CERT_AUTH=true >>/etc/default/etcd
			cp /etc/default/etcd /root/right; sed -E '/LISTEN_CLIENT/s|https(.*)|http\1,https\1|' /root/right >/root/optional`)
	}
	for _, m := range l.all {
		m.run("systemctl start --no-block etcd")
	}
	for _, m := range l.all {
		m.await("systemctl is-active etcd")
		startAgent(m, l.config(more+strings.TrimPrefix(tlsConfig, "\netcd:")))
	}
	l.awaitClosed()
	l.installGuards()
}

// TestClosedWayBack opens a member by the manual's steps.
func TestClosedWayBack(t *testing.T) {
	t.Parallel()
	goBack := func(l closedLab, edit string) {
		m := l.all[0]
		m.run(`sed -i 's/^etcd:/reboot: {allow_small_clusters: true}\n&\n  tls: optional/' /etc/quorumd/quorumd.yaml; systemctl restart quorumd`)
		l.awaitClosed()
		m.run(edit)
		_, err := caLab{l.staticCluster, m}.long(m, "quorumd restart")
		l.must(err)
		m.run("etcdctl put key value; test ! -e /var/lib/quorumd/tls.json")
	}
	t.Run("added", func(t *testing.T) {
		l := foundClosedLab(t, 1, "")
		l.awaitClosed()
		goBack(l, "true")
	})
	t.Run("adopted", func(t *testing.T) {
		ca, err := testca.New("etcd")
		if err != nil {
			t.Fatal(err)
		}
		l := startClosedLab(t, 1, func(h *systemdlab.Host) error { return certify(h, ca, ca) })
		l.adoptClosed("")
		goBack(l, "sed /ADVERTISE_CLIENT/s/https/http/ /root/optional >/etc/default/etcd")
	})
}

// TestClosedAdoptedMember puts an old environment file back, as an old role of a configuration management would.
func TestClosedAdoptedMember(t *testing.T) {
	ca, err := testca.New("etcd")
	if err != nil {
		t.Fatal(err)
	}
	old, _, err := checkout.Commit(t.Context(), "2a3e840c")
	if err != nil {
		t.Fatal(err)
	}
	l := startClosedLab(t, 3, func(h *systemdlab.Host) error { h.Bind(old, "/srv/old/quorumd"); return certify(h, ca, ca) })
	a, b := l.all[0], l.all[1]
	l.adoptClosed("  tls: required")

	t.Log("port 9382 shows a typed reason only on loopback")
	a.await("quorumd pause-reboots --reason ticket4711 --for 1h")
	a.await("curl -sf localhost:9382/v1/timeline | grep ticket4711 && curl -sf localhost:9382/v1/status | grep ticket4711")
	if out := b.run("cd /tmp; for path in v1/status v1/timeline healthz metrics; do curl -sf " + a.url(9382) + "/$path; done"); strings.Contains(out, "ticket4711") {
		t.Errorf("another machine reads the reason:\n%s", out)
	}
	t.Log(b.run("curl -sf " + a.url(9382) + "/v1/status " + a.url(9382) + "/v1/timeline"))
	a.await("quorumd resume-reboots")

	const stayDown = "does not start, because its unit would accept plain text again.* do: Put the newest settings back"
	repair := func() {
		b.run("cp /root/right /etc/default/etcd")
		l.awaitClosed()
	}

	t.Log("the last release starts with this state")
	const oldAgent = "/etc/systemd/system/quorumd.service.d/old.conf"
	l.must(b.WriteFile(oldAgent, []byte("[Service]\nExecStart=\nExecStart=/srv/old/quorumd agent\n"), 0o644))
	b.run("systemctl daemon-reload; systemctl restart quorumd; /srv/old/quorumd guard")
	b.await("/srv/old/quorumd status | grep '^etcd OK: 3 of 3' && grep -a /srv/old/ /proc/$(systemctl show --value -p MainPID quorumd)/cmdline")
	b.run("rm " + oldAgent + "; systemctl daemon-reload; systemctl restart quorumd")
	l.awaitClosed()

	t.Log("the guard needs no agent")
	b.run("systemctl stop quorumd; cp /root/plain /etc/default/etcd; systemctl restart --no-block etcd")
	b.mustStayDown()
	b.run("systemctl start quorumd")
	b.awaitStatus(stayDown)
	a.awaitStatus("etcd1 " + stayDown)
	b.mustRefusePlainText()
	repair()

	t.Log("the member is also closed without etcd.tls")
	b.run("systemctl stop quorumd; sed -i '/tls: required/d' /etc/quorumd/quorumd.yaml; rm /var/lib/quorumd/tls.json; systemctl start quorumd")
	l.awaitClosed()

	t.Log("without the guard, the agent stops that etcd")
	b.run("rm " + closedGuard + "; systemctl daemon-reload")
	for _, file := range []string{"plain", "optional"} {
		b.run("cp /root/" + file + " /etc/default/etcd; systemctl restart --no-block etcd")
		began := time.Now()
		b.awaitStatus(stayDown)
		t.Logf("etcd with the file %s was stopped after %s", file, time.Since(began).Round(time.Second))
		b.mustRefusePlainText()
		repair()
	}

	t.Log("the cluster needs the vote of the open member")
	l.all[2].run("systemctl stop quorumd; systemctl stop etcd")
	b.run("cp /root/optional /etc/default/etcd; systemctl restart --no-block etcd")
	b.awaitStatus(stayDown)
	b.mustRefusePlainText()
	b.run("cp /root/right /etc/default/etcd")
	a.await("env -u ETCDCTL_ENDPOINTS timeout 3 quorumd etcdctl put key value")
	l.all[2].run("systemctl start quorumd")
	l.awaitClosed()
}
