//go:build faults && linux

package faults

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/processhosts"
	"github.com/quorumd/quorumd/units"
)

var crashLoopSuite = suite{name: "crash loop", waits: true, scenarios: []scenario{
	{name: "one etcd killed again and again while another node requires a reboot", within: 6 * time.Minute, run: crashLoop},
	{name: "a machine loses its power twice while another node requires a reboot", within: 6 * time.Minute, run: powerFailsTwice},
}}

// crashLoop kills one etcd after each start, as the kernel does when memory runs out. Another node must not
// reboot between two crashes, not even after a restart of the first node's agent, or after its own reboot.
func crashLoop(w *world) error {
	ids, _ := w.followers()
	sick, other := w.Host(ids[0]), w.Host(ids[1])
	old := get(w.bootIDs())
	for range 4 {
		must(w.crashOnce(sick))
	}
	must(os.WriteFile(other.RebootRequiredFile(), nil, 0o600))
	staysShown := func() error { return errors.Join(w.showsCrashLoop(sick, old[other.ID], other), w.lockFree()) }
	for _, disturb := range []func() error{
		func() error { return nil },
		func() error { return w.KillAgent(sick.ID) },
		func() error {
			get(w.command(sick, "reboot", "--reason", "more memory"))
			return w.awaitReboots(old, sick.ID)
		},
	} {
		must(disturb())
		must(w.await("the crash loop to be shown", func() error {
			if w.BootID(other.ID) != old[other.ID] {
				return nil // the next check fails at once
			}
			return staysShown()
		}))
		must(fleetcheck.StaysTrue(w.ctx, 3*time.Second, staysShown))
		must(w.KillEtcd(sick.ID))
		must(fleetcheck.StaysTrue(w.ctx, 7*time.Second, staysShown))
	}
	return w.awaitReboots(old, other.ID)
}

// powerFailsTwice cuts the power of a machine again soon after its return. Another node must not reboot in
// between, not even after a restart of all agents.
func powerFailsTwice(w *world) error {
	ids, leader := w.followers()
	sick, other := ids[0], ids[1]
	old := get(w.bootIDs())
	must(w.PowerOff(sick))
	must(errors.Join(w.Update(w.ctx, other), w.AwaitReason(w.ctx, other, "reboot", string(model.VotersUnhealthy))))
	must(w.doesNotReboot(15*time.Second, other, ""))
	must(w.PowerOn(sick))
	must(w.doesNotReboot(15*time.Second, other, ""))
	must(errors.Join(w.KillAgent(sick), w.KillAgent(leader), w.KillAgent(other)))
	must(w.AwaitReason(w.ctx, other, "reboot", string(model.MemberReturned)))
	if out := get(w.command(w.Host(other), "status")); !strings.Contains(out, "wait: "+sick+" was away without the lock") {
		return fmt.Errorf("quorumd status does not say until when the reboot waits:\n%s", out)
	}
	must(w.doesNotReboot(5*time.Second, other, ""))
	must(errors.Join(w.PowerOff(sick), w.PowerOn(sick)))
	must(w.doesNotReboot(time.Minute, other, ""))
	return w.awaitReboots(old, other)
}

// crashOnce kills the etcd of a host, and waits until the next one is ready, and its agent has seen that.
func (w *world) crashOnce(h *processhosts.Host) error {
	run := h.Machine().UnitState(processhosts.EtcdUnit).InvocationID
	if err := w.KillEtcd(h.ID); err != nil {
		return err
	}
	_, err := h.Machine().WaitUnit(w.ctx, processhosts.EtcdUnit, func(s units.UnitState) bool {
		return s.InvocationID != run && s.ActiveState == units.ActiveStateActive
	})
	return errors.Join(err, fleetcheck.Until(w.ctx, 100*time.Millisecond, "the agent to see the new etcd", func(ctx context.Context) error {
		s, err := w.Status(ctx, h.ID)
		if err == nil && (s.Etcd.Unit == nil || s.Etcd.Unit.Active != units.ActiveStateActive) {
			err = fmt.Errorf("the unit is %+v", s.Etcd.Unit)
		}
		return err
	}))
}

// showsCrashLoop returns an error if the host other no longer has its boot id, or if the status or the
// metrics of a node do not show that the etcd of sick keeps crashing.
func (w *world) showsCrashLoop(sick *processhosts.Host, boot string, other *processhosts.Host) error {
	if w.BootID(other.ID) != boot {
		return fmt.Errorf("%s has rebooted while the etcd of %s keeps crashing", other.ID, sick.ID)
	}
	for _, h := range w.Hosts() {
		s, err := w.Status(w.ctx, h.ID)
		if err != nil {
			return err
		}
		if c := s.Cluster; !strings.Contains(c.Text, sick.ID+" keeps crashing") || !strings.HasPrefix(c.Command, "journalctl") {
			return fmt.Errorf("%s shows %s: %s / %s", h.ID, c.State, c.Text, c.Do)
		}
		metrics, err := h.Get(w.ctx, h.MetricsURL())
		for _, want := range []string{`quorumd_cluster_state{state="at-risk"} 1`, `quorumd_warning{name="MemberUnstable"} 1`} {
			if !strings.Contains(string(metrics), want) {
				return fmt.Errorf("the metrics of %s lack %s, error %v", h.ID, want, err)
			}
		}
	}
	return nil
}

// restartCounts has for each instance how often systemd has restarted its etcd, also in earlier boots.
type restartCounts map[string]struct{ last, sum int }

// betweenCrashes counts the new restarts. It reports whether an etcd is ready, but has been restarted three
// times, and has not run for five minutes.
func (r restartCounts) betweenCrashes(all []*processhosts.Host) (found bool) {
	for _, h := range all {
		m := h.Machine()
		if m == nil {
			continue
		}
		s, n := m.UnitState(processhosts.EtcdUnit), r[h.ID]
		n.last, n.sum = s.NRestarts, n.sum+max(0, s.NRestarts-n.last)
		ready := s.ActiveState == units.ActiveStateActive
		if ready && time.Since(s.StateChange) > 5*time.Minute {
			n.sum = 0
		}
		r[h.ID], found = n, found || ready && n.sum >= 3
	}
	return found
}
