package policy

import (
	"fmt"
	"slices"
	"time"
)

// withoutData returns the next step of a node that has no etcd data on its disk.
func (p *pass) withoutData() Verdict {
	v := p.v
	if !isFresh(p, SourceTarget, v.Lifecycle, lifecycleStale) {
		return Verdict{Reason: MetadataUnavailable, Detail: v.Lifecycle.Err}
	}
	if !p.shouldBeInService() {
		return Verdict{Reason: NotInService, Detail: string(v.Lifecycle.Value)}
	}
	if !v.Unit.Value.Down() {
		return Verdict{Reason: StartingEtcd, Detail: v.Unit.Value.Active + "/" + v.Unit.Value.Sub}
	}
	if v.Unit.Value.Queued() && v.Record.Member != 0 {
		return Verdict{Reason: StartingEtcd, Detail: "systemd is about to start etcd"}
	}
	if why := p.notMounted(); why != "" {
		return p.waitOrAbandon(Verdict{Reason: AwaitMount, Detail: why}, Member{})
	}
	if p.volumeReplaced() {
		return p.resetReplaced()
	}
	if !p.listed {
		return p.firstCluster()
	}
	if ver := p.otherCluster(); ver.Reason != "" {
		return ver
	}
	if m, ok := p.ownMember(); ok {
		return p.listedWithoutData(m)
	}
	return p.joinAsLearner()
}

// otherCluster returns why the cluster that responds might not be the one that this node should
// join. The Reason is empty if it is the right cluster.
func (p *pass) otherCluster() Verdict {
	g := p.v.Group
	if why := p.conflict(); why != "" && g.Known() {
		return Verdict{Reason: TagConflict, Detail: why}
	}
	if p.v.Record.Cluster == p.list.Cluster {
		return Verdict{}
	}
	if !isFresh(p, SourceGroup, g, 2*time.Minute) {
		// Wait until the group's tag can be read, because only the tag shows which cluster this node
		// belongs to. The members that respond might be of another cluster, because EC2 reuses IP
		// addresses.
		return Verdict{Reason: GroupUnavailable, Detail: g.Err}
	}
	switch why, wait := p.joinsOtherCluster(); {
	case why != "":
		return p.askOperator(OtherCluster, why+", so this node does not join",
			"Leave that cluster as it is. If both groups hold one cluster, give them the same tag quorumd:cluster. If this group is a copy, see", "quorumd explain "+string(OtherCluster))
	case wait:
		return p.awaitWitness("the groups and the agents of the members", p.v.Region.Err)
	}
	return Verdict{}
}

// listedWithoutData returns the next step of a node that is in the member list, but has no data on
// its disk.
func (p *pass) listedWithoutData(m Member) Verdict {
	rec := p.record()
	known := rec.Member == m.ID && rec.Cluster == p.list.Cluster
	switch {
	case known && !rec.EtcdStarted:
		if ver, ok := p.removeFailedLearner(m); ok {
			return ver
		}
		return p.waitOrAbandon(p.startListed(rec), m)
	case !known && m.Name == "" && m.Learner:
		rec.join(m.ID, p.list.Cluster, p.v.Data.Value.Volume)
		rec.Proposal = nil
		return Verdict{Reason: Joining, Detail: m.ID.String(), Action: WriteRecord{Why: "member added", Record: rec}}
	case !known && p.isProposed(rec, m):
		// The other nodes have already started the initial cluster that this node also proposed.
		return p.commit(rec)
	}
	// etcd might have written its first data after the agent last read the directory. So read the
	// directory again before the data is considered lost.
	if ended := lastOf(p.next.DownSince, p.v.Outcomes[StartEtcd{}.Key()].Ended); known && !p.v.Record.EtcdStarted && p.v.Data.At.Before(ended) {
		p.tooOld[SourceData] = true
		return Verdict{Reason: Refreshing, Detail: "reading the data directory again after etcd has exited"}
	}
	if !p.mayRemove(m.ID) {
		return Verdict{Reason: WouldLoseQuorum, Detail: "this node's member " + m.ID.String() + " lost its data; " + p.quorumDetail()}
	}
	return Verdict{Reason: DataLost, Detail: m.ID.String(),
		Action: p.remove(m, p.v.Self.Instance, "data directory lost")}
}

// isProposed reports whether m is this node's member in the initial cluster that this node
// proposed. The result is false if the node has already had a member.
func (p *pass) isProposed(rec Record, m Member) bool {
	pr := rec.Proposal
	return pr != nil && pr.ClusterID() == p.list.Cluster && pr.MemberID(p.v.Self.Instance) == m.ID && !rec.EtcdStarted && rec.Member == 0
}

// startListed starts etcd for the first time as a member that is already in the member list. A
// member of the initial cluster starts with the proposed members. Any other member is a learner,
// and starts with the members in the list.
func (p *pass) startListed(rec Record) Verdict {
	if rec.Proposal != nil && rec.Proposal.ClusterID() == rec.Cluster {
		return p.startFirst(rec)
	}
	if !p.listIsFresh() {
		return Verdict{Reason: Refreshing, Detail: "reading the member list again before etcd starts"}
	}
	return Verdict{Reason: StartingEtcd, Detail: rec.Member.String(), Action: StartEtcd{Initial: p.initialMembers()}}
}

// initialMembers returns the member list in the form that etcd's setting initial-cluster needs.
// Only this node's own name must be correct, because etcd compares the other members by their URLs.
func (p *pass) initialMembers() []InitialMember {
	var out []InitialMember
	for _, m := range p.list.Members {
		name := string(p.list.Instance(m))
		if m.ID == p.own {
			name = string(p.v.Self.Instance)
		}
		if name == "" {
			name = "unnamed-" + m.ID.String()
		}
		for _, u := range m.PeerURLs {
			out = append(out, InitialMember{Name: name, PeerURL: u})
		}
	}
	return out
}

// joinAsLearner adds this node to the cluster as a learner. Only one learner joins at a time.
func (p *pass) joinAsLearner() Verdict {
	if rec := p.record(); rec.Member != 0 {
		return p.deleteSavedMember(rec)
	}
	if l := p.v.Login; l.Known() && l.Value.ShuttingDown {
		// The machine is shutting down for a reboot, so join after the reboot. This happens if the
		// instance began to terminate before the reboot, and AWS canceled the termination after the node
		// had left.
		return Verdict{Reason: Rebooting, Detail: "this node joins after the reboot"}
	}
	if p.yieldsToReplacement() {
		return Verdict{Reason: NotInService, Detail: "the group reports this instance as unhealthy, and has launched its replacement", Tasks: []Task{WatchGroup{Every: agentDownInterval}}}
	}
	if why := p.unclaimedVoter(); why != "" {
		return Verdict{Reason: MemberUnclear, Detail: why}
	}
	if ver, ok := p.awaitVersion(); ok {
		return ver
	}
	if p.v.Unit.Value.Download.Pending {
		// A learner that cannot start would keep all other nodes from joining.
		return p.waitOrAbandon(Verdict{Reason: AwaitEtcdImage, Detail: "the download of etcd's image is not complete"}, Member{})
	}
	if ver, wait := p.awaitTag(p.list.Cluster); wait {
		return ver
	}
	for _, m := range p.list.Members {
		switch {
		case slices.Contains(m.PeerURLs, p.v.Self.PeerURL):
			return Verdict{Reason: PeerURLInUse, Detail: fmt.Sprintf("%s of member %s (%s)", p.v.Self.PeerURL, m.ID, p.list.Instance(m))}
		case m.Learner:
			return p.waitOrAbandon(Verdict{Reason: MemberJoining, Detail: fmt.Sprintf("%s (%s)", m.ID, p.list.Instance(m))}, Member{})
		}
	}
	total, healthy := p.countVoters(p.cfg.StaleAfter, nil)
	if !AdditionKeepsQuorum(total, healthy) {
		return Verdict{Reason: VotersUnhealthy, Detail: fmt.Sprintf("%d of %d voters are healthy", healthy, total)}
	}
	if at := p.v.Data.Value.LowSpace; at != "" {
		return p.waitOrAbandon(Verdict{Reason: LowDiskSpace, Detail: at}, Member{})
	}
	return p.waitOrAbandon(Verdict{Reason: Joining, Detail: p.v.Self.PeerURL,
		Action: AddLearner{Instance: p.v.Self.Instance, PeerURL: p.v.Self.PeerURL}}, Member{})
}

// deleteSavedMember deletes the saved member of this node, because the list of another member no
// longer has that member.
func (p *pass) deleteSavedMember(rec Record) Verdict {
	if !p.listIsFresh() || rec.Cluster == p.list.Cluster && p.list.Via == rec.Member {
		return Verdict{Reason: Refreshing, Detail: "waiting for the member list of another member"}
	}
	rec.join(0, 0, Volume{})
	rec.Proposal = nil
	return Verdict{Reason: MemberRemoved, Action: WriteRecord{Why: "member removed", Record: rec}}
}
