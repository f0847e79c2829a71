package leave

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/waits"
	"github.com/quorumd/quorumd/agent/rules/know"
	"github.com/quorumd/quorumd/agent/rules/lock"
	"github.com/quorumd/quorumd/agent/rules/verify"
)

// underLock returns the next step to remove this node's healthy voter. The node acquires the lock,
// checks the quorum, transfers the leadership, and then removes its member.
func (l *leaver) underLock() model.Verdict {
	l.State.QueuedSince = know.TrackSince(l.State.QueuedSince, l.Now, true)
	until := l.queuedSince().Add(l.Config.LockTimeout)
	_, held := l.OwnLock()
	if waitedTooLong := !held && !l.Now.Before(until); waitedTooLong && !l.canAcquireNow() {
		return l.withoutLock(model.DeadlineExceeded, model.DeadlineExceeded)
	}
	if !l.Now.Before(until) {
		until = time.Time{} // the time limit is over, so no recheck is needed
	}
	if l.RefusesWrites() {
		return l.withoutLock(model.MovingLeader, model.Leaving)
	}
	ver := lock.Step(l.Pass, lock.Disruption{LockReason: model.LockForLeave, StartReason: model.Leaving,
		OthersBlocker: func(time.Duration) (model.Verdict, bool) { return l.cannotRemove() },
		Prepare:       func(model.Holder) (model.Verdict, bool) { return l.awaitComparison() },
		Do:            func(model.Holder) model.Verdict { return l.removeSelf() },
	})
	if !held {
		ver.Recheck = model.FirstOf(ver.Recheck, until)
	}
	if !held && ver.Action == nil && !slices.Contains(ver.Tasks, model.Task(model.KeepQueued{Reason: model.LockForLeave})) {
		l.State.QueuedSince = time.Time{} // the node is not in the queue, so the time for lifecycle.lock_timeout starts again
	}
	return ver
}

// canAcquireNow reports whether a recent read shows a free slot, for which no other node is first.
func (l *leaver) canAcquireNow() bool {
	free, _ := lock.SlotAvailable(l.Pass, true)
	return free && l.LockIsFresh()
}

// awaitComparison returns a verdict until the voters' data was compared, unless the instance ends soon.
func (l *leaver) awaitComparison() (model.Verdict, bool) {
	if l.deadlinePassed {
		return model.Verdict{}, false
	}
	return verify.BeforeLeave(l.Pass, l.notice.Since)
}

// stayWithoutLock returns the verdict why, after the node has released its slot of the lock. The
// member whose data differs needs the lock for its repair. A slot in progress stays while this node's member is down.
func (l *leaver) stayWithoutLock(why model.Verdict) model.Verdict {
	l.State.QueuedSince = time.Time{}
	h, held := l.OwnLock()
	if !held || h.Phase == model.InProgress && !l.IsHealthy(l.member, l.Config.StaleAfter) {
		return why
	}
	if ver, keeps := mayReboot(l.Pass, h); keeps {
		why.Recheck = model.FirstOf(why.Recheck, ver.Recheck)
		return why
	}
	if until := lock.RemovalPendingUntil(l.Pass, h); l.Now.Before(until) {
		why.Recheck = until
		return why
	}
	return lock.WithFreshLock(l.Pass, lock.ReleaseBecause(h, why))
}

// queuedSince returns when this node began to wait for the lock. The agent does not save this time.
// After a restart, it assumes that this wait began no later than the end of the wait for a
// replacement. Otherwise each restart would delay the removal by lifecycle.lock_timeout.
func (l *leaver) queuedSince() time.Time {
	since := l.State.QueuedSince
	if l.notice.Since.Before(l.View.Started) {
		return model.FirstOf(since, l.notice.Since.Add(l.Config.ReplacementTimeout))
	}
	return since
}

// removeSelf transfers the leadership, and then removes this node's member.
func (l *leaver) removeSelf() model.Verdict {
	if why, blocked := l.cannotRemove(); blocked {
		return why
	}
	if ver, blocked := l.awaitComparison(); blocked {
		return ver
	}
	if ver, moves := lock.MoveLeaderFirst(l.Pass, l.member.ID); moves {
		return ver
	}
	return model.Verdict{Reason: model.Leaving, Detail: l.member.ID.String(), Action: l.remove()}
}

func (l *leaver) remove() model.Action {
	return l.Pass.Remove(l.member, l.View.Self.Instance, model.RemovedLeaving)
}

// withoutLock returns the next step of a leaving node that does not wait for the lock. Either etcd
// refuses writes, lifecycle.lock_timeout has passed, or the instance ends soon. The node removes
// its member only if the other voters keep their quorum. The verdict has moveReason while the
// leadership moves, and removeReason when the member is removed.
func (l *leaver) withoutLock(moveReason, removeReason model.Reason) model.Verdict {
	why, blocked := l.cannotRemove()
	if !blocked && !l.deadlinePassed {
		why, blocked = lock.BlockedByHolder(l.Pass, l.member, "")
	}
	if !blocked {
		why, blocked = l.earlierNode()
	}
	if !blocked {
		why, blocked = l.awaitComparison()
	}
	if blocked && !l.deadlinePassed {
		return why
	}
	if to, ok := lock.NextLeader(l.Pass, l.member.ID); ok && l.hasTimeForTransfer(!blocked) {
		// If this member cannot be removed, the transfer only avoids an election when the instance ends.
		// So do not transfer it to another terminating node, because the leadership would soon have to
		// move again.
		if m, _ := l.List.Find(to); !blocked || !l.TerminatingInstance(l.List.Instance(m)) {
			return model.Verdict{Reason: moveReason, Detail: "to " + to.String(), Action: model.MoveLeader{To: to}}
		}
	}
	if blocked {
		return why
	}
	return model.Verdict{Reason: removeReason, Detail: l.member.ID.String(), Action: l.remove()}
}

// transferAttempts is how often a node that leaves without the lock tries to transfer the leadership.
const transferAttempts = 2

// hasTimeForTransfer reports whether a node that leaves without the lock tries to transfer the leadership
// now. A transfer that times out costs 10 s, and the removal of the member matters more.
func (l *leaver) hasTimeForTransfer(canRemove bool) bool {
	failures := l.View.Outcomes[model.MoveLeader{}.Key()].Failures
	if !l.deadlinePassed {
		return failures < transferAttempts
	}
	onlyTimeToRemove := canRemove && l.endTime.Sub(l.Now) <= lastTransfer
	return failures == 0 && !onlyTimeToRemove
}

// WaitPerNode is how long a node waits for each node that leaves before it, if its own instance ends
// soon.
const WaitPerNode = 10 * time.Second

// earlierNode returns a verdict if another node must leave before this node. Without the lock,
// several nodes could leave at the same time and break the quorum, so they leave in the order of
// their instance ids. If this instance ends soon, the node waits at most 10 seconds (WaitPerNode) for
// each earlier node. Until then, a node that holds the lock counts as down.
func (l *leaver) earlierNode() (model.Verdict, bool) {
	var away lock.Holders
	if !l.deadlinePassed {
		away = lock.HoldersInProgress(l.Pass)
	}
	total, rest := away.VotersWithout(l.Pass, l.member)
	var first model.InstanceID
	ahead, safe := 0, true
	for _, m := range l.List.Members {
		id := l.List.Instance(m)
		if m.ID == l.member.ID || !l.mayRemoveItself(m) || away.Has(id) {
			continue
		}
		if !l.deadlinePassed && l.isNeeded(m) {
			continue // that node waits until this one has left
		}
		// This voter might leave at the same time.
		total, rest = total-1, rest-1
		safe = safe && model.RemovalKeepsQuorum(total, rest)
		if id < l.View.Self.Instance {
			ahead++
			first = max(first, id)
		}
	}
	if safe || ahead == 0 {
		return model.Verdict{}, false
	}
	ver := model.Verdict{Reason: model.AwaitLock, Detail: fmt.Sprintf("%s leaves first", first)}
	if l.deadlinePassed {
		ver.Recheck = model.LastOf(l.deadlineAt, l.View.Started).Add(time.Duration(ahead) * WaitPerNode)
		if !l.Now.Before(ver.Recheck) {
			return model.Verdict{}, false
		}
	}
	return ver, true
}

// isNeeded reports whether another terminating voter stays, because the cluster needs its data or its links,
// or because this node's member keeps crashing.
func (l *leaver) isNeeded(m model.Member) bool {
	_, connects := l.LinksForbidRemoval(m.ID)
	awaitsThis := lock.IsUnstable(l.Pass, l.member) && !lock.IsUnstable(l.Pass, m)
	return connects || awaitsThis || verify.OtherKeepsCopy(l.Pass, m)
}

// mayRemoveItself reports whether another healthy voter terminates, and its agent can remove it.
func (l *leaver) mayRemoveItself(m model.Member) bool {
	id := l.List.Instance(m)
	return l.IsHealthy(m, l.Config.FreshWithin) && l.TerminatingInstance(id) && !l.AgentUnresponsive(id)
}

// afterRemoval returns the next step of a leaving node without a member. The node stops etcd,
// releases the lock, and completes the hook. After the removal, etcd exits by itself, and systemd
// would restart it repeatedly. So the node must stop etcd.
func (l *leaver) afterRemoval() model.Verdict {
	why := model.Leaving
	if l.Config.Role != model.RoleWorker { // a worker runs no etcd
		switch u := l.View.Unit; {
		case !u.Known() && !l.deadlinePassed:
			return model.Verdict{Reason: model.SystemdUnavailable, Detail: u.Err}
		case !u.Known():
			why = model.DeadlineExceeded // it is unknown whether etcd is stopped, but there is no time to wait
		case !u.Value.Stopped() && l.View.Outcomes[model.StopEtcd{}.Key()].Failures < know.FailureLimit:
			// Try this at most 3 times (know.FailureLimit). Without this limit, a node that cannot stop etcd
			// would hold the lock until the machine ends.
			return model.Verdict{Reason: model.Leaving, Action: model.StopEtcd{}}
		}
	}
	return l.releaseThenComplete(why)
}

// releaseThenComplete releases the lock, and then completes the terminate hook.
func (l *leaver) releaseThenComplete(reason model.Reason) model.Verdict {
	neverVoted := l.Own == 0 || NeverFounded(l.Pass)
	if _, held := l.OwnLock(); neverVoted && !held {
		return l.completeHook(model.Left)
	}
	if !l.LockIsFresh() {
		return l.withoutCluster()
	}
	if h, ok := l.OwnLock(); ok {
		// If the instance ends soon, do not retry for long, because the hook could expire. The
		// coordinator removes the stale lock later.
		failures := l.View.Outcomes[h.Release().Key()].Failures
		if h.Reason == model.LockForChange { // the result of the restart is stored first
			failures += l.View.Outcomes[model.EndRestartRequest{}.Key()].Failures
		}
		if l.deadlinePassed && failures >= know.FailureLimit {
			return l.completeHook(model.DeadlineExceeded)
		}
		// The same holds for the undo of a reboot. If it has failed, the end of the machine replaces it.
		if lock.AwaitsAbort(l.Pass) && l.deadlinePassed {
			return l.completeHook(model.DeadlineExceeded)
		}
		if lock.AbortOutcome(l.Pass).Failures > 0 {
			return l.completeHook(reason)
		}
		return model.Verdict{Reason: model.ReleasingLock, Action: h.Release()}
	}
	return l.completeHook(reason)
}

// completeHook returns the verdict that completes the terminate hook. If the hook is not open yet,
// the verdict waits for it.
func (l *leaver) completeHook(reason model.Reason) model.Verdict {
	done := l.hooked && l.hookCompleted()
	if ver, due := l.releaseVolume(); due {
		return ver
	}
	if h, ok := l.poolHook(); ok {
		return model.Verdict{Reason: reason, Detail: h.Name, Action: model.CompleteHook{Hook: h.Name, Result: model.Continue}}
	}
	switch {
	case done:
		return model.Verdict{Reason: model.Left, Detail: l.hook.Name}
	case l.open && !l.deadlinePassed && l.Now.Before(nameExpires(l.Pass)):
		return model.Verdict{Reason: model.AwaitNameExpiry, Recheck: nameExpires(l.Pass)}
	case l.open:
		return model.Verdict{Reason: reason, Detail: l.hook.Name, Action: model.CompleteHook{Hook: l.hook.Name, Result: model.Continue}}
	case !l.View.Group.Known():
		return model.Verdict{Reason: model.GroupUnavailable, Detail: l.View.Group.Err}
	case l.isRetained():
		return model.Verdict{Reason: model.Left, Detail: "the group keeps the instance: terminate it after you have inspected it"}
	case !l.hooked:
		return model.Verdict{Reason: model.Left, Detail: "the group has no terminate hook for this agent"}
	}
	return model.Verdict{Reason: model.AwaitHook, Detail: l.hook.Name}
}

// poolHook returns the launch hook if this instance waits for it in a warm pool. AWS shows such an
// instance as Warmed:Pending:Wait. An instance that returns to the pool and waits for its terminate
// hook has the same state. So the agent first completes the terminate hook. If the instance still
// waits after that, the agent completes the launch hook.
func (l *leaver) poolHook() (model.Hook, bool) {
	h, hooked := l.Pass.Hook(model.TransitionLaunching)
	s, listed := l.LifecycleState()
	waitsInPool := l.View.Group.Known() && listed && s == model.StateWarmedPendingWait
	if !waitsInPool || !hooked {
		return model.Hook{}, false
	}
	readSinceTerminateHook := l.hookCompleted() && l.View.Group.At.After(l.View.Outcomes[model.CompleteKey(l.hook.Name)].Succeeded)
	if l.hooked && !readSinceTerminateHook {
		return model.Hook{}, false
	}
	return h, !l.HookCompleted(h, l.notice.Since)
}

// cannotRemove returns why this node's member must not be removed now. Either the other voters
// would not be a healthy majority that reaches each other, or the last probes are too old to decide
// that. It returns false if the member can be removed.
func (l *leaver) cannotRemove() (model.Verdict, bool) {
	if l.MayRemove(l.member.ID) {
		if l.deadlinePassed { // the others lose this voter anyway, and the removal can only lower their quorum
			return model.Verdict{}, false
		}
		return l.LinksForbidRemoval(l.member.ID)
	}
	for _, m := range l.List.Members {
		if m.ID != l.Own && l.IsHealthy(m, l.Config.StaleAfter) && !l.IsHealthy(m, l.Config.FreshWithin) {
			return model.Verdict{Reason: model.HealthUnknown, Detail: "the last probe of " + m.ID.String() + " is too old to act on"}, true
		}
	}
	return model.Verdict{Reason: model.WouldLoseQuorum, Detail: l.QuorumDetail()}, true
}

// nameExpires returns the time until which clients can still get this node's address from DNS after
// etcd has stopped. Until then, the instance should keep running. A running instance refuses
// connections immediately, so clients try the next address. After the instance has terminated,
// clients would first wait for a timeout.
func nameExpires(p *know.Pass) time.Time {
	stopped := p.View.Outcomes[model.StopEtcd{}.Key()]
	if p.Config.NameTTL == 0 || !stopped.Done() {
		return time.Time{}
	}
	return stopped.Succeeded.Add(min(waits.DNSSpread+p.Config.NameTTL, waits.MaxDNSWait))
}
