//go:build e2e && systems && linux

package e2e

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/test/kit/checkout"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/distros"
)

// TestSystemsChange changes a running cluster of quorumd init --nodes, stage by stage. One client writes all
// the time, and never restarts. The flag -stages selects some of them.
func TestSystemsChange(t *testing.T) {
	o := newOwnMachines(t, distros.Debian)
	selected := func(name string) bool { return *stages == "" || slices.Contains(strings.Split(*stages, ","), name) }
	first := "3.7"
	if selected("upgrades") {
		first = "3.5"
	}
	o.edits = []string{"--ssh-key", o.offerVersion(first) + " --ssh-key"}
	o.create()
	o.awaitServed()
	pair := o.reloadCertificate()
	writer := o.startWriter("change/")
	for _, stage := range []struct {
		name string
		run  func()
	}{
		{"upgrades", o.skipVersion},
		{"upgrades", o.upgradeWithTwoOperators},
		{"upgrades", o.upgradeOnOldEntries},
		{"programs", o.installNoProgram},
		{"programs", o.installFailingProgram},
		{"bad-value", o.setRefusedValue},
		{"setting", o.setValue},
		{"ca", func() { o.replaceStolenCA(pair) }},
	} {
		if !selected(stage.name) {
			continue
		}
		t.Log("stage:", stage.name)
		if stage.name != "programs" { // the other stages restart members under the lock
			o.awaitReturns()
		}
		stage.run()
		o.awaitHealthy()
		o.check(writer)
	}
}

// awaitReturns waits for the end of the five minutes after a power cut, in which the agents restart no member.
func (o *ownMachines) awaitReturns() {
	ctx, cancel := context.WithTimeout(o.t.Context(), 5*time.Minute+forOneChange)
	defer cancel()
	for _, m := range o.all {
		o.must(fleetcheck.Until(ctx, 5*time.Second, "the end of the wait after an absence", func(ctx context.Context) error {
			_, err := m.try(ctx, `status=$(quorumd status) || true; echo "$status"; echo "$status" | grep -q '^etcd OK'; ! echo "$status" | grep -q 'was away without the lock'`)
			return err
		}))
	}
}

// TestSystemsFallback runs one machine, whose etcd fails in a way that the script would have refused.
func TestSystemsFallback(t *testing.T) {
	t.Run("an image that does not exist", func(t *testing.T) {
		o, m := newOneMachine(t, distros.FedoraCoreOS)
		m.run(`sed -i 's/v3\.6\.[0-9]*/v3.6.99/' /etc/containers/systemd/etcd-member.container`)
		o.cutPower()
		o.awaitFallback("etcd 3.6.99")
	})
	t.Run("not after etcd has changed its data", func(t *testing.T) {
		o, m := newOneMachine(t, distros.Debian)
		o.update(o.offerVersion("3.6"))
		m.run("systemctl stop quorumd; systemctl restart etcd-member") // so the agent never sees 3.6 serve
		m.await("journalctl -u etcd-member | grep 'updated cluster version.*\"to\":\"3.6'")
		m.run("printf '[Service]\\nEnvironment=ETCD_LOG_FORMAT=none\\n' >/etc/systemd/system/etcd-member.service.d/50-own.conf")
		o.cutPower()
		m.await("quorumd status | grep 'etcd has already changed its data for 3.6'")
		t.Log(m.run("quorumd status || true"))
		m.run("! journalctl -b -u etcd-member | grep '\"etcd-version\":\"3.5'")
		m.run("rm /etc/systemd/system/etcd-member.service.d/50-own.conf; systemctl daemon-reload")
		m.await("quorumd status | grep '^etcd OK'")
	})
}

func newOneMachine(t *testing.T, system *distros.System) (*ownMachines, *plainMachine) {
	o := newOwnMachines(t, system)
	o.edits = []string{",etcd-b=10.0.0.2,etcd-c=10.0.0.3", "", " 10.0.0.2 10.0.0.3", ""}
	if system == distros.Debian {
		o.edits = append(o.edits, "--ssh-key", o.offerVersion("3.5")+" --ssh-key")
	}
	o.types("--ssh-key")
	m := o.addMachine(1)
	if system == distros.Debian {
		o.computer.await("ssh " + m.Addr().String() + " true")
		o.types(installAll)
	}
	m.await("quorumd status | grep '" + startFresh + "'")
	m.run(startFresh + " --yes")
	o.awaitServed()
	return o, m
}

func (o *ownMachines) programOf(minor string) string {
	dir, err := checkout.Etcd(o.t.Context(), minor, os.Stderr)
	o.must(err)
	return filepath.Join(dir, "etcd")
}

// offerVersion serves the program of a minor version, and returns the flags of init that name it.
func (o *ownMachines) offerVersion(minor string) (flags string) {
	program, err := os.ReadFile(o.programOf(minor))
	o.must(err)
	return o.offerProgram(program)
}

func (o *ownMachines) offerProgram(program []byte) (flags string) {
	sum := sha256.Sum256(program)
	url := fmt.Sprintf("https://%s/%x/etcd", distros.Downloads, sum[:4])
	o.internet.Offer(url, program)
	return fmt.Sprintf("--etcd-url %s --etcd-sha256 %x", url, sum)
}

// update writes the directory again, and runs the script on all machines.
func (o *ownMachines) update(flags string) {
	o.computer.run("cd /root; quorumd init etcd --update " + flags)
	o.types(installAll)
}

const restartAll = "sudo quorumd restart --all"

// wantVersion checks what each member runs.
func (o *ownMachines) wantVersion(minor string) {
	o.all[0].await(fmt.Sprintf("test $(quorumd status | grep -c '^ *etcd-[a-e].* %s\\.[0-9]') = %d", minor, len(o.all)))
}

// skipVersion copies 3.7 over 3.5 by hand, because the script refuses that.
func (o *ownMachines) skipVersion() {
	before := o.etcdRuns()
	for _, m := range o.all {
		o.copyProgram(o.programOf("3.7"), m, "/usr/local/bin/etcd.new")
		m.run("mv /usr/local/bin/etcd.new /usr/local/bin/etcd")
	}
	const why = "first upgrade all members to 3.6"
	a, boot := o.all[0], o.all[0].BootID()
	a.refuses("quorumd lock acquire --reason update", why)
	a.run("quorumd reboot --reason update")
	a.refuses("quorumd restart --all", why)
	a.await("quorumd status --verbose | grep 'ChangeUnsafe'")
	a.run("quorumd reboot --cancel")
	if after := o.etcdRuns(); after != before || a.BootID() != boot {
		o.t.Errorf("etcd or a machine has restarted: the runs were %s, and are %s", before, after)
	}
	o.cutPower()
	o.awaitFallback("etcd 3.7")
	o.wantVersion("3.5")
	o.update(o.offerVersion("3.6"))
}

func (o *ownMachines) upgradeWithTwoOperators() {
	o.all[0].await("quorumd status | grep 'etcd 3.6'")
	o.t.Log(o.all[0].run("quorumd status"))
	o.all[0].refuses("timeout --signal INT 6 quorumd restart --all", "one member at a time")
	out := o.computer.run("ssh 10.77.0.12 " + restartAll + " >/root/second 2>&1 & ssh 10.77.0.11 " + restartAll + " 2>&1; wait $!; cat /root/second")
	if o.t.Log(out); strings.Count(out, "still under way") != 2 {
		o.t.Error("the two commands have not joined the interrupted one")
	}
	o.wantVersion("3.6")
}

func (o *ownMachines) upgradeOnOldEntries() {
	read := func(unit string) (all string) {
		for _, m := range o.all {
			all += m.run("journalctl -b -u " + unit)
		}
		return all
	}
	before := strings.Count(read(etcdUnit), "panic")
	o.update(o.offerVersion("3.7"))
	o.typesFrom(upgradePage, restartAll)
	o.wantVersion("3.7")
	if strings.Count(read(etcdUnit), "panic") != before {
		o.t.Error("etcd has panicked")
	}
	if !strings.Contains(read(agentUnit), "until etcd writes a snapshot") {
		o.t.Error("no agent has found entries of 3.5")
	}
}

func (o *ownMachines) installNoProgram() {
	o.computer.run("cd /root; quorumd init etcd --update " + o.offerProgram([]byte("<html>Access denied</html>")))
	for _, m := range o.all {
		o.computer.refuses(o.script("etcd", m), "Nothing was changed")
	}
	o.cutPower()
}

// installFailingProgram installs a program that only prints its version.
func (o *ownMachines) installFailingProgram() {
	o.update(o.offerProgram([]byte("#!/bin/sh\ntest \"$1\" = --version && echo 'etcd Version: 3.7.99'\n")))
	o.cutPower()
	o.awaitFallback("etcd 3.7.99")
	o.update(o.offerVersion("3.7"))
}

func (o *ownMachines) setRefusedValue() {
	o.computer.run("echo 'etcd.environment: {ETCD_LOG_FORMAT: none}' >>/root/etcd/quorumd.yaml")
	o.update("")
	before := strings.Fields(o.etcdRuns())
	o.computer.refuses(o.typed(upgradePage, restartAll), "etcd has failed with ETCD_LOG_FORMAT")
	o.awaitFallback("ETCD_LOG_FORMAT")
	o.all[0].await("quorumd lock status | grep 'slots 1, free'")
	if n := o.restartedSince(before); n != 1 {
		o.t.Errorf("%d members have restarted, want 1", n)
	}
	o.cutPower()
	o.awaitFallback("ETCD_LOG_FORMAT")
	o.computer.run("sed -i /ETCD_LOG_FORMAT/d /root/etcd/quorumd.yaml")
	o.update("")
}

// setValue applies a setting to one member with the commands of earlier releases, and then to the others.
func (o *ownMachines) setValue() {
	o.computer.run("echo 'etcd.environment: {ETCD_SNAPSHOT_COUNT: 20000}' >>/root/etcd/quorumd.yaml")
	o.update("")
	o.all[0].run("quorumd lock acquire --reason update --wait 30m && systemctl restart etcd-member && quorumd lock release")
	before := strings.Fields(o.etcdRuns())
	if out := o.typesFrom(upgradePage, restartAll); !strings.Contains(out, "etcd-a: nothing to apply") || o.restartedSince(before) != 2 {
		o.t.Errorf("%d members have restarted, want only etcd-b and etcd-c", o.restartedSince(before))
	}
	for _, m := range o.all {
		m.run(`journalctl -b -u etcd-member | grep -q '"snapshot-count":20000'`)
	}
}
