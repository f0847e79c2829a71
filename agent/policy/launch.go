package policy

import "time"

// launchHeartbeat returns the task that keeps the launch hook open until this node completes it.
// While the initial cluster waits for the right number of instances, or while all members are
// missing, a surplus instance gets no heartbeats. Its hook then expires, and AWS terminates the
// instance.
func (p *pass) launchHeartbeat(why Reason) []Task {
	s, ok := p.state()
	hook, hooked := p.hook(TransitionLaunching)
	if !ok || !hooked || (why == AwaitCapacity || why == ClusterMissing) && p.isSurplus() {
		return nil
	}
	if s != StatePendingWait && s != StatePending || p.launchHookCompleted(hook) {
		return nil
	}
	// Without a quorum, this node can never complete its launch. If the group was scaled to zero, the
	// heartbeats would only keep the instance for days.
	if since := p.next.ZeroSince; !since.IsZero() && !p.listed {
		end := since.Add(p.cfg.ZeroWait)
		if !p.now.Before(end) {
			return nil
		}
		p.recheck = firstOf(p.recheck, end)
	}
	return []Task{Heartbeat{Hook: hook.Name, Every: HeartbeatInterval(hook)}}
}

// launchComplete reports whether the launch of this instance is over. The group then no longer
// shows the instance as pending, and the node need not do anything else to join the cluster. The
// parameter ver is the verdict of the concern join.
func (p *pass) launchComplete(ver Verdict) bool {
	switch ver.Reason {
	case Healthy, MemberUnhealthy, StartingEtcd, NotInService:
		s, ok := p.state()
		_, starts := ver.Action.(StartEtcd)
		return ok && !s.Pending() && !starts
	}
	return false
}

// isSurplus reports whether the group has more instances than desired, and can do without this one.
// For example, if three instances are desired, the fourth one in the group's list is surplus.
// Instances that terminate or are on standby do not count, because the group launches others in
// their place.
func (p *pass) isSurplus() bool {
	if !isFresh(p, SourceGroup, p.v.Group, groupFresh) {
		return false
	}
	g, before := p.v.Group.Value.ownGroup(), 0
	for _, i := range g.Instances {
		if i.ID == p.v.Self.Instance {
			return before >= g.Desired
		}
		if i.State.Pending() || i.State == StateInService {
			before++
		}
	}
	return false
}

// trackJoin records since when this node has tried to join. This time begins only when the node's
// etcd version fits the cluster. trackJoin also records since when etcd has failed to run as a
// learner.
func (p *pass) trackJoin() {
	n := &p.next
	if p.cannotJoin() {
		return
	}
	me, listed := p.ownMember()
	listed = listed && p.listed
	if listed && me.Learner {
		p.trackFailing(me)
	}
	switch {
	case !p.v.Data.Value.Empty:
		if listed && p.isHealthy(me, p.cfg.StaleAfter) { // the member is a voter now
			n.LaunchingSince, n.LaunchAbandoned = time.Time{}, false
			n.FailingSince, n.FailedVersion = time.Time{}, FailedVersion{}
		}
	case p.shouldBeInService():
		waits := false
		if p.listed && !listed {
			_, waits = p.awaitVersion()
		}
		n.LaunchingSince, n.LaunchAbandoned = trackSince(n.LaunchingSince, p.now, !waits), n.LaunchAbandoned && !waits
	}
}

// trackFailing records since when etcd has failed to run as this node's learner. If the learner
// makes progress, the time starts again.
func (p *pass) trackFailing(me Member) {
	n := &p.next
	if n.Learners[me.ID].Since.After(n.FailingSince) {
		n.FailingSince = time.Time{}
	}
	n.FailingSince = trackSince(n.FailingSince, p.now, p.v.Unit.Value.Failing() || !n.FailingSince.IsZero())
}

// cannotJoin reports whether this node cannot join for now. That is the case if
//   - the node is a worker,
//   - its group uses weighted capacity,
//   - the disk has no record of this instance yet, or
//   - it is unknown whether the node already has a member.
func (p *pass) cannotJoin() bool {
	return p.cfg.Role == RoleWorker || p.v.Group.Known() && p.v.Group.Value.Weighted != "" ||
		p.v.Record.Instance != p.v.Self.Instance || p.whyUnclear().Reason != ""
}

// completeLaunch returns the next step of a node whose member is a healthy voter. The node first
// completes its launch hook. After that, it checks that the other agents can see on which instance
// the member runs.
func (p *pass) completeLaunch(m Member) Verdict {
	hook, hooked := p.hook(TransitionLaunching)
	if s, ok := p.state(); ok && hooked && s == StatePendingWait && p.v.Group.Known() &&
		!p.launchHookCompleted(hook) && p.isHealthy(m, p.cfg.FreshWithin) {
		return Verdict{Reason: Joining, Detail: hook.Name, Action: CompleteHook{Hook: hook.Name, Result: Continue}}
	}
	ver := Verdict{Reason: Healthy, Detail: m.ID.String()}
	if p.list.Instance(m) != p.v.Self.Instance {
		// quorumd did not add this member, so the member's name is not the instance id. Save in etcd
		// which instance the member belongs to. Without this link, the other agents could not see that
		// the member is dead after this instance is terminated.
		ver.Action = LinkInstance{Member: m.ID, Instance: p.v.Self.Instance}
	} else if tag, missing := p.tagFirst(p.list.Cluster); missing {
		// Write the tag quorumd:member. It is missing if quorumd did not add this member, or if the tag
		// was removed.
		ver.Action, ver.Recheck = tag.Action, tag.Recheck
	}
	return ver
}

// launchHookCompleted reports whether this agent has completed the launch hook that is open now. An
// instance that leaves a warm pool waits for the hook a second time, so the agent must complete the
// hook again.
func (p *pass) launchHookCompleted(h Hook) bool {
	r := p.v.Outcomes[CompleteKey(h.Name)]
	return r.Done() && r.Succeeded.After(p.next.ReturnedSince)
}

// waitOrAbandon abandons the launch if this node has failed to join for Config.LaunchTimeout, so
// that the group replaces the instance. Otherwise it returns the verdict ver. If the fault is in
// the cluster, a new instance could not join either, so the node does not abandon its launch. The
// parameter learner is this node's learner, or zero if there is none. The node removes this learner
// before it abandons the launch.
func (p *pass) waitOrAbandon(ver Verdict, learner Member) Verdict {
	hook, hooked := p.hook(TransitionLaunching)
	s, _ := p.state()
	if !hooked || s != StatePendingWait || p.next.LaunchingSince.IsZero() || !(p.next.LaunchAbandoned || p.atFault(learner)) {
		return ver
	}
	if at := p.next.LaunchingSince.Add(p.cfg.LaunchTimeout); p.now.Before(at) {
		ver.Recheck = firstOf(ver.Recheck, at)
		return ver
	}
	total, healthy := p.countVoters(p.cfg.FreshWithin, nil)
	if !p.listIsFresh() || healthy < total {
		return ver
	}
	p.next.LaunchAbandoned = true
	if learner.ID != 0 {
		return Verdict{Reason: AbandoningLaunch, Detail: learner.ID.String(),
			Action: p.remove(learner, p.v.Self.Instance, "launch abandoned")}
	}
	if p.launchHookCompleted(hook) {
		return Verdict{Reason: AbandoningLaunch, Detail: hook.Name}
	}
	return Verdict{Reason: AbandoningLaunch, Detail: hook.Name, Action: CompleteHook{Hook: hook.Name, Result: Abandon}}
}

// atFault reports whether this node has one of these faults: etcd fails or was the wrong one, its
// image cannot be downloaded, the disk is full or not mounted, or the node could not add its learner.
func (p *pass) atFault(learner Member) bool {
	u := p.v.Unit
	failing := u.Known() && (u.Value.Failing() || u.Value.Download.Failing && learner.ID == 0)
	return failing || p.wrongStart() != nil || p.v.Data.Value.LowSpace != "" || p.notMounted() != "" || p.v.Outcomes[StartEtcd{}.Key()].Failures > 0 ||
		(learner.ID == 0 && p.v.Outcomes[AddLearner{}.Key()].Failures > 0)
}
