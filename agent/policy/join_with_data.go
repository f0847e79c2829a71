package policy

import (
	"fmt"
)

// withData returns the next step of a node that has etcd data on its disk.
func (p *pass) withData() Verdict {
	rec, data, u := p.v.Record, p.v.Data.Value, p.v.Unit.Value
	if rec.Member == 0 || data.Member != rec.Member || data.Cluster != rec.Cluster {
		return p.unrecordedData()
	}
	if p.missingFromList(rec) {
		if !p.shouldBeInService() {
			return Verdict{Reason: MemberRemoved, Detail: "the target state of this instance is " + string(p.v.Lifecycle.Value)}
		}
		return p.archive(MemberRemoved, "removed-"+rec.Member.String())
	}
	if p.volumeReplaced() && u.Down() {
		return p.removeReplaced()
	}
	if ver, ok := p.recordData(rec); ok {
		return ver
	}
	switch {
	case u.Queued():
		return Verdict{Reason: StartingEtcd, Detail: "systemd is about to start etcd"}
	case u.Stopped():
		return Verdict{Reason: StartingEtcd, Detail: rec.Member.String(), Action: StartEtcd{Initial: p.initialMembers()}}
	}
	return p.memberRuns(rec.Member)
}

// missingFromList reports whether this node's saved member was removed from the cluster. Only the
// list of another member proves that.
func (p *pass) missingFromList(rec Record) bool {
	_, listed := p.list.Find(rec.Member)
	return p.listed && !listed && p.list.Cluster == rec.Cluster && p.list.Via != rec.Member && p.listIsFresh()
}

// recordData saves that etcd has written data, on which volume, and behind which mounts. If the
// data is lost later, the record shows that this member has run before and must not start again.
func (p *pass) recordData(rec Record) (Verdict, bool) {
	now, volume := p.v.Data.Value.Volume, rec.Volume
	if now.ID != "" && now.ID != volume.ID && !p.volumeReplaced() {
		volume.ID, volume.Shared = now.ID, now.Shared
	}
	if p.etcdRuns() { // a stopped etcd must start even if the record cannot be saved
		volume.Mounts = volume.Mounts.with(now.Mounts)
	}
	if rec.EtcdStarted && volume == rec.Volume {
		return Verdict{}, false
	}
	rec.EtcdStarted, rec.Volume = true, volume
	return Verdict{Reason: Joining, Detail: "etcd has written data", Action: WriteRecord{Why: "etcd started", Record: rec}}, true
}

// memberRuns returns the next step of a node whose etcd runs as its saved member.
func (p *pass) memberRuns(id MemberID) Verdict {
	m, listed := p.list.Find(id)
	switch {
	case !p.listed || !listed:
		return Verdict{Reason: StartingEtcd, Detail: p.v.Members.Err}
	case m.Learner:
		if ver, ok := p.removeFailedLearner(m); ok {
			return ver
		}
		return p.waitOrAbandon(Verdict{Reason: CatchingUp, Detail: m.ID.String()}, m)
	case !p.isHealthy(m, p.cfg.StaleAfter):
		return Verdict{Reason: MemberUnhealthy, Detail: p.v.Health[m.ID].Err}
	}
	return p.completeLaunch(m)
}

// unrecordedData decides what to do with the data of a member that is not in this node's record:
//   - If the member belongs to this node, the agent adopts it. This happens when quorumd is
//     installed on a node that already runs etcd.
//   - If the member was removed, or belongs to another instance, the agent archives the data.
//   - If the agent cannot find out which of these is true, it leaves the data where it is.
func (p *pass) unrecordedData() Verdict {
	data := identity{p.v.Data.Value.Member, p.v.Data.Value.Cluster}
	ver := Verdict{Reason: ForeignData, Detail: "the data directory has the data of " + data.String()}
	_, listed := p.list.Find(data.member)
	switch {
	case data == p.id && p.membersUnreadable():
		return p.adoptMember() // without a saved member, quorumd guard would prevent the next start of etcd
	case !p.listIsFresh():
		ver.Detail += "; it is unknown which node this data belongs to, because no member responds"
		return ver
	case data.cluster != p.list.Cluster:
		ver.Detail += fmt.Sprintf(", and the members that respond are of cluster %s: if this node should join them, stop etcd and move %s away",
			p.list.Cluster, p.v.Data.Value.Dir)
		return ver
	case listed && data == p.id:
		return p.unsavedMember(ver)
	case !p.shouldBeInService():
		return ver
	}
	return p.archive(ForeignData, "foreign-"+data.member.String())
}

// unsavedMember adopts the member whose data is on this node's disk. But if this member responds
// although etcd is stopped here, it runs on another node, and the disk is probably a copy. Then
// unsavedMember returns ver, which leaves the data where it is.
func (p *pass) unsavedMember(ver Verdict) Verdict {
	switch {
	case !p.etcdRuns() && p.v.Health[p.id.member].Known():
		ver.Detail += fmt.Sprintf(", but this member responds while no etcd runs here: if the disk is a copy of another node's, move %s away",
			p.v.Data.Value.Dir)
		return ver
	case p.volumeReplaced() && p.v.Unit.Value.Down():
		return p.removeReplaced()
	}
	return p.adoptMember()
}

// adoptMember saves the member on this node's disk as this node's own member. It does not matter
// whether etcd runs.
func (p *pass) adoptMember() Verdict {
	rec := p.record()
	rec.join(p.id.member, p.id.cluster, p.v.Data.Value.Volume)
	rec.EtcdStarted, rec.Adopted, rec.Proposal = true, true, nil
	return Verdict{Reason: AdoptingMember, Detail: p.id.String(), Action: WriteRecord{Why: "member adopted", Record: rec, AllowEtcd: true}}
}
