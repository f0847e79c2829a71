package policy

import (
	"fmt"
	"slices"
	"time"
)

// replacedAfter is how long the voter of an instance that its group replaces must have failed before
// the coordinator removes it. A restart of etcd takes less time.
const replacedAfter = 30 * time.Second

// whyReplaced returns why the group no longer counts on an instance, or "" if it does. In each of
// these cases, EC2 possibly never reports the instance as terminated while the replacement waits.
func (p *pass) whyReplaced(id InstanceID) string {
	switch i, listed := p.v.Group.Value.Find(id); {
	case i.State.Retained():
		return "the group only retains its instance"
	case i.Unhealthy && i.State == StateInService:
		// With a maintenance policy, the group terminates this instance only when the replacement is in
		// service.
		return "the group reports its instance as unhealthy"
	case !listed && p.v.Instances.Value[id].State == InstanceUnknown:
		return "its instance is not in the group, and EC2 does not answer for it"
	}
	return ""
}

// replacementWaits reports whether the group has a healthy instance that has no voter yet.
func (p *pass) replacementWaits() bool {
	return slices.ContainsFunc(p.v.Group.Value.Instances, func(i GroupInstance) bool {
		return (i.State.Pending() || i.State == StateInService) && !i.Unhealthy && !p.hasVoter(i.ID)
	})
}

// trackReplaced records since when each voter has failed while the group replaces its instance.
func (p *pass) trackReplaced() {
	var next map[MemberID]time.Time
	for _, m := range p.list.Members {
		if !p.listed || m.Learner || m.ID == p.own || p.whyReplaced(p.list.Instance(m)) == "" || !p.isFailing(m) {
			continue
		}
		if next == nil {
			next = make(map[MemberID]time.Time)
		}
		next[m.ID] = trackSince(p.next.ReplacedSince[m.ID], p.now, true)
	}
	p.next.ReplacedSince = next
}

// removeReplaced removes a voter that does not serve, if a replacement for its instance waits. The
// replacement cannot join next to the failed voter, and the group waits for the replacement. The
// removal needs no proof that the machine is gone, because etcd rejects a removed member.
func removeReplaced(p *pass) (Verdict, bool) {
	for _, m := range p.list.Members {
		since, failing := p.next.ReplacedSince[m.ID]
		if !failing || !p.replacementWaits() || !isFresh(p, SourceGroup, p.v.Group, groupFresh) {
			continue
		}
		if due := since.Add(replacedAfter); p.now.Before(due) {
			p.recheck = firstOf(p.recheck, due)
			continue
		}
		// The voter possibly fails only for this node, so the holders of the lock count as away.
		if id := p.list.Instance(m); p.mayRemove(m.ID) && p.blockedByHolder(m, "").Reason == "" {
			return Verdict{Reason: RemovingDeadMember, Detail: fmt.Sprintf("%s (%s) does not serve, and %s", m.ID, id, p.whyReplaced(id)),
				Action: p.remove(m, id, "replaced by its group")}, true
		}
	}
	return Verdict{}, false
}

// yieldsToReplacement reports whether this node must not join, because the group replaces its
// instance. Only one learner joins at a time, so this node would delay its own replacement.
func (p *pass) yieldsToReplacement() bool {
	i, _ := p.v.Group.Value.Find(p.v.Self.Instance)
	return i.Unhealthy && i.State == StateInService && p.replacementWaits()
}

// isSpare reports whether the group only retains an instance that has never had a member, for example
// because it did not boot. The group has launched another instance in its place.
func (p *pass) isSpare(i GroupInstance) bool {
	if !i.State.Retained() || i.ID == p.v.Self.Instance {
		return false
	}
	r, read := p.region(p.next.NoTagSince)
	_, tagged := r.Members[i.ID]
	report := p.v.Peers[i.ID].Value
	return read && !tagged && !report.HasData && report.Member == 0
}

// founders returns the instances of the group that must agree on the initial cluster.
func (p *pass) founders() []GroupInstance {
	return slices.DeleteFunc(slices.Clone(p.v.Group.Value.Instances), p.isSpare)
}

// groupOf returns the name of the cluster's group that lists an instance, or "" if none does.
func (g Group) groupOf(id InstanceID) string {
	for _, o := range g.allGroups() {
		if _, listed := o.Find(id); listed {
			return o.Name
		}
	}
	return ""
}
