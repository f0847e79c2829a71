package policy

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// abandonedInstances returns the instances that an operator has abandoned for the current recovery,
// sorted by id. The operator has typed them on this node or on another survivor.
func (p *pass) abandonedInstances() []InstanceID {
	var ids []InstanceID
	for _, r := range p.v.Requests {
		ids = append(ids, r.abandoned()...)
	}
	if r := p.record().Recovery; r.Open() {
		ids = append(ids, r.Abandoned...)
	}
	for _, r := range p.othersRecoveries() {
		ids = append(ids, r.Abandoned...)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// othersRecoveries returns the open recoveries of this node's cluster that other agents publish now,
// in any order.
func (p *pass) othersRecoveries() (all []*Recovery) {
	for _, f := range p.v.Peers {
		if r := f.Value.Recovery; r.Open() && r.Lost == p.v.Record.Cluster && isFresh(p, SourcePeers, f, p.cfg.StaleAfter) {
			all = append(all, r)
		}
	}
	return all
}

// abandoned returns the instances in the field Abandon.
func (r Request) abandoned() (ids []InstanceID) {
	for _, id := range strings.Fields(strings.ReplaceAll(r.Abandon, ",", " ")) {
		ids = append(ids, InstanceID(id))
	}
	return ids
}

// responds returns what shows that another instance still runs, or "" if nothing does. An expired
// certificate can prevent all requests between healthy nodes. Then an operator must correct the
// certificates, and must not abandon the nodes.
func (p *pass) responds(id InstanceID) string {
	f := p.v.Peers[id]
	switch {
	case isFresh(p, SourcePeers, f, p.cfg.StaleAfter):
		return "the agent of " + string(id) + " responds"
	case f.Value.AuthFailed:
		return "certificates prevent requests to the agent of " + string(id) + " (to find the error, run: quorumd doctor)"
	}
	for _, m := range p.list.Members {
		if h := p.v.Health[m.ID]; p.list.Instance(m) == id && isFresh(p, SourceHealth, h, p.cfg.StaleAfter) && h.Value.Member == m.ID {
			return "etcd on " + string(id) + " responds"
		}
	}
	return ""
}

// isAbandonedByOperator reports whether an operator has abandoned an instance. If its agent or its
// etcd responds, the instance is not lost, so the result is false. But when a survivor has stopped
// etcd for the recovery, its decision is final. Otherwise the survivors could choose different
// instances, and wait for each other.
func (p *pass) isAbandonedByOperator(id InstanceID) bool {
	if id == "" || id == p.v.Self.Instance || !slices.Contains(p.abandonedInstances(), id) {
		return false
	}
	final := func(r *Recovery) bool { return r.underWay() && slices.Contains(r.Abandoned, id) }
	return p.responds(id) == "" || final(p.record().Recovery) || slices.ContainsFunc(p.othersRecoveries(), final)
}

// lostByOperator returns the abandoned instances without those that have returned in time.
func (p *pass) lostByOperator() []InstanceID {
	return slices.DeleteFunc(p.abandonedInstances(), func(id InstanceID) bool { return !p.isAbandonedByOperator(id) })
}

// cannotAbandon returns why an operator's request must not abandon one of its instances, or "" if
// it can abandon them all.
func (p *pass) cannotAbandon(r Request) string {
	for _, id := range r.abandoned() {
		_, tagged := p.v.Tagged.Value[id]
		known := tagged || slices.Contains(p.mayHaveData(nil), id) || slices.Contains(p.v.Group.Value.Fleet(), id) || slices.Contains(strings.Split(r.Snapshot.Voters, ","), string(id)) || p.hasReserved(id)
		switch {
		case id == p.v.Self.Instance:
			return "the command runs on " + string(id) + ", so this instance is not lost"
		case p.otherGroupOf(id) != "":
			return fmt.Sprintf("%s is in group %s of another cluster, so leave it as it is; to continue with a copy of that cluster, run without --abandon: %s", id, p.otherGroupOf(id), copyCommand)
		case p.responds(id) != "":
			return fmt.Sprintf("%s, so the instance is not lost; to continue without it, terminate it: %s", p.responds(id), terminateCommand(id))
		case !known:
			return fmt.Sprintf("this node does not know the instance %s; run 'quorumd recover' to see which instances are missing", id)
		}
	}
	return ""
}

// hasReserved reports whether an instance has reserved the data of a lost cluster in the backup
// store, as far as this node knows.
func (p *pass) hasReserved(id InstanceID) bool {
	for _, o := range p.v.Outcomes {
		if s, err := ParseSuccessor(o.Detail); err == nil && s.Instance == id {
			return true
		}
	}
	return false
}

// stillAbandoned returns the abandoned instances that may still run members of the old cluster
// after the recovery. An instance that has returned can have a member of the new cluster. So an
// operator must not terminate it.
func (p *pass) stillAbandoned() []InstanceID {
	r := p.recovered()
	if r == nil {
		return nil
	}
	var ids []InstanceID
	for _, id := range r.Abandoned {
		if f := p.v.Peers[id]; !p.isTerminated(id) && p.otherGroupOf(id) == "" && (!f.Ever() || f.Value.Cluster != 0 && f.Value.Cluster != p.record().Cluster) {
			ids = append(ids, id)
		}
	}
	return ids
}

// successorOn returns an instance whose cluster has replaced this node's cluster, or "" if there is
// none. Usually, an operator has abandoned this node's instance, because it was disconnected. Its
// old cluster can still serve.
func (p *pass) successorOn() (from InstanceID) {
	lost := p.record().Cluster
	for id, f := range p.v.Peers {
		o := f.Value
		theirs := replacedBy(o.Cluster, o.Replaced, o.Recovery)
		replaced := slices.Contains(theirs, lost) || p.losesTo(o.Cluster, theirs)
		if lost == 0 || !replaced || o.Cluster == lost || o.Etcd.Leader != LeaderSeenSome || !isFresh(p, SourcePeers, f, p.cfg.StaleAfter) {
			continue
		}
		// If the new cluster was also replaced, the newest one has replaced the most clusters.
		if n := len(o.Replaced) - len(p.v.Peers[from].Value.Replaced); from == "" || n > 0 || n == 0 && id < from { // the range over a map has a random order
			from = id
		}
	}
	return from
}

// replacedBy returns the clusters that the cluster c has replaced. These are the clusters with a
// report in etcd, and the cluster in a node's own recovery, whose report is possibly not in etcd yet.
func replacedBy(c ClusterID, reported []ClusterID, r *Recovery) []ClusterID {
	if r == nil || r.Lost == c {
		return reported
	}
	return append(slices.Clone(reported), r.Lost)
}

// losesTo reports whether this node's cluster must give way to another cluster that has replaced the
// same lost cluster. There are two such clusters if an operator has abandoned the instance that
// began the first one. The group's tag decides. The parameter theirs has the clusters that the other
// cluster has replaced.
func (p *pass) losesTo(other ClusterID, theirs []ClusterID) bool {
	rec, g := p.record(), p.v.Group.Value
	if g.ClusterTag != other.String() || g.namesCluster(rec.Cluster) {
		return false
	}
	var reported []ClusterID
	if p.list.Cluster == rec.Cluster {
		reported = p.list.Replaced
	}
	own := replacedBy(rec.Cluster, reported, rec.Recovery)
	return !slices.Contains(own, other) && slices.ContainsFunc(own, func(c ClusterID) bool { return slices.Contains(theirs, c) })
}

// followRecovery returns the next step of a node whose cluster was replaced. When the group's tag
// names the new cluster, the node stops etcd, archives its old data, and joins that cluster. The
// parameter from is an instance with the new cluster. If the tag still names the old cluster, the
// node corrects it: the group is possibly in another region, or the old cluster's coordinator has
// just written the tag.
func (p *pass) followRecovery(rec Record, from InstanceID) Verdict {
	next := p.v.Peers[from].Value.Cluster
	ver, wait := p.replaceTag(rec.Cluster, next)
	if !wait {
		rec.Recovery = &Recovery{Lost: rec.Cluster, Agreed: true, Survivors: []InstanceID{from}, LeftTo: from}
		ver = p.step(WriteRecord{Why: "another node continues", Record: rec}, fmt.Sprintf("cluster %s of %s has replaced the cluster of this node", next, from))
	}
	ver.Tasks = []Task{WatchGroup{Every: 5 * time.Second}, PollFast{}}
	return ver
}
