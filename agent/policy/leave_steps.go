package policy

import (
	"fmt"
	"slices"
	"time"
)

// underLock returns the next step to remove this node's healthy voter. The node acquires the lock,
// checks the quorum, transfers the leadership, and then removes its member.
func (l *leaver) underLock() Verdict {
	l.mustQueue = true
	until := l.queuedSince().Add(l.cfg.LockWait)
	_, held := l.ownLock()
	if free, _ := l.slotAvailable(true); !held && !l.now.Before(until) && !(free && l.lockIsFresh()) {
		return l.withoutLock(DeadlineExceeded, DeadlineExceeded)
	}
	if !l.now.Before(until) {
		until = time.Time{} // the time limit is over, so no recheck is needed
	}
	if l.noSpace() {
		return l.withoutLock(MovingLeader, Leaving)
	}
	ver := l.disrupt(disruption{lockReason: LockForLeave, startReason: Leaving,
		othersBlocker: func(time.Duration) Verdict { return l.cannotRemove() },
		do:            func(Holder) Verdict { return l.removeSelf() },
	})
	if !held {
		ver.Recheck = firstOf(ver.Recheck, until)
	}
	if !held && ver.Action == nil && !slices.Contains(ver.Tasks, Task(KeepQueued{Reason: LockForLeave})) {
		l.mustQueue = false // the node is not in the queue, so the time for lifecycle.lock_timeout starts again
	}
	return ver
}

// queuedSince returns when this node began to wait for the lock. The agent does not save this time.
// After a restart, it assumes that this wait began no later than the end of the wait for a
// replacement. Otherwise each restart would delay the removal by lifecycle.lock_timeout.
func (l *leaver) queuedSince() time.Time {
	since := trackSince(l.next.QueuedSince, l.now, true)
	if l.notice.Since.Before(l.v.Started) {
		return firstOf(since, l.notice.Since.Add(l.cfg.ReplacementWait))
	}
	return since
}

// removeSelf transfers the leadership, and then removes this node's member.
func (l *leaver) removeSelf() Verdict {
	if why := l.cannotRemove(); why.Reason != "" {
		return why
	}
	if to, ok := l.nextLeader(l.member.ID); ok && l.v.Outcomes[MoveLeader{}.Key()].Failures < 3 {
		return Verdict{Reason: MovingLeader, Detail: "to " + to.String(), Action: MoveLeader{To: to}}
	}
	return Verdict{Reason: Leaving, Detail: l.member.ID.String(), Action: l.remove()}
}

func (l *leaver) remove() Action {
	return l.pass.remove(l.member, l.v.Self.Instance, "leaving")
}

// nextLeader returns the voter that should become the leader before this node's member stops. It
// prefers voters that are not leaving. Among these, it chooses the one with the highest applied
// index. It returns false if this node's member is not the leader, or if no other voter is healthy.
func (p *pass) nextLeader(own MemberID) (MemberID, bool) {
	if h := p.v.Health[own]; own == 0 || !h.Known() || h.Value.Leader != own {
		return 0, false
	}
	var to, leavingTo MemberID
	var index, leavingIndex uint64
	for _, m := range p.list.Members {
		if m.ID == own || !p.isHealthy(m, p.cfg.FreshWithin) {
			continue
		}
		i := p.v.Health[m.ID].Value.Applied
		if p.terminatingInstance(p.list.Instance(m)) {
			if leavingTo == 0 || i > leavingIndex {
				leavingTo, leavingIndex = m.ID, i
			}
		} else if to == 0 || i > index {
			to, index = m.ID, i
		}
	}
	if to == 0 {
		to = leavingTo
	}
	return to, to != 0
}

// noSpace reports whether a NOSPACE alarm is raised. During the alarm, etcd refuses every write,
// including writes to the lock, but it still removes members.
func (p *pass) noSpace() bool {
	for _, h := range p.v.Health {
		if h.Known() && h.Value.ReadOnly {
			return true
		}
	}
	return false
}

// withoutLock returns the next step of a leaving node that does not wait for the lock. Either the
// database is full, lifecycle.lock_timeout has passed, or the instance ends soon. The node removes
// its member only if the other voters keep their quorum. The verdict has moveReason while the
// leadership moves, and removeReason when the member is removed.
func (l *leaver) withoutLock(moveReason, removeReason Reason) Verdict {
	why := l.cannotRemove()
	if why.Reason == "" && !l.deadlinePassed {
		why = l.blockedByHolder(l.member, "")
	}
	if why.Reason == "" {
		why = l.earlierNode()
	}
	if why.Reason != "" && !l.deadlinePassed {
		return why
	}
	tries := 2
	if l.deadlinePassed { // a transfer that times out costs 10 s
		tries = 1
		if why.Reason == "" && l.endTime.Sub(l.now) <= lastTransfer {
			tries = 0
		}
	}
	if to, ok := l.nextLeader(l.member.ID); ok && l.v.Outcomes[MoveLeader{}.Key()].Failures < tries {
		// If this member cannot be removed, the transfer only avoids an election when the instance ends.
		// So do not transfer it to another terminating node, because the leadership would soon have to
		// move again.
		if m, _ := l.list.Find(to); why.Reason == "" || !l.terminatingInstance(l.list.Instance(m)) {
			return Verdict{Reason: moveReason, Detail: "to " + to.String(), Action: MoveLeader{To: to}}
		}
	}
	if why.Reason != "" {
		return why
	}
	return Verdict{Reason: removeReason, Detail: l.member.ID.String(), Action: l.remove()}
}

// blockedByHolder returns why a member must not be removed while another node holds the lock. That
// node can go down at any moment, so the remaining voters must have a quorum without it. The Reason
// is empty if they have this quorum. Nodes that hold the lock for ignoredReason do not count.
func (p *pass) blockedByHolder(member Member, ignoredReason LockReason) Verdict {
	if !p.lockIsFresh() {
		return Verdict{Reason: LockUnavailable, Detail: p.v.Lock.Err}
	}
	inProgress := make(map[InstanceID]bool)
	var ver Verdict
	for _, h := range p.v.Lock.Value.Holders {
		if h.Instance != p.list.Instance(member) && h.Phase == InProgress && h.Reason != ignoredReason {
			inProgress[h.Instance] = true
			ver = Verdict{Reason: AwaitLock, Detail: fmt.Sprintf("%s holds the lock (%s, %s) and can go down at any moment", h.Instance, h.Reason, h.Phase)}
		}
	}
	total, rest := p.countVoters(p.cfg.FreshWithin, func(m Member) bool { return m.ID != member.ID && !inProgress[p.list.Instance(m)] })
	if RemovalKeepsQuorum(total, rest) {
		return Verdict{}
	}
	return ver
}

// leaveTurn is how long a node waits for each node that leaves before it, if its own instance ends
// soon.
const leaveTurn = 10 * time.Second

// earlierNode returns a verdict if another node must leave before this node. Without the lock,
// several nodes could leave at the same time and break the quorum, so they leave in the order of
// their instance ids. If this instance ends soon, the node waits at most 10 seconds (leaveTurn) for
// each earlier node. Until then, a node that holds the lock counts as down, as in blockedByHolder.
func (l *leaver) earlierNode() Verdict {
	away := func(m Member) bool {
		return !l.deadlinePassed && slices.ContainsFunc(l.v.Lock.Value.Holders, func(h Holder) bool {
			return h.Phase == InProgress && h.Instance == l.list.Instance(m)
		})
	}
	total, rest := l.countVoters(l.cfg.FreshWithin, func(m Member) bool { return m.ID != l.member.ID && !away(m) })
	var first InstanceID
	ahead, safe := 0, true
	for _, m := range l.list.Members {
		id := l.list.Instance(m)
		if m.ID == l.member.ID || !l.isHealthy(m, l.cfg.FreshWithin) || !l.terminatingInstance(id) || l.agentUnresponsive(id) || away(m) {
			continue
		}
		// This voter might leave at the same time.
		total, rest = total-1, rest-1
		safe = safe && RemovalKeepsQuorum(total, rest)
		if id < l.v.Self.Instance {
			ahead++
			first = max(first, id)
		}
	}
	if safe || ahead == 0 {
		return Verdict{}
	}
	ver := Verdict{Reason: AwaitLock, Detail: fmt.Sprintf("%s leaves first", first)}
	if l.deadlinePassed {
		ver.Recheck = lastOf(l.deadlineAt, l.v.Started).Add(time.Duration(ahead) * leaveTurn)
		if !l.now.Before(ver.Recheck) {
			return Verdict{}
		}
	}
	return ver
}

// afterRemoval returns the next step of a leaving node without a member. The node stops etcd,
// releases the lock, and completes the hook. After the removal, etcd exits by itself, and systemd
// would restart it repeatedly. So the node must stop etcd.
func (l *leaver) afterRemoval() Verdict {
	why := Leaving
	if l.cfg.Role != RoleWorker { // a worker runs no etcd
		switch u := l.v.Unit; {
		case !u.Known() && !l.deadlinePassed:
			return Verdict{Reason: SystemdUnavailable, Detail: u.Err}
		case !u.Known():
			why = DeadlineExceeded // it is unknown whether etcd is stopped, but there is no time to wait
		case !u.Value.Stopped() && l.v.Outcomes[StopEtcd{}.Key()].Failures < failureLimit:
			// Try this at most 3 times (failureLimit). Without this limit, a node that cannot stop etcd
			// would hold the lock until the machine ends.
			return Verdict{Reason: Leaving, Action: StopEtcd{}}
		}
	}
	return l.releaseThenComplete(why)
}

// releaseThenComplete releases the lock, and then completes the terminate hook.
func (l *leaver) releaseThenComplete(reason Reason) Verdict {
	if _, held := l.ownLock(); (l.own == 0 || l.neverFounded()) && !held {
		return l.completeHook(Left)
	}
	if !l.lockIsFresh() {
		if l.deadlinePassed {
			return l.completeHook(DeadlineExceeded)
		}
		// If the group is at zero, the last voter has possibly left, so the lock never responds again.
		end := l.zeroUntil()
		if !end.IsZero() && !l.now.Before(end) && l.v.Lock.Err != "" {
			return l.completeHook(ScalingToZero)
		}
		ver := Verdict{Reason: LockUnavailable, Detail: l.v.Lock.Err}
		if l.now.Before(end) {
			ver.Recheck = end
		}
		return ver
	}
	if h, ok := l.ownLock(); ok {
		// If the instance ends soon, do not retry for long, because the hook could expire. The
		// coordinator removes the stale lock later.
		if l.deadlinePassed && l.v.Outcomes[h.release().Key()].Failures >= 3 {
			return l.completeHook(DeadlineExceeded)
		}
		return Verdict{Reason: ReleasingLock, Action: h.release()}
	}
	return l.completeHook(reason)
}

// completeHook returns the verdict that completes the terminate hook. If the hook is not open yet,
// the verdict waits for it.
func (l *leaver) completeHook(reason Reason) Verdict {
	done := l.hooked && l.hookCompleted()
	if h, ok := l.poolHook(); ok {
		return Verdict{Reason: reason, Detail: h.Name, Action: CompleteHook{Hook: h.Name, Result: Continue}}
	}
	switch {
	case done:
		return Verdict{Reason: Left, Detail: l.hook.Name}
	case l.open && !l.deadlinePassed && l.now.Before(l.nameExpires()):
		return Verdict{Reason: AwaitNameExpiry, Recheck: l.nameExpires()}
	case l.open:
		return Verdict{Reason: reason, Detail: l.hook.Name, Action: CompleteHook{Hook: l.hook.Name, Result: Continue}}
	case !l.v.Group.Known():
		return Verdict{Reason: GroupUnavailable, Detail: l.v.Group.Err}
	case l.isRetained():
		return Verdict{Reason: Left, Detail: "the group keeps the instance: terminate it after you have inspected it"}
	case !l.hooked:
		return Verdict{Reason: Left, Detail: "the group has no terminate hook for this agent"}
	}
	return Verdict{Reason: AwaitHook, Detail: l.hook.Name}
}

// poolHook returns the launch hook if this instance waits for it in a warm pool. AWS shows such an
// instance as Warmed:Pending:Wait. An instance that returns to the pool and waits for its terminate
// hook has the same state. So the agent first completes the terminate hook. If the instance still
// waits after that, the agent completes the launch hook.
func (l *leaver) poolHook() (Hook, bool) {
	h, hooked := l.pass.hook(TransitionLaunching)
	if s, ok := l.state(); !ok || s != StateWarmedPendingWait || !hooked || !l.v.Group.Known() {
		return Hook{}, false
	}
	if l.hooked && !(l.hookCompleted() && l.v.Group.At.After(l.v.Outcomes[CompleteKey(l.hook.Name)].Succeeded)) {
		return Hook{}, false
	}
	r := l.v.Outcomes[CompleteKey(h.Name)]
	return h, !(r.Done() && r.Succeeded.After(l.notice.Since))
}

// cannotRemove returns why this node's member must not be removed now. Either the other voters
// would not be a healthy majority, or the last probes are too old to decide that. The Reason is
// empty if the member can be removed.
func (l *leaver) cannotRemove() Verdict {
	if l.mayRemove(l.member.ID) {
		return Verdict{}
	}
	for _, m := range l.list.Members {
		if m.ID != l.own && l.isHealthy(m, l.cfg.StaleAfter) && !l.isHealthy(m, l.cfg.FreshWithin) {
			return Verdict{Reason: HealthUnknown, Detail: "the last probe of " + m.ID.String() + " is too old to act on"}
		}
	}
	return Verdict{Reason: WouldLoseQuorum, Detail: l.quorumDetail()}
}

// quorumDetail returns text for operators. It shows how many voters are healthy without this
// member, and how many are needed.
func (p *pass) quorumDetail() string {
	total, healthy := p.countVoters(p.cfg.FreshWithin, func(m Member) bool { return m.ID != p.own })
	return fmt.Sprintf("%d voters; without this member, %d are healthy and %d are needed", total, healthy, Quorum(total-1))
}
