package policy

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Recovery is a node's part in the recovery of a cluster that has permanently lost its quorum. The
// instances that still have data of the lost cluster are its survivors. A new cluster with the data
// of one survivor replaces the lost one. Each survivor saves and publishes its own Recovery.
type Recovery struct {
	// Lost is the cluster that lost its quorum. Terminated are the instances of its voters that EC2
	// has terminated.
	Lost       ClusterID
	Terminated []InstanceID
	// Abandoned are the instances that an operator has abandoned (quorumd recover --abandon). The
	// recovery treats them as terminated, as long as their agents do not respond.
	Abandoned []InstanceID
	// Agreed reports whether this node has seen that all survivors take part in the recovery. After
	// that, the node starts etcd as a member of the lost cluster only if that cluster's quorum
	// returns. Survivors are the other instances that take part in the recovery.
	Agreed    bool
	Survivors []InstanceID
	// End is the last position in the log of this node's etcd, or zero if it has not been read yet. If
	// the node continues with a newer backup, End has the index of that backup.
	End LogEnd
	// Committed is the highest index of an entry that a member of the lost cluster had reported as
	// committed, as far as this node knows. If it is higher than the index in End, entries are
	// missing.
	Committed uint64
	// LeftTo is the other instance whose data this node has chosen for the new cluster, or empty if
	// there is none. The node changes its choice only after that instance is terminated. So the
	// survivors can never agree on two instances.
	LeftTo InstanceID
	// Allowed reports whether an operator has allowed the recovery (quorumd recover --yes). Survivors
	// that wait for an operator then take part, too. Allowed is set only until Agreed is set.
	Allowed bool
	// Snapshot is the backup that this node restores, because no instance has data any more, or
	// because the backup is newer than the data of all survivors. If it is zero, the node continues
	// with its own data.
	Snapshot StoredSnapshot
	// Done is when this node saw that etcd runs with the new data. It is zero if etcd has not started
	// yet.
	Done time.Time
}

// Open reports whether the recovery has begun and is not complete.
func (r *Recovery) Open() bool { return r != nil && r.Done.IsZero() }

// Missing returns how many log entries of the lost cluster are missing at least, as far as this
// node knows. If all members were lost, it returns 0, because the number is unknown.
func (r *Recovery) Missing() uint64 { return max(r.Committed, r.End.Index) - r.End.Index }

// withoutText names the instances that the recovery continues without, in parentheses.
func (r *Recovery) withoutText() string {
	var parts []string
	if len(r.Terminated) > 0 {
		parts = append(parts, "terminated: "+joinIDs(r.Terminated))
	}
	if len(r.Abandoned) > 0 {
		parts = append(parts, "abandoned: "+joinIDs(r.Abandoned))
	}
	if parts == nil {
		return ""
	}
	return " (" + strings.Join(parts, "; ") + ")"
}

// withoutSurvivor reports whether this node restores a backup because no instance has data any more.
func (r *Recovery) withoutSurvivor() bool { return r.Snapshot.Name != "" && r.End == (LogEnd{}) }

// underWay reports whether this node's etcd is stopped for the recovery, or is about to be.
func (r *Recovery) underWay() bool { return r.Open() && r.Agreed }

// successor returns the proposal for a new cluster, in which this node is the only member. The new
// cluster always gets the same ids, so the node can repeat a step after a crash.
func (p *pass) successor(r *Recovery) *Proposal {
	from := "successor of " + r.Lost.String()
	if r.Snapshot.Name != "" {
		from += " from " + r.Snapshot.Name + " " + r.Snapshot.SHA256
	}
	self := p.v.Self
	return &Proposal{GroupARN: from, Members: []ProposedMember{{self.Instance, p.record().PeerURL(self)}}}
}

// knowsNoLeader reports whether this node's member runs and knows no leader. It also returns true
// for a learner, which does not vote, but possibly has the newest data. If etcd does not show
// whether it knows a leader, the result is true only after an operator has allowed the recovery.
func (p *pass) knowsNoLeader() bool {
	w, at := p.ownReport(), p.v.LocalEtcd.At
	if p.hidesLeader() {
		allowed := func(r *Recovery) bool { return r.Open() && r.Allowed }
		return allowed(p.record().Recovery) || slices.ContainsFunc(p.othersRecoveries(), allowed) ||
			slices.ContainsFunc(p.v.Requests, func(r Request) bool { return r.Kind == AllowRecovery })
	}
	if p.own == 0 || p.readRecently() || w.Leader != LeaderSeenNone {
		return false
	}
	state := p.classify(SourceLocalEtcd, at, w)
	return state == leaderless || state == starting && w.Active && w.Learner
}

// hidesLeader reports whether this node's etcd runs, but does not show whether it knows a leader.
// Either etcd hangs, or it has no metrics port and has restarted without a quorum.
func (p *pass) hidesLeader() bool {
	w := p.ownReport()
	if p.own == 0 || w.Leader != LeaderSeenUnknown || p.readRecently() {
		return false
	}
	state := p.classify(SourceLocalEtcd, p.v.LocalEtcd.At, w)
	return state == unresponsive || state == inconclusive
}

// canRecover reports whether this node can take part in a recovery. A node that already takes part
// continues even if an operator has disabled recoveries since then, because the other nodes might
// wait for it.
func (p *pass) canRecover() bool { return p.cfg.Recover || p.record().Recovery.Open() }

// trackLoss records since when too few voters have been left for a quorum, and since when all
// survivors have taken part in the recovery.
func (p *pass) trackLoss() {
	lost := p.canRecover() && p.knowsNoLeader() && (p.quorumLost() || p.newerRecovery())
	p.next.LostSince = trackSince(p.next.LostSince, p.now, lost)
	var others []survivor
	if lost && p.record().Recovery.Open() {
		others = p.survivors()
	}
	p.next.SurvivorsSince = trackSince(p.next.SurvivorsSince, p.now, len(others) > 0 && missingSurvivors(others) == "")
}

// quorumLost reports whether too few of the last known voters are left for a quorum. This node's
// member counts even if the last known voters lack it. That happens if the cluster lost its quorum
// just after this member was promoted.
func (p *pass) quorumLost() bool {
	voters := p.lastVoters()
	n := len(voters)
	if p.ownVotes() && !p.isIn(voters) {
		n++
	}
	return p.tooFewOf(n)
}

// isIn reports whether this node's member is one of these voters.
func (p *pass) isIn(voters []Voter) bool {
	return slices.ContainsFunc(voters, func(v Voter) bool { return v.Member == p.own })
}

// tooFewOf reports whether too few voters are left for a quorum of the given number of voters, even
// if every instance that might still have a voter returns. If only a learner is left, the result is
// false, because its data must not be used.
func (p *pass) tooFewOf(voters int) bool {
	left, others := 0, p.survivors()
	if p.ownVotes() {
		left++
	}
	for _, s := range others {
		if s.hasVoter {
			left++
		}
	}
	return left < Quorum(voters) && !p.onlyLearner(others)
}

// newerRecovery reports whether another survivor recovers the cluster, and probably has a newer
// member list than this node. Then this node must take part, although its own list still has enough
// voters for a quorum. The list can be old for one of these reasons:
//   - This node's member was removed while it was disconnected. Then the other survivor has newer
//     data.
//   - A learner was promoted shortly before its instance was terminated. Then the terminated
//     instance has the tag quorumd:member, but is not in this node's list. The other survivor's data
//     is almost as new as this node's data. If it is much older, the terminated instance probably had
//     a member that was removed long ago.
//
// When the other survivor has stopped its etcd, it no longer reports how new its data is. This node
// then only continues a recovery in which it already takes part. Otherwise it could follow an old
// recovery of an instance that was off when the quorum returned.
func (p *pass) newerRecovery() bool {
	possible := len(p.lastVoters())
	for id, i := range p.v.Tagged.Value {
		if i.State == InstanceTerminated && i.Cluster == p.v.Record.Cluster && !p.knowsVoterOn(id) {
			possible++
		}
	}
	return slices.ContainsFunc(p.survivors(), func(s survivor) bool {
		if p.v.Peers[s.id].Value.offersData() {
			return false // that node has no member, so it has no member list either
		}
		if s.recovery.underWay() {
			return p.record().Recovery.Open()
		}
		applied, own := p.v.Peers[s.id].Value.Etcd.Applied, p.v.LocalEtcd.Value.Applied
		return s.recovery != nil && (applied > own || applied+p.cfg.PromoteGap >= own && p.tooFewOf(possible))
	})
}

// watchLoss returns the tasks that read the survivors' tags and states from AWS while this node
// sees no leader. These reads show whether the quorum is permanently lost.
func (p *pass) watchLoss() []Task {
	if !p.canRecover() || !p.knowsNoLeader() && !p.hidesLeader() {
		return nil
	}
	if p.next.LostSince.IsZero() {
		return p.watchSurvivors(5 * time.Second)
	}
	return p.watchSurvivors(2 * time.Second)
}

// watchSurvivors returns the tasks that read three things from AWS: the tags, the group, and the
// states of the instances that possibly have the data.
func (p *pass) watchSurvivors(every time.Duration) []Task {
	ids := append(p.v.Group.Value.Fleet(), p.v.Self.Instance)
	if r := p.record().Recovery; r.underWay() {
		ids = append(ids, r.Survivors...)
	}
	for _, v := range p.lastVoters() {
		if v.Instance != "" {
			ids = append(ids, v.Instance)
		}
	}
	return []Task{watchInstances(every, ids), WatchGroup{every}, WatchTagged{every}}
}

// recoverQuorum returns the next step of a recovery if too few voters are left for a quorum.
// Otherwise it returns false.
func (p *pass) recoverQuorum() (Verdict, bool) {
	if ver, due := p.saveReport(); due {
		return ver, true
	}
	rec := p.record()
	r := rec.Recovery
	if ver, offers := p.offerData(rec); offers && p.successorOn() == "" {
		return ver, true
	}
	switch from := p.successorOn(); {
	case from != "" && !r.underWay():
		return p.followRecovery(rec, from), true
	case !p.canRecover():
		p.recovering = p.awaitedText()
		return Verdict{}, false
	case r.Open() && p.listed && p.list.Cluster == r.Lost && p.mayReturn(r):
		rec.Recovery = nil
		return Verdict{Reason: HasLeader, Detail: "the quorum has returned", Action: WriteRecord{Why: "quorum returned", Record: rec}}, true
	case r.underWay():
		return p.continueRecovery(rec), true
	case p.next.LostSince.IsZero() || p.v.Group.Value.Ends():
		return Verdict{}, false
	}
	ver := p.proveLoss(rec)
	ver.Tasks = append(append(ver.Tasks, PollFast{}), p.watchLoss()...)
	if ver.Action != nil {
		ver.Blocks = []Concern{ConcernLeave, ConcernCluster, ConcernJoin, ConcernReboot}
	}
	return ver, true
}

// continueRecovery returns the next step of a recovery to which all survivors have agreed. Until
// the recovery is complete, the node must not leave. But if the group was scaled to zero or
// deleted, the recovery possibly never ends, so the node can leave.
func (p *pass) continueRecovery(rec Record) Verdict {
	ver := p.replaceCluster(rec)
	ver.Tasks = append(append(ver.Tasks, PollFast{}), p.watchSurvivors(2*time.Second)...)
	ver.Blocks = []Concern{ConcernCluster, ConcernJoin, ConcernReboot}
	if end := p.zeroUntil(); end.IsZero() || p.now.Before(end) {
		ver.Blocks = append(ver.Blocks, ConcernLeave)
	}
	return ver
}

// mayReturn reports whether this node can start etcd with its old data again, after the quorum of
// the old cluster has returned. This is safe only if no survivor can have built a new cluster. A
// survivor builds one only after all others have chosen its data (LeftTo). So this node must still
// have its old data, and no other survivor must have chosen this node. If this node has chosen
// another survivor, that survivor must have returned to the old cluster.
func (p *pass) mayReturn(r *Recovery) bool {
	if !r.Agreed {
		return true
	}
	if d := p.v.Data; !d.Known() || d.Value.Cluster != r.Lost {
		return false
	}
	chosen := r.LeftTo
	for _, s := range p.survivors() {
		f := p.v.Peers[s.id]
		if !isFresh(p, SourcePeers, f, p.cfg.StaleAfter) || s.recovery != nil && s.recovery.LeftTo == p.v.Self.Instance {
			return false
		}
		if s.id == chosen && f.Value.Cluster == r.Lost && !f.Value.Recovery.underWay() {
			chosen = ""
		}
	}
	if f := p.v.Peers[chosen]; chosen != "" && isFresh(p, SourcePeers, f, p.cfg.StaleAfter) && !f.Value.HasData && f.Value.Recovery == nil {
		return true // the chosen node has archived its new data, see newDataUnneeded
	}
	if chosen != "" && p.isLost(chosen) {
		_, replaced := p.otherSuccessor(r.Lost)
		return !replaced
	}
	return chosen == ""
}

// readSince reports whether a fact is recent and was observed at the given time or later.
func readSince[T any](p *pass, s Source, f Fact[T], since time.Time) bool {
	old := f.At.Before(since)
	p.tooOld[s] = p.tooOld[s] || old
	return !old && isFresh(p, s, f, groupFresh)
}

// emptyVoters returns the instances of voters that still exist, but whose agents report that they
// have no data. Their volumes were possibly detached, and still have the newest writes.
func (p *pass) emptyVoters() []InstanceID {
	var ids []InstanceID
	others := p.survivors()
	for _, v := range p.lastVoters() {
		if v.Member != p.own && !p.isLost(v.Instance) && !slices.ContainsFunc(others, func(s survivor) bool { return s.id == v.Instance }) {
			ids = append(ids, v.Instance)
		}
	}
	return ids
}

// proveLoss returns the next step before a recovery. The node waits for 15 s (groupFresh), and then
// reads the tags and the group again. Earlier responses of AWS can lack a member that has just
// joined. If the quorum is still lost, the node agrees to the recovery.
func (p *pass) proveLoss(rec Record) Verdict {
	ver := Verdict{Reason: QuorumLost, Detail: "too few voters are left for a quorum; this node recovers the cluster when AWS confirms the loss"}
	t, g, since := p.v.Tagged, p.v.Group, p.next.LostSince.Add(groupFresh)
	p.history(p.next.LostSince) // read the backup store during the wait
	switch {
	case p.now.Before(since):
		ver.Recheck = since
		return ver
	case !readSince(p, SourceTagged, t, since):
		ver.Detail += ": reading the tags quorumd:member: " + t.Err
		return ver
	case !readSince(p, SourceGroup, g, since):
		ver.Detail += ": reading the group: " + g.Err
		return ver
	}
	if ver, wait := p.superseded(rec.Cluster, p.next.LostSince); wait {
		return ver
	}
	if g.Value.ClusterTag != rec.Cluster.String() {
		return p.tagOwnCluster(rec.Cluster)
	}
	if ver, wait := p.tagFirst(rec.Cluster); wait {
		return ver
	}
	if p.awaitsOperator() {
		p.undecided = p.decisionText()
		ver.Detail = p.undecided + "; to continue, run on this node: " + allowCommand
		return ver
	}
	return p.agreeToRecover(rec)
}

// awaitsOperator reports whether an operator must allow the recovery, and has not done so yet. An
// operator allows it on one node. The other survivors follow that node.
func (p *pass) awaitsOperator() bool {
	return (p.cfg.RecoverAsk || p.volumesRemain() || len(p.emptyVoters()) > 0) && !p.record().Recovery.Open() && !p.recoveryAllowed()
}

// recoveryAllowed reports whether an operator has allowed the recovery on this node just now, or
// earlier on another survivor.
func (p *pass) recoveryAllowed() bool {
	return p.allowed || slices.ContainsFunc(p.survivors(), func(s survivor) bool { return s.recovery != nil && s.recovery.Allowed })
}

// decisionText describes what an operator must know before the decision to allow the recovery.
func (p *pass) decisionText() string {
	text := "the quorum is lost, and the last writes may be missing"
	if lost := joinIDs(p.terminatedVoters()); lost != "" {
		text += "; terminated: " + lost
		if p.volumesRemain() {
			text += " (volumes may still exist, with these writes)"
		}
	}
	if empty := joinIDs(p.emptyVoters()); empty != "" {
		text += "; without data: " + empty + " (if a volume was detached, attach it again)"
	}
	if others := survivorNames(p.survivors(), func(survivor) bool { return true }); others != "" {
		text += "; must also take part: " + others
	}
	return text
}

// allowCommand is the command with which an operator allows the recovery.
const allowCommand = "quorumd recover --yes"

// allowRecovery returns the next step for an operator's request to recover the cluster with the
// data that is left. The permission is part of the saved recovery, so it ends when the quorum
// returns. While AWS has not confirmed the loss yet, the request stays open.
func (p *pass) allowRecovery(r Request) Verdict {
	if why := p.cannotAbandon(r); why != "" {
		return refuse(r, RequestRefused, why)
	}
	rec := p.record()
	old, abandoned := rec.Recovery, p.abandonedInstances()
	switch {
	case old.underWay():
		abandoned = p.lostByOperator()
	case rec.offersData() && old.Open():
	case p.next.LostSince.IsZero():
		return refuse(r, RequestRefused, p.notLostText())
	case p.v.Group.Value.Ends():
		return refuse(r, RequestRefused, "the group is being scaled to zero or deleted")
	case !old.Open():
		p.allowed = true
		return p.proveLoss(rec)
	}
	if (old.Agreed || old.Allowed) && len(abandoned) == len(old.Abandoned) {
		return accept(r, allowedText)
	}
	// This node already takes part, but another survivor possibly waits for this request.
	allowed := *old
	allowed.Allowed, allowed.Abandoned, rec.Recovery = !old.Agreed, abandoned, &allowed
	return Verdict{Reason: Recovering, Detail: "allowed by an operator", Action: WriteRecord{Why: "recovery allowed", Record: rec}}
}

// allowedText is the answer to an operator who has allowed the recovery.
const allowedText = "the agents continue with the data that is left, as soon as all instances that may have it take part; to watch the progress, run: quorumd status --watch"

// notLostText explains why this node does not consider the quorum permanently lost.
func (p *pass) notLostText() string {
	names := p.unterminatedText()
	switch {
	case p.listed || p.diagnosis.hasLeader:
		return "etcd has a leader: no new cluster is needed"
	case !p.canRecover():
		return "recover.survivors is off on this node; to allow recoveries, set it to ask in quorumd.yaml on all nodes, and run there: systemctl restart quorumd"
	case p.onlyLearner(p.survivors()):
		return "this node has only a learner, which can lack most of the data; to see how to continue, run: quorumd status"
	case names != "":
		return "the quorum may return" + names + "; if an instance cannot return, terminate it: aws ec2 terminate-instances --instance-ids ID; if EC2 cannot terminate it, run: quorumd recover --abandon ID"
	}
	return "this node does not see yet that the quorum is lost; to see why, run: quorumd explain " + string(p.diagnosis.Reason)
}

// otherTagText explains why this node does not continue with its data, because the group's tag does
// not name the cluster c. An operator must change the tag only if the cluster in the tag is lost.
// Otherwise two clusters would serve.
func (p *pass) otherTagText(c ClusterID) string {
	tag := p.v.Group.Value.ClusterTag
	switch {
	case tag == "":
		return fmt.Sprintf("the group has no tag quorumd:cluster-id; if no later cluster has replaced the cluster of this node, set the tag to %s", c)
	case p.listed && p.list.Cluster.String() == tag:
		return fmt.Sprintf("the group's tag names cluster %s, which has replaced the cluster of this node; to join it, run on this node: quorumd restore --join", tag)
	}
	return fmt.Sprintf("the group's tag names cluster %s, of which no member responds; if that cluster is lost, too, set quorumd:cluster-id to %s to continue with the data of this node", tag, c)
}

// volumesRemain reports whether the volumes of the terminated instances might still exist, and the
// configuration does not allow a recovery without them. EC2 does not show the volumes of a
// terminated instance. So the agent uses what it has read before the termination. If it has
// restarted since then, it only knows the setting DeleteOnTermination of its own instance, which
// usually has the same launch template.
func (p *pass) volumesRemain() bool {
	if p.cfg.RecoverAlways {
		return false
	}
	return slices.ContainsFunc(append(p.terminatedVoters(), p.v.Self.Instance), func(id InstanceID) bool { return p.next.KeepsVolume[id] })
}

// lastCommitted returns the highest index of an entry that a member of this node's cluster has
// reported as committed. It also uses old reports, such as those of terminated members.
func (p *pass) lastCommitted() uint64 {
	cluster, last := p.v.Record.Cluster, uint64(0)
	for _, h := range p.v.Health {
		if h.Value.Cluster == cluster {
			last = max(last, h.Value.Committed)
		}
	}
	for _, f := range p.v.Peers {
		if f.Value.Cluster == cluster {
			last = max(last, f.Value.Etcd.Committed)
		}
	}
	return last
}

// survivorsElect is how long all survivors must have taken part in the recovery before they stop
// etcd. In this time, etcd elects a leader if the survivors still have a quorum. A node can wrongly
// consider the quorum lost if members were removed while it was disconnected, because its old list
// still has these members.
const survivorsElect = 15 * time.Second

// agreeToRecover returns the verdict that saves this node's part in the recovery, or waits until
// all other survivors take part. It must wait for a survivor that does not respond, because that
// survivor possibly has newer data, or knows a leader.
func (p *pass) agreeToRecover(rec Record) Verdict {
	others := p.survivors()
	missing, until := missingSurvivors(others), p.next.SurvivorsSince.Add(survivorsElect)
	agreed := len(others) == 0 || !p.next.SurvivorsSince.IsZero() && !p.now.Before(until)
	switch {
	case rec.Recovery.Open() && missing != "":
		return Verdict{Reason: QuorumLost, Detail: "to recover the data, all instances that may have it must take part; waiting for " + missing + "; run quorumd status there, or terminate an instance that cannot return"}
	case rec.Recovery.Open() && !agreed:
		return Verdict{Reason: QuorumLost, Detail: "all instances that may have the data take part; before etcd stops, it gets 15 seconds to elect a leader", Recheck: until}
	}
	r := &Recovery{Lost: rec.Cluster, Terminated: p.terminatedVoters(), Abandoned: p.abandonedInstances(), Agreed: agreed, Committed: p.lastCommitted(), Allowed: !agreed && p.recoveryAllowed()}
	if rec.Recovery.Open() { // this agent has possibly restarted since then
		r.Committed = max(r.Committed, rec.Recovery.Committed)
	}
	if r.Agreed {
		r.Abandoned = p.lostByOperator()
		for _, s := range others {
			r.Survivors = append(r.Survivors, s.id)
		}
	}
	if p.ownVotes() && !p.isIn(rec.Voters) { // when etcd has stopped, only the record shows that this member votes
		self := p.v.Self
		rec.Voters = append(slices.Clone(rec.Voters), Voter{Member: p.own, Instance: self.Instance, PeerURL: rec.PeerURL(self)})
	}
	rec.Recovery, rec.Restart, rec.SoloRestarts = r, nil, nil
	return Verdict{Reason: Recovering, Detail: "the quorum is lost" + r.withoutText(), Action: WriteRecord{Why: "recovery", Record: rec}}
}
