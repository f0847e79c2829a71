package fakeaws

import (
	"slices"
	"strings"
)

// Processes that can be suspended.
const (
	ProcessLaunch      = "Launch"      // launches instances
	ProcessTerminate   = "Terminate"   // scales in, and ends unhealthy instances; TerminateInGroup works even if this process is suspended
	ProcessHealthCheck = "HealthCheck" // detects lost and stopped instances

	ProcessReplaceUnhealthy = "ReplaceUnhealthy" // replaces instances that are lost or set unhealthy
	ProcessInstanceRefresh  = "InstanceRefresh"  // continues an instance refresh
)

// reconcile corrects a group after a change: it detects lost instances, launches missing instances
// and terminates surplus instances.
func (c *Cloud) reconcile(g *group) {
	for _, m := range slices.Clone(g.members) {
		if !m.lost || m.terminating {
			continue
		}
		if m.Healthy && !g.isSuspended(ProcessHealthCheck) {
			m.Healthy, c.dirty = false, true
		}
		if !m.Healthy && g.mayReplace(m) {
			c.handleLost(g, m)
		}
	}
	for _, m := range slices.Clone(g.members) {
		if !m.Healthy && m.State == Running && (m.live() || m.readyInPool()) && g.mayReplace(m) && !g.awaitsReplacement(m) {
			c.beginTermination(m, "health check: set unhealthy", !g.launchesFirst(), true)
		}
	}
	c.continueRefresh(g)
	if !g.isSuspended(ProcessTerminate) {
		for live := g.liveMembers(); units(live) > g.Desired+g.surge(); live = g.liveMembers() {
			m := c.pickScaleIn(g, live)
			if units(live)-m.units() < g.Desired+g.surge() {
				break // without m, the capacity would be smaller than desired
			}
			c.scaleIn(g, m)
		}
	}
	if !g.isSuspended(ProcessLaunch) && !g.holdOff {
		c.scaleOut(g)
	}
	c.keepPool(g)
}

// mayReplace reports whether the group ends an instance that is unhealthy. A suspension of Terminate protects only
// instances in service.
func (g *group) mayReplace(m *machine) bool {
	isProtected := g.isSuspended(ProcessTerminate) && m.Lifecycle == LifecycleInService
	return !g.isSuspended(ProcessReplaceUnhealthy) && !isProtected
}

// scaleIn removes an instance from service. If the warm pool reuses instances, the instance returns
// to the pool. Otherwise the instance is terminated.
func (c *Cloud) scaleIn(g *group, m *machine) {
	if g.canReuse() && m.Lifecycle == LifecycleInService && m.State == Running {
		c.returnToPool(g, m)
		return
	}
	c.beginTermination(m, "scale-in", false, true)
}

// scaleOut launches missing instances. If the warm pool has instances that are ready, it uses them
// first.
func (c *Cloud) scaleOut(g *group) {
	for g.planned < g.missingCapacity() {
		n := max(g.nextType().Weight, 1)
		g.planned += n
		c.callAfter(c.cfg.Timing.Launch, func() {
			g.planned -= n
			// The group may have changed since this launch was planned.
			if g.missingCapacity() <= 0 || g.isSuspended(ProcessLaunch) || g.holdOff {
				return
			}
			if i := slices.IndexFunc(g.members, func(m *machine) bool { return m.readyInPool() && !m.terminating }); i >= 0 {
				c.leavePool(g.members[i])
				return
			}
			c.launchInstance(g, false)
		})
	}
}

func (c *Cloud) pickScaleIn(g *group, live []*machine) *machine {
	if g.ScaleIn != nil {
		candidates := make([]Instance, len(live))
		for i, m := range live {
			candidates[i] = m.snapshot()
		}
		id := g.ScaleIn(candidates)
		for _, m := range live {
			if m.ID == id {
				return m
			}
		}
	}
	return live[0]
}

// launchInstance launches one instance. If pool is true, the instance is for the warm pool.
func (c *Cloud) launchInstance(g *group, pool bool) {
	if r := c.refusal; r.message != "" && len(g.members) >= r.above {
		c.failLaunch(g, r.message)
		return
	}
	id := c.ids.instance()
	ip, err := c.cfg.IPs.Allocate(id)
	if err != nil {
		c.failLaunch(g, err.Error())
		return
	}
	kind := g.nextType()
	m := &machine{Instance: Instance{
		ID: id, Group: g.Name, PrivateIP: ip, Zone: c.pickZone(g),
		Type: kind.Type, Weight: kind.Weight, ImageID: c.launchImage(g), LaunchTime: c.now(),
		Tags:  map[string]string{groupTag: g.Name},
		State: Pending, Lifecycle: LifecyclePending, Healthy: true, Template: g.LaunchTemplate, TemplateVersion: g.version,
	}}
	target := TargetInService
	if pool {
		m.Lifecycle, target = Warmed+LifecyclePending, Warmed+g.WarmPool.State
	}
	for _, t := range g.Tags {
		if t.PropagateAtLaunch {
			m.Tags[t.Key] = t.Value
		}
	}
	m.meta = newMetadata(g.UserData)
	c.instances = append(c.instances, m)
	g.members = append(g.members, m)
	c.dirty = true
	c.emit(Event{Kind: Launched, Group: g.Name, Instance: id, Note: ip.String() + " " + m.Zone})
	c.beginActivity(m, launchDescription(pool), launchCause)

	c.callAfter(c.cfg.Timing.TargetFilled, func() {
		if m.Target == "" {
			m.Target = target
			c.dirty = true
		}
	})
	if g.DataVolume != nil {
		c.launchVolume(m, *g.DataVolume)
	}
	c.boot(m)
	c.startMachine(m)
}

// boot simulates the time that an instance needs to boot, which is Timing.Boot.
func (c *Cloud) boot(m *machine) {
	c.callAfter(c.cfg.Timing.Boot, func() {
		m.booted = true
		c.tryRunning(m)
	})
}

// holdOffLaunches prevents launches for Timing.Retry, because a launch has failed.
func (c *Cloud) holdOffLaunches(g *group) {
	if g.holdOff {
		return
	}
	g.holdOff = true
	c.callAfter(c.cfg.Timing.Retry, func() { g.holdOff = false })
}

// pickZone returns the zone with the fewest live instances. It avoids zones with an outage.
func (c *Cloud) pickZone(g *group) string {
	best, fewest := "", 0
	for _, z := range c.cfg.Zones {
		n := 0
		for _, m := range g.liveMembers() {
			if m.Zone == z {
				n++
			}
		}
		if best == "" || c.zonesDown[best] || n < fewest && !c.zonesDown[z] {
			best, fewest = z, n
		}
	}
	return best
}

// dropDeleted removes groups that were deleted and are empty.
func (c *Cloud) dropDeleted() {
	c.groups = slices.DeleteFunc(c.groups, func(g *group) bool {
		gone := g.deleting && len(g.members) == 0
		if gone {
			c.dirty = true
			c.emit(Event{Kind: GroupDeleted, Group: g.Name})
		}
		return gone
	})
}

func (c *Cloud) newARN(name string) string {
	return strings.Join([]string{"arn:aws:autoscaling", c.cfg.Region, c.cfg.AccountID,
		"autoScalingGroup", uuid(c.ids.groups), "autoScalingGroupName/" + name}, ":")
}
