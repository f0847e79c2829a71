//go:build faults && linux

package faults

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/processhosts"
	"github.com/quorumd/quorumd/units"
)

func rebootSuites() []suite {
	return []suite{
		{name: "reboots", core: true, scenarios: []scenario{
			{name: "the leader terminated while another node reboots", within: 2 * time.Minute, run: leaderDuringReboot, records: []string{"reboot update done", "leave termination done"}},
			{name: "a node requires a reboot while the leader's node leaves", within: 2 * time.Minute, run: rebootDuringLeave},
			// The first of these kills another voter's etcd twice, so both include a wait after an unplanned absence.
			{name: "etcd killed on a node that holds the lock", within: 4 * time.Minute, run: quorumLostDuringReboot},
			{name: "a pre-reboot script fails", within: 4 * time.Minute, run: failingScript, warns: []model.Reason{model.ScriptFailed}},
			{name: "a rebooting machine stays off until it is switched on", within: 5 * time.Minute, run: holderOff(holderBack)},
			{name: "a rebooting machine stays off until it is terminated", within: 3 * time.Minute, run: holderOff(holderTerminated)},
		}},
		pauseSuite, drainSuite, crashLoopSuite,
	}
}

// bootIDs returns the boot id of every machine that is on.
func (w *world) bootIDs() (map[string]string, error) {
	out := map[string]string{}
	for _, h := range w.Hosts() {
		m := h.Machine()
		if m == nil {
			continue
		}
		id, err := units.BootID(m.BootIDFile())
		if err != nil {
			return nil, err
		}
		out[h.ID] = id
	}
	return out, nil
}

// awaitReboots waits until the given machines have new boot ids and the lock is free. oldBootIDs
// contains the boot ids from before the reboots.
func (w *world) awaitReboots(oldBootIDs map[string]string, ids ...string) error {
	n := len(w.Hosts())
	return w.await(fmt.Sprintf("%v to reboot", ids), func() error {
		if on := len(w.Hosts()); on < n-1 {
			return fmt.Errorf("%d machines of %d are on", on, n)
		}
		now, err := w.bootIDs()
		if err != nil {
			return err
		}
		for _, id := range ids {
			if now[id] == "" || now[id] == oldBootIDs[id] {
				return fmt.Errorf("%s has not rebooted", id)
			}
		}
		return w.lockFree()
	})
}

// lockFree returns an error if a node holds the lock.
func (w *world) lockFree() error {
	for _, h := range w.Hosts() {
		s, err := w.Status(w.ctx, h.ID)
		if err != nil {
			return fmt.Errorf("read the status of %s: %w", h.ID, err)
		}
		if s.Lock == nil {
			return fmt.Errorf("%s does not report the lock", h.ID)
		}
		if len(s.Lock.Holders) > 0 {
			return fmt.Errorf("%s holds the lock (%s)", s.Lock.Holders[0].Instance, s.Lock.Holders[0].Reason)
		}
	}
	return nil
}

// lineOf returns a channel that gets nil when an instance's agent logs the message msg for the
// given action. If the scenario ends first, the channel gets an error.
func (w *world) lineOf(id, msg, action string) <-chan error {
	out, seen := make(chan error, 1), make(chan struct{}, 1)
	cancel := w.Follow(func(l processhosts.Line) {
		if l.Host.ID == id && l.Msg == msg && l.Action == action {
			select {
			case seen <- struct{}{}:
			default:
			}
		}
	})
	go func() {
		defer cancel()
		select {
		case <-seen:
			out <- nil
		case <-w.ctx.Done():
			out <- fmt.Errorf("%s never logged %q for the action %s", id, msg, action)
		}
	}()
	return out
}

// leaderDuringReboot terminates the leader's instance while another node reboots and holds the
// lock. The leader's node must not leave before the lock is free.
func leaderDuringReboot(w *world) error {
	ids, leader := w.followers()
	reboots := get(w.WatchReboots(w.ctx))
	held := filepath.Join(w.Host(ids[0]).Dir, "held")
	remove := get(script(w.Host(ids[0]), "post-reboot.d", "while test -e "+held+"; do sleep 0.1; done"))
	wait := w.lineOf(ids[0], processhosts.Acted, "mark-in-progress")
	must(errors.Join(os.WriteFile(held, nil, 0o600), w.Update(w.ctx, ids[0]), <-wait))
	must(errors.Join(w.Terminate(leader), w.awaitReason(leader, "AwaitLock")))
	if now := get(w.Members(w.ctx)); !now.Votes(leader) {
		return fmt.Errorf("the leader left while %s held the lock: the members are %s", ids[0], now)
	}
	return errors.Join(os.Remove(held), reboots.Wait(w.ctx, ids[0]), remove())
}

// rebootDuringLeave makes a follower's node require a reboot while the leader's node leaves. The
// follower's node must not reboot before the leader's node is replaced.
func rebootDuringLeave(w *world) error {
	ids, leader := w.followers()
	old := get(w.bootIDs())
	wait := w.lineOf(leader, processhosts.Acting, "acquire-lock")
	must(w.Terminate(leader))
	must(<-wait)
	must(errors.Join(w.Update(w.ctx, ids[0]), w.awaitReboots(old, ids[0])))
	if now := get(w.Members(w.ctx)); now[leader] != nil || now.Voters() != 3 {
		return fmt.Errorf("%s has rebooted before the leader was replaced: the members are %s", ids[0], now)
	}
	return nil
}

// script writes a script into a host's directory, such as pre-reboot.d. The returned function removes
// the script.
func script(h *processhosts.Host, when, text string) (remove func() error, err error) {
	dir := filepath.Join(h.Dir, "scripts", when)
	path := filepath.Join(dir, "10-test")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	return func() error { return os.Remove(path) }, os.WriteFile(path, []byte("#!/bin/sh\n"+text+"\n"), 0o755)
}

// quorumLostDuringReboot makes the cluster lose quorum twice during one reboot. It kills the etcd
// of the rebooting node and of another node, first during the pre-reboot scripts, and again during
// the post-reboot scripts. The node must reboot only once.
func quorumLostDuringReboot(w *world) error {
	ids, _ := w.followers()
	reboots := get(w.WatchReboots(w.ctx))
	var removes []func() error
	for _, when := range []string{"pre-reboot.d", "post-reboot.d"} {
		remove := get(script(w.Host(ids[0]), when, "sleep 4"))
		removes = append(removes, remove)
	}
	must(w.Update(w.ctx, ids[0]))
	for _, reason := range []model.Reason{model.PreRebootScripts, model.PostRebootScripts} {
		must(errors.Join(w.AwaitReason(w.ctx, ids[0], "reboot", string(reason)), w.KillEtcd(ids[0]), w.KillEtcd(ids[1])))
	}
	return errors.Join(reboots.Wait(w.ctx, ids[0]), removes[0](), removes[1]())
}

// failingScript makes a node's pre-reboot script fail. The node must not reboot before the script
// is removed. The failure must not delay the reboot of another node.
func failingScript(w *world) error {
	ids, _ := w.followers()
	old := get(w.bootIDs())
	remove := get(script(w.Host(ids[0]), "pre-reboot.d", "exit 1"))
	must(errors.Join(w.Update(w.ctx, ids[0]), w.awaitReason(ids[0], "ScriptFailed")))
	must(w.Update(w.ctx, ids[1]))
	must(w.awaitReboots(old, ids[1]))
	now := get(w.bootIDs())
	if now[ids[0]] != old[ids[0]] {
		return errors.New("the node rebooted although its script failed")
	}
	// Restart the agent, because a running agent waits before it runs a failed script again.
	must(errors.Join(remove(), w.Host(ids[0]).Machine().KillUnit(processhosts.AgentUnit, syscall.SIGKILL)))
	return w.awaitReboots(old, ids[0])
}

// holderOff makes a rebooting machine stay off, so that its node keeps the lock. Another node also
// requires a reboot. This other node must wait until the function solve has switched the first
// machine on, or has terminated the first machine's instance.
func holderOff(solve func(w *world, off, next string) error) func(*world) error {
	return func(w *world) error {
		ids, _ := w.followers()
		old := get(w.bootIDs())
		off, next := ids[0], ids[1]
		w.Host(off).FailNextBoot()
		must(w.Update(w.ctx, off))
		must(w.await(off+" to be off", func() error {
			if w.BootID(off) != "" {
				return errors.New("the machine is on")
			}
			return nil
		}))
		must(errors.Join(w.Update(w.ctx, next), w.AwaitReason(w.ctx, next, "reboot", string(model.VotersUnhealthy))))
		must(w.doesNotReboot(10*time.Second, next, off))
		return errors.Join(solve(w, off, next), w.awaitReboots(old, next))
	}
}

// doesNotReboot checks for the duration d that an instance does not reboot. The parameter holder is
// the instance that must hold the lock during this time, or "" if the lock must be free.
func (w *world) doesNotReboot(d time.Duration, id, holder string) error {
	boot := w.BootID(id)
	return fleetcheck.StaysTrue(w.ctx, d, func() error {
		if now := w.BootID(id); now != boot {
			return fmt.Errorf("%s has rebooted, although another machine is off, or has just returned", id)
		}
		h, err := w.Holder(w.ctx)
		if err == nil && h.Instance != holder {
			err = fmt.Errorf("the holder of the lock is %+v, want %q", h, holder)
		}
		return err
	})
}

// holderBack releases the lock of the machine that is off, as an operator can. The next node must
// still wait, because the cluster cannot lose a second member. Then holderBack switches the machine
// on. Without the lock, that is the end of an unplanned absence, so the next node waits a while longer.
func holderBack(w *world, off, next string) error {
	out := get(w.quorumd(w.Host(next), "lock", "status"))
	if !strings.Contains(out, "1 held") || !strings.Contains(out, string(model.VotersUnhealthy)) {
		return fmt.Errorf("quorumd lock status does not show the holder and what the next node waits for:\n%s", out)
	}
	get(w.quorumd(w.Host(next), "lock", "release", off, "--yes"))
	return errors.Join(w.doesNotReboot(3*time.Second, next, ""), w.PowerOn(off))
}

func holderTerminated(w *world, off, _ string) error { return w.Cloud.TerminateInstance(off) }
