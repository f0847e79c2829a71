package policy

// leftOutOfTag reports whether the group's tag must not list an instance that lacks the tag
// quorumd:member. Some older agents read only a tag that has nothing but the cluster's id. They
// report a conflict otherwise, and do not join. While such an agent runs, the tag omits the
// instances that the group itself lists as launching, in service or terminating. It still lists
// detached instances and those in Standby, because a recovery would not look for data there.
func (p *pass) leftOutOfTag(id InstanceID) bool {
	i, listed := p.v.Group.Value.Find(id)
	if !listed || !i.State.Pending() && i.State != StateInService && !i.State.Terminates() {
		return false
	}
	for other, f := range p.v.Peers {
		if f.Value.ReadsOnlyID && !p.isTerminated(other) {
			return true
		}
	}
	return false
}
