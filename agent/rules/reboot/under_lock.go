package reboot

import (
	"fmt"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/waits"
	"github.com/quorumd/quorumd/agent/rules/defrag"
	"github.com/quorumd/quorumd/agent/rules/know"
	"github.com/quorumd/quorumd/agent/rules/lock"
	"github.com/quorumd/quorumd/agent/rules/restart"
	"github.com/quorumd/quorumd/agent/rules/verify"
)

// reservedInEarlierBoot reports whether the machine has rebooted before this node could use the slot h.
func reservedInEarlierBoot(p *know.Pass, h model.Holder) bool {
	return h.Phase == model.Reserved && h.Boot != p.View.Self.Boot
}

// withLock returns the next step of a node that holds the slot h of the lock. If the instance is
// terminating, ConcernLeave uses the slot instead.
func withLock(p *know.Pass, h model.Holder) model.Verdict {
	if ver, terminating := p.InstanceTerminating(); terminating {
		return ver
	}
	if h.Reason == model.LockForRestart {
		return model.Verdict{Reason: model.EtcdUnresponsive}.Sayingf("the lock is held to restart {this node}'s member") // ConcernElection releases the lock
	}
	if h.Reason == model.LockForRejoin {
		return model.Verdict{Reason: model.Rejoining}.Sayingf("the lock is held to replace {this node}'s member") // ConcernVerify releases the lock
	}
	if h.Reason == model.LockForRemoval {
		return model.Verdict{Reason: model.RemovingNode, Detail: "the lock is held for the " + h.Why} // ConcernLeave releases the lock
	}
	same := h.Boot == p.View.Self.Boot
	switch {
	case reservedInEarlierBoot(p, h):
		return model.Verdict{Reason: model.ReleasingLock, Action: h.Release()}.Sayingf("{this node} reserved the slot before the machine rebooted")
	case h.Reason == model.LockForChange:
		return restart.Step(p)
	case h.Reason == model.LockForDefrag && same:
		return lock.Step(p, defrag.Disruption(p))
	case h.Reason == model.LockForReboot && same:
		return lock.Step(p, rebootSelf(p))
	case h.Phase == model.Reserved:
		return keepReserved(p, h)
	case h.Reason == model.LockForOperator:
		return withOperatorLock(p, h)
	case !same:
		return finishReboot(p, h)
	}
	return clientLock(p, h)
}

// keepReserved keeps a slot reserved for a FleetLock client or an operator that repeats its
// request. If no request follows in time, keepReserved releases the slot.
func keepReserved(p *know.Pass, h model.Holder) model.Verdict {
	until := p.State.ReservedSince.Add(waits.ReservedKept)
	if a := p.State.Pending; h.Reason == model.LockForOperator && a != nil {
		until = a.Expiry()
	} else if h.Reason == model.LockForOperator && !requestWaits(p, &model.PendingClaim{Reason: model.LockForOperator}) {
		return model.Verdict{Reason: model.ReleasingLock, Detail: "the command that requested the lock has ended", Action: h.Release()}
	}
	if a := p.State.Pending; isClaimOf(a, h.Reason, h.Client) && p.State.ScriptsFor == h.Revision {
		until = model.LastOf(until, a.RequestedAt.Add(waits.ReservedKept))
	}
	if !p.Now.Before(until) {
		p.State.Pending = nil
		return model.Verdict{Reason: model.ReleasingLock, Detail: "the request for the lock was not repeated in time", Action: h.Release()}
	}
	// Scripts that have started must continue between two requests of the client.
	run := lock.ScriptsBegun(p, h)
	d := disruptForClient(p, model.PendingClaim{Reason: h.Reason, Client: h.Client, Scripts: p.State.ScriptsFor == h.Revision}, model.Request{})
	d.Prepare = func(h model.Holder) (model.Verdict, bool) {
		ver := model.Verdict{Reason: model.LockReserved, Detail: "for " + clientName(h.Reason), Recheck: until, Tasks: run}
		if len(run) > 0 {
			ver.Reason, ver.Action = model.PreRebootScripts, runPreReboot(p, h).Action
		}
		return ver, true
	}
	return lock.Step(p, d)
}

// clientName describes the client or operator for which a slot is held. No detail has a client's id, because
// the page shows the details, and the id is enough to release the lock. quorumd lock status has it.
func clientName(r model.LockReason) string {
	if r == model.LockForFleetLock {
		return "a FleetLock client"
	}
	return "an operator"
}

// rebootSelf returns the disruption in which this agent reboots the machine.
func rebootSelf(p *know.Pass) lock.Disruption {
	w, _ := rebootCauses(p)
	return lock.Disruption{LockReason: model.LockForReboot, Text: w.why, StartReason: model.Rebooting,
		OwnBlocker:    func() (model.Verdict, bool) { return notReady(p) },
		OthersBlocker: func(maxAge time.Duration) (model.Verdict, bool) { return rebootBlocker(p, model.LockForReboot, maxAge) },
		Prepare: func(h model.Holder) (model.Verdict, bool) {
			if ver, due := checkFirst(p, h); due {
				return ver, true
			}
			if !lock.PreRebootScriptsRan(p, h) {
				return runPreReboot(p, h), true
			}
			if ver, busy := packageManagerBusy(p); busy {
				return ver, true
			}
			if note, ok := saveCauses(p, w); ok {
				return model.Verdict{Reason: model.Rebooting, Detail: w.why, Action: note}, true
			}
			return lock.NoOtherLeader(p)
		},
		Do: func(h model.Holder) model.Verdict { return rebootNow(p, h) },
	}
}

// rebootBlocker returns why this node must not go down now, for example because another voter is
// unhealthy. It uses observations that are at most maxAge old. It returns false if the node can
// go down, even if it must first transfer the leadership.
func rebootBlocker(p *know.Pass, r model.LockReason, maxAge time.Duration) (model.Verdict, bool) {
	if why, blocked := lock.Blocker(p, maxAge); blocked {
		return why, true
	}
	if why, blocked := restart.Blocker(p, maxAge); blocked {
		return why, true
	}
	if why, blocked := restart.KeptOut(p); blocked && r != model.LockForOperator {
		return why, true
	}
	// Do not check the leader while the pre-reboot scripts run. Otherwise a short election would
	// cancel them.
	h, held := p.OwnLock()
	scriptsMayRun := held && !lock.PreRebootScriptsRan(p, h)
	if maxAge == p.Config.FreshWithin && !scriptsMayRun {
		if lead, blocked := lock.NoOtherLeader(p); lead.Action == nil {
			return lead, blocked
		}
	}
	return model.Verdict{}, false
}

// notReady returns why the agent does not reboot this node now, for example because no reboot is
// required. It does not check the other nodes. It returns false if this node is ready for a
// reboot.
func notReady(p *know.Pass) (model.Verdict, bool) {
	if ver, unknown := p.TargetUnavailable(); unknown {
		return ver, true
	}
	w, none := rebootCauses(p)
	if !w.exists() {
		return none, true
	}
	return localBlocker(p, w)
}

// rebootNow returns the action that reboots the machine, after this node has marked the lock as in
// progress. If logind has accepted a reboot that did not happen, rebootNow requests it again.
func rebootNow(p *know.Pass, h model.Holder) model.Verdict {
	if ver, ok := rebootUnderWay(p); ok {
		return ver
	}
	reason := model.Rebooting
	if p.View.Outcomes[model.Reboot{}.Key()].Done() {
		reason = model.RebootStalled
	}
	w, ver := rebootCauses(p)
	if w.exists() {
		var blocked bool
		ver, blocked = lastCheck(p, w)
		// Save the causes again, because new ones have possibly appeared since this node acquired the
		// lock. If they cannot be saved, reboot anyway, because the other nodes wait for the lock.
		if note, ok := saveCauses(p, w); ok && !blocked && p.View.Outcomes[note.Key()].Failures < know.SaveAttempts {
			return model.Verdict{Reason: model.Rebooting, Detail: w.why, Action: note}
		}
		if !blocked {
			return model.Verdict{Reason: reason, Detail: w.why, Action: model.Reboot{Why: w.why}}
		}
	}
	// ver has an action only if this node's member has become the leader again. The action transfers
	// the leadership.
	if ver.Action != nil || h.Reason == model.LockForOperator || lock.KeepDespite(p, ver, waits.BlockedLimit) {
		return ver
	}
	return releaseWithoutReboot(p, h, ver)
}

// rebootUnderWay reports whether the machine is shutting down, or logind has just accepted the reboot.
func rebootUnderWay(p *know.Pass) (model.Verdict, bool) {
	if l := p.View.Login; l.Known() && l.Value.ShuttingDown {
		return model.Verdict{Reason: model.Rebooting, Detail: "the machine is shutting down"}, true
	}
	tried := p.View.Outcomes[model.Reboot{}.Key()]
	if until := tried.Succeeded.Add(know.RebootWithin); tried.Done() && !p.Reached(until) {
		return model.Verdict{Reason: model.Rebooting, Detail: "logind has accepted the reboot", Recheck: until}, true
	}
	return model.Verdict{}, false
}

// releaseWithoutReboot releases the lock because this node must not reboot now, for example because
// the reboot window has closed. A reboot that the agent requested earlier can still begin. So the
// node first waits for a minute (waits.LateLimit), and then until logind reports that no reboot is in
// progress.
func releaseWithoutReboot(p *know.Pass, h model.Holder, blocker model.Verdict) model.Verdict {
	l, tried := p.View.Login, p.View.Outcomes[model.Reboot{}.Key()]
	proof := model.LastOf(tried.Ended, p.View.Started).Add(waits.LateLimit)
	if p.Now.Before(proof) {
		blocker.Recheck = model.FirstOf(blocker.Recheck, proof)
		return blocker
	}
	if !know.IsFresh(p, model.SourceLogin, l, lock.LoginStale) || l.At.Before(proof) {
		p.ReadAgain(model.SourceLogin)
		return model.Verdict{Reason: model.LogindUnavailable, Detail: l.Err}
	}
	return lock.ReleaseBecause(h, blocker)
}

// lastCheck returns why this node must not reboot, according to the newest observations. It returns
// false if the node can reboot.
func lastCheck(p *know.Pass, w rebootCause) (model.Verdict, bool) {
	if ver, blocked := scheduleBlocker(p, w); blocked {
		return ver, true
	}
	if ver, blocked := loginBlocker(p); blocked {
		return ver, true
	}
	if ver, busy := packageManagerBusy(p); busy {
		return ver, true
	}
	if ver, blocked := lock.Blocker(p, p.Config.FreshWithin); blocked {
		return ver, true
	}
	if ver, blocked := restart.Blocker(p, p.Config.FreshWithin); blocked {
		return ver, true
	}
	if ver, blocked := restart.KeptOut(p); blocked {
		return ver, true
	}
	if ver, due := verify.AtStop(p); due {
		return ver, true
	}
	return lock.NoOtherLeader(p)
}

// finishReboot releases the lock after a reboot, when this node has a new boot id and is healthy
// again.
func finishReboot(p *know.Pass, h model.Holder) model.Verdict {
	if ver, blocked := whyNotRecovered(p, h); blocked {
		return ver
	}
	if until := p.State.HealthySince.Add(waits.SteadyWithin); h.Reason == model.LockForFleetLock && p.Now.Before(until) {
		return model.Verdict{Reason: model.AwaitSteadyState, Recheck: until}
	}
	if lock.RefusedRelease(p) != 0 { // the alarm can last for hours, and each attempt needs new observations
		return model.Verdict{Reason: model.CorruptAlarm, Detail: "etcd refuses the release of the lock until the alarm has ended"}
	}
	return settledRelease(p, h, "")
}

// settledRelease releases the lock after a reboot, if recent observations show that this node is
// healthy. If RequestID is not empty, the agent then also accepts the request with this id.
func settledRelease(p *know.Pass, h model.Holder, requestID string) model.Verdict {
	if ver, unhealthy := p.AwaitHealthy(p.Config.FreshWithin); unhealthy {
		return ver
	}
	r := h.Release()
	r.Answers = requestID
	return model.Verdict{Reason: model.RebootDone, Detail: h.Why, Action: r}
}

// whyNotRecovered returns why a rebooted node does not release its slot yet. The node waits until
// it is healthy, until its scripts have run, and until the configured pause is over. It returns
// false if the node can release the slot.
func whyNotRecovered(p *know.Pass, h model.Holder) (model.Verdict, bool) {
	if ver, due := saveClientCause(p, h); due {
		return ver, true
	}
	r, run := p.View.Outcomes[model.ScriptsKey(model.ScriptsAfter)], model.RunScripts{When: model.ScriptsAfter, Revision: h.Revision}
	ran := r.Result == model.ScriptsRan{Revision: h.Revision}
	again := time.Time{}
	if ran && !r.Done() {
		again = r.Ended.Add(waits.ScriptsAgain)
	}
	due := (!ran || !r.Done()) && !p.Now.Before(again)
	if ver, unhealthy := p.AwaitHealthy(p.Config.StaleAfter); unhealthy {
		if due && p.State.ScriptsFor == h.Revision {
			ver.Tasks = append(ver.Tasks, run) // continue scripts that have started
		}
		if until := p.State.UnhealthySince.Add(waits.RelapseAfter); p.Now.Before(until) {
			ver.Recheck = until
		}
		return ver, true
	}
	switch {
	case due:
		p.State.ScriptsFor = h.Revision
		return model.Verdict{Reason: model.PostRebootScripts, Detail: r.LastErr, Tasks: []model.Task{run}}, true
	case !r.Done():
		return model.Verdict{Reason: model.ScriptFailed, Detail: r.LastErr, Recheck: again}, true
	}
	// The pause delays only other reboots. If a leaving node waits for the lock, release the lock
	// immediately.
	if until := p.State.HealthySince.Add(p.Config.Reboot.PauseBetween); len(p.View.Lock.Value.LeaveQueue) == 0 && p.Now.Before(until) {
		return model.Verdict{Reason: model.PauseAfterReboot, Detail: fmt.Sprintf("%s after each reboot", p.Config.Reboot.PauseBetween), Recheck: until}, true
	}
	return model.Verdict{}, false
}

// compareFirst returns a verdict until the voters' data was compared under the slot h. That comes before the
// pre-reboot scripts, so that a difference drains no node. Scripts that take long continue during a second comparison.
func compareFirst(p *know.Pass, h model.Holder) (model.Verdict, bool) {
	ver, due := verify.BeforeStop(p)
	ver.Tasks = append(ver.Tasks, lock.ScriptsBegun(p, h)...)
	return ver, due
}

// compareForClient is like checkFirst, but makes only the last check for a client that has the slot h already.
// An operator's lock does not depend on the package managers.
func compareForClient(p *know.Pass, h model.Holder) (model.Verdict, bool) {
	switch {
	case inProgressInThisBoot(p, h):
		return verify.AtStop(p)
	case h.Reason == model.LockForOperator:
		return compareFirst(p, h)
	}
	return checkFirst(p, h)
}
