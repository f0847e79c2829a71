package policy

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// isCoordinator reports whether this agent does the cluster maintenance. Usually, this is the agent
// on the leader's node. The leader must be healthy, because a member whose disk hangs can still
// consider itself the leader. If the leader's agent has not responded for a minute
// (Config.CoordinatorTimeout), the agent of the healthy voter with the lowest id takes over.
func (p *pass) isCoordinator() bool {
	me, ok := p.list.Find(p.own)
	if !p.listed || !ok || me.Learner || !p.isHealthy(me, p.cfg.StaleAfter) {
		return false
	}
	leader := p.v.Health[me.ID].Value.Leader
	if leader == me.ID {
		return true
	}
	lm, ok := p.list.Find(leader)
	if id := p.list.Instance(lm); !ok || !p.agentUnresponsive(id) && !p.isAbandoned(id) {
		return false
	}
	for _, m := range p.list.Members { // sorted by id
		if m.ID != leader && p.isHealthy(m, p.cfg.StaleAfter) && (m.ID == me.ID || !p.agentUnresponsive(p.list.Instance(m))) {
			return m.ID == me.ID
		}
	}
	return false
}

// coordinatorElsewhere reports whether the leader's instance is not in this node's group, for
// example because it was detached. The coordinator usually runs on the leader's instance, and then
// cannot write the tag of this group. New nodes need this tag to find the cluster. So the agents in
// this group must write it.
func (p *pass) coordinatorElsewhere() bool {
	me, ok := p.list.Find(p.own)
	if !p.listed || !ok || !p.isHealthy(me, p.cfg.StaleAfter) {
		return false
	}
	leader, ok := p.list.Find(p.v.Health[me.ID].Value.Leader)
	own := p.v.Group.Value.ownGroup()
	_, leaderIn := own.Find(p.list.Instance(leader))
	_, selfIn := own.Find(p.v.Self.Instance)
	return ok && selfIn && !leaderIn
}

// agentUnresponsive reports whether an agent has not responded for a minute
// (Config.CoordinatorTimeout).
func (p *pass) agentUnresponsive(id InstanceID) bool {
	return p.unresponsiveFor(id, p.cfg.CoordinatorTimeout)
}

// unresponsiveFor reports whether an agent has not responded for at least the duration d.
func (p *pass) unresponsiveFor(id InstanceID, d time.Duration) bool {
	last := p.v.Peers[id].At
	if last.Before(p.v.Started) {
		last = p.v.Started
	}
	if timeout := last.Add(d); p.now.Before(timeout) {
		if f := p.v.Peers[id]; f.Known() {
			p.expires[SourcePeers] = firstOf(p.expires[SourcePeers], timeout)
		} else {
			p.recheck = firstOf(p.recheck, timeout)
		}
		return false
	}
	return true
}

// trackTerminated records every instance that EC2 has reported as terminated. A terminated instance
// never comes back, but EC2 lists it for at most about an hour. trackTerminated also records the
// instances whose volumes remain after a termination.
func (p *pass) trackTerminated() {
	for id, i := range p.v.Instances.Value {
		if i.State == InstanceTerminated {
			addInstance(&p.next.Terminated, id)
		}
	}
	for id, i := range p.v.Tagged.Value {
		if i.State == InstanceTerminated {
			addInstance(&p.next.Terminated, id)
		}
		if i.KeepsVolume {
			addInstance(&p.next.KeepsVolume, id)
		}
	}
}

// addInstance adds an instance to a set. It copies the set first, because the set is also part of
// the previous State, which must not change.
func addInstance(set *map[InstanceID]bool, id InstanceID) {
	if (*set)[id] {
		return
	}
	all := maps.Clone(*set)
	if all == nil {
		all = make(map[InstanceID]bool)
	}
	all[id] = true
	*set = all
}

// trackNotFound records when EC2 first reported an instance as not found. An hour later
// (Config.NotFoundAfter), the instance counts as terminated, see isTerminated.
//
// Some instances that EC2 does not find run in another region or account. trackNotFound recognizes
// such an instance if its agent or its etcd responded less than half an hour before that first
// report, or has responded since then. For such an instance, trackNotFound records the zero time, so
// that it never counts as terminated. Otherwise each region would start its own cluster when the
// network between the regions fails. EC2 can forget a terminated instance within that half hour. So
// for an instance that the group has listed, only responses after the first report count.
func (p *pass) trackNotFound() {
	for _, i := range p.v.Group.Value.Instances {
		addInstance(&p.next.InRegion, i.ID)
	}
	f := p.v.Instances
	if !f.Known() {
		return
	}
	next := make(map[InstanceID]time.Time)
	for id, i := range f.Value {
		if i.State != InstanceNotFound {
			continue
		}
		next[id] = f.At
		if since, ok := p.next.NotFoundSince[id]; ok {
			next[id] = since
		}
		margin := p.cfg.NotFoundAfter / 2
		if p.next.InRegion[id] {
			margin = 0
		}
		if p.lastResponse(id).After(next[id].Add(-margin)) {
			next[id] = time.Time{}
		}
	}
	if len(next) == 0 {
		next = nil
	}
	if !maps.Equal(next, p.next.NotFoundSince) {
		p.next.NotFoundSince = next
	}
}

// lastResponse returns when the agent or the etcd of another instance last responded.
func (p *pass) lastResponse(id InstanceID) time.Time {
	last := p.v.Peers[id].At
	for _, m := range p.list.Members {
		if h := p.v.Health[m.ID]; h.Value.Member == m.ID && p.list.Instance(m) == id {
			last = lastOf(last, h.At)
		}
	}
	return last
}

// trackLearners records when each learner last made progress.
func (p *pass) trackLearners() {
	if !p.listed {
		return
	}
	var next map[MemberID]Progress
	for _, m := range p.list.Members {
		if !m.Learner {
			continue
		}
		at := Progress{Since: p.now}
		if h := p.v.Health[m.ID]; h.Ever() {
			at.Index = h.Value.Applied
		}
		if was, ok := p.next.Learners[m.ID]; ok && was.Index == at.Index {
			at = was
		}
		if next == nil {
			next = make(map[MemberID]Progress)
		}
		next[m.ID] = at
	}
	if !maps.Equal(next, p.next.Learners) {
		p.next.Learners = next
	}
}

// isTerminated reports whether an instance counts as terminated. Either EC2 has reported the
// instance as terminated, or EC2 has reported it as not found for an hour (Config.NotFoundAfter)
// and the group does not list it. A recovery needs the stricter isLost.
func (p *pass) isTerminated(id InstanceID) bool {
	if id == "" || id == p.v.Self.Instance {
		return false
	}
	if p.next.Terminated[id] {
		return true
	}
	f := p.v.Instances
	if f.Value[id].State != InstanceNotFound || !isFresh(p, SourceInstances, f, lifecycleStale) || !isFresh(p, SourceGroup, p.v.Group, 2*time.Minute) {
		return false
	}
	if _, listed := p.v.Group.Value.Find(id); listed || !p.otherFound(id) {
		return false
	}
	since := p.next.NotFoundSince[id]
	if since.IsZero() {
		return false
	}
	if due := since.Add(p.cfg.NotFoundAfter); p.now.Before(due) {
		p.recheck = firstOf(p.recheck, due)
		return false
	}
	return true
}

// otherFound reports whether EC2 knows any instance except id. If EC2 knows no other instance, the
// request has possibly gone to the wrong account or region.
func (p *pass) otherFound(id InstanceID) bool {
	for other, o := range p.v.Instances.Value {
		if other != id && o.State != InstanceNotFound && o.State != InstanceUnknown {
			return true
		}
	}
	return false
}

// maintainCluster returns the next step of the cluster maintenance, if this agent is the
// coordinator.
func maintainCluster(p *pass) Verdict {
	steps := []clusterStep{removeDeadMembers, removeAbandoned, removeReplaced, removeStaleLocks, updateTag, handleLearner, reportMissingVoters, updateClientName, updateImage}
	switch {
	case p.coordinator:
	case p.coordinatorElsewhere():
		steps = []clusterStep{updateTag}
	case p.own != 0 && !p.listed:
		return Verdict{Reason: HealthUnknown, Detail: p.v.Members.Err}
	default:
		ver := Verdict{Reason: NotCoordinator}
		if leader, ok := p.list.Find(p.v.Health[p.own].Value.Leader); ok && p.agentDown(leader) {
			ver.Tasks = []Task{WatchGroup{Every: agentDownInterval}} // this node can become the coordinator at any time
		}
		return ver
	}
	ver := p.firstDue(steps)
	// Postpone the action until the member list and the health of this node's member have been read
	// again. An idle agent reads them less often than an action requires.
	me, _ := p.list.Find(p.own)
	if ver.Action != nil && !(p.listIsFresh() && p.isHealthy(me, p.cfg.FreshWithin)) {
		ver = Verdict{Reason: HealthUnknown, Detail: string(ver.Reason) + ": " + ver.Detail}
	}
	ver.Tasks = append(ver.Tasks, p.clusterTasks(ver.Action != nil || ver.Reason == HealthUnknown)...)
	return ver
}

// clusterStep is one part of the cluster maintenance. It returns false if this part has nothing to
// do.
type clusterStep func(*pass) (Verdict, bool)

// firstDue returns the verdict of the first step that has an action. It skips steps that wait. For
// example, a tag that cannot be read must not delay a promotion. If no step has an action, firstDue
// returns the first verdict that waits.
func (p *pass) firstDue(steps []clusterStep) Verdict {
	ver := Verdict{Reason: Idle}
	for _, step := range steps {
		v, ok := step(p)
		if !ok {
			continue
		}
		v.Recheck = firstOf(v.Recheck, ver.Recheck)
		if v.Action == nil && ver.Reason != Idle {
			ver.Recheck = v.Recheck
			continue
		}
		if ver = v; ver.Action != nil {
			break
		}
	}
	return ver
}

// clusterTasks returns the tasks of the cluster maintenance. If hasAction is true, the maintenance
// is about to run an action, so the agent polls faster.
func (p *pass) clusterTasks(hasAction bool) []Task {
	var tasks []Task
	every := time.Minute
	suspects := p.suspectInstances()
	if len(suspects) > 0 {
		every = 5 * time.Second
		tasks = append(tasks, WatchInstances{Every: every, IDs: strings.Join(suspects, ",")})
	}
	learning := slices.ContainsFunc(p.list.Members, func(m Member) bool { return m.Learner })
	if learning {
		tasks = append(tasks, WatchVersions{})
	}
	if _, missing := reportMissingVoters(p); missing {
		every = 5 * time.Second // operators need to know soon whether the group launches an instance
	}
	if slices.ContainsFunc(p.list.Members, p.agentDown) {
		every = min(every, agentDownInterval)
	}
	if learning || p.promotedLately() {
		tasks = append(tasks, WatchTagged{Every: 5 * time.Second})
	} else if slices.ContainsFunc(p.list.Members, p.listedWithoutTag) {
		tasks = append(tasks, WatchTagged{Every: 30 * time.Second})
	}
	if len(suspects) > 0 || learning || hasAction {
		tasks = append(tasks, PollFast{})
	}
	if tag := p.v.Group.Value.ClusterTag; tag != "" && tag != p.list.Cluster.String() {
		// The agents of the cluster in the tag know whether it has replaced this cluster, see
		// successorOn.
		tasks = append(tasks, p.watchOthers(30*time.Second)...)
	}
	return append(tasks, WatchGroup{Every: every})
}

// promotedLately reports whether this agent promoted a learner in the last minute.
func (p *pass) promotedLately() bool {
	return slices.ContainsFunc(p.list.Members, func(m Member) bool {
		last := p.v.Outcomes[Promote{Member: m.ID}.Key()]
		return last.Done() && p.now.Before(last.Succeeded.Add(time.Minute))
	})
}

// suspectInstances returns the instances that are possibly terminated, so that the agent reads
// their states from EC2. These are the instances of suspect members (see isSuspect), and of lock
// holders without a member. The list also has this node's own instance. If EC2 does not find this
// instance either, the request went to the wrong account or region.
func (p *pass) suspectInstances() []string {
	var ids []string
	for _, m := range p.list.Members {
		if id := p.list.Instance(m); id != "" && id != p.v.Self.Instance && p.isSuspect(m, id) {
			ids = append(ids, string(id))
		}
	}
	for _, h := range p.v.Lock.Value.Holders {
		if _, member := p.list.Find(h.Member); !member && !slices.Contains(ids, string(h.Instance)) && h.Instance != p.v.Self.Instance {
			ids = append(ids, string(h.Instance))
		}
	}
	if len(ids) == 0 {
		return nil
	}
	ids = append(ids, string(p.v.Self.Instance))
	slices.Sort(ids)
	return slices.Compact(ids)
}

// isSuspect reports whether the instance of a member is possibly terminated. Either the member does
// not serve, or the instance is neither in the group nor in the group's tag.
func (p *pass) isSuspect(m Member, id InstanceID) bool {
	unlisted := p.v.Group.Known() && !slices.Contains(p.v.Group.Value.Fleet(), id)
	serves := p.isHealthy(m, p.cfg.StaleAfter) || (m.Learner && isFresh(p, SourceHealth, p.v.Health[m.ID], p.cfg.StaleAfter))
	return unlisted || !serves
}

// removeDeadMembers removes a member whose instance is terminated. If no member can be removed now,
// the verdict names an unhealthy voter, or explains why a removal must wait.
func removeDeadMembers(p *pass) (Verdict, bool) {
	var waiting Verdict
	for _, m := range p.list.Members {
		id := p.list.Instance(m)
		if !p.isTerminated(id) {
			if !m.Learner && m.ID != p.own && !p.isHealthy(m, p.cfg.StaleAfter) {
				waiting = Verdict{Reason: MemberUnhealthy, Detail: fmt.Sprintf("%s (%s)", m.ID, id)}
				if id == "" { // no agent has linked the member to an instance
					waiting.Detail = fmt.Sprintf("%s (%s): the instance of this member is unknown; if its machine no longer exists, run %s", m.ID, m.Name, removeMemberCommand(m.ID))
				}
			}
			continue
		}
		remove := p.remove(m, id, "instance terminated")
		switch {
		case p.isHealthy(m, p.cfg.StaleAfter):
			waiting = Verdict{Reason: TerminatedMemberResponds, Detail: fmt.Sprintf("%s (%s)", m.ID, id)}
		case !p.mayRemove(m.ID):
			waiting = Verdict{Reason: WouldLoseQuorum, Detail: fmt.Sprintf("%s (%s)", m.ID, id)}
		default:
			return Verdict{Reason: RemovingDeadMember, Detail: fmt.Sprintf("%s (%s)", m.ID, id), Action: remove}, true
		}
	}
	return waiting, waiting.Reason != ""
}

// removeStaleLocks releases a slot of the lock if its holder is terminated or has left the cluster.
// Any other slot can be released only by its holder or by an operator.
func removeStaleLocks(p *pass) (Verdict, bool) {
	for _, h := range p.v.Lock.Value.Holders {
		_, member := p.list.Find(h.Member)
		// Release the slot of a terminated instance. But if that node was leaving, keep its slot until
		// its member is removed. Until then, the other nodes must not leave.
		if !(member && h.Reason == LockForLeave) && p.isTerminated(h.Instance) && p.lockIsFresh() {
			return Verdict{Reason: RemovingStaleLock, Detail: fmt.Sprintf("%s (%s, %s): instance terminated", h.Instance, h.Reason, h.Phase),
				Action: h.release()}, true
		}
		if left := !member && h.Reason == LockForLeave && h.Cluster == p.list.Cluster; !left && !p.leftBehind(h) {
			continue
		}
		if !p.lockIsFresh() || p.v.Lock.At.After(p.v.Members.At) {
			// Wait for a member list that was read after the lock. An older list can lack a new member,
			// whose slot would then look stale.
			return Verdict{}, false
		}
		if h.Instance == p.v.Self.Instance {
			continue // ConcernLeave releases this node's own slot
		}
		if f := p.v.Peers[h.Instance]; f.Value.Terminating && isFresh(p, SourcePeers, f, p.cfg.StaleAfter) {
			continue // the holder is still leaving
		}
		return Verdict{Reason: RemovingStaleLock, Detail: string(h.Instance),
			Action: h.release()}, true
	}
	return Verdict{}, false
}

// leftBehind reports whether a holder of the lock belongs to a cluster that this cluster has
// replaced, and has not joined this cluster. That happens if an operator has abandoned its instance.
func (p *pass) leftBehind(h Holder) bool {
	return slices.Contains(p.list.Replaced, h.Cluster) && h.Instance != p.v.Self.Instance && !p.list.HasInstance(h.Instance) &&
		!isFresh(p, SourcePeers, p.v.Peers[h.Instance], p.cfg.StaleAfter)
}

// updateTag writes the tag quorumd:cluster-id of this node's group if it is missing or outdated.
func updateTag(p *pass) (Verdict, bool) {
	if ver, ok := p.correctTag(); ok {
		return ver, true
	}
	g, write := p.v.Group, WriteTag{p.list.Cluster, joinIDs(p.instancesForTag())}
	switch {
	case !isFresh(p, SourceGroup, g, 2*time.Minute):
		return Verdict{Reason: GroupUnavailable, Detail: g.Err}, g.Err != ""
	case g.Value.ClusterTag != "" && g.Value.ClusterTag != p.list.Cluster.String():
		return Verdict{Reason: TagConflict, Detail: fmt.Sprintf("the tag quorumd:cluster-id names cluster %s, but this is cluster %s", g.Value.ClusterTag, p.list.Cluster)}, true
	case g.Value.ownGroup().ClusterTag != "" && g.Value.ownGroup().TagValue() != write.Value() && slices.ContainsFunc(p.list.Members, p.tagUnread):
		return awaitTags(), true
	case g.Value.ownGroup().TagValue() != write.Value():
		// Each group needs its own tag, because the tag of another group is deleted with that group.
		if ver, wait := p.notShownYet(WritingTag, write); wait {
			return ver, true
		}
		return p.writeAWS(WritingTag, write.Value(), write), true
	}
	return Verdict{}, false
}

// writeAWS returns the verdict of a step that changes something in AWS. After a failure, the
// verdict has no action until the next attempt is due. So a missing permission does not delay the
// other steps of the cluster maintenance.
func (p *pass) writeAWS(why Reason, detail string, a Action) Verdict {
	if at := p.retryAt(a); p.now.Before(at) {
		return Verdict{Reason: BackOff, Detail: string(why) + ": " + detail, Recheck: at}
	}
	return Verdict{Reason: why, Detail: detail, Action: a}
}

// handleLearner promotes or removes the learner, if there is one.
func handleLearner(p *pass) (Verdict, bool) {
	for _, m := range p.list.Members {
		if m.Learner {
			return promoteOrRemove(p, m), true
		}
	}
	return Verdict{}, false
}

// reportMissingVoters returns a verdict if there are fewer voters than the desired capacity. The
// verdict has no action, because the group launches new nodes, and these join by themselves.
func reportMissingVoters(p *pass) (Verdict, bool) {
	voters, g := len(p.list.Voters()), p.v.Group
	return Verdict{Reason: VotersMissing, Detail: fmt.Sprintf("%d voters, desired capacity %d", voters, g.Value.Desired)},
		g.Known() && voters < g.Value.Desired
}

// lateLimit is how long an action that timed out can still take effect.
const lateLimit = time.Minute

// lateUntil returns the time until which a failed removal of a member can still take effect. If a
// learner were promoted before that time, the late removal would remove a voter.
func (p *pass) lateUntil(id MemberID) time.Time {
	if r := p.v.Outcomes[RemoveMember{Member: id}.Key()]; r.Failures > 0 {
		return r.Ended.Add(lateLimit)
	}
	return time.Time{}
}

// promoteOrRemove promotes the learner m when it has caught up, and removes it if it makes no
// progress.
func promoteOrRemove(p *pass, m Member) Verdict {
	id := p.list.Instance(m)
	name := fmt.Sprintf("%s (%s)", m.ID, id)
	ver := Verdict{Reason: CatchingUp, Detail: name}
	stuck := p.next.Learners[m.ID].Since.Add(p.cfg.LearnerTimeout)
	lead := p.leaderHealth()
	switch {
	case p.terminatingInstance(id):
		ver.Reason = MemberTerminating
		if p.agentUnresponsive(id) {
			// The learner's own agent should remove it, but does not respond. Until the learner is removed,
			// no other node can join.
			ver.Action = p.remove(m, id, "learner of a terminating instance")
			return ver
		}
	case p.now.Before(p.lateUntil(m.ID)):
		ver.Recheck = p.lateUntil(m.ID)
		return ver
	case p.caughtUp(m, lead.Value):
		return p.promote(m, name)
	}
	if !p.now.Before(stuck) {
		return Verdict{Reason: LearnerStuck, Detail: name,
			Action: p.remove(m, id, "no raft progress")}
	}
	ver.Recheck = stuck
	return ver
}

// leaderHealth returns the last known health of the leader. If that is too old, it returns the
// health of this node's own member.
func (p *pass) leaderHealth() Fact[Health] {
	own := p.v.Health[p.own]
	if leader := p.v.Health[own.Value.Leader]; isFresh(p, SourceHealth, leader, p.cfg.FreshWithin) {
		return leader
	}
	return own
}

// caughtUp reports whether a learner has nearly all entries that the leader has committed.
func (p *pass) caughtUp(m Member, lead Health) bool {
	h := p.v.Health[m.ID]
	return m.Name != "" && isFresh(p, SourceHealth, h, p.cfg.FreshWithin) && h.Value.Member == m.ID && h.Value.Cluster == p.list.Cluster &&
		h.Value.Learner && h.Value.Applied+p.cfg.PromoteGap >= lead.Committed
}

// promote returns the verdict that promotes a learner. The voters must be healthy, and the etcd
// versions of the leader and the learner must allow the promotion. If the learner's instance lacks
// the tag quorumd:member, updateTag lists the instance in the group's tag instead.
func (p *pass) promote(m Member, name string) Verdict {
	total, healthy := p.countVoters(p.cfg.FreshWithin, nil)
	if !AdditionKeepsQuorum(total, healthy) {
		return Verdict{Reason: VotersUnhealthy, Detail: name}
	}
	if r, detail := p.versionForbids(p.v.Health[m.ID].Value.Version); r != "" {
		return Verdict{Reason: r, Detail: name + ": " + detail}
	}
	if p.tagUnread(m) {
		return awaitTags()
	}
	return Verdict{Reason: PromotingLearner, Detail: name, Action: Promote{Member: m.ID}}
}
