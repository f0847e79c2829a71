package policy

import (
	"fmt"
	"time"
)

// lifecycleStale is the maximum age of the target lifecycle state, which the agent reads every
// second. For many decisions, it is also the maximum age of the group's data.
const lifecycleStale = 30 * time.Second

// spotTarget is the prefix of [TerminationNotice.Target] if the notice is a Spot interruption.
const spotTarget = "Spot:"

// isTerminating reports whether this instance is terminating. It also returns the cause, for
// example "Terminated" or "Spot:terminate".
func (p *pass) isTerminating() (string, bool) {
	if l := p.v.Lifecycle; isFresh(p, SourceTarget, l, lifecycleStale) && l.Value.Terminates() {
		return string(l.Value), true
	}
	if s := p.v.Spot; s.Ever() && !s.Value.Time.IsZero() {
		return spotTarget + s.Value.Action, true
	}
	return "", false
}

// leave returns the next step to remove this node's member from the cluster before its instance
// terminates.
func leave(p *pass) Verdict {
	target, terminating := p.isTerminating()
	notice := p.savedNotice(terminating)
	switch {
	case notice == nil && !terminating:
		return p.notTerminating()
	case notice == nil && p.v.Outcomes[WriteRecord{}.Key()].Failures < saveAttempts && p.attachedHere()+p.foreignUnmounted() == "":
		return p.saveNotice(target)
	case notice == nil:
		// Keep the notice only in memory, because it cannot or must not be saved. Either the disk is not
		// writable, or an operator has attached the volume of another instance. That instance might need
		// the record on its volume again.
		notice = p.unsavedNotice(target)
	case !terminating && p.isCanceled(notice):
		r := p.record()
		r.Terminating = nil
		p.next.ReturnedSince = p.now
		return Verdict{Reason: TerminationCanceled, Blocks: []Concern{ConcernJoin},
			Action: WriteRecord{Why: "termination canceled", Record: r}}
	}
	l := p.newLeaver(notice)
	var ver Verdict
	if !terminating && !l.open && l.mayBeCanceled() {
		// AWS might have canceled the termination. Wait until both the metadata and the group show the
		// cancellation.
		ver = Verdict{Reason: TerminationCanceled, Detail: string(p.v.Lifecycle.Value)}
	} else {
		ver = l.decide()
	}
	ver.Blocks = []Concern{ConcernJoin}
	ver.Tasks = append(ver.Tasks, l.tasks(terminating && ver.Reason == Left)...)
	ver.Recheck = firstOf(ver.Recheck, l.nextDeadline())
	return ver
}

// tasks returns the tasks of a terminating node. hasLeft reports whether the node has left the
// cluster.
func (l *leaver) tasks(hasLeft bool) []Task {
	every := 2 * time.Second
	if s, ok := l.state(); ok && s == StateWarmedRunning && hasLeft {
		every = time.Minute // the instance can stay in the warm pool for weeks, and the metadata shows when the instance is needed
	}
	tasks := []Task{WatchGroup{Every: every}, PollFast{}}
	if !l.listed {
		// The group has possibly replaced every member that this node knows. So read the addresses of the
		// new instances from EC2.
		tasks = append(tasks, l.watchOthers(5*time.Second)...)
	}
	if l.needsHeartbeat() {
		tasks = append(tasks, Heartbeat{Hook: l.hook.Name, Every: HeartbeatInterval(l.hook)})
	}
	return tasks
}

// savedNotice returns the saved termination notice, or nil if a new one is needed. It ignores a
// notice whose time is in the future, which happens if the clock was set back. The node computes
// its deadlines from the notice's time, so with a future time, it would leave too late.
func (p *pass) savedNotice(terminating bool) *TerminationNotice {
	notice := p.record().Terminating
	if notice != nil && terminating && notice.Since.After(p.now) {
		p.recheck = firstOf(p.recheck, notice.Since)
		return nil
	}
	return notice
}

// saveAttempts is how many times the agent tries to save its record before it continues without
// saving it.
const saveAttempts = 3

// unsavedNotice returns the termination notice that the agent keeps in memory until it is saved to
// disk.
func (p *pass) unsavedNotice(target string) *TerminationNotice {
	if p.next.UnsavedNotice == nil {
		p.next.UnsavedNotice = &TerminationNotice{Since: p.now, Target: target}
		if p.listed {
			p.next.UnsavedNotice.Voters = len(p.list.Voters())
		}
	}
	return p.next.UnsavedNotice
}

// saveNotice returns the verdict that saves the termination notice. This is the first step of a
// leaving node.
func (p *pass) saveNotice(target string) Verdict {
	r := p.record()
	r.Terminating = p.unsavedNotice(target)
	ver := Verdict{Reason: Leaving, Detail: target, Blocks: []Concern{ConcernJoin},
		Action: WriteRecord{Why: "termination notice", Record: r},
		Tasks:  []Task{WatchGroup{Every: 2 * time.Second}}}
	if l := p.newLeaver(r.Terminating); l.needsHeartbeat() {
		ver.Tasks = append(ver.Tasks, Heartbeat{Hook: l.hook.Name, Every: HeartbeatInterval(l.hook)})
	}
	return ver
}

// notTerminating returns the verdict of a node whose instance is not terminating. If the node still
// holds the lock that it acquired for leaving, it releases the lock.
func (p *pass) notTerminating() Verdict {
	p.next.UnsavedNotice = nil
	if h, ok := p.ownLock(); ok && h.Reason == LockForLeave && p.lockIsFresh() &&
		isFresh(p, SourceTarget, p.v.Lifecycle, lifecycleStale) {
		if ver, ok := p.keepForReboot(h); ok {
			return ver
		}
		// If an earlier request to remove this node's member timed out, etcd can still remove the member
		// within a minute. Keep the slot for that time, so that no other node goes down at the same time.
		if until := lastOf(p.lateUntil(p.own), p.v.Started.Add(lateLimit)); h.Phase == InProgress && p.now.Before(until) {
			return Verdict{Reason: ReleasingLock, Detail: "an earlier request to remove this member can still take effect; this node keeps the lock for up to a minute", Recheck: until}
		}
		return Verdict{Reason: ReleasingLock, Action: h.release()}
	}
	if !isFresh(p, SourceTarget, p.v.Lifecycle, lifecycleStale) {
		return Verdict{Reason: MetadataUnavailable, Detail: p.v.Lifecycle.Err}
	}
	return Verdict{Reason: Idle}
}

// keepForReboot returns a verdict if this node must keep its slot after AWS has canceled the
// termination. The node originally acquired the slot for a reboot, and the machine might still
// reboot. If the node can release the slot, the result is false.
func (p *pass) keepForReboot(h Holder) (Verdict, bool) {
	r, l := p.v.Outcomes[Reboot{}.Key()], p.v.Login
	switch {
	case h.Phase != InProgress:
	case h.Client != "":
		return Verdict{Reason: AcquiringLock, Detail: "the lock returns to client " + h.Client, Action: AcquireLock{Claim: p.claim(LockForFleetLock, InProgress)}}, true
	case l.Known() && l.Value.ShuttingDown:
		return Verdict{Reason: Rebooting}, true
	case r.Done() && p.now.Before(r.Succeeded.Add(rebootWithin)):
		return Verdict{Reason: Rebooting, Recheck: r.Succeeded.Add(rebootWithin)}, true
	}
	return Verdict{}, false
}

// isCanceled reports whether AWS has canceled the termination. Both the metadata and the group must
// show that, and there must be no Spot interruption. An operator can have put the instance in
// standby or detached it since then.
func (p *pass) isCanceled(notice *TerminationNotice) bool {
	if !isFresh(p, SourceTarget, p.v.Lifecycle, lifecycleStale) || !p.v.Spot.Known() || !p.v.Group.Known() || !p.v.Group.At.After(notice.Since) {
		return false
	}
	switch s, listed := p.state(); p.v.Lifecycle.Value {
	case TargetInService:
		return s == StateInService || s.Pending()
	case TargetStandby:
		return s == StateStandby
	case TargetDetached:
		return !listed
	}
	return false
}

// mayBeCanceled reports whether AWS might have canceled the termination. If so, the node must not
// leave yet. The result is true if the metadata or the group no longer shows the termination, or if
// the agent has not tried to read the metadata yet.
func (p *pass) mayBeCanceled() bool {
	if l := p.v.Lifecycle; !l.Ever() && l.Err == "" {
		return true
	}
	if isFresh(p, SourceTarget, p.v.Lifecycle, lifecycleStale) {
		return true // the caller has checked that the metadata does not show a termination
	}
	s, ok := p.state()
	return ok && !s.Terminating() && isFresh(p, SourceGroup, p.v.Group, lifecycleStale)
}

// leaver has the data for one decision of a node whose instance is terminating.
type leaver struct {
	*pass
	notice         *TerminationNotice
	hook           Hook
	hooked         bool // the group has a terminate hook that this agent completes
	open           bool // the instance waits until the agent completes the hook
	deadlinePassed bool // the instance ends so soon that the node must not wait
	// deadlines are the times at which the node must decide again, because the instance ends soon.
	deadlines []time.Time
	// endTime is the earliest time at which EC2 can end this instance.
	endTime time.Time
	// deadlineAt is when deadlinePassed became true, or zero if it is false.
	deadlineAt time.Time
	member     Member
	isMember   bool // the member list has this node's member
	notMember  bool // it is certain that this node has no member
}

// newLeaver returns the data for the decisions of a leaving node.
func (p *pass) newLeaver(notice *TerminationNotice) *leaver {
	l := &leaver{pass: p, notice: notice}
	l.hook, l.hooked = p.hook(TransitionTerminating)
	if s, ok := p.state(); ok {
		l.open = l.hooked && OpenTransition(s) == TransitionTerminating
	}
	l.findDeadline()
	l.findMembership()
	return l
}

// needsHeartbeat reports whether the agent must still send heartbeats to keep the terminate hook
// open.
func (l *leaver) needsHeartbeat() bool { return l.open && !l.hookCompleted() }

// hookCompleted reports whether this agent has completed the terminate hook for the current
// termination. If the agent completed the hook earlier, when the instance returned to a warm pool,
// that does not count.
func (l *leaver) hookCompleted() bool {
	r := l.v.Outcomes[CompleteKey(l.hook.Name)]
	return r.Done() && r.Succeeded.After(l.notice.Since)
}

// findMembership finds out whether this node still has a member in the cluster. The member is gone
// if it is missing from another member's list, if etcd has confirmed its removal, or if its cluster
// has ended (see clusterEnded). The list of this node's own member is no proof, because a member
// does not always learn that it was removed.
func (l *leaver) findMembership() {
	if l.cfg.Role == RoleWorker {
		l.notMember = true
		return
	}
	if l.memberUnclear != "" {
		return
	}
	if l.notMember = l.removedHere(l.own) || l.neverFounded() || l.clusterEnded(); l.notMember {
		return
	}
	neverMember := l.neverMember()
	if l.listIsFresh() && (l.own == 0 || l.id.cluster == l.list.Cluster) {
		l.findInList(neverMember)
		return
	}
	// The member list cannot be read. If there is neither a saved member nor data, etcd has never run
	// on this node, so the node can leave. If the cluster already has a learner for this node, the
	// coordinator removes it.
	l.notMember = neverMember && l.v.Data.Known() && l.v.Data.Value.Empty && l.foreignUnmounted() == ""
}

// findInList looks for this node's member in the current member list. If the node has had a member
// before, only the list of another member proves that this member is gone.
func (l *leaver) findInList(neverMember bool) {
	l.member, l.isMember = l.ownMember()
	if !l.isMember && l.own == 0 {
		l.memberUnclear = l.unclaimedVoter()
	}
	l.notMember = !l.isMember && l.memberUnclear == "" && l.list.Via != 0 && (neverMember || l.list.Via != l.own)
}

// clusterGone reports whether the cluster of this node's saved member no longer exists. That is the
// case if this node has lost its data, the group's tag names a new cluster, and a member of the new
// cluster responds.
func (l *leaver) clusterGone() bool {
	return l.listIsFresh() && l.groupHasNewCluster() && l.otherCluster().Reason == "" && l.hasNoData()
}

// neverMember reports whether this node has no member, and has not committed to an initial cluster.
func (p *pass) neverMember() bool {
	proposal := p.record().Proposal
	return p.own == 0 && (proposal == nil || !proposal.Committed)
}

// mustStartAgain reports whether this node must start its member again before it leaves. This is
// necessary if no member responds, because the other members might need this node's vote for a
// quorum. The result is false if the agent itself has stopped etcd, or if the data might be a copy
// from another instance.
func (l *leaver) mustStartAgain() bool {
	u, d := l.v.Unit, l.v.Data
	return !l.listed && l.own != 0 && l.own == l.record().Member && u.Known() && u.Value.Stopped() &&
		(!l.v.Outcomes[StopEtcd{}.Key()].Done() || l.neededAgain()) && d.Known() && !d.Value.Empty && !l.volumeReplaced()
}

// decide returns the next step of a leaving node.
func (l *leaver) decide() Verdict {
	switch {
	case l.cfg.Role == RoleWorker:
		return l.afterRemoval()
	case l.memberUnclear != "":
		return Verdict{Reason: MemberUnclear, Detail: l.memberUnclear}
	case l.clusterGone():
		return l.deleteSavedMember(l.record())
	case l.notMember:
		if ver, wait := l.withdrawProposal(); wait {
			return ver
		}
		return l.afterRemoval()
	case l.isStoppedAlone():
		return l.stoppedAlone()
	case !l.isMember && !l.listed && l.voteExpected():
		return l.startFirst(l.record())
	case !l.isMember:
		ver := l.withoutList()
		if ver.Reason == MembersUnavailable && l.mustStartAgain() {
			ver = Verdict{Reason: StartingEtcd, Detail: l.own.String() + " starts again, because the other members possibly need its vote", Action: StartEtcd{Initial: l.initialMembers()}}
		}
		return ver
	case l.member.Learner:
		return Verdict{Reason: Leaving, Detail: "learner " + l.member.ID.String(), Action: l.remove()}
	case len(l.list.Voters()) == 1:
		return l.lastVoter()
	case l.deadlinePassed:
		return l.withoutLock(DeadlineExceeded, DeadlineExceeded)
	}
	return l.leaveAsVoter()
}

// leaveAsVoter returns the next step of a leaving voter that has time to wait, and is not the last
// voter.
func (l *leaver) leaveAsVoter() Verdict {
	if !l.isHealthy(l.member, l.cfg.StaleAfter) {
		return l.unhealthyVoter()
	}
	if h, ok := l.ownLock(); ok && h.Reason != LockForLeave && !l.noSpace() {
		// The instance began to terminate while this node held the lock for a reboot, or for a client.
		// Use the same slot to leave, so that the node need not wait in the queue again. If the slot is
		// marked as in progress, it keeps this mark, because the machine can still reboot.
		if !l.lockIsFresh() {
			return Verdict{Reason: LockUnavailable, Detail: l.v.Lock.Err}
		}
		return Verdict{Reason: AcquiringLock, Detail: fmt.Sprintf("this node uses its slot of the lock (%s, %s) to leave", h.Reason, h.Phase),
			Action: AcquireLock{Claim: l.claim(LockForLeave, h.Phase)}}
	}
	if ver, wait := l.awaitReplacement(); wait {
		if h, ok := l.ownLock(); ok && l.lockIsFresh() {
			// This node must wait for its replacement, so let other nodes use the lock until then.
			return Verdict{Reason: ReleasingLock, Detail: ver.Detail, Action: h.release()}
		}
		return ver
	}
	return l.underLock()
}

// unhealthyVoter returns the next step of a leaving node whose voter does not serve. Removing this
// voter disrupts nothing, so the node waits neither for a replacement nor for the lock. A single
// probe can fail by chance, so the node removes the voter only after the voter has been down for 12
// seconds (Config.StaleAfter).
func (l *leaver) unhealthyVoter() Verdict {
	if !l.isFailing(l.member) {
		return Verdict{Reason: HealthUnknown, Detail: l.member.ID.String()}
	}
	if at := l.next.NotServingSince.Add(l.cfg.StaleAfter); l.now.Before(at) {
		return Verdict{Reason: MemberUnhealthy, Detail: l.member.ID.String(), Recheck: at}
	}
	why := l.cannotRemove()
	switch l.countReports().own.state {
	case noReport, serving, knowsLeader, inconclusive:
		// A member that serves no clients can still vote, for example if only its certificate for clients
		// has expired. So do not remove the member while another node might be down. A node that holds
		// the lock to leave does not count, because it might wait for this removal.
		if why.Reason == "" {
			why = l.blockedByHolder(l.member, LockForLeave)
		}
	}
	if why.Reason != "" {
		return why
	}
	return Verdict{Reason: Leaving, Detail: l.member.ID.String(), Action: l.remove()}
}

// withdrawProposal withdraws this node's proposal of an initial cluster, and waits until no other
// node can start that cluster. If another node has already started it, the cluster might need this
// node's vote for a quorum. Then this node first joins the cluster, and leaves it after that.
func (l *leaver) withdrawProposal() (Verdict, bool) {
	r, g := l.record(), l.v.Group
	proposal := r.Proposal
	switch {
	case proposal == nil || r.Member != 0 || l.deadlinePassed || l.listIsFresh():
		return Verdict{}, false
	case !proposal.Withdrawn:
		return l.withdraw(r), true
	case isFresh(l.pass, SourceGroup, g, groupFresh) && g.Value.ClusterTag == proposal.ClusterID().String():
		return l.commit(r), true
	}
	name, active := l.activeProposer(proposal)
	return Verdict{Reason: AwaitAgreement, Detail: name}, active
}

// voteExpected reports whether this node has agreed to an initial cluster, but has never started
// etcd. The other members might need this node's vote for a quorum, so the node starts etcd first,
// and leaves after that.
func (l *leaver) voteExpected() bool {
	r, u, d, g := l.record(), l.v.Unit, l.v.Data, l.v.Group
	return r.Proposal != nil && r.Proposal.Committed && !r.EtcdStarted && d.Known() && d.Value.Empty && u.Known() && u.Value.Down() &&
		isFresh(l.pass, SourceGroup, g, groupFresh) && g.Value.ClusterTag == r.Proposal.ClusterID().String()
}

// trackServing records since when the member of a terminating node has not served. A member that
// crashes repeatedly serves for a moment after each start. These moments do not reset the time.
// Otherwise two leaving nodes could block each other. This node would wait for the lock, and the
// node that holds the lock would wait until this member is healthy.
func (p *pass) trackServing() {
	n := &p.next
	if _, terminating := p.instanceTerminating(); !terminating {
		n.QueuedSince, n.NotServingSince, n.ServingSince = time.Time{}, time.Time{}, time.Time{}
		return
	}
	p.mustQueue = !n.QueuedSince.IsZero()
	me, ok := p.ownMember()
	if ok && p.isHealthy(me, p.cfg.StaleAfter) {
		n.ServingSince = trackSince(n.ServingSince, p.now, true)
	} else if ok && p.isFailing(me) {
		served := time.Duration(0)
		if !n.ServingSince.IsZero() {
			served = p.now.Sub(n.ServingSince)
		}
		if n.NotServingSince.IsZero() || served >= p.cfg.StaleAfter {
			n.NotServingSince = p.now
		} else {
			n.NotServingSince = n.NotServingSince.Add(served)
		}
		n.ServingSince = time.Time{}
	}
}

// awaitReplacement returns a verdict while this node must wait for its replacement. It returns
// false when the node can leave.
func (l *leaver) awaitReplacement() (Verdict, bool) {
	until := l.notice.Since.Add(l.cfg.ReplacementWait)
	// Do not wait if this node has already marked the lock as in progress, because other nodes
	// possibly need the lock.
	if h, ok := l.ownLock(); !l.now.Before(until) || (ok && h.Phase == InProgress) || l.spotTakesQuorum() {
		return Verdict{}, false
	}
	g := l.v.Group
	ver := Verdict{Reason: AwaitReplacement, Recheck: until}
	if !isFresh(l.pass, SourceGroup, g, lifecycleStale) {
		ver.Detail = "the group cannot be read, so it is unknown whether a replacement will come"
		return ver, true
	}
	inService, joining := l.otherInstances()
	if g.Value.LaunchSuspended || g.Value.Desired <= inService {
		return Verdict{}, false
	}
	staying, want := l.votersThatStay()
	if staying >= want {
		return Verdict{}, false
	}
	if none := l.notice.Since.Add(l.cfg.NoReplacementAfter); !joining {
		if !l.now.Before(none) {
			return Verdict{}, false
		}
		ver.Recheck = firstOf(ver.Recheck, none)
	}
	ver.Detail = fmt.Sprintf("%d healthy voters remain after all terminating nodes have left; this node waits until there are %d", staying, want)
	return ver, true
}

// otherInstances counts the other instances in service that are not terminating. The result joining
// is true if another instance is still launching, or is in service without a voter.
func (l *leaver) otherInstances() (inService int, joining bool) {
	for _, i := range l.v.Group.Value.Instances {
		if i.ID == l.v.Self.Instance || l.terminatingInstance(i.ID) {
			continue
		}
		if i.State == StateInService {
			inService++
		}
		if i.State.Pending() || (i.State == StateInService && !l.hasVoter(i.ID)) {
			joining = true
		}
	}
	return inService, joining
}

// votersThatStay returns how many healthy voters remain after all terminating nodes have left. The
// result want is how many such voters are needed before this node leaves.
func (l *leaver) votersThatStay() (healthy, want int) {
	g := l.v.Group.Value
	_, healthy = l.countVoters(l.cfg.StaleAfter, func(m Member) bool {
		id := l.list.Instance(m)
		_, known := g.Find(id)
		return m.ID != l.member.ID && known && !l.terminatingInstance(id)
	})
	want = g.Desired
	if l.notice.Voters > 0 {
		want = min(want, l.notice.Voters)
	}
	return healthy, want
}

// hasVoter reports whether an instance has a voter in the member list.
func (p *pass) hasVoter(id InstanceID) bool {
	for _, m := range p.list.Members {
		if !m.Learner && p.list.Instance(m) == id {
			return true
		}
	}
	return false
}
