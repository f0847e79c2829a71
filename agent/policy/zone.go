package policy

import "maps"

// readByID handles the outage of a zone, in which EC2 fails every search by tag, and answers only for
// the ids of instances in other zones. Without the search, a voter outside the group could be missed.
// So the tags count as unread, and no recovery begins on its own.
//
// An operator who abandons instances accepts that risk. The tags that were read by id then replace
// the search. An instance of the group for which EC2 does not answer counts as tagged, so it must
// take part in the recovery, or be abandoned, too.
//
// readByID changes only this pass's copy of the view.
func (p *pass) readByID() {
	t, r, ec2 := &p.v.Tagged, &p.v.Region, p.v.Instances
	partial := r.Known() && r.Value.MembersErr != ""
	if t.Err == "" && !partial {
		return
	}
	if p.listed || !ec2.Known() || !p.v.Group.Known() || len(p.lostByOperator()) == 0 {
		if partial {
			r.Err = r.Value.MembersErr
		}
		return
	}
	isFresh(p, SourceInstances, ec2, p.cfg.FreshWithin) // the decision needs a new read of the instances
	all := p.tagsByID()
	if partial {
		r.Value.Members = make(map[InstanceID]RegionMember, len(all))
		for id, i := range all {
			if i.Cluster != 0 {
				r.Value.Members[id] = RegionMember{TaggedInstance: i}
			}
		}
	}
	if t.Err != "" {
		maps.DeleteFunc(all, func(id InstanceID, i TaggedInstance) bool {
			return i.Cluster != TaggedCluster(p.v) && id != p.v.Self.Instance
		})
		*t = Observed(all, ec2.At)
	}
}

// tagsByID returns the last result of the search by tag, updated with the instances that were read
// by id. An instance of the group whose tag cannot be read gets the id of this node's cluster.
func (p *pass) tagsByID() map[InstanceID]TaggedInstance {
	all := map[InstanceID]TaggedInstance{}
	maps.Copy(all, p.v.Tagged.Value)
	for _, id := range p.v.Group.Value.Fleet() {
		if id != p.v.Self.Instance {
			all[id] = TaggedInstance{State: InstanceUnknown, Cluster: TaggedCluster(p.v), KeepsVolume: all[id].KeepsVolume}
		}
	}
	for id, i := range p.v.Instances.Value {
		if i.State != InstanceUnknown && i.State != InstanceNotFound {
			all[id] = TaggedInstance{State: i.State, Address: i.Address, Cluster: i.Cluster, KeepsVolume: i.KeepsVolume, Group: i.Group}
		}
	}
	return all
}
