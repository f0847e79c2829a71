package fakeaws

import "slices"

// MaintenancePolicy is an instance maintenance policy. Both numbers are percentages of the desired capacity.
// The group terminates an unhealthy instance that still runs only while MinHealthy is in service and healthy.
// A refresh without preferences uses both numbers.
type MaintenancePolicy struct{ MinHealthy, MaxHealthy int }

// check returns AWS's error for invalid percentages.
func (p MaintenancePolicy) check() error {
	if p.MinHealthy < 0 || p.MinHealthy > 100 || p.MaxHealthy < 100 || p.MaxHealthy > 200 || p.MaxHealthy-p.MinHealthy > 100 {
		return invalid("MinHealthyPercentage %d and MaxHealthyPercentage %d: the first must be between 0 and 100, the "+
			"second between 100 and 200, and the difference between them cannot be greater than 100.", p.MinHealthy, p.MaxHealthy)
	}
	return nil
}

// account has the settings of Auto Scaling that apply to all groups.
type account struct{ launchBeforeTerminate bool }

// SetLaunchBeforeTerminate changes the account's setting launchBeforeTerminate. While it is enabled, each
// group without a maintenance policy behaves as if it had one with 100 and 110 percent.
func (c *Cloud) SetLaunchBeforeTerminate(enabled bool) {
	c.update(func() { c.account.launchBeforeTerminate = enabled })
}

// maintenance returns the policy that applies to the group, and false if there is none.
func (g *group) maintenance() (MaintenancePolicy, bool) {
	switch {
	case g.Maintenance != nil:
		return *g.Maintenance, true
	case g.account.launchBeforeTerminate:
		return MaintenancePolicy{MinHealthy: 100, MaxHealthy: 110}, true
	}
	return MaintenancePolicy{}, false
}

// launchesFirst reports whether the replacement of an unhealthy instance exists before that instance ends.
func (g *group) launchesFirst() bool {
	p, _ := g.maintenance()
	return p.MinHealthy == 100
}

// awaitsReplacement reports whether the group keeps an unhealthy instance until more instances are in service.
func (g *group) awaitsReplacement(m *machine) bool {
	if m.Healthy || m.Lifecycle != LifecycleInService || g.isSuspended(ProcessReplaceUnhealthy) {
		return false
	}
	p, _ := g.maintenance()
	ready := slices.DeleteFunc(slices.Clone(g.members), func(o *machine) bool { return !o.Healthy || o.Lifecycle != LifecycleInService })
	return 100*units(ready) < g.Desired*p.MinHealthy
}

// refreshPercentages returns the percentages of a refresh. Its own preferences come first.
func (g *group) refreshPercentages(cfg RefreshConfig) MaintenancePolicy {
	p, has := g.maintenance()
	if !has || cfg.MinHealthy != nil {
		return MaintenancePolicy{MinHealthy: orElse(cfg.MinHealthy, 90), MaxHealthy: orElse(cfg.MaxHealthy, 100)}
	}
	return p
}
