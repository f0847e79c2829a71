//go:build e2e && packages && linux

package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/doctor"
	"github.com/quorumd/quorumd/test/world/systemdlab"
	"github.com/quorumd/quorumd/units"
)

// TestStaticUninstall installs a cluster with the script of quorumd init, and types the manual's steps that
// uninstall it. The agents' certificates last one minute, which stands for the default of 30 days.
func TestStaticUninstall(t *testing.T) {
	s := startEmptyMachines(t)
	s.installByScript(s.all, "certificates.lifetime: 1m")
	s.awaitHealthy()
	a := s.all[0]
	a.run("quorumd certificate billing --write-ca /root/ca.pem >/root/billing.pem")
	a.refuses("quorumd certificate --node", "the agent runs")
	excludeFromNeedrestart(a)
	runs := s.etcdRuns()

	for _, m := range s.all {
		m.run("cp /etc/ssl/certs/etcd/server.pem /root/short.pem")
		if _, err := follow(t.Context(), m.Host, "/", "install.md", "disable --now"); !strings.Contains(fmt.Sprint(err), "quorumd-install.service does not exist") {
			t.Fatalf("got %v, want only the error that the manual allows", err)
		}
		for _, text := range []string{"certificate --node", "rm /etc/systemd", "rm -f /opt/bin/quorumd", "rm /etc/quorumd/ca.pem"} {
			commands, err := documented("install.md", text)
			s.must(err)
			out := m.run(shellHead + commands)
			if text == "certificate --node" {
				until := m.run(`date -u -d "$(openssl x509 -in /etc/quorumd/ca.pem -noout -enddate | cut -d= -f2)" '+%F %R UTC'`)
				if !strings.Contains(out, "valid until "+until) {
					t.Errorf("the output lacks the CA's date %s:\n%s", until, out)
				}
			}
		}
		m.run("! command -v quorumd && test ! -e /etc/quorumd/ca.pem && test -s " + units.NeedrestartFile)
	}

	const client = "etcdctl --endpoints https://127.0.0.1:2379 --cacert /root/ca.pem --cert /root/billing.pem --key /root/billing.pem "
	for _, m := range s.all {
		m.await("! openssl x509 -in /root/short.pem -noout -checkend 0")
	}
	a.run(client + "endpoint health --cluster")
	if now := s.etcdRuns(); now != runs {
		t.Errorf("the steps have restarted etcd: its runs were %s, and are %s", runs, now)
	}
	t.Log("the members must also accept each other on new connections")
	for _, m := range s.all {
		m.run("systemctl restart --no-block " + etcdUnit)
	}
	a.await(client + "put key value")
	a.await(client + "endpoint health --cluster")
}

// startEmptyMachines boots three machines that have the binaries of quorumd and etcd in /srv.
func startEmptyMachines(t *testing.T) *staticCluster { return startEmptyHosts(t, 3) }

// startEmptyHosts calls the functions in prepare for each host before it boots.
func startEmptyHosts(t *testing.T, count byte, prepare ...func(*systemdlab.Host) error) *staticCluster {
	s := &staticCluster{t: t, unit: etcdUnit}
	var cfg Config
	cfg.setDefaults()
	bin, err := build(t.Context(), cfg.Etcd)
	s.must(err)
	s.lab, err = systemdlab.New(t.Context(), systemdlab.Options{Logf: t.Logf})
	s.must(err)
	t.Cleanup(s.close)
	for n := range count {
		h, err := s.lab.AddHost(systemdlab.HostSpec{Name: fmt.Sprintf("etcd%d", n), Addr: cfg.address(11 + n)})
		s.must(err)
		h.Bind(bin.quorumd, "/srv/quorumd")
		h.Bind(bin.etcd, "/srv/etcd")
		h.Bind(bin.etcdctl, "/opt/bin/etcdctl")
		s.must(shareBootID(h))
		s.forbidMetadata(h)
		for _, change := range prepare {
			s.must(change(h))
		}
		s.must(h.Start(t.Context()))
		s.all = append(s.all, &plainMachine{Host: h, t: t, env: "PATH=/usr/local/bin:$PATH"})
	}
	return s
}

// installByScript starts a cluster on these machines. Each setting is a further line of its quorumd.yaml.
func (s *staticCluster) installByScript(all []*plainMachine, settings ...string) {
	var nodes []string
	for _, m := range all {
		nodes = append(nodes, m.Name()+"="+m.Addr().String())
	}
	s.installList(all, strings.Join(nodes, ","), settings...)
}

// installList is like installByScript, with this value of --nodes.
func (s *staticCluster) installList(all []*plainMachine, list string, settings ...string) {
	a := all[0]
	a.run("cd /root; /srv/quorumd init etcd --nodes " + list + " --etcd-url file:///srv/etcd --etcd-sha256 $(sha256sum </srv/etcd | cut -c-64)")
	a.run("cd /root; echo '" + strings.Join(settings, "\n") + "' >>etcd/quorumd.yaml")
	s.updateByScript(all, "")
	a.await(bootstrap)
}

// updateByScript updates the directory on the first machine with these flags, and runs its script on all.
func (s *staticCluster) updateByScript(all []*plainMachine, flags string) {
	all[0].run("cd /root; /srv/quorumd init etcd --update " + flags)
	script, err := all[0].ReadFile("/root/etcd/install.sh")
	s.must(err)
	for _, m := range all {
		s.must(m.WriteFile("/root/install.sh", script, 0o600))
		m.run("sh </root/install.sh")
	}
}

// excludeFromNeedrestart checks that the script's file satisfies quorumd doctor, and that the advised
// command writes the same file.
func excludeFromNeedrestart(m *plainMachine) {
	const finding = "quorumd doctor | grep " + doctor.WarnNeedrestart
	m.run("touch /usr/sbin/needrestart; ! " + finding)
	m.run("mv " + units.NeedrestartFile + " /root/installed.conf")
	advice := regexp.MustCompile(`; run: (.*)`).FindStringSubmatch(m.run(finding))
	if advice == nil {
		m.t.Fatal("the finding has no command")
	}
	m.run(shellHead + advice[1])
	m.run("cmp /root/installed.conf " + units.NeedrestartFile)
}
