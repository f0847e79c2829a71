package policy

import (
	"cmp"
	"slices"
	"strings"
)

// lastVoters returns the last known voters, even on a terminating node, where knownVoters can
// return none. The list can lack newer voters. mayHaveData finds those by their tags.
func (p *pass) lastVoters() []Voter {
	if all := p.knownVoters(); len(all) > 0 {
		return all
	}
	return p.record().Voters
}

// knowsVoterOn reports whether one of the last known voters runs on the instance.
func (p *pass) knowsVoterOn(id InstanceID) bool {
	return slices.ContainsFunc(p.lastVoters(), func(v Voter) bool { return v.Instance == id })
}

// survivor is another instance that possibly has the data of this node's cluster.
type survivor struct {
	id InstanceID // empty if the member's instance is unknown
	// hasVoter reports whether the instance possibly runs a voter of the cluster.
	hasVoter bool
	// isUnknown reports whether EC2 does not know the instance, but the group's tag lists it.
	isUnknown bool
	// recovery is the instance's published part in the recovery of the same cluster, or nil if there
	// is none.
	recovery *Recovery
}

// survivors returns the other instances that possibly have the data of this node's cluster, sorted
// by id. It ignores an instance if EC2 has terminated it, or if its agent's report proves that it
// has neither data nor a vote.
func (p *pass) survivors() []survivor {
	r := p.record().Recovery
	var all []survivor
	for _, id := range p.mayHaveData(r) {
		// EC2 shows a terminated instance only for about an hour. After a restart, the agent still knows
		// the termination from the saved recovery.
		known := r.Open() && slices.Contains(r.Terminated, id)
		if id == p.v.Self.Instance || known || p.isLost(id) {
			continue
		}
		s, f := survivor{id: id, hasVoter: !p.isNewInstance(id), isUnknown: p.isTerminated(id)}, p.v.Peers[id]
		if isFresh(p, SourcePeers, f, p.cfg.StaleAfter) {
			if p.withoutVote(f.Value) {
				continue
			}
			// A survivor that knows a leader again takes no part, even if its agent has not saved that yet.
			if r := f.Value.Recovery; r.Open() && r.Lost == p.v.Record.Cluster && (r.Agreed || f.Value.Etcd.Leader != LeaderSeenSome) {
				s.recovery = r
			}
			// An instance that has agreed to the recovery stops its etcd, and a returned volume never starts.
			s.hasVoter = p.mayVote(f.Value) && !s.recovery.underWay() && (!f.Value.offersData() || p.knowsVoterOn(id))
		}
		all = append(all, s)
	}
	return all
}

// isLost reports whether a recovery can continue without an instance, because it is terminated, or
// because an operator has abandoned it.
func (p *pass) isLost(id InstanceID) bool {
	return p.isCertainlyTerminated(id) || p.isAbandonedByOperator(id)
}

// isCertainlyTerminated reports whether an instance is terminated. Unlike isTerminated, it returns
// false if EC2 does not find the instance, but the group's tag lists it. Such an instance possibly
// runs in another region or account. The agents list it in the group's tag, because they cannot
// read its own tag quorumd:member there.
func (p *pass) isCertainlyTerminated(id InstanceID) bool {
	return p.isTerminated(id) && (p.next.Terminated[id] || !slices.Contains(p.v.Group.Value.Detached, id))
}

// mayVote reports whether the member of another survivor possibly votes. If the member is missing
// from the last known voters, it was either removed, or added since this node read the list. The
// agents usually remove a voter that still has its data only if its instance is terminating. So
// such a member does not count as a voter if its instance is terminating, and it knows no leader.
// In any other case it counts, which can only delay a recovery.
func (p *pass) mayVote(o Peer) bool {
	removed := !p.knowsVoterOn(o.Instance) && o.Etcd.Leader == LeaderSeenNone && p.terminatingInstance(o.Instance)
	return !o.Etcd.Learner && !removed
}

// mayHaveData returns the instances that possibly have data of this node's cluster:
//   - the instances whose tag quorumd:member names this cluster,
//   - the instances that the group's tag lists,
//   - the instances of the last known voters,
//   - the instances in service in the group, because an operator has possibly added a member there
//     without the tag, and
//   - the other instances of the group on which a volume has possibly returned.
//
// After all survivors have agreed to the recovery, no other instance can get the data. Then
// mayHaveData returns only the survivors.
func (p *pass) mayHaveData(r *Recovery) []InstanceID {
	if r.underWay() {
		return r.Survivors
	}
	ids := slices.Clone(p.v.Group.Value.Detached)
	for id, i := range p.v.Tagged.Value {
		if i.Cluster == p.v.Record.Cluster {
			ids = append(ids, id)
		}
	}
	for _, v := range p.lastVoters() {
		if v.Member != p.own {
			ids = append(ids, v.Instance)
		}
	}
	for _, i := range p.v.Group.Value.Instances {
		if i.State == StateInService || p.mayHaveVolume(i) {
			ids = append(ids, i.ID)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// mayHaveVolume reports whether an instance of the group possibly has a returned volume with data of
// this node's cluster. If volumes outlive their instances, that is possible until the instance's
// agent responds. When another survivor has agreed to the recovery, its list decides, so that all
// survivors compare the same logs.
func (p *pass) mayHaveVolume(i GroupInstance) bool {
	for _, r := range p.othersRecoveries() {
		if r.underWay() && !slices.Contains(r.Survivors, i.ID) && !p.v.Peers[i.ID].Value.Recovery.underWay() {
			return false
		}
	}
	f, offers := p.v.Peers[i.ID], p.record().offersData()
	o := f.Value
	// A node with a returned volume knows no member list, so it counts the nodes with members, too.
	hasVolume := o.HasData && (o.Member == 0 || offers) && (o.DataCluster == 0 || o.DataCluster == p.v.Record.Cluster)
	return hasVolume || o.offersData() || !isFresh(p, SourcePeers, f, p.cfg.StaleAfter) && (offers || p.volumesRemain())
}

// isNewInstance reports whether an instance of the group is not in service, and is not known to have
// had a voter.
func (p *pass) isNewInstance(id InstanceID) bool {
	g := p.v.Group.Value
	i, inGroup := g.Find(id)
	return inGroup && i.State != StateInService && p.v.Tagged.Value[id].Cluster == 0 && !p.knowsVoterOn(id) && !slices.Contains(g.Detached, id)
}

// withoutVote reports whether another node certainly has no data of the lost cluster, and no vote
// in it. Missing data alone does not prove that, because a member of the initial cluster already
// has a vote before it first starts.
func (p *pass) withoutVote(o Peer) bool {
	m, listed := p.list.Find(o.Member)
	ran := listed && len(m.ClientURLs) > 0 || o.Recovery.Open()
	return !o.HasData && (o.Member == 0 || o.Proposal == nil || ran)
}

// ownVotes reports whether this node's member is a voter, as far as is known.
func (p *pass) ownVotes() bool {
	w := p.ownReport()
	return w.Active && w.Leader != LeaderSeenUnknown && !w.Learner || p.isIn(p.lastVoters()) || p.isIn(p.record().Voters)
}

// onlyLearner reports whether this node is the only survivor, and its member is a learner. A
// learner can lack almost all data, so its data must not be used. If there are two survivors, at
// least one is a voter, because quorumd adds only one learner at a time.
func (p *pass) onlyLearner(others []survivor) bool { return len(others) == 0 && !p.ownVotes() }

// terminatedVoters returns the instances of the last known voters that EC2 has terminated.
func (p *pass) terminatedVoters() []InstanceID {
	var ids []InstanceID
	for _, v := range p.lastVoters() {
		if p.isCertainlyTerminated(v.Instance) {
			ids = append(ids, v.Instance)
		}
	}
	return ids
}

// missingSurvivors returns the instances that do not take part in the recovery yet.
func missingSurvivors(others []survivor) string {
	return survivorNames(others, func(s survivor) bool { return s.recovery == nil })
}

// notInEC2 follows the id of an instance that the group's tag lists, but EC2 does not know.
const notInEC2 = " (EC2 does not know it; if it no longer exists, remove its id from the value of the group's tag quorumd:cluster-id, and keep the rest)"

// survivorNames returns the instances of the survivors for which keep returns true, joined by
// commas. An operator cannot terminate an instance that EC2 does not know, so the result says what
// to do instead.
func survivorNames(all []survivor, keep func(survivor) bool) string {
	var names []string
	for _, s := range all {
		if !keep(s) {
			continue
		}
		name := cmp.Or(string(s.id), "a member on an unknown instance")
		if s.isUnknown {
			name += notInEC2
		}
		names = append(names, name)
	}
	return strings.Join(names, ", ")
}

// unterminatedText returns text that names the instances that might still have a voter. This node
// recovers the cluster only after these instances are terminated.
func (p *pass) unterminatedText() string {
	if !p.canRecover() || !p.knowsNoLeader() {
		return ""
	}
	names := survivorNames(p.survivors(), func(s survivor) bool { return s.hasVoter })
	if names == "" {
		return ""
	}
	return "; not terminated: " + names
}

// awaitedText returns text that names the survivors that wait for this node, although its
// configuration forbids recoveries. It returns "" if there are none.
func (p *pass) awaitedText() string {
	if !p.knowsNoLeader() {
		return ""
	}
	names := survivorNames(p.survivors(), func(s survivor) bool { return s.recovery != nil })
	if names == "" {
		return ""
	}
	return "the recovery waits for this node, because recover.survivors is off here, but not on " + names
}
