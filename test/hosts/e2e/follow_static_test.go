//go:build e2e && linux

package e2e

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/waits"
	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// TestAdviceOnStatic breaks a cluster on the platform static in one way after the other, and repairs it
// with the advice of quorumd status.
func TestAdviceOnStatic(t *testing.T) {
	t.Parallel()
	machines := startPlainMachines(t, 4)
	all, worker := machines[:3], machines[3]
	startEtcd(all, "QUOTA_BACKEND_BYTES=16777216", "LISTEN_METRICS_URLS=http://0.0.0.0:2381")
	adopt(all, "force_election: {enabled: false}", "verify: {repair: ask}")
	for _, m := range all {
		m.run("sed -i /^ETCD_INITIAL_CLUSTER/d /etc/default/etcd") // docs/take-over.md demands this, so that a node can join again
	}
	for _, step := range []struct {
		name string
		run  func(staticStep)
	}{
		{"etcd hangs under an operator's lock", staticStep.hangsUnderLock},
		{"a pre-reboot script fails", staticStep.scriptFails},
		{"a peer URL is wrong", staticStep.wrongPeerURL},
		{"etcd's unit fails", staticStep.unitFails},
		{"a machine has a new board", staticStep.newBoard},
		{"etcd hangs on all nodes", staticStep.allHang},
		{"etcd hangs on one node, whose agent must not restart it", staticStep.oneHangs},
		{"a firewall prevents a comparison", staticStep.cannotCompare},
		{"the database is full", staticStep.fullDatabase},
		{"a member has wrong data", staticStep.wrongData},
		{"two machines return with empty disks", staticStep.emptyDisks},
		{"an update is discarded during work that logind does not see", staticStep.discardsUpdate},
		{"reboots are paused", staticStep.rebootsPaused},
	} {
		ok := t.Run(step.name, func(t *testing.T) {
			const within = waits.Stable + 2*forOneChange
			ctx, cancel := context.WithTimeoutCause(t.Context(), within, result.NotWithin(within))
			defer cancel()
			host := func(node string) *systemdlab.Host {
				return machines[slices.IndexFunc(machines, func(m *plainMachine) bool { return m.Name() == node })].Host
			}
			s := staticStep{operator{t: t, ctx: ctx, host: host}, all[0].in(t), all[1].in(t), all[2].in(t), worker.in(t)}
			step.run(s)
			s.awaitOK(s.a.Host, s.b.Host, s.c.Host)
			s.a.await("etcdctl put key value")
		})
		if !ok {
			return
		}
	}
}

// staticStep has the machines of one step. Most steps break c, and read the advice on a.
type staticStep struct {
	operator
	a, b, c, worker *plainMachine
}

func (s staticStep) members() []*plainMachine { return []*plainMachine{s.a, s.b, s.c} }

// awaitOnAll waits until all members give the same advice.
func (s staticStep) awaitOnAll(kind model.CommandKind, pattern string) {
	s.t.Helper()
	command, node := s.awaitAdvice(s.a.Host, kind, pattern)
	for _, m := range s.members()[1:] {
		if c, n := s.awaitAdvice(m.Host, kind, pattern); c != command || n != node {
			s.t.Fatalf("%s advises %q on %q, but %s advises %q on %q", m.Name(), c, n, s.a.Name(), command, node)
		}
	}
}

func (s staticStep) freezeEtcd(m *plainMachine) {
	s.t.Helper()
	if m.Kill("etcd.service", syscall.SIGSTOP) == 0 {
		s.t.Fatalf("no etcd runs on %s", m.Name())
	}
}

func (s staticStep) hangsUnderLock() {
	s.c.run(acquireLock)
	s.freezeEtcd(s.c)
	s.awaitOnAll(model.CmdRestartUnit, "while an operator holds its lock")
	s.follow(s.a.Host, model.CmdRestartUnit, "while an operator holds its lock")
	s.awaitOK(s.c.Host)
	s.c.run("quorumd lock release")
}

func (s staticStep) scriptFails() {
	const script = "/etc/quorumd/pre-reboot.d/10-drain"
	s.c.run(`mkdir -p /etc/quorumd/pre-reboot.d; printf '#!/bin/sh\nexit 1\n' >` + script + "; chmod +x " + script + "; touch /run/reboot-required")
	s.awaitOnAll(model.CmdExplain, "ScriptFailed.*10-drain")
	s.expect(s.follow(s.a.Host, model.CmdExplain, "ScriptFailed"), "script")
	s.c.run("rm /run/reboot-required " + script)
}

// discardsUpdate types the manual's steps for a user of Session Manager, and for an update that is not wanted.
func (s staticStep) discardsUpdate() {
	typed := func(page, text string) {
		commands, err := documented(page, text)
		if err != nil {
			s.t.Fatal(err)
		}
		s.c.run("sudo() { \"$@\"; }; update_engine_client() { :; }\n" + commands)
	}
	typed("production.md", "quorumd pause-reboots --reason work")
	s.c.await("quorumd status | grep '^pause:'")
	s.c.run("touch /run/reboot-required")
	s.awaitOnAll(model.CmdResumeReboots, "must reboot")
	typed("reboots.md", "update_engine_client -reset_status")
	s.awaitOK(s.a.Host, s.c.Host) // the pause is in the advice while a reboot is required
	s.c.run("quorumd resume-reboots")
}

func (s staticStep) rebootsPaused() {
	boot := s.c.BootID()
	s.c.awaitSteady()
	s.a.run("quorumd pause-reboots --reason freeze")
	s.c.await("quorumd status | grep '^pause:'")
	s.c.run("systemctl enable quorumd; touch /run/reboot-required")
	s.follow(s.a.Host, model.CmdResumeReboots, s.c.Name()+" must reboot")
	if _, err := s.c.WaitReboot(s.ctx, boot); err != nil {
		result.Fatal(s.t, err)
	}
}

func (s staticStep) wrongPeerURL() {
	// No machine has this address.
	s.a.run("etcdctl member update $(etcdctl member list | grep " + s.c.Name() + " | cut -d, -f1) --peer-urls=http://10.77.0.99:2380")
	s.c.run("systemctl restart etcd") // the connections to the old URL last until then
	s.follow(s.a.Host, model.CmdUpdateMember, "peer URL .* of "+s.c.Name())
	s.a.await("etcdctl member list | grep -F " + s.c.url(2380))
}

// newBoard changes the saved id instead of the real one, because all hosts share one firmware.
func (s staticStep) newBoard() {
	s.c.run(`systemctl stop quorumd etcd; sed -i 's/"machine_id": "[^"]*"/"machine_id": "0123"/' /var/lib/quorumd/etcd-allowed; systemctl start quorumd`)
	s.follow(s.c.Host, model.CmdForgetMachine, "the machine id is .*, but was 0123\ndo: The other members have a quorum")
}

func (s staticStep) unitFails() {
	const dropIn = "/etc/systemd/system/etcd.service.d/wrong.conf"
	s.c.awaitServed() // the earlier steps restart this etcd, and the agent can name a change only against a start that has served
	s.c.run(`mkdir -p /etc/systemd/system/etcd.service.d; printf '[Service]\nEnvironment=ETCD_HEARTBEAT_INTERVAL=often\n' >` + dropIn)
	s.c.run("systemctl daemon-reload; systemctl restart etcd || true")
	// Wait for the advice that lasts. Another one is shown only until the unit has failed several times.
	lasting := s.c.Name() + ` \(a setting is invalid\), and has never served with ETCD_HEARTBEAT_INTERVAL`
	s.expect(s.follow(s.a.Host, model.CmdJournal, lasting), "often")
	s.c.run("rm " + dropIn + "; systemctl daemon-reload")
}

func (s staticStep) allHang() {
	for _, m := range s.members() {
		s.freezeEtcd(m)
	}
	s.follow(s.a.Host, model.CmdForceElection, "^etcd DOWN")
	s.awaitText(s.a.Host, "^etcd (AT RISK|OK)")
	for _, m := range s.members() { // the restarts end when there is a leader, so one member can still hang
		m.Kill("etcd.service", syscall.SIGCONT)
	}
}

func (s staticStep) oneHangs() {
	s.freezeEtcd(s.c)
	s.follow(s.a.Host, model.CmdRestartUnit, "force_election.enabled is false")
}

// cannotCompare closes etcd's client port between the machines. Each agent then reaches only its own
// member, so none can check whether an alarm is true.
func (s staticStep) cannotCompare() {
	var opens []func() error
	for _, m := range s.members() {
		open, err := m.ClosePort(2379)
		if err != nil {
			s.t.Fatal(err)
		}
		opens = append(opens, open)
	}
	s.c.run(raiseCorruptAlarm)
	s.follow(s.a.Host, model.CmdVerify, "CORRUPT alarm, and the data cannot be compared", func() {
		for _, open := range opens {
			if err := open(); err != nil {
				s.t.Fatal(err)
			}
		}
		s.a.await("! quorumd status --verbose | grep '^health/.*probe: '") // the agent needs some seconds to connect again
	})
}

// compactionFirst captures a command that the advice has in its words, because it comes before the advised one.
var compactionFirst = regexp.MustCompile(`\((ETCDCTL_.* etcdctl compaction \d+)\)`)

func (s staticStep) fullDatabase() {
	// Small values stop just above 80 % of the quota, and leave few free pages.
	s.c.run(`until [ "$(etcdctl endpoint status -w fields | awk '$1 == "\"DBSize\"" {print $3}')" -gt 13600000 ]; do yes | head -c 100000 | etcdctl put filling; done`)
	s.expect(s.follow(s.a.Host, model.CmdTop, "% of its quota"), "filling")
	s.c.refuses("while true; do "+writeMegabyte+"; done", "database space exceeded")
	s.awaitOnAll(model.CmdDefragAll, "is full")
	// A worker that already runs would check etcd only once a minute.
	startAgent(s.worker, fmt.Sprintf("cluster: a\nrole: worker\nplatform: {kind: static, self: %s}\netcd: {endpoints: [%q]}\n", s.worker.Name(), s.a.url(2379)))
	s.expect(s.follow(s.worker.Host, model.CmdStatus, "is full"), model.DefragAllCommand)
	s.follow(s.a.Host, model.CmdDefragAll, compactionFirst.String(), func() {
		line := compactionFirst.FindStringSubmatch(s.a.run("quorumd status | head -n 2"))[1]
		if out, err := s.paste(s.a.Host, line); err != nil {
			s.t.Fatalf("%v\n%s", err, out)
		}
	})
}

// wrongData changes a value in the database of c, while an operator holds the lock of that node.
func (s staticStep) wrongData() {
	const right, wrong = "what-the-client-wrote", "what-a-bad-disk-reads"
	awaitWitnesses(s.members()) // the earlier steps have given the members new databases
	s.c.awaitSteady()
	s.c.run("etcdctl put precious " + right + "; " + acquireLock + "; systemctl stop quorumd; systemctl stop etcd")
	s.c.run("LC_ALL=C sed -i s/" + right + "/" + wrong + "/g /srv/etcd/data/member/snap/db; systemctl start etcd quorumd")
	s.a.await("quorumd verify || code=$?; test $code = 5")
	differs := "the data of " + s.c.Name() + " differs"
	s.follow(s.a.Host, model.CmdReleaseLock, differs)
	s.follow(s.a.Host, model.CmdRejoin, differs)
	s.c.await("etcdctl get --consistency s precious | grep " + right)
}

// emptyDisks restores the data of the last member. The other nodes must not join that cluster on their own.
func (s staticStep) emptyDisks() {
	s.a.run("etcdctl put survives yes")
	for _, m := range s.members()[1:] {
		m.run("systemctl stop quorumd; systemctl stop etcd")
	}
	for _, m := range s.members()[1:] {
		m.run("rm -rf /srv/etcd/* /var/lib/quorumd; systemctl start quorumd")
	}
	lost := "the data of etcd[12], etcd[12] is lost.*continue with the data that is left"
	s.awaitAdvice(s.a.Host, model.CmdExplain, lost)
	s.expect(s.follow(s.b.Host, model.CmdExplain, lost), "restore")

	s.expect(s.a.run("quorumd restore /srv/etcd/data --others-stopped 2>&1 || true"), "run: quorumd restore --stop")
	steps, err := documented("runbook.md", "--others-stopped")
	if err != nil {
		s.t.Fatal(err)
	}
	s.expect(s.a.run("exec 2>&1\n"+strings.NewReplacer("restore --stop", "restore --stop --yes", "/var/lib/etcd", "--yes /srv/etcd/data").Replace(steps)), "Writes that only other members had are lost")
	s.follow(s.a.Host, model.CmdJoinRestored, "the cluster has 1 of 3 voters")
	s.c.await("etcdctl get survives | grep yes")
}
