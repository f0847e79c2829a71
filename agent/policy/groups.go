package policy

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// Together combines the auto scaling groups of one cluster, which have the same tag
// quorumd:cluster. groups[0] must be the group of this instance. The result has the name, hooks and
// weights of that group, but the desired capacity and the instances of all groups. Its field
// Deleting is true only if all groups are being deleted, because the cluster must survive the
// deletion of a single group.
func Together(groups ...Group) Group {
	all := groups[0]
	if len(groups) == 1 {
		return all
	}
	all.Groups, all.Desired, all.Deleting, all.Instances, all.Detached = groups, 0, true, nil, nil
	for _, g := range groups {
		// The ARN is part of the proposed initial cluster, so all agents must choose the same ARN.
		all.ARN = min(all.ARN, g.ARN)
		all.ClusterTag = cmp.Or(all.ClusterTag, g.ClusterTag)
		all.Detached = append(all.Detached, g.Detached...)
		if g.Permit.Unix > all.Permit.Unix {
			all.Permit = g.Permit
		}
		if !g.Deleting {
			all.Deleting = false
			all.Desired += g.Desired
		}
		for _, i := range g.Instances {
			// Add each instance only once. An instance that moves between two groups can be in both lists
			// for a moment.
			if !slices.ContainsFunc(all.Instances, func(o GroupInstance) bool { return o.ID == i.ID }) {
				all.Instances = append(all.Instances, i)
			}
		}
	}
	slices.SortStableFunc(all.Instances, func(a, b GroupInstance) int { return strings.Compare(string(a.ID), string(b.ID)) })
	all.LaunchSuspended = launchSuspended(groups)
	return all
}

// launchSuspended reports whether AWS's process Launch is suspended in every group that lacks
// instances, so that none of them can launch one. If no group lacks instances, it reports whether
// Launch is suspended in the first group.
func launchSuspended(groups []Group) bool {
	suspended := groups[0].LaunchSuspended
	for _, g := range groups {
		if !g.lacksInstances() {
			continue
		}
		if !g.LaunchSuspended {
			return false
		}
		suspended = true
	}
	return suspended
}

// lacksInstances reports whether the group must launch instances to reach its desired capacity.
func (g Group) lacksInstances() bool {
	remaining := 0
	for _, i := range g.Instances {
		if !i.State.Terminating() {
			remaining++
		}
	}
	return !g.Deleting && remaining < g.Desired
}

// suspendedGroup returns the name of a group that lacks instances, but cannot launch any because
// its process Launch is suspended. It returns "" if there is no such group, or if another group can
// launch an instance.
func (g Group) suspendedGroup() string {
	for _, one := range g.allGroups() {
		if g.LaunchSuspended && one.LaunchSuspended && one.lacksInstances() {
			return one.Name
		}
	}
	return ""
}

// allGroups returns the groups that [Together] has combined. The first one is the group of this
// instance.
func (g Group) allGroups() []Group {
	if len(g.Groups) == 0 {
		return []Group{g}
	}
	return g.Groups
}

// namesCluster reports whether the tag quorumd:cluster-id of any group names the cluster.
func (g Group) namesCluster(id ClusterID) bool {
	return slices.ContainsFunc(g.allGroups(), func(o Group) bool { return o.ClusterTag == id.String() })
}

// ownGroup returns only the group of this instance, without the other groups that [Together] has
// added.
func (g Group) ownGroup() Group { return g.allGroups()[0] }

// OwnARN returns the ARN of this instance's own group.
func (g Group) OwnARN() string { return g.ownGroup().ARN }

// keyName returns the name that the cluster has in the lock's keys in etcd. This is the value of
// the group's tag quorumd:cluster, or the group's name if there is no tag.
func (g Group) keyName() string { return url.PathEscape(cmp.Or(g.ClusterName, g.Name)) }

// TagValue returns the value of the tag quorumd:cluster-id. It has the cluster's id, and then the
// instances in Detached.
func (g Group) TagValue() string { return strings.TrimSpace(g.ClusterTag + " " + joinIDs(g.Detached)) }

// joinIDs joins instance ids with spaces.
func joinIDs(ids []InstanceID) string {
	words := make([]string, len(ids))
	for i, id := range ids {
		words[i] = string(id)
	}
	return strings.Join(words, " ")
}

// detachedVoters returns the instances that have voters and still run, but that no group lists. New
// nodes find them only through the group's tag.
func (p *pass) detachedVoters() []InstanceID {
	g, ec2 := p.v.Group, p.v.Instances
	var ids []InstanceID
	for _, v := range VotersOf(p.list) {
		_, listed := g.Value.Find(v.Instance)
		if listed || v.Instance == "" || p.isTerminated(v.Instance) {
			continue
		}
		// The group does not list terminated instances either. So the instance counts as detached only if
		// EC2 has shown it as running after the group was read.
		runs := ec2.Value[v.Instance].State == InstanceRunning && ec2.At.After(g.At) ||
			v.Instance == p.v.Self.Instance && p.v.Lifecycle.Value == TargetDetached
		if runs || slices.Contains(g.Value.ownGroup().Detached, v.Instance) {
			ids = append(ids, v.Instance)
		}
	}
	slices.Sort(ids)
	return ids
}

// refuseWeights returns the verdict for a group that gives instance types different weights. The
// desired capacity of such a group is not a number of instances, so quorumd refuses the group.
func refuseWeights(g Group) Verdict {
	return Verdict{Reason: WeightedCapacity, Detail: fmt.Sprintf("group %s: %s, but every instance must have the weight 1", g.Name, g.Weighted)}
}

// tagConflict describes two groups that should hold the same cluster, but whose tags have different
// cluster ids. It returns false if there are no such groups.
func (g Group) tagConflict() (string, bool) {
	first := Group{}
	for _, o := range g.allGroups() {
		switch {
		case o.ClusterTag == "":
		case first.ClusterTag == "":
			first = o
		case first.ClusterTag != o.ClusterTag:
			return fmt.Sprintf("groups %s and %s have the same tag quorumd:cluster=%s, but their tags quorumd:cluster-id name the clusters %s and %s; if these are two clusters, change the tag quorumd:cluster of one group",
				first.Name, o.Name, g.ClusterName, first.ClusterTag, o.ClusterTag), true
		}
	}
	return "", false
}

// groupHasNewCluster reports whether the group's tag names another cluster than the one of this
// node's saved member, and a member of that other cluster responds.
func (p *pass) groupHasNewCluster() bool {
	saved := p.record().Cluster
	return saved != 0 && p.listed && saved != p.list.Cluster && p.v.Group.Value.ClusterTag == p.list.Cluster.String()
}

// copyTag copies the cluster's id from the tag of another group to the tag of this node's group.
// Without the copy, the id would be lost when the other group is deleted, and the nodes of this
// group would start an empty cluster. copyTag returns false if there is nothing to copy.
func (p *pass) copyTag() (Verdict, bool) {
	g := p.v.Group.Value
	id, err := ParseID[ClusterID](g.ClusterTag)
	if g.ownGroup().ClusterTag != "" || err != nil || id == 0 {
		return Verdict{}, false
	}
	if ver, wait := p.notShownYet(WritingTag, WriteTag{}); wait {
		return ver, true
	}
	return Verdict{Reason: WritingTag, Detail: "copying the tag from another group of the cluster", Action: WriteTag{id, joinIDs(g.Detached)}}, true
}

// twoLocks describes a member whose agent uses another cluster name than this agent. It returns
// false if there is no such member. The name is part of the lock's keys in etcd. So the two nodes
// use different locks, and could both be down at the same time. This happens if an operator has
// changed the tag quorumd:cluster, and one agent has lost the file with the old name.
func (p *pass) twoLocks() (string, bool) {
	for _, m := range p.list.Members { // this includes members on instances that were detached from the group
		if p.own == 0 || m.ID == p.own {
			continue
		}
		id, peer := p.agentOf(Voter{Member: m.ID, Instance: p.list.Instance(m)})
		if !p.usesOtherName(id) {
			continue
		}
		return fmt.Sprintf("the agent of %s and this agent use different locks, because their cluster names are %s and %s; "+
			"on each node that does not use the name %s, delete the file cluster-name in state_dir (/var/lib/quorumd), then run: systemctl restart quorumd",
			id, peer.Value.ClusterName, p.v.Self.ClusterName, p.v.Group.Value.keyName()), true
	}
	return "", false
}

// usesOtherName reports whether this agent and the agent of another instance use different cluster
// names.
func (p *pass) usesOtherName(id InstanceID) bool {
	name := p.v.Peers[id].Value.ClusterName
	return id != p.v.Self.Instance && name != "" && name != p.v.Self.ClusterName
}

// nameConflict describes an agent whose cluster name differs from the name that this agent uses. It
// returns false if there is no such agent.
func (p *pass) nameConflict() (string, bool) {
	if why, conflict := p.twoLocks(); conflict {
		return why, true
	}
	ownName := p.v.Self.ClusterName
	for _, i := range p.v.Group.Value.Instances {
		if !p.usesOtherName(i.ID) {
			continue
		}
		otherName := p.v.Peers[i.ID].Value.ClusterName
		newName := otherName
		if p.own != 0 { // an agent with a member cannot change its cluster name any more
			newName = ownName
		}
		return fmt.Sprintf("the agent of %s uses the cluster name %s, but this agent uses %s; set the tag quorumd:cluster=%s on every group of the cluster",
			i.ID, otherName, ownName, newName), true
	}
	return "", false
}
