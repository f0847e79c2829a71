package policy

import (
	"fmt"
	"slices"
)

// identity has the ids that etcd gives to a member and to its cluster.
type identity struct {
	member  MemberID
	cluster ClusterID
}

// isZero reports whether both ids are 0, which means that no member is known.
func (i identity) isZero() bool { return i == identity{} }

func (i identity) String() string { return fmt.Sprintf("member %s of cluster %s", i.member, i.cluster) }

// identify returns the ids of this node's etcd member. It asks the running etcd first, then reads
// the data directory, and then the agent's saved record. A member's name or URL is no proof,
// because operators choose both freely.
//
// If the sources contradict each other, identify returns no member. The result problem then tells
// the operator what is wrong and how to correct it. Until then, the agent leaves this etcd as it
// is, because it might be a voter.
func (p *pass) identify() (own identity, problem string) {
	saved := p.expected()
	if p.record().offersData() {
		saved = identity{}
	}
	disk := p.onDisk(saved)
	runs, answers := p.onPort()
	switch {
	case answers && p.etcdRuns():
		return p.identifyByPort(runs, disk, saved)
	case answers && disk.isZero() && saved.isZero(): // for example a static pod of Kubernetes
		return identity{}, fmt.Sprintf("etcd responds at %s as %s, but its unit does not run: set etcd.unit to the unit that runs etcd; if no unit runs etcd, and this instance is terminating, run: %s",
			p.v.Self.ClientURL, runs, removeMemberCommand(runs.member))
	}
	return p.identifyByDisk(disk, saved)
}

// identifyByPort returns the ids that the running etcd reports. It returns a problem if that etcd
// does not use the configured data directory.
func (p *pass) identifyByPort(runs, disk, saved identity) (own identity, problem string) {
	dir := p.v.Data.Value.Dir
	switch {
	case disk.isZero() && runs != saved:
		return identity{}, fmt.Sprintf("etcd runs as %s, but its data is not in %s: set etcd.data_dir to the directory that etcd uses", runs, dir)
	case !disk.isZero() && runs != disk:
		return identity{}, fmt.Sprintf("etcd responds at %s as %s, but %s holds %s: set etcd.data_dir to the directory that etcd uses, or stop the other process that uses this port",
			p.v.Self.ClientURL, runs, dir, disk)
	}
	return runs, ""
}

// identifyByDisk returns the ids from the data directory or from the saved record. It is used while
// etcd does not respond.
func (p *pass) identifyByDisk(disk, saved identity) (own identity, problem string) {
	dir := p.v.Data.Value.Dir
	switch {
	case disk.isZero() && saved.isZero() && p.etcdRuns() && !p.v.Data.Known():
		return identity{}, fmt.Sprintf("etcd runs, but neither its client port %s nor its data directory shows which member it is: %s",
			p.v.Self.ClientURL, p.v.Data.Err)
	case disk.isZero() && saved.isZero() && p.etcdRuns():
		return identity{}, fmt.Sprintf("etcd runs, but its data is not in %s: set etcd.data_dir to the directory that etcd uses", dir)
	case disk.isZero() || disk == saved:
		return saved, ""
	case saved.isZero() || p.wasRemoved(saved):
		return disk, ""
	}
	return identity{}, fmt.Sprintf("%s holds %s, but this node was %s: if the directory belongs to another node, stop etcd and move the directory away",
		dir, disk, saved)
}

// onDisk returns the ids in etcd's data directory. It returns no ids if the directory seems to be a
// copy from another instance, or if a wrong etcd has written it.
func (p *pass) onDisk(saved identity) identity {
	d := p.v.Data.Value
	id := identity{d.Member, d.Cluster}
	if p.isCopy() || d.Empty || p.isWrongData(id) {
		return identity{}
	}
	if m, ok := p.list.Find(id.member); ok && id != saved && !p.etcdRuns() && p.belongsElsewhere(m) {
		return identity{}
	}
	return id
}

// isCopy reports whether both the saved record and etcd's data are copies from another instance,
// for example because this machine's disk was cloned. If only the record is a copy, the data can
// still belong to this node, because it can be on a separate volume.
func (p *pass) isCopy() bool {
	r, d := p.v.Record, p.v.Data.Value
	return r.Instance != "" && r.Instance != p.v.Self.Instance && r.Member == d.Member && r.Cluster == d.Cluster
}

// onPort returns the member that responds on this node's client port. It ignores a response from
// before the agent last started or stopped etcd.
func (p *pass) onPort() (identity, bool) {
	l := p.v.LocalHealth
	if !isFresh(p, SourceHealth, l, p.cfg.StaleAfter) || l.Value.Member == 0 {
		return identity{}, false
	}
	for _, a := range [...]Action{StartEtcd{}, StopEtcd{}} {
		if l.At.Before(p.v.Outcomes[a.Key()].Ended) {
			return identity{}, false
		}
	}
	return identity{l.Value.Member, l.Value.Cluster}, true
}

// membersUnreadable reports whether etcd responds on this node, but the agent has never been able
// to read the member list. For example, a certificate or a password is missing. The result is false
// if the group's tag names another cluster.
func (p *pass) membersUnreadable() bool {
	list, g, l := p.v.Members, p.v.Group, p.v.LocalEtcd
	if list.Ever() || list.Err == "" || !g.Ever() && g.Err == "" {
		return false
	}
	tag := g.Value.ClusterTag
	return p.etcdRuns() && l.Known() && l.Value.EverAnswered && (tag == "" || tag == p.id.cluster.String())
}

// etcdRuns reports whether a process of etcd's unit runs.
func (p *pass) etcdRuns() bool { return p.v.Unit.Known() && !p.v.Unit.Value.Down() }

// belongsElsewhere reports whether a member is known to belong to another instance.
func (p *pass) belongsElsewhere(m Member) bool {
	id := p.list.Instance(m)
	return id != "" && id != p.v.Self.Instance
}

// wasRemoved reports whether a member was certainly removed from its cluster. There are two proofs:
// the member list of another member no longer has it, or etcd has confirmed the removal to this
// agent.
func (p *pass) wasRemoved(id identity) bool {
	if p.removedHere(id.member) {
		return true
	}
	_, listed := p.list.Find(id.member)
	return !listed && id.cluster == p.list.Cluster && p.list.Via != 0 && p.list.Via != id.member && p.listIsFresh()
}

// removedHere reports whether this agent has removed the member from the cluster. The removal
// remains certain even if the cluster then loses its quorum. It is no longer certain after the
// agent has started etcd again, or has seen the member in a newer list.
func (p *pass) removedHere(id MemberID) bool {
	r := p.v.Outcomes[RemoveMember{Member: id}.Key()]
	_, listed := p.list.Find(id)
	seen := listed && p.v.Members.At.After(r.Succeeded)
	return id != 0 && r.Done() && !seen && r.Succeeded.After(p.v.Outcomes[StartEtcd{}.Key()].Ended)
}

// clusterEnded reports whether a new cluster has replaced the cluster of this node's member, and no
// other instance can still have a voter of the old cluster. Then no other member is left to confirm
// that this node's member was removed. The result is false if this node has saved no other voter of
// the old cluster, because it then does not know which instances had one.
func (p *pass) clusterEnded() bool {
	return p.listIsFresh() && p.groupHasNewCluster() && isFresh(p, SourceGroup, p.v.Group, lifecycleStale) &&
		slices.ContainsFunc(p.record().Voters, func(v Voter) bool { return v.Member != p.own }) && p.inOldCluster() == ""
}

// inOldCluster returns the other instances that possibly still have a voter of this node's cluster
// after a new cluster has replaced it, joined by commas.
func (p *pass) inOldCluster() string {
	return survivorNames(p.survivors(), func(s survivor) bool {
		f := p.v.Peers[s.id]
		return f.Value.Cluster != p.list.Cluster || !isFresh(p, SourcePeers, f, p.cfg.StaleAfter)
	})
}

// neverFounded reports whether this node should form a new cluster alone, but has never started
// etcd. In this case, there is no cluster to leave, and no other member could confirm a removal.
func (p *pass) neverFounded() bool {
	r, u, d := p.v.Record, p.v.Unit, p.v.Data
	return r.Proposal != nil && r.Proposal.Committed && len(r.Proposal.Members) == 1 && !r.EtcdStarted && !p.listed &&
		p.v.Outcomes[StartEtcd{}.Key()] == (Outcome{}) && u.Known() && u.Value.Down() && d.Known() && d.Value.Empty
}

// unclaimedVoter describes a voter that might run on this node, but whose data the agent cannot
// find. For example, etcd was installed before quorumd, and etcd.data_dir names the wrong
// directory. The agent suspects every voter that belongs to no known instance and has not responded
// since etcd stopped on this node. If there is none, unclaimedVoter returns "".
func (p *pass) unclaimedVoter() string {
	for _, m := range p.list.Members {
		if m.Learner || m.Name == "" || p.list.Instance(m) != "" {
			continue
		}
		if p.isHealthy(m, p.cfg.StaleAfter) {
			if !p.v.Health[m.ID].At.Before(p.next.DownSince) {
				continue
			}
			p.tooOld[SourceHealth] = true
		}
		return fmt.Sprintf("member %[1]s (%[2]s) does not respond, and may be this node's member, although its data is not in %[3]s: "+
			"set etcd.data_dir to the directory that has its data, or, if the member no longer exists, run: %[4]s", m.ID, m.Name, p.v.Data.Value.Dir, removeMemberCommand(m.ID))
	}
	return ""
}

// trackDown records when the last process of etcd's unit ended.
func (p *pass) trackDown() {
	if u := p.v.Unit; u.Known() {
		p.next.DownSince = trackSince(p.next.DownSince, u.At, u.Value.Down())
	}
}
