package policy

// leftOutOfTag reports whether the group's tag must omit a member whose instance lacks the tag
// quorumd:member. Some older agents read only a tag that has nothing but the cluster's id. They
// report a conflict otherwise, and do not join. While such an agent runs, the tag omits the
// instances that the group itself lists as launching, in service or terminating. It still lists
// detached instances and those in Standby, because a recovery would not look for data there.
//
// A new learner can be missing from the group only because the group was read before its launch. So
// the tag lists such an instance only after its member has become a voter.
func (p *pass) leftOutOfTag(m Member) bool {
	i, listed := p.v.Group.Value.Find(p.list.Instance(m))
	if !m.Learner && (!listed || !i.State.Pending() && i.State != StateInService && !i.State.Terminates()) {
		return false
	}
	for other, f := range p.v.Peers {
		if f.Value.ReadsOnlyID && !p.isTerminated(other) {
			return true
		}
	}
	return false
}
