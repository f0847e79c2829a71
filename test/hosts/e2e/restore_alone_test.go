//go:build e2e && linux

package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model/waits"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/kit/freecpu"
	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// distributionUnit is a unit for etcd like the one in Debian's package. systemd does not create
// the data directory, and does not change its owner.
const distributionUnit = `[Service]
Type=notify
User=etcd
TimeoutStartSec=0
TimeoutStopSec=20s
EnvironmentFile=/etc/default/etcd
ExecStart=/opt/bin/etcd $DAEMON_ARGS

[Install]
WantedBy=multi-user.target
`

// TestRestoreWithoutAgent restores snapshots on three machines that have neither AWS nor the
// agent. It follows the steps of docs/restore.md.
func TestRestoreWithoutAgent(t *testing.T) {
	t.Parallel()
	all := startPlainCluster(t)
	one := all[0]
	const restore = "quorumd restore --yes /root/snapshot.db"
	one.await("etcdctl put saved yes")
	one.run("etcdctl snapshot save /root/snapshot.db")
	one.await("etcdctl put later yes")
	restored := func(output, want string) {
		t.Helper()
		if !strings.Contains(output, want) {
			t.Fatalf("the output of the restore does not contain %q:\n%s", want, output)
		}
		t.Log(output)
		one.await("etcdctl get saved")
		if got := one.run("etcdctl get --prefix '' --keys-only"); got != "saved" {
			t.Fatalf("etcd has the keys %q, want only the key from the snapshot", got)
		}
	}

	t.Log("the other members still serve, or can start again")
	one.refuses(restore, "is healthy")
	one.run("systemctl stop etcd")
	all[1].await("etcdctl get saved")
	one.refuses(restore+" --others-stopped", "is healthy")
	for _, m := range all {
		m.run("systemctl disable --now etcd")
	}
	one.refuses(restore, "may have the old data")

	t.Log("the data directory is lost, and quorumd's package is installed")
	// etcd gets its name and its directory from a value over several lines.
	one.run(`sed -i '/^ETCD_NAME/d; /^ETCD_DATA_DIR/d' /etc/default/etcd; printf '%s\n' 'DAEMON_ARGS="--data-dir /srv/etcd/data \' '  --name etcd0"' >>/etc/default/etcd`)
	one.run(`rm -r /srv/etcd; printf '[Service]\nExecStart=/opt/bin/quorumd agent\n' >/etc/systemd/system/quorumd.service; systemctl daemon-reload`)
	restored(one.run(restore+" --others-stopped"), "is healthy")
	one.run("etcdctl member list | grep -q 'etcd0, " + one.url(2380) + "'")

	t.Log("the other members join")
	for i, m := range all[1:] {
		one.await("etcdctl member list | grep -q " + m.url(2380) + " || etcdctl member add " + m.Name() + " --learner --peer-urls=" + m.url(2380))
		m.run("mv /srv/etcd/data/member /root/old; echo ETCD_INITIAL_CLUSTER_STATE=existing >>/etc/default/etcd")
		m.run("echo ETCD_INITIAL_CLUSTER=" + initialCluster(all[:i+2]) + " >>/etc/default/etcd; systemctl enable --now etcd")
		one.await("for id in $(etcdctl member list | grep 'true$' | cut -d, -f1); do etcdctl member promote $id; done")
		m.await("etcdctl get saved | grep -q yes")
	}

	t.Log("etcd has a configuration file, a separate log and a password")
	one.run(fmt.Sprintf(`printf '%%s\n' 'name: %s' 'data-dir: /srv/other/data' 'wal-dir: /srv/log/wal' 'listen-peer-urls: %s' 'initial-advertise-peer-urls: %[2]s' \
		'listen-client-urls: %s' 'advertise-client-urls: %[3]s' >/etc/etcd.yaml`, one.Name(), one.url(2380), one.url(2379)))
	one.run("etcdctl user add root:secret; etcdctl auth enable; etcdctl --user root:secret snapshot save /root/snapshot.db")
	one.run("echo DAEMON_ARGS=--config-file=/etc/etcd.yaml >/etc/default/etcd")
	one.refuses(restore, "may be healthy")
	for _, m := range all {
		m.run("systemctl stop etcd")
	}
	one.env += " ETCDCTL_USER=root:secret"
	restored(one.run(restore+" --others-stopped"), "cannot check etcd's health")

	t.Log("etcd does not start")
	one.run("systemctl stop etcd; echo 'heartbeat-interval: wrong' >>/etc/etcd.yaml")
	one.refuses(restore+" --other-cluster --others-stopped", "etcd has exited")

	t.Log("the unit and the data directory are unclear")
	one.run("sed -i '/^heartbeat/d; /^wal-dir/d; s,^data-dir.*,data-dir: srv/other/relative,' /etc/etcd.yaml; chown etcd /srv/other")
	one.run(`printf '[Service]\nExecStart=/opt/bin/etcd\n' >/etc/systemd/system/etcd-member.service; systemctl daemon-reload`)
	one.refuses(restore, "use --unit")
	one.refuses(restore+" --unit etcd.service", "use --data-dir")
	one.refuses(restore+" --unit etcd.service --data-dir /srv/wrong --others-stopped", "etcd uses another directory")
	one.refuses("systemctl is-active etcd", "inactive")
}

// plainMachine is a machine on which an operator has installed etcd without quorumd's agent.
type plainMachine struct {
	*systemdlab.Host
	t   *testing.T
	env string // variables for etcdctl
}

// startPlainCluster boots three machines, and starts a cluster on them.
func startPlainCluster(t *testing.T) []*plainMachine {
	all := startPlainMachines(t, 3)
	startEtcd(all)
	return all
}

// startPlainMachines boots machines that have etcd's unit, but do not start it. It calls the functions in prepare
// for each machine before its boot.
func startPlainMachines(t *testing.T, count byte, prepare ...func(*systemdlab.Host) error) (all []*plainMachine) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			result.Fatal(t, err)
		}
	}
	done, err := freecpu.Await(t.Context())
	must(err)
	t.Cleanup(done)
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Minute) // the first run builds etcd and the file system of the hosts
	defer cancel()
	var cfg Config
	cfg.setDefaults()
	bin, err := build(ctx, cfg.Etcd)
	must(err)
	l, err := systemdlab.New(ctx, systemdlab.Options{Logf: systemdlab.LinesTo(t.Output())})
	must(err)
	t.Cleanup(func() { must(l.Close()) })
	for n := range count {
		h, err := l.AddHost(systemdlab.HostSpec{Name: fmt.Sprintf("etcd%d", n), Addr: cfg.address(11 + n)})
		must(err)
		h.Bind(bin.quorumd, "/opt/bin/quorumd")
		h.Bind(bin.etcd, "/opt/bin/etcd")
		h.Bind(bin.etcdctl, "/opt/bin/etcdctl")
		must(h.WriteFile("/etc/systemd/system/etcd.service", []byte(distributionUnit), 0o644))
		for _, p := range prepare {
			must(p(h))
		}
		must(h.Start(ctx))
		m := &plainMachine{Host: h, t: t}
		m.env = "ETCDCTL_DIAL_TIMEOUT=30s ETCDCTL_COMMAND_TIMEOUT=30s ETCDCTL_ENDPOINTS=" + m.url(2379)
		all = append(all, m)
	}
	return all
}

// startEtcd starts a cluster. Each setting is a further variable of etcd, without its prefix ETCD_.
func startEtcd(all []*plainMachine, settings ...string) {
	for _, m := range all {
		m.run(fmt.Sprintf(`printf 'ETCD_%%s\n' NAME=%s DATA_DIR=/srv/etcd/data INITIAL_CLUSTER=%s LISTEN_PEER_URLS=%s INITIAL_ADVERTISE_PEER_URLS=%[3]s \
			LISTEN_CLIENT_URLS=%s ADVERTISE_CLIENT_URLS=%[4]s %s >/etc/default/etcd`, m.Name(), initialCluster(all), m.url(2380), m.url(2379), strings.Join(settings, " ")))
		m.run("systemd-sysusers --inline 'u etcd'; install -d -o etcd /srv/etcd; systemctl enable --now --no-block etcd")
	}
}

// initialCluster returns the value of etcd's flag --initial-cluster for these machines.
func initialCluster(all []*plainMachine) string {
	var members []string
	for _, m := range all {
		members = append(members, m.Name()+"="+m.url(2380))
	}
	return strings.Join(members, ",")
}

func (m *plainMachine) url(port uint16) string {
	return "http://" + netip.AddrPortFrom(m.Addr(), port).String()
}

// try runs a script, and returns its standard output and standard error.
func (m *plainMachine) try(ctx context.Context, script string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, forOneChange)
	defer cancel()
	out, err := m.Exec(ctx, "sh", "-ec", "exec 2>&1; export "+m.env+"; "+script)
	if err != nil {
		err = fmt.Errorf("%w\n%s", cmp.Or(ctx.Err(), err), out)
	}
	return strings.TrimSpace(string(out)), err
}

// run runs a script that must succeed.
func (m *plainMachine) run(script string) string {
	m.t.Helper()
	out, err := m.try(m.t.Context(), script)
	if err != nil {
		result.Fatal(m.t, err)
	}
	return out
}

// await repeats a script until it succeeds.
func (m *plainMachine) await(script string) {
	m.t.Helper()
	if err := m.retry(script); err != nil {
		result.Fatal(m.t, err)
	}
}

// retry is like await, but returns the error if the script does not succeed in time.
func (m *plainMachine) retry(script string) error {
	ctx, cancel := context.WithTimeout(m.t.Context(), forOneChange)
	defer cancel()
	return fleetcheck.Until(ctx, readEvery, script+" to succeed", func(ctx context.Context) error {
		_, err := m.try(ctx, script)
		return err
	})
}

// acquireLock waits, as the manual's commands do. A single request can fail although quorumd status shows no
// obstacle, because that command asks the other agents itself, and this node's agent only with its next poll.
const acquireLock = "quorumd lock acquire --reason work --wait 1m"

// awaitSteady waits until no agent reports a wait after a voter's unplanned absence.
func (m *plainMachine) awaitSteady() {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), waits.Stable+forOneChange)
	defer cancel()
	err := fleetcheck.Until(ctx, 2*time.Second, "the wait after an absence to end", func(ctx context.Context) error {
		out, err := m.try(ctx, "quorumd status")
		if err == nil && strings.Contains(out, "\nwait: ") {
			err = errors.New(out)
		}
		return err
	})
	if err != nil {
		result.Fatal(m.t, err)
	}
}

// refuses runs a script that must fail with the given text in its output.
func (m *plainMachine) refuses(script, why string) {
	m.t.Helper()
	out, err := m.try(m.t.Context(), script)
	switch {
	case err == nil:
		m.t.Fatalf("%s succeeded, want an error with %q:\n%s", script, why, out)
	case !strings.Contains(out, why):
		result.Fatal(m.t, fmt.Errorf("want an error with %q, got: %w", why, err))
	}
	m.t.Log(out)
}
