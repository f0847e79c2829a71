package policy

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Ends reports whether the group is being deleted, or its desired capacity is zero.
func (g Group) Ends() bool { return g.Name != "" && (g.Desired == 0 || g.Deleting) }

// trackZero records when the group was first seen with a desired capacity of zero, or being
// deleted. If the group cannot be read for a while, the time starts again, because the capacity was
// possibly above zero in between.
func (p *pass) trackZero() {
	switch g := p.v.Group; {
	case !g.Known() && p.now.Sub(g.At) > lifecycleStale:
		p.next.ZeroSince = time.Time{}
	case !g.Known():
	case !g.Value.Ends():
		p.next.ZeroSince = time.Time{}
	case p.next.ZeroSince.IsZero():
		p.next.ZeroSince = g.At
	}
}

// zeroUntil returns when the last voter can leave, because the group was scaled to zero or deleted.
// The voter stays for Config.ZeroWait (by default 5 minutes), so that an operator can correct a
// mistake. The result is zero if the group still needs instances, or if the group cannot be read.
func (p *pass) zeroUntil() time.Time {
	if !isFresh(p, SourceGroup, p.v.Group, 5*time.Second) || !p.v.Group.Value.Ends() {
		return time.Time{}
	}
	return p.next.ZeroSince.Add(p.cfg.ZeroWait)
}

// lastVoter returns the next step of a leaving node whose member is the cluster's only voter. No
// other voter has the cluster's data. So the node leaves only if the group has a desired capacity
// of zero or is being deleted.
func (l *leaver) lastVoter() Verdict {
	ver := Verdict{Reason: LastVoter, Detail: "member " + l.member.ID.String(), Tasks: l.rescueTasks()}
	end := l.zeroUntil()
	switch {
	case end.IsZero():
		return ver
	case l.now.Before(end):
		ver.Detail += " stays until the desired capacity has been zero for " + l.cfg.ZeroWait.String()
		ver.Recheck = end
		return ver
	}
	for _, m := range l.list.Members {
		if id := l.list.Instance(m); m.Learner && !l.terminatingInstance(id) {
			ver.Detail += " stays, because " + m.ID.String() + " (" + string(id) + ") joins"
			return ver
		}
	}
	return l.endCluster()
}

// endCluster returns the next step after which the cluster no longer exists.
func (l *leaver) endCluster() Verdict {
	if ver, wait := l.lastBackup(Backup{Final: true}); wait {
		return ver
	}
	return l.completeHook(ScalingToZero)
}

// isAlone reports whether this node has the data of the only known voter of its cluster. It uses
// the last list that etcd returned, because the saved record possibly still has voters that left
// just before etcd stopped.
func (l *leaver) isAlone() bool {
	voters := l.lastVoters()
	return len(voters) == 1 && voters[0].Member == l.own && !l.v.Data.Value.Empty && !l.volumeReplaced()
}

// isStoppedAlone reports whether this node's member is the only voter of its cluster, and its etcd
// is stopped.
func (l *leaver) isStoppedAlone() bool {
	u := l.v.Unit
	return !l.listIsFresh() && u.Known() && u.Value.Stopped() && l.v.Data.Known() && l.isAlone()
}

// stoppedAlone returns the next step of a leaving node whose member is the only voter, and whose
// etcd is stopped. Usually, the node has stopped etcd for the final backup. But if the group needs
// instances again, or if this node has only just restarted, etcd must start again. New nodes can
// then join. After the terminate hook is complete, etcd must stay stopped, because EC2 ends the
// instance soon, and the final backup would lack new writes. If the agent has restarted since then,
// only the instance's state shows that.
func (l *leaver) stoppedAlone() Verdict {
	state, _ := l.state()
	switch g := l.v.Group; {
	case l.hookCompleted() || state == StateTerminatingProceed:
	case !isFresh(l.pass, SourceGroup, g, groupFresh):
		return Verdict{Reason: GroupUnavailable, Detail: g.Err}
	case !g.Value.Ends() || l.now.Before(l.next.ZeroSince.Add(l.cfg.ZeroWait)):
		return Verdict{Reason: StartingEtcd, Detail: l.own.String() + " starts again, because it is the last voter", Action: StartEtcd{Initial: l.initialMembers()}}
	}
	return l.endCluster()
}

// withoutList returns the next step of a leaving node that cannot read the member list, possibly
// because the cluster has lost its quorum. Without a quorum, etcd removes no member. So if the
// group was scaled to zero or deleted, the node leaves without removing its member. The node must
// stay if another voter stays, because the quorum can return.
func (l *leaver) withoutList() Verdict {
	ver := Verdict{Reason: MembersUnavailable, Detail: l.v.Members.Err, Tasks: l.rescueTasks()}
	if names := l.inOldCluster(); names != "" && l.groupHasNewCluster() {
		ver.Detail = fmt.Sprintf("cluster %s has replaced this node's cluster, but these instances may still need this node's member: %s", l.list.Cluster, names)
	}
	end := l.zeroUntil()
	if end.IsZero() {
		return ver
	}
	wait := max(l.cfg.ZeroWait, time.Minute) // a single read can fail by chance
	if end = lastOf(end, lastOf(l.v.Members.At, l.v.Started).Add(wait)); l.now.Before(end) {
		ver.Recheck = end
		return ver
	}
	stays, observe := l.stayingVoter()
	if stays != "" {
		ver.Detail = stays + " stays and possibly needs this member"
		if observe != "" {
			ver.Tasks = append(ver.Tasks, WatchInstances{Every: 30 * time.Second, IDs: observe})
		}
		return ver
	}
	if l.isAlone() {
		return l.endCluster()
	}
	if ver, wait := l.saveData(); wait {
		return ver
	}
	return l.completeHook(ScalingToZero)
}

// neededAgain reports whether this node has stopped etcd to save its data, but the group needs
// instances again. The member must then take part in the recovery of the quorum.
func (l *leaver) neededAgain() bool {
	state, _ := l.state()
	g := l.v.Group
	return l.next.StoppedForBackup && !l.hookCompleted() && state != StateTerminatingProceed && isFresh(l.pass, SourceGroup, g, groupFresh) &&
		(!g.Value.Ends() || l.now.Before(l.next.ZeroSince.Add(l.cfg.ZeroWait)))
}

// summarizeZero explains that etcd is down, and that this node's data ends with its instance.
func (p *pass) summarizeZero(s *Summary) {
	s.Reason = ScalingToZero
	s.Cause = "the group was scaled to zero while etcd has no quorum, so this node's data is about to be lost"
	if p.cfg.BackupEvery != 0 {
		s.Cause = "the group was scaled to zero while etcd has no quorum, so this node uploads its data as a backup that may lack writes, and then ends"
	}
	s.Do = "To keep the data on this node, set the desired capacity above 0. The agents then recover the cluster"
}

// stayingVoter returns the instance of a voter that possibly remains after the group was scaled to
// zero or deleted, or "" if there is none. toObserve lists the instances that the agent must
// observe in EC2, because the group does not show whether they are terminated.
func (l *leaver) stayingVoter() (stays, toObserve string) {
	var unlisted []string
	for _, id := range l.voterInstances() {
		g, listed := l.v.Group.Value.Find(id)
		switch {
		case id == l.v.Self.Instance, listed && g.State.Terminates(), l.isTerminated(id):
			continue
		case !listed && id != "":
			unlisted = append(unlisted, string(id))
		}
		if stays = string(id); stays == "" {
			stays = "a member on an unknown instance"
		}
	}
	if len(unlisted) > 0 {
		// Include this node's own instance. If EC2 does not find it either, the request went to the wrong
		// account or region.
		unlisted = append(unlisted, string(l.v.Self.Instance))
		slices.Sort(unlisted)
	}
	return stays, strings.Join(unlisted, ",")
}

// voterInstances returns the instances of the last known voters. If none are known, it returns the
// instances of the proposed initial cluster. If there is no proposal either, it returns a single
// empty id, which stands for an unknown instance. A node with a returned volume knows no member list,
// so it uses the tags.
func (l *leaver) voterInstances() []InstanceID {
	r := l.record()
	if r.offersData() && isFresh(l.pass, SourceTagged, l.v.Tagged, groupFresh) {
		return l.mayHaveData(nil)
	}
	voters := l.v.Record.Voters // also if the volume is another instance's
	if l.v.Members.Ever() {
		voters = VotersOf(l.list)
	}
	var ids []InstanceID
	for _, v := range voters {
		ids = append(ids, v.Instance)
	}
	if len(ids) == 0 && r.Proposal != nil {
		for _, m := range r.Proposal.Members {
			ids = append(ids, m.Instance)
		}
	}
	if len(ids) == 0 {
		return []InstanceID{""}
	}
	return ids
}
