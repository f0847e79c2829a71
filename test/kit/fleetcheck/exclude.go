package fleetcheck

import (
	"slices"

	"github.com/quorumd/quorumd/test/world/fakeaws"
)

// Exclude declares that a group belongs to another cluster. The Observer then checks only the
// lifecycle hooks of this group. Call Exclude before the group exists.
func (o *Observer) Exclude(group string) { o.excluded.Store(group, true) }

// Excluded reports whether Exclude was called for a group.
func (o *Observer) Excluded(group string) bool {
	_, found := o.excluded.Load(group)
	return found
}

// Groups returns the groups that share the fleet's cluster, in order of creation.
func (o *Observer) Groups() []fakeaws.Group {
	return slices.DeleteFunc(o.Cloud.Groups(), func(g fakeaws.Group) bool { return o.Excluded(g.Name) })
}
