package policy

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Region is what AWS shows about all clusters of quorumd in this account and region.
type Region struct {
	// Groups are the groups whose tag quorumd:cluster-id names a cluster.
	Groups []Group
	// Members are the instances with the tag quorumd:member.
	Members map[InstanceID]RegionMember
	// MembersErr is why EC2 did not return Members, or empty if it did. See readByID.
	MembersErr string
}

// RegionMember is an instance with the tag quorumd:member, of any cluster.
type RegionMember struct {
	TaggedInstance
	// ClusterName is the name that the instance's agent reports. It is empty if that agent does not
	// respond. The agent reads it only while its own group has no cluster.
	ClusterName string
}

// WatchRegion regularly reads the other groups and the tags of all instances into View.Region. The
// field Every is the time between two reads.
type WatchRegion struct{ Every time.Duration }

func (WatchRegion) task() {}

// region returns what AWS shows about other clusters. The result is false until the agent has read
// that at the given time or later.
func (p *pass) region(since time.Time) (Region, bool) {
	return watched(p, SourceRegion, p.v.Region, since, 2*time.Minute, 30*time.Second)
}

// ids returns the instances of all members, sorted.
func (r Region) ids() []InstanceID { return slices.Sorted(maps.Keys(r.Members)) }

// IsOther reports whether the group with this name is none of the groups of this cluster. An
// instance that is in no group has the empty name, for which the result is false.
func (g Group) IsOther(name string) bool {
	return name != "" && g.Name != "" && !slices.ContainsFunc(g.allGroups(), func(o Group) bool { return o.Name == name })
}

// accountOf returns the region and the account in the ARN of a group.
func accountOf(arn string) string {
	if parts := strings.SplitN(arn, ":", 6); len(parts) == 6 {
		return parts[3] + ":" + parts[4]
	}
	return arn
}

// groupNameOf returns the name in the ARN of a group.
func groupNameOf(arn string) string {
	if _, name, found := strings.Cut(arn, ":autoScalingGroupName/"); found {
		return name
	}
	return arn
}

// isOwn reports whether the backup store records a cluster as the cluster of this node's group. A
// group that was deleted and created again has a new ARN, so only its name counts. The cluster's
// name counts only if the tag quorumd:cluster has it, because a copy of quorumd.yaml has it, too.
func (p *pass) isOwn(c StoredCluster) bool {
	g := p.v.Group.Value
	if c.Group == "" || accountOf(c.Group) != accountOf(g.OwnARN()) {
		return false
	}
	return !g.IsOther(groupNameOf(c.Group)) || g.ClusterName != "" && c.Name == g.keyName() && c.Name == p.v.Self.ClusterName
}

// otherGroupOf returns the group of another cluster that an instance is in, or "" if there is none.
// No message must suggest that an operator terminates, abandons or attaches such an instance.
func (p *pass) otherGroupOf(id InstanceID) string {
	g := p.v.Group.Value
	if _, listed := g.Find(id); listed {
		return ""
	}
	for _, name := range [...]string{p.v.Instances.Value[id].Group, p.v.Tagged.Value[id].Group, p.v.Region.Value.Members[id].Group} {
		if g.IsOther(name) {
			return name
		}
	}
	return ""
}

// ownership says whether a cluster belongs to another group than this node's.
type ownership struct {
	// elsewhere describes the other group. It is empty if nothing points to another group.
	elsewhere string
	// inUse reports whether that group exists in this region, and possibly still needs the cluster.
	inUse bool
	// hidden reports whether that group is in another account or region. AWS then does not show whether
	// the cluster still runs.
	hidden bool
}

// ownerOf finds out whether a cluster and its successors belong to another group. That happens if a
// group was copied with its tags, or with its configuration. The caller must have read the region
// and the backup store.
func (p *pass) ownerOf(id ClusterID) ownership {
	r, h, g := p.v.Region.Value, p.v.Store.Value, p.v.Group.Value
	last := h.newest(id)
	same := func(c ClusterID) bool { return c != 0 && h.newest(c) == last }
	for _, i := range r.ids() {
		if m := r.Members[i]; m.State != InstanceTerminated && same(m.Cluster) && p.otherGroupOf(i) != "" {
			return ownership{elsewhere: fmt.Sprintf("cluster %s runs in group %s", m.Cluster, p.otherGroupOf(i)), inUse: true}
		}
	}
	if p.isOwn(h[last]) {
		return ownership{}
	}
	for _, o := range r.Groups {
		if tag, _ := ParseID[ClusterID](o.ClusterTag); g.IsOther(o.Name) && same(tag) {
			return ownership{elsewhere: fmt.Sprintf("the tag of group %s names cluster %s", o.Name, tag), inUse: true}
		}
	}
	if c := h[last]; c.Group != "" {
		account := accountOf(c.Group)
		return ownership{elsewhere: fmt.Sprintf("cluster %s belongs to group %s (%s)", last, groupNameOf(c.Group), account), hidden: account != accountOf(g.OwnARN())}
	}
	return ownership{}
}

// laterMember returns an instance outside the group that possibly has a member of a cluster with
// newer data than the cluster lost. It returns "" if there is none. The caller must have read the
// region and the backup store.
func (p *pass) laterMember(lost ClusterID) InstanceID {
	r, h := p.v.Region.Value, p.v.Store.Value
	rival := p.rival(lost)
	for _, id := range r.ids() {
		m := r.Members[id]
		later := h.follows(m.Cluster, lost) || rival != 0 && m.Cluster == rival
		if later && m.State != InstanceTerminated && p.mayRunOutside(id) {
			return id
		}
	}
	return ""
}

// rival returns a cluster that ran after the cluster last, and is possibly of this group, although
// the backup store does not record it as a successor. It returns 0 if there is none. Earlier
// releases recorded no successor after a recovery, and a new, empty cluster is no successor either.
func (p *pass) rival(last ClusterID) (found ClusterID) {
	h := p.v.Store.Value
	seen := lastOf(h[last].lastSeen(), h[h.backupFor(last).Cluster()].lastSeen())
	for _, id := range h.ids() {
		c := h[id]
		mayBeOwn := p.isOwn(c) || c.Group == ""
		if id != last && c.lastSeen().After(seen) && mayBeOwn && !h.follows(id, last) && p.ownerOf(id).elsewhere == "" {
			found, seen = id, c.lastSeen()
		}
	}
	return found
}

// joinsOtherCluster returns why the members that respond are probably of another group's cluster,
// so that this node must not join them. The result wait is true until the agent knows that. The
// node finds such members if the group's tag or etcd.endpoints is a copy.
func (p *pass) joinsOtherCluster() (why string, wait bool) {
	var ids []InstanceID
	for _, m := range p.list.Members {
		id := p.list.Instance(m)
		if _, inGroup := p.v.Group.Value.Find(id); inGroup {
			return "", false
		}
		if id != "" {
			ids = append(ids, id)
		}
	}
	if _, read := p.region(time.Time{}); !read {
		return "", true
	}
	for _, id := range ids {
		f := p.v.Peers[id]
		switch group := p.otherGroupOf(id); {
		case group != "":
			return fmt.Sprintf("the members that respond are of cluster %s, which runs in group %s", p.list.Cluster, group), false
		case p.usesOtherName(id):
			return fmt.Sprintf("the members that respond are of cluster %s with the name %s, but this node's cluster has the name %s", p.list.Cluster, f.Value.ClusterName, p.v.Self.ClusterName), false
		case !f.Ever() && f.Err == "":
			wait = true
		}
	}
	return "", wait
}
