//go:build linux

package processhosts

import (
	"errors"

	"github.com/quorumd/quorumd/test/world/fakeaws"
)

// SeparateGroup is a group that does not belong to the fleet's cluster, for example a staging copy.
// It has its own launch template and one instance. Its agents have the fleet's configuration.
type SeparateGroup struct {
	Name string
	Tags []fakeaws.Tag
	// Isolated reports whether the group has no network path to the other groups. All hosts share one
	// network, so the hosts of an isolated group use other ports instead.
	Isolated bool
}

// AddSeparateGroup creates the group, which then launches its instance. The Observer and
// [Fleet.Hosts] ignore this instance.
func (f *Fleet) AddSeparateGroup(g SeparateGroup) error {
	if g.Isolated {
		if f.cfg.Answered != nil || f.cfg.Links != (Links{}) {
			return errors.New("an isolated group cannot be combined with Config.Answered or Config.Links, because their proxies use the fleet's ports")
		}
		p, err := freePorts(f.net)
		if err != nil {
			return err
		}
		f.isolated.Store(g.Name, p)
	}
	f.Exclude(g.Name)
	cfg := f.groupConfig(g.Name, 1, g.Tags)
	cfg.LaunchTemplate = g.Name
	return f.Cloud.AddGroup(cfg)
}

// portsOf returns the ports of a group's hosts.
func (f *Fleet) portsOf(group string) portSet {
	if p, found := f.isolated.Load(group); found {
		return p.(portSet)
	}
	return f.ports
}
