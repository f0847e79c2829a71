package policy

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// groupFresh is the maximum age of the group's data when the agent decides about a new cluster. It
// is also the time that AWS can take to show a changed tag.
const groupFresh = 15 * time.Second

// watchOthers returns the task that reads the addresses and states of the other nodes' instances
// from EC2. The task includes all instances of the group, of this node's proposal and of the known
// voters.
func (p *pass) watchOthers(every time.Duration) []Task {
	ids := p.v.Group.Value.Fleet()
	if pr := p.record().Proposal; pr != nil {
		for _, m := range pr.Members {
			ids = append(ids, m.Instance)
		}
	}
	// The group does not list terminated instances, but some of them can still have voters in the
	// member list. So add the instances of the known voters.
	for _, m := range p.knownVoters() {
		if m.Instance != "" {
			ids = append(ids, m.Instance)
		}
	}
	if p.isCopy() {
		ids = append(ids, p.v.Record.Instance) // see ownerEnded
	}
	if len(ids) == 0 {
		return nil
	}
	return []Task{watchInstances(every, ids)}
}

// watchInstances returns the task that observes these instances in EC2. It sorts ids.
func watchInstances(every time.Duration, ids []InstanceID) WatchInstances {
	slices.Sort(ids)
	return WatchInstances{every, strings.ReplaceAll(joinIDs(slices.Compact(ids)), " ", ",")}
}

// firstCluster returns the next step to form the initial cluster. Each node publishes a proposal,
// which lists the members. The nodes start etcd only after all instances of the group have proposed
// the same list, and the group's tag has the cluster's id. So the group never starts two clusters.
func (p *pass) firstCluster() Verdict {
	g, rec := p.v.Group, p.record()
	if !isFresh(p, SourceGroup, g, groupFresh) {
		return Verdict{Reason: GroupUnavailable, Detail: g.Err}
	}
	if own, tag := rec.Proposal, g.Value.ClusterTag; own != nil && !rec.EtcdStarted && (tag == own.ClusterID().String() || tag == "" && own.Committed) {
		return p.finishBootstrap(rec)
	}
	if ver, forbidden := p.forbidsEmptyCluster(); forbidden {
		return ver
	}
	if why, conflict := p.nameConflict(); conflict {
		return Verdict{Reason: TagConflict, Detail: why}
	}
	return p.agree(rec)
}

// agree proposes a cluster of all instances in the group. When all of them have proposed the same
// list, the node commits to the proposal, which means that it will start this cluster.
func (p *pass) agree(rec Record) Verdict {
	own := rec.Proposal
	want, ver, ok := p.candidate()
	if !ok {
		// If the group has changed, withdraw this node's old proposal. The other nodes propose a new list
		// only after the withdrawal.
		if own != nil && !own.Withdrawn && p.listChanged(own) {
			return p.withdraw(rec)
		}
		return ver
	}
	switch {
	case own == nil:
		return p.proposeCluster(rec, want)
	case own.Hash() != want.Hash() && !own.Withdrawn:
		return p.withdraw(rec)
	case own.Withdrawn && own.Hash() == want.Hash():
		// This node has withdrawn its proposal, but now the group has the same instances again. Propose
		// the old list again at once, because the other nodes possibly still propose it, too.
		return p.proposeCluster(rec, want)
	case own.Withdrawn:
		if name, active := p.activeProposer(own); active {
			return Verdict{Reason: AwaitAgreement, Detail: name}
		}
		return p.proposeCluster(rec, want)
	}
	if missing := p.notAgreed(own); len(missing) > 0 {
		return Verdict{Reason: AwaitAgreement, Detail: strings.Join(missing, ", ")}
	}
	return p.commit(rec)
}

// candidate returns the proposal that this node would make now. The proposal lists all instances of
// the group with the peer URLs that their agents publish. If the node cannot make a proposal yet,
// the verdict explains why.
func (p *pass) candidate() (*Proposal, Verdict, bool) {
	g := p.v.Group.Value
	if ver := p.groupIncomplete(); ver.Reason != "" {
		return nil, ver, false
	}
	want := &Proposal{GroupARN: g.ARN}
	if g.Permit != (Permit{}) {
		// The same instances possibly had a cluster before. The new one must get another id, because the
		// backup store would otherwise mix the two.
		want.GroupARN += " " + g.Permit.String()
	}
	var noResponse, data []string
	for _, i := range p.founders() {
		if i.State.Terminating() {
			return nil, Verdict{Reason: AwaitCapacity, Detail: string(i.ID) + " is " + string(i.State)}, false
		}
		url := p.v.Self.PeerURL
		if i.ID != p.v.Self.Instance {
			f := p.v.Peers[i.ID]
			if !isFresh(p, SourcePeers, f, p.cfg.StaleAfter) {
				noResponse = append(noResponse, string(i.ID))
				continue
			}
			if f.Value.HasData || f.Value.Member != 0 {
				data = append(data, string(i.ID))
			}
			url = f.Value.PeerURL
		}
		want.Members = append(want.Members, ProposedMember{Instance: i.ID, PeerURL: url})
	}
	switch {
	case len(noResponse) > 0:
		return nil, Verdict{Reason: AgentsUnreachable, Detail: strings.Join(noResponse, ", ")}, false
	case len(data) > 0:
		// A node with data has possibly started the proposed cluster. In that case, the group's tag
		// appears soon, so read the group often.
		return nil, Verdict{Reason: ExistingData, Detail: strings.Join(data, ", "), Tasks: []Task{WatchGroup{Every: time.Second}}}, false
	}
	return want, Verdict{}, true
}

// groupIncomplete returns why the group's instances cannot form a cluster yet. The Reason is empty
// if they can form one.
func (p *pass) groupIncomplete() Verdict {
	g := p.v.Group.Value
	for _, o := range g.allGroups() {
		if o.Weighted != "" { // with weights, the desired capacity is not a number of members
			return refuseWeights(o)
		}
	}
	if n := len(p.founders()); n != g.Desired || g.Desired == 0 {
		return Verdict{Reason: AwaitCapacity, Detail: fmt.Sprintf("%d instances, %d desired", n, g.Desired)}
	}
	if _, ok := g.Find(p.v.Self.Instance); !ok {
		return Verdict{Reason: NotInGroup, Detail: g.Name}
	}
	return Verdict{}
}

// listChanged reports whether the group's instances differ from the proposed list.
func (p *pass) listChanged(own *Proposal) bool {
	all := p.founders()
	if p.v.Group.Value.Desired != len(own.Members) || len(all) != len(own.Members) {
		return true
	}
	for _, i := range all {
		if !own.Has(i.ID) || i.State.Terminating() {
			return true
		}
	}
	return false
}

// proposeCluster saves a proposal of the initial cluster. After that, the agent publishes it.
func (p *pass) proposeCluster(rec Record, want *Proposal) Verdict {
	if at := p.v.Data.Value.LowSpace; at != "" {
		// The initial cluster must not include an etcd that cannot start.
		return Verdict{Reason: LowDiskSpace, Detail: at}
	}
	rec.Proposal, rec.Volume = want, p.v.Data.Value.Volume
	return Verdict{Reason: Bootstrapping, Detail: want.String(), Action: WriteRecord{Why: "proposal", Record: rec}}
}

// withdraw saves that this node has withdrawn its proposal.
func (p *pass) withdraw(rec Record) Verdict {
	pr := *rec.Proposal
	pr.Withdrawn = true
	rec.Proposal = &pr
	return Verdict{Reason: Bootstrapping, Detail: pr.String(), Action: WriteRecord{Why: "withdrawal", Record: rec}}
}

// activeProposer describes another node that can still start the cluster that this node has
// proposed. It returns false if there is none. A node cannot start that cluster if its instance is
// terminated, or if it reports that it has withdrawn or replaced the proposal.
func (p *pass) activeProposer(own *Proposal) (string, bool) {
	hash := own.Hash()
	for _, m := range own.Members {
		if m.Instance == p.v.Self.Instance || p.isTerminated(m.Instance) {
			continue
		}
		f := p.v.Peers[m.Instance]
		if !isFresh(p, SourcePeers, f, p.cfg.StaleAfter) || !p.afterOwnRecord(SourcePeers, f.At) {
			return string(m.Instance) + " does not respond", true
		}
		theirs := f.Value.Proposal
		if f.Value.HasData || f.Value.Member != 0 {
			return string(m.Instance) + " has possibly started the proposed cluster", true
		}
		if theirs.Active() && theirs.Hash() == hash {
			return string(m.Instance) + " still proposes the old list of members", true
		}
	}
	return "", false
}

// notAgreed returns the other instances of the group whose agents do not publish the same proposal
// as this node.
func (p *pass) notAgreed(own *Proposal) []string {
	var missing []string
	hash := own.Hash()
	for _, i := range p.founders() {
		if i.ID == p.v.Self.Instance {
			continue
		}
		f := p.v.Peers[i.ID]
		theirs := f.Value.Proposal
		if !isFresh(p, SourcePeers, f, p.cfg.FreshWithin) || !p.afterOwnRecord(SourcePeers, f.At) || !theirs.Active() || theirs.Hash() != hash {
			missing = append(missing, string(i.ID))
		}
	}
	return missing
}

// afterOwnRecord reports whether an observation began after this node last saved its record. An
// older report of another node is possibly a reaction to this node's previous proposal.
func (p *pass) afterOwnRecord(s Source, at time.Time) bool {
	after := at.After(p.v.Outcomes[WriteRecord{}.Key()].Ended)
	p.tooOld[s] = p.tooOld[s] || !after
	return after
}

// commit saves that this node is about to start the proposed cluster. The agent saves this before
// it writes the tag or starts etcd, so that the node continues with the same cluster after a crash.
func (p *pass) commit(rec Record) Verdict {
	pr := *rec.Proposal
	pr.Committed = true
	rec.Proposal = &pr
	rec.join(pr.MemberID(p.v.Self.Instance), pr.ClusterID(), p.v.Data.Value.Volume)
	return Verdict{Reason: Bootstrapping, Detail: "cluster " + rec.Cluster.String(), Action: WriteRecord{Why: "commitment", Record: rec}}
}

// finishBootstrap returns the next step after the nodes have agreed on the initial cluster. The
// node first writes the cluster's id to the group's tag, and then starts etcd. Without the tag, a
// new node could start another cluster.
func (p *pass) finishBootstrap(rec Record) Verdict {
	if !rec.Proposal.Committed {
		return p.commit(rec)
	}
	if p.v.Group.Value.ClusterTag == "" {
		if ver, wait := p.notShownYet(WritingTag, WriteTag{}); wait {
			return ver
		}
		return Verdict{Reason: WritingTag, Detail: rec.Cluster.String(), Action: WriteTag{Cluster: rec.Cluster}}
	}
	if why, conflict := p.v.Group.Value.tagConflict(); conflict {
		return Verdict{Reason: TagConflict, Detail: why}
	}
	return p.startFirst(rec)
}

// startFirst starts etcd as a member of the initial cluster.
func (p *pass) startFirst(rec Record) Verdict {
	if ver, wait := p.awaitTag(rec.Cluster); wait {
		return ver
	}
	return Verdict{Reason: Bootstrapping, Detail: "cluster " + rec.Cluster.String(),
		Action: StartEtcd{New: true, Initial: rec.Proposal.Initial(), Token: rec.Proposal.Token()}}
}

// otherProposer returns another node that proposes the same initial cluster as this node. That node
// has possibly started etcd already, and needs this node's vote. So the command quorumd bootstrap
// --fresh must not delete this node's proposal. otherProposer returns false if there is no such
// node, or if etcd has already run on this node.
func (p *pass) otherProposer(rec Record) (InstanceID, bool) {
	own := rec.Proposal
	if !own.Active() || rec.EtcdStarted {
		return "", false
	}
	for _, i := range p.v.Group.Value.Instances {
		theirs := p.v.Peers[i.ID].Value.Proposal
		if i.ID != p.v.Self.Instance && theirs.Active() && theirs.Hash() == own.Hash() {
			return i.ID, true
		}
	}
	return "", false
}

// clusterMayExist returns why the group's cluster possibly still has a member. The Reason is empty
// if the cluster has no member.
func (p *pass) clusterMayExist() Verdict {
	g := p.v.Group
	if !isFresh(p, SourceGroup, g, groupFresh) {
		return Verdict{Reason: GroupUnavailable, Detail: g.Err}
	}
	if p.listed {
		return refused("a member of cluster %s responds: no new cluster is needed", p.list.Cluster)
	}
	for _, id := range g.Value.Fleet() {
		if i, inGroup := g.Value.Find(id); id == p.v.Self.Instance || p.isLost(id) || !inGroup && p.tagIsCopy() || p.isSpare(i) && !slices.Contains(g.Value.Detached, id) {
			continue
		}
		if ver := p.mayHaveMember(id); ver.Reason != "" {
			return ver
		}
	}
	if why := p.notMounted(); why != "" {
		return refused("this node may have etcd data: %s", why)
	}
	if p.memberUnclear != "" {
		return refused("this node may have etcd data: %s", p.memberUnclear)
	}
	if !p.v.Data.Known() || !p.v.Data.Value.Empty {
		return refused("this node has etcd data: first start its member, or archive its data directory")
	}
	if name, forming := p.otherProposer(p.record()); forming {
		return refused("this node and %s are already forming cluster %s: no new cluster is needed", name, p.record().Proposal.ClusterID())
	}
	return Verdict{}
}

// mayHaveMember returns why another instance of the group possibly has a member of the cluster. The
// Reason is empty if the instance has no member.
func (p *pass) mayHaveMember(id InstanceID) Verdict {
	f, name := p.v.Peers[id], string(id)
	if p.v.Instances.Value[id].State == InstanceNotFound {
		name += notInEC2 // possibly the instance runs in another region
	}
	switch {
	case p.otherGroupOf(id) != "":
		return refused("%s", p.outsideText(id, "may have a member of the cluster"))
	case !isFresh(p, SourcePeers, f, p.cfg.StaleAfter):
		return refused("the agent of %s does not respond, so that instance may have a member of the cluster", name)
	case f.Value.Recovery.underWay():
		return refused("%s is recovering cluster %s, which has lost its quorum", id, f.Value.Recovery.Lost)
	case f.Value.offersData():
		return refused("%s has a volume with data of cluster %s, which may be newer than a backup; to continue with it, run there: %s", id, f.Value.Cluster, allowCommand)
	case f.Value.HasData && f.Value.Etcd.Learner:
		return refused("%s has a learner of cluster %s, which can lack most of the data; if no voter can return, look for newer data in the archive of that instance, then terminate it: %s", id, f.Value.Cluster, terminateCommand(id))
	case f.Value.HasData && p.terminatingInstance(id):
		return refused("%s has etcd data of cluster %s, and is terminating; wait until it is terminated, or run quorumd status there", id, f.Value.Cluster)
	case f.Value.HasData:
		return refused("%s has etcd data of cluster %s: first start that member, or archive its data directory", id, f.Value.Cluster)
	case !isFresh(p, SourcePeers, f, p.cfg.FreshWithin):
		return Verdict{Reason: AgentsUnreachable, Detail: "reading the state of " + string(id) + " again"}
	}
	return Verdict{}
}

// refused returns the verdict that refuses a request for the given reason.
func refused(format string, args ...any) Verdict {
	return Verdict{Reason: RequestRefused, Detail: fmt.Sprintf(format, args...)}
}
