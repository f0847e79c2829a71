package policy

import (
	"slices"
	"time"
)

// memberTagInterval is the usual time between two reads of this instance's own tag. The tag can
// change even after AWS has shown it, because an earlier write that timed out can take effect late.
const memberTagInterval = time.Hour

// tagTimeout is how long a node waits for the tag of its instance before the node joins without the
// tag. AWS usually shows a new tag after some seconds. If the tag does not appear, the node lacks
// the permission to write it, or AWS does not respond. The group's tag then lists the instance
// instead (see instancesForTag).
const tagTimeout = 20 * time.Second

// hasTag reports whether AWS showed this instance's tag quorumd:member with the id of the cluster c
// when the agent last read it.
func (p *pass) hasTag(c ClusterID) bool {
	t := p.v.Tagged
	return t.Ever() && t.Value[p.v.Self.Instance].Cluster == c
}

// tagFirst returns the next step to write this instance's tag quorumd:member. It returns false if
// AWS already shows the tag. The tag must be there before the node's member can vote. A member that
// was disconnected from the others for a while has an old member list, and finds the newer voters
// only by their tags. Without these tags, such a member could mistake a healthy cluster for a lost
// one.
func (p *pass) tagFirst(c ClusterID) (Verdict, bool) {
	if p.hasTag(c) {
		return Verdict{}, false
	}
	p.isUntagged = true
	ver := Verdict{Reason: TaggingInstance, Detail: p.v.Tagged.Err, Tasks: []Task{WatchTagged{Every: 2 * time.Second}}}
	if !p.v.Tagged.Known() {
		return ver, true
	}
	write := TagInstance{c}
	if later, wait := p.notShownYet(ver.Reason, write); wait {
		later.Tasks = ver.Tasks
		return later, true
	}
	ver.Detail = c.String()
	if last := p.v.Outcomes[write.Key()]; last.Failures > 0 {
		ver.Detail = "the role of this instance needs ec2:CreateTags and ec2:DescribeInstances: " + last.LastErr
	}
	if at := p.retryAt(write); p.now.Before(at) {
		ver.Recheck = at
		return ver, true
	}
	ver.Action = write
	return ver, true
}

// notShownYet returns a verdict without an action for 15 s (groupFresh) after the agent has changed
// a tag. AWS shows the change only after some seconds. Until then, the agent must not repeat it.
// After that time, notShownYet returns false.
func (p *pass) notShownYet(why Reason, change Action) (Verdict, bool) {
	again := p.v.Outcomes[change.Key()].Succeeded.Add(groupFresh)
	return Verdict{Reason: why, Detail: "AWS does not show the change of the tag yet", Recheck: again}, p.now.Before(again)
}

// changeTag returns the verdict with the action change, which changes the group's tag. After the
// action, the verdict waits until AWS shows the change.
func (p *pass) changeTag(why Reason, change Action, detail string) Verdict {
	if ver, wait := p.notShownYet(why, change); wait {
		return ver
	}
	return Verdict{Reason: why, Detail: detail, Action: change}
}

// awaitTag is like tagFirst, but returns false after 20 seconds (tagTimeout), so that the node
// continues without the tag.
func (p *pass) awaitTag(c ClusterID) (Verdict, bool) {
	ver, missing := p.tagFirst(c)
	since := p.next.UntaggedSince
	if !missing || !since.IsZero() && !p.now.Before(since.Add(tagTimeout)) {
		return Verdict{}, false
	}
	if !since.IsZero() {
		ver.Recheck = firstOf(ver.Recheck, since.Add(tagTimeout))
	}
	return ver, true
}

// watchOwnTag returns the task that checks whether this instance still has its tag. If the tag is
// missing, the agent checks more often for a minute. After that, the instance probably lacks the
// permission to write the tag.
func (p *pass) watchOwnTag() Task {
	since := p.next.UntaggedSince
	if p.hasTag(p.id.cluster) || !since.IsZero() && p.now.Sub(since) > time.Minute {
		return WatchTagged{Every: memberTagInterval}
	}
	return WatchTagged{Every: 5 * time.Second}
}

// instancesForTag returns the instances that the group's tag must list. These are the detached
// instances with voters, and the instances that have a member but lack the tag quorumd:member. New
// nodes, and members that were disconnected for a while, find these instances only through the
// group's tag.
func (p *pass) instancesForTag() []InstanceID {
	ids := p.detachedVoters()
	for _, m := range p.list.Members {
		if id := p.list.Instance(m); id != "" && !slices.Contains(ids, id) && p.lacksTag(id) && !p.leftOutOfTag(m) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// lacksTag reports whether an instance has no tag quorumd:member, as far as is known. If the agent
// cannot read the tags, it uses the last tags that it has read.
func (p *pass) lacksTag(id InstanceID) bool {
	t := p.v.Tagged
	switch {
	case t.Value[id].Cluster == p.list.Cluster || p.isTerminated(id):
		return false
	case p.isListed(id):
		return true
	case id == p.v.Self.Instance:
		// Usually, this node is about to write its tag.
		since := p.next.UntaggedSince
		if since.IsZero() {
			return false
		}
		if due := since.Add(tagTimeout); p.now.Before(due) {
			p.recheck = firstOf(p.recheck, due)
			return false
		}
	}
	return isFresh(p, SourceTagged, t, groupFresh) || t.Err != ""
}

// isListed reports whether the tag of this node's group lists the instance.
func (p *pass) isListed(id InstanceID) bool {
	return slices.Contains(p.v.Group.Value.ownGroup().Detached, id)
}

// listedWithoutTag reports whether the group's tag lists the instance of this member, and the agent
// has not seen the tag quorumd:member on that instance. The instance possibly got its tag after the
// agent's last read. The group's tag then need not list it any longer.
func (p *pass) listedWithoutTag(m Member) bool {
	id := p.list.Instance(m)
	return p.isListed(id) && p.v.Tagged.Value[id].Cluster != p.list.Cluster
}

// tagUnread reports whether the agent must read the tags again to know whether the instance of this
// member has the tag quorumd:member. Until then, the member must not be promoted, and the group's
// tag must keep all instances that it lists. Otherwise a member that was disconnected for a while
// could miss a voter, and start a second cluster.
func (p *pass) tagUnread(m Member) bool {
	id, t := p.list.Instance(m), p.v.Tagged
	return id != "" && t.Value[id].Cluster != p.list.Cluster && !p.isListed(id) && !p.isTerminated(id) && t.Err == "" && !isFresh(p, SourceTagged, t, groupFresh)
}

// awaitTags returns the verdict of a coordinator that first reads the tags of the instances again.
func awaitTags() Verdict {
	return Verdict{Reason: WritingTag, Detail: "reading the tags of the instances", Tasks: []Task{WatchTagged{Every: 5 * time.Second}}}
}
