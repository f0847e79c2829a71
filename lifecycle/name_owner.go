package lifecycle

import (
	"context"
	"fmt"
	"slices"

	"github.com/quorumd/quorumd/agent/model"
)

// checkNameFree returns [ErrNameInUse] if most addresses of a DNS record belong to running members
// of another cluster in another group. A copied stack with the same endpoint.name would otherwise
// take over the clients of the original. present are the record's addresses, and own are the
// addresses of this cluster.
//
// A majority is enough, because the original's record can still name an instance that has just
// ended. One address of three is not enough, because EC2 gives old addresses to new instances.
func (c *Client) checkNameFree(ctx context.Context, present, own []string) error {
	unknown := slices.DeleteFunc(slices.Clone(present), func(a string) bool { return slices.Contains(own, a) })
	if 2*len(unknown) <= len(present) {
		return nil
	}
	others, err := c.otherMembersAt(ctx, unknown)
	if err != nil {
		// EC2 cannot list all instances while a zone is down. The survivors of a cluster must still be
		// able to update the record that names them, and so must the only cluster of the region.
		if len(unknown) < len(present) || c.isOnlyCluster(ctx) {
			return nil
		}
		return fmt.Errorf("check whether another cluster uses this name: %w", err)
	}
	for _, members := range others {
		if 2*len(members) > len(present) {
			m := members[0]
			return fmt.Errorf("%w: the record has addresses of cluster %s, which runs in group %s: give this cluster its own endpoint.name, "+
				"or remove endpoint.name from that cluster and then delete the record", ErrNameInUse, m.Cluster, m.Group)
		}
	}
	return nil
}

// isOnlyCluster reports whether Auto Scaling confirms that no other group has a cluster.
func (c *Client) isOnlyCluster(ctx context.Context) bool {
	own, err := c.Group(ctx)
	if err != nil {
		return false
	}
	all, err := c.foundedGroups(ctx)
	return err == nil && !slices.ContainsFunc(all, func(g model.Group) bool { return own.IsOther(g.Name) })
}

// otherMembersAt returns the running members of other clusters in other groups that have one of
// these addresses, by cluster.
func (c *Client) otherMembersAt(ctx context.Context, addresses []string) (map[model.ClusterID][]model.RegionMember, error) {
	region, err := c.Region(ctx)
	if err != nil {
		return nil, err
	}
	var found []model.RegionMember
	for _, m := range region.Members {
		if m.State == model.InstanceRunning && m.Cluster != region.Members[c.cfg.Instance].Cluster && slices.Contains(addresses, m.Address) {
			found = append(found, m)
		}
	}
	if len(found) == 0 {
		return nil, nil
	}
	// After a restore or a recovery, instances of this cluster's groups can still have the old id.
	group, err := c.Group(ctx)
	if err != nil {
		return nil, err
	}
	others := map[model.ClusterID][]model.RegionMember{}
	for _, m := range found {
		if group.IsOther(m.Group) {
			others[m.Cluster] = append(others[m.Cluster], m)
		}
	}
	return others, nil
}
