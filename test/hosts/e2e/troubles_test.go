//go:build e2e && linux

package e2e

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/kit/slowdisk"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// TestTroubles causes one everyday trouble after the other. The first two lines of quorumd status must name its
// cause on all nodes, and must stop doing so after the repair.
func TestTroubles(t *testing.T) {
	t.Parallel()
	all := startPlainMachines(t, 3, func(h *systemdlab.Host) error { return h.AddDisk("/srv/etcd", 800<<20) })
	startEtcd(all, "LISTEN_METRICS_URLS=http://0.0.0.0:2381")
	adopt(all)
	all[0].run("systemd-run --setenv=ETCDCTL_ENDPOINTS=" + all[0].url(2379) + " --unit=writer sh -c 'while sleep 2; do /opt/bin/etcdctl put key value; done'")
	for _, step := range []struct {
		name string
		run  func(staticStep)
	}{
		{"read-only disk", staticStep.readOnlyDisk},
		{"hung disk", staticStep.hungDisk},
		{"taken port", staticStep.takenPort},
		{"wrong owner", staticStep.wrongOwner},
		{"masked unit", staticStep.maskedUnit},
		{"damaged log", staticStep.damagedLog},
		{"corrected setting", staticStep.correctedSetting}, // after the rejoin, because an adopted member gets no settings
		{"missing user", staticStep.missingUser},
		{"closed peer port", staticStep.closedPeerPort},
		{"firewall", staticStep.firewall},
		{"closed client port", staticStep.closedClientPort},
		{"slow disk", staticStep.slowDisk},
		{"full disks", staticStep.fullDisks}, // last, because the members then count as unstable for minutes
	} {
		ok := t.Run(step.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeoutCause(t.Context(), forOneChange, result.NotWithin(forOneChange))
			defer cancel()
			host := func(node string) *systemdlab.Host {
				return all[slices.IndexFunc(all, func(m *plainMachine) bool { return m.Name() == node })].Host
			}
			s := staticStep{operator: operator{t: t, ctx: ctx, host: host}, a: all[0].in(t), b: all[1].in(t), c: all[2].in(t)}
			s.awaitOK(s.a.Host, s.b.Host, s.c.Host)
			step.run(s)
		})
		if !ok {
			return
		}
	}
}

// allSay waits until the first two lines match a pattern on each node.
func (s staticStep) allSay(pattern string) {
	s.t.Helper()
	for _, m := range s.members() {
		s.awaitText(m.Host, pattern)
	}
}

func (s staticStep) must(err error) {
	s.t.Helper()
	if err != nil {
		result.Fatal(s.t, err)
	}
}

// whileStopped changes the third machine, as if it had booted that way.
func (s staticStep) whileStopped(script string) {
	s.c.run("systemctl stop quorumd; systemctl stop etcd; " + script + "; systemctl start quorumd")
}

func (s staticStep) readOnlyDisk() {
	s.whileStopped("mount -o remount,ro /srv/etcd")
	s.allSay(`^etcd AT RISK.*: the disk of etcd2 is read-only\ndo: .*repair its file system`)
	s.c.refuses("quorumd rejoin --yes", "read-only file system")
	s.whileStopped("mount -o remount,rw /srv/etcd")
}

func (s staticStep) hungDisk() {
	s.must(s.c.StallDisk())
	s.allSay(`^etcd AT RISK.*: the disk of etcd2 hangs`)
	s.must(s.c.ThawDisk())
}

func (s staticStep) takenPort() {
	s.whileStopped("systemd-run --unit=intruder systemd-socket-activate --accept --listen=" + s.c.Addr().String() + ":2380 true")
	s.allSay(`etcd on etcd2 cannot start: another program uses one of its ports`)
	s.c.run("systemctl stop intruder")
}

func (s staticStep) wrongOwner() {
	s.whileStopped("chown -R root /srv/etcd/data")
	s.allSay(`etcd on etcd2 cannot start: permission denied`)
	s.c.run("chown -R etcd /srv/etcd/data")
}

func (s staticStep) maskedUnit() {
	const unit = "/etc/systemd/system/etcd.service"
	s.whileStopped("mv " + unit + " /root; systemctl mask etcd")
	s.allSay(`^[^\n]*masked`)
	s.c.run("systemctl unmask etcd; mv /root/etcd.service " + unit + "; systemctl daemon-reload")
}

func (s staticStep) correctedSetting() {
	// Without served.json, the agent cannot fall back to the earlier settings.
	s.whileStopped("rm -f /var/lib/quorumd/served.json; sed -i 's/^etcd: {/&environment: {ETCD_SNAPSHOT_COUNT: plenty}, /' /etc/quorumd/quorumd.yaml")
	s.allSay(`etcd on etcd2 cannot start: a setting is invalid`)
	s.c.run("sed -i s/plenty/10000/ /etc/quorumd/quorumd.yaml")
	s.follow(s.a.Host, model.CmdRestartUnit, "has not read the changed quorumd.yaml")
}

func (s staticStep) damagedLog() {
	s.c.run("etcdctl put precious what-the-client-wrote; etcdctl put later yes; sed -i /^ETCD_INITIAL_CLUSTER/d /etc/default/etcd")
	s.whileStopped("LC_ALL=C sed -i s/what-the-client-wrote/what-a-bad-disk-reads/ /srv/etcd/data/member/wal/*.wal; chown -R etcd /srv/etcd/data")
	s.allSay(`etcd on etcd2 fails, because its files are damaged`)
	s.follow(s.a.Host, model.CmdRejoin, "its files are damaged")
}

func (s staticStep) missingUser() {
	s.a.run("etcdctl user add root:secret; etcdctl auth enable")
	s.allSay(`authentication is on.*\ndo: .*'quorumd etcdctl --user root user add quorumd' and 'quorumd etcdctl --user root user grant-role quorumd root'`)
	s.a.run("etcdctl --user root:secret auth disable")
}

// closedPeerPort first closes only the inbound direction, which etcd hides, because it needs only one.
func (s staticStep) closedPeerPort() {
	for _, closePort := range []func(uint16) (func() error, error){s.c.ClosePort, s.c.CloseBothWays} {
		s.awaitOK(s.a.Host, s.b.Host, s.c.Host)
		open, err := closePort(2380)
		s.must(err)
		s.allSay(`the peer port of etcd2 does not accept connections, although`)
		s.must(open())
	}
}

// firewall leaves only the client port open. The member still serves, on the connections that it opens itself.
func (s staticStep) firewall() {
	open, err := s.c.AllowOnly(2379)
	s.must(err)
	s.c.run("systemctl restart etcd quorumd")
	s.allSay(`the peer port of etcd2 does not accept connections.*\ndo: Allow etcd's peer port and the agents' port in each firewall`)
	s.must(open())
}

func (s staticStep) closedClientPort() {
	open, err := s.c.ClosePort(2379)
	s.must(err)
	s.allSay(`etcd on etcd2 serves, but its client port does not respond`)
	s.must(open())
}

func (s staticStep) slowDisk() {
	undo, err := slowdisk.Delay(s.c.Processes("etcd.service")[0], 400*time.Millisecond)
	s.must(err)
	defer undo()
	s.allSay(`^etcd OK.*but the disk of etcd2 is slow \(a sync takes about [45]00ms`)
	s.a.await("quorumd health")
	s.a.run("echo 'accepted_warnings: [DiskSlow]' >>/etc/quorumd/quorumd.yaml; systemctl restart quorumd")
	s.awaitOK(s.a.Host)
	s.a.run("! quorumd status | grep DiskSlow")
	s.b.await("quorumd status | grep 'the disk of etcd2 is slow'")
}

// fullDisks fills one disk, and then all. The state must stay down while the members crash and start.
func (s staticStep) fullDisks() {
	fill := func(m *plainMachine) {
		m.run("fallocate -l $(($(df -B1 --output=avail /srv/etcd | tail -1) - 1000000)) /srv/etcd/most; " + fillDisk("/srv/etcd"))
	}
	// etcd allocates its files in advance, so it fails only after some writes.
	const writeUntil = "for i in 1 2 3 4; do yes | head -c 1000000 | ETCDCTL_COMMAND_TIMEOUT=3s ETCDCTL_DIAL_TIMEOUT=3s etcdctl put large || break; done; quorumd status | grep "
	fill(s.c)
	s.allSay(`the disk of etcd2 is full\ndo: Free space`)
	s.a.await(writeUntil + "'^etcd AT RISK'")
	s.allSay(`^etcd AT RISK.*: the disk of etcd2 is full\ndo: Free space`)
	fill(s.a)
	fill(s.b)
	s.a.await(writeUntil + "'^etcd DOWN.*is full'")
	const down = `^etcd DOWN.*: the disk of etcd0, etcd1 and etcd2 is full\ndo: Free space`
	s.allSay(down)
	s.must(fleetcheck.StaysTrue(s.ctx, 20*time.Second, func() error {
		if head := s.a.run("quorumd status | head -n 2"); !regexp.MustCompile(down).MatchString(head) {
			return errors.New(head)
		}
		return nil
	}))
	for _, m := range s.members() {
		m.run("rm /srv/etcd/most /srv/etcd/fill")
	}
	s.a.await("etcdctl put key value; ! quorumd status | grep 'is full'")
}
