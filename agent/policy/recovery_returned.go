package policy

import (
	"fmt"
	"slices"
	"time"
)

// A volume can outlive its instance, and return in a new one. Its member never starts there,
// because the agent cannot prove that no copy of it runs elsewhere. But the volume possibly has the
// newest writes. So while no member responds, the node offers the data: it saves a recovery with
// the cluster's id, but without a member. It then takes part in the comparison of the logs like any
// other survivor.

// offersData reports whether a record is that of a node with a returned volume.
func (r Record) offersData() bool { return r.Member == 0 && r.Cluster != 0 }

// offersData reports whether another node has a returned volume, and takes part in a recovery.
func (o Peer) offersData() bool { return o.Member == 0 && o.Cluster != 0 && o.Recovery.Open() }

// hasReturnedData reports whether this node has data of the group's cluster, but no member.
func (p *pass) hasReturnedData() bool {
	d, u := p.v.Data, p.v.Unit
	if p.record().Member != 0 || !d.Known() || d.Value.Empty || !u.Known() || !u.Value.Stopped() {
		return false
	}
	is, _ := p.isGroupCluster(d.Value.Cluster)
	return is
}

// isGroupCluster reports whether the group's tag names a cluster, or must name it because the tag was
// deleted or reset. The result known is false until the agent has read the witnesses.
func (p *pass) isGroupCluster(id ClusterID) (is, known bool) {
	g := p.v.Group
	switch tag := g.Value.ClusterTag; {
	case !g.Ever() || tag == id.String():
		return g.Ever(), g.Ever()
	case tag == "":
		if allowed, known := p.freshStartAllowed(); allowed || !known {
			return false, known
		}
		found, unread := p.witnesses()
		p.decision = Summary{} // this node waits for a witness only to keep its data
		return id != 0 && unread.Reason == "" && p.witnessedCluster(found) == id, unread.Reason == ""
	}
	tagged, _ := ParseID[ClusterID](g.Value.ClusterTag)
	h, storeRead := p.history(time.Time{})
	if !storeRead || tagged == 0 || h.newest(tagged) != id {
		return false, storeRead
	}
	_, regionRead := p.region(time.Time{})
	return regionRead && p.ownerOf(id).elsewhere == "", regionRead
}

// tagReturnedCluster returns the next step to write the cluster of a returned volume to the group's
// tag, which was deleted or reset. Possibly all nodes have such volumes, so that no other one does it.
func (p *pass) tagReturnedCluster(id ClusterID) Verdict {
	g := p.v.Group
	old, _ := ParseID[ClusterID](g.Value.ClusterTag)
	var ver Verdict
	switch {
	case !isFresh(p, SourceGroup, g, groupFresh):
		ver = Verdict{Reason: GroupUnavailable, Detail: g.Err}
	case g.Value.ClusterTag == "":
		found, _ := p.witnesses()
		ver = p.writeTagAgain(id, found)
	default:
		ver = p.changeTag(QuorumLost, ReplaceTag{Old: old, New: id}, "the group's tag names the older cluster "+old.String()+", so this node corrects it")
	}
	ver.Tasks = append(p.watchSurvivors(5*time.Second), PollFast{})
	return ver
}

// ownerEnded reports whether the instance that saved the record on this disk probably no longer
// exists. The result known is false until EC2 has shown that instance.
//
// An id that EC2 does not know counts at once, because the result only makes the node keep and offer
// its data. A wait could lose the newest writes. The recovery itself needs isLost or an operator.
func (p *pass) ownerEnded() (ended, known bool) {
	i, known := p.v.Instances.Value[p.v.Record.Instance]
	return i.State == InstanceTerminated || i.State == InstanceNotFound, known && i.State != InstanceUnknown
}

// mayBeReturned reports whether the data of another instance on this disk is possibly the newest
// data of the group's cluster. If that instance still exists, it has the same data or newer data.
func (p *pass) mayBeReturned() bool {
	if ended, known := p.ownerEnded(); !p.cfg.Recover || p.v.Group.Ever() && known && !ended {
		return false
	}
	is, known := p.isGroupCluster(p.v.Data.Value.Cluster)
	return is || !known
}

// offerData returns the next step of a node with a returned volume, until all survivors have agreed
// to the recovery. It returns false for any other node.
func (p *pass) offerData(rec Record) (Verdict, bool) {
	switch offers := rec.offersData(); {
	case rec.Recovery.underWay():
		return Verdict{}, false
	case offers && (!rec.Recovery.Open() || p.listed || p.etcdRuns() || p.v.Data.Known() && p.v.Data.Value.Cluster != rec.Cluster):
		rec.join(0, 0, Volume{})
		rec.Recovery = nil
		return p.step(WriteRecord{Why: "offer withdrawn", Record: rec}, "no recovery needs the data on this node"), true
	case offers:
		ver := p.joinRecovery(rec)
		ver.Tasks = append(p.watchSurvivors(5*time.Second), PollFast{})
		// In a group at zero, the launch hook expires, and no terminate hook gives time for an upload.
		if _, read := p.region(time.Time{}); read && p.v.Group.Value.Ends() && p.hasDataToSave() && !p.isCopiedCluster() {
			ver.Tasks = append(ver.Tasks, Backup{Rescue: true, Stopped: true})
		}
		return ver, true
	case !p.cfg.Recover || p.listed || !p.hasReturnedData():
		return Verdict{}, false
	}
	if ended, _ := p.ownerEnded(); p.isCopy() && !ended {
		return Verdict{}, false
	}
	if due := p.v.Started.Add(p.cfg.StaleAfter); p.now.Before(due) { // the agent still looks for members
		p.recheck = firstOf(p.recheck, due)
		return Verdict{}, false
	}
	if id := p.v.Data.Value.Cluster; id.String() != p.v.Group.Value.ClusterTag {
		return p.tagReturnedCluster(id), true
	}
	rec.Cluster, rec.Proposal = p.v.Data.Value.Cluster, nil
	rec.Recovery = &Recovery{Lost: rec.Cluster}
	return p.step(WriteRecord{Why: "data offered", Record: rec}, "this node has data of cluster "+rec.Cluster.String()), true
}

// joinRecovery returns the next step of a node that offers its data. If a member is left, the agent
// of that member proves the loss, and this node follows. If only returned volumes are left, an
// operator must allow the recovery.
func (p *pass) joinRecovery(rec Record) Verdict {
	r, self, others := *rec.Recovery, p.v.Self.Instance, p.survivors()
	rec.Recovery = &r
	agree := func(survivors []InstanceID) Verdict {
		r.Agreed, r.Allowed, r.Committed = true, false, p.lastCommitted()
		r.Survivors = slices.DeleteFunc(survivors, func(id InstanceID) bool { return id == self })
		slices.Sort(r.Survivors)
		return p.step(WriteRecord{Why: "recovery", Record: rec}, "the data on this node takes part in the recovery")
	}
	for _, s := range others {
		if s.recovery.underWay() && slices.Contains(s.recovery.Survivors, self) {
			r.Terminated, r.Abandoned = s.recovery.Terminated, s.recovery.Abandoned
			return agree(append(slices.Clone(s.recovery.Survivors), s.id))
		}
	}
	ver := Verdict{Reason: QuorumLost, Detail: fmt.Sprintf("this node has data of cluster %s from another instance, and no member responds", r.Lost)}
	if why := p.awaitsMembers(others); why != "" {
		ver.Detail += "; " + why
		return ver
	}
	if !r.Allowed && !p.recoveryAllowed() {
		p.undecided = ver.Detail + "; other volumes may have newer data"
		ver.Detail = p.undecided + "; to continue, run on this node: " + allowCommand
		return ver
	}
	if wait := p.confirmNoVoters(); wait.Reason != "" {
		return wait
	}
	if wait, superseded := p.superseded(r.Lost, p.next.NoVotersSince); superseded {
		return wait
	}
	r.Abandoned = p.lostByOperator()
	var ids []InstanceID
	for _, s := range others {
		ids = append(ids, s.id)
	}
	return agree(ids)
}

// awaitsMembers returns why the nodes with returned volumes must not recover the cluster among
// themselves, or "" if they can.
func (p *pass) awaitsMembers(others []survivor) string {
	g := p.v.Group.Value
	_, read := p.region(time.Time{})
	members := survivorNames(others, func(s survivor) bool { return s.recovery == nil || !p.v.Peers[s.id].Value.offersData() })
	switch {
	case !read:
		return "reading the tags of other groups and instances: " + p.v.Region.Err
	case p.isCopiedCluster():
		return p.ownerOf(p.v.Record.Cluster).elsewhere + ", so this data is probably a copy: move " + p.v.Data.Value.Dir + " away"
	case g.ClusterTag != p.v.Record.Cluster.String():
		return p.otherTagText(p.v.Record.Cluster)
	case g.Ends():
		return "the group was scaled to zero"
	case members != "":
		return "it takes part if these instances recover the cluster: " + members
	case slices.ContainsFunc(p.othersRecoveries(), (*Recovery).underWay):
		return "another node already continues without this data"
	}
	return ""
}

// isCopiedCluster reports whether the cluster of the offered data probably belongs to another group.
func (p *pass) isCopiedCluster() bool { return p.tagIsCopy() || p.ownerOf(p.v.Record.Cluster).hidden }
