package fakeaws

import (
	"fmt"
	"slices"
)

// EnterStandby moves instances from InService to Standby, without a hook. They keep running and
// stay in the group's list, but the group neither counts them nor checks their health. If decrement
// is true, the group does not replace them.
func (c *Cloud) EnterStandby(name string, ids []string, decrement bool) error {
	return c.changeMembers(name, ids, func(g *group, ms []*machine) error {
		for _, m := range ms {
			if m.Lifecycle != LifecycleInService {
				return invalid("The instance %s is not in InService.", m.ID)
			}
		}
		if err := g.checkShrink(units(ms), decrement, "place into standby"); err != nil {
			return err
		}
		for _, m := range ms {
			m.Lifecycle, m.Target = LifecycleEnteringStandby, TargetStandby
			c.beginActivity(m, "Moving EC2 instance to Standby: ", "instance "+m.ID+" was moved to standby in response to a user request"+g.describeChange(-units(ms), decrement))
			c.callAfter(c.cfg.Timing.Proceed, func() {
				if m.Lifecycle != LifecycleEnteringStandby {
					return
				}
				m.Lifecycle = LifecycleStandby
				c.dirty = true
				c.emit(Event{Kind: EnteredStandby, Group: m.Group, Instance: m.ID})
				c.endActivity(m, activitySuccessful, "")
			})
		}
		if decrement {
			c.setDesired(g, g.Desired-units(ms))
		}
		return nil
	})
}

// ExitStandby moves instances from Standby to InService, without a hook, and increases the desired
// capacity.
func (c *Cloud) ExitStandby(name string, ids []string) error {
	return c.changeMembers(name, ids, func(g *group, ms []*machine) error {
		for _, m := range ms {
			if m.Lifecycle != LifecycleStandby {
				return invalid("The instance %s is not in Standby.", m.ID)
			}
		}
		if err := g.checkGrow(units(ms), "move out of standby"); err != nil {
			return err
		}
		for _, m := range ms {
			c.putIntoService(m, "Moving EC2 instance out of Standby: ",
				"instance "+m.ID+" was moved out of standby in response to a user request"+g.describeChange(units(ms), true))
		}
		c.setDesired(g, g.Desired+units(ms))
		return nil
	})
}

// DetachInstances removes instances from a group, without a hook. They keep running. If decrement
// is true, the group does not replace them.
func (c *Cloud) DetachInstances(name string, ids []string, decrement bool) error {
	return c.changeMembers(name, ids, func(g *group, ms []*machine) error {
		counted := 0
		for _, m := range ms {
			if m.Lifecycle != LifecycleInService && m.Lifecycle != LifecycleStandby {
				return invalid("The instance %s is not in InService or Standby.", m.ID)
			}
			if m.live() {
				counted += m.units()
			}
		}
		if err := g.checkShrink(counted, decrement, "detach"); err != nil {
			return err
		}
		for _, m := range ms {
			m.Lifecycle, m.Target = LifecycleDetaching, TargetDetached
			c.beginActivity(m, "Detaching EC2 instance: ", "instance "+m.ID+" was detached in response to a user request"+g.describeChange(-counted, decrement))
			c.callAfter(c.cfg.Timing.Proceed, func() { c.detach(g, m) })
		}
		if decrement {
			c.setDesired(g, g.Desired-counted)
		}
		return nil
	})
}

// detach removes an instance from its group. The caller holds c.mu.
func (c *Cloud) detach(g *group, m *machine) {
	if m.Lifecycle != LifecycleDetaching {
		return
	}
	g.members = slices.DeleteFunc(g.members, func(o *machine) bool { return o == m })
	m.setGroupTag("")
	m.Group, m.Lifecycle = "", ""
	c.dirty = true
	c.emit(Event{Kind: Detached, Group: g.Name, Instance: m.ID})
	c.endActivity(m, activitySuccessful, "")
}

// AttachInstances adds running instances to a group, without a hook, and increases the group's
// desired capacity. The instances must not belong to a group yet.
func (c *Cloud) AttachInstances(name string, ids []string) error {
	return c.changeGroup(name, func(g *group) error {
		var ms []*machine
		for _, id := range ids {
			m := c.findInstance(id)
			switch {
			case m == nil || m.State != Running:
				return invalid("Invalid Instance ID(s): [%s] specified", id)
			case m.Lifecycle != "":
				return invalid("Instance %s is already part of AutoScalingGroup:%s", id, m.Group)
			}
			ms = append(ms, m)
		}
		if err := g.checkGrow(units(ms), "attach"); err != nil {
			return err
		}
		for _, m := range ms {
			m.Group, m.terminating, m.lost = g.Name, false, false
			m.setGroupTag(g.Name)
			g.members = append(g.members, m)
			c.emit(Event{Kind: Attached, Group: g.Name, Instance: m.ID})
			c.putIntoService(m, "Attaching an existing EC2 instance: ",
				"instance "+m.ID+" was attached in response to a user request"+g.describeChange(units(ms), true))
		}
		c.setDesired(g, g.Desired+units(ms))
		return nil
	})
}

// setGroupTag sets the tag that contains the name of the instance's group. It replaces the map with
// a changed copy, because snapshots share the old map.
func (m *machine) setGroupTag(name string) {
	tags := make(map[string]string, len(m.Tags)+1)
	for k, v := range m.Tags {
		tags[k] = v
	}
	delete(tags, groupTag)
	if name != "" {
		tags[groupTag] = name
	}
	m.Tags = tags
}

const groupTag = "aws:autoscaling:groupName"

// putIntoService puts a running instance into service without a hook. The caller holds c.mu.
func (c *Cloud) putIntoService(m *machine, what, cause string) {
	m.Lifecycle, m.Target = LifecyclePending, TargetInService
	c.beginActivity(m, what, cause)
	c.callAfter(c.cfg.Timing.Proceed, func() {
		if m.Lifecycle == LifecyclePending {
			c.enterService(m)
		}
	})
}

// changeMembers is like changeGroup, but also passes the instances with these ids to f. It returns
// an error if an instance is not in the group.
func (c *Cloud) changeMembers(name string, ids []string, f func(*group, []*machine) error) error {
	return c.changeGroup(name, func(g *group) error {
		var ms []*machine
		for _, id := range ids {
			i := slices.IndexFunc(g.members, func(m *machine) bool { return m.ID == id })
			if i < 0 {
				return invalid("The instance %s is not part of Auto Scaling group %s.", id, g.Name)
			}
			ms = append(ms, g.members[i])
		}
		return f(g, ms)
	})
}

// describeChange returns how the capacity changes, for example ", increasing the capacity from 2 to
// 3". The caller appends this text to an activity's cause. If the capacity does not change, the
// text is empty.
func (g *group) describeChange(n int, changes bool) string {
	verb := "increasing"
	switch {
	case !changes || n == 0:
		return ""
	case n < 0:
		verb = "shrinking"
	}
	return fmt.Sprintf(", %s the capacity from %d to %d", verb, g.Desired, g.Desired+n)
}

// checkShrink returns an error if the desired capacity minus n is below the group's minimum. If
// decrement is false, the desired capacity does not change, so checkShrink returns nil.
func (g *group) checkShrink(n int, decrement bool, verb string) error {
	if !decrement || g.Desired-n >= g.Min {
		return nil
	}
	return g.sizeError(n, verb)
}

// checkGrow returns an error if the desired capacity plus n is above the group's maximum.
func (g *group) checkGrow(n int, verb string) error {
	if g.Desired+n <= g.Max {
		return nil
	}
	return g.sizeError(n, verb)
}

func (g *group) sizeError(n int, verb string) error {
	noun := "instances"
	if n == 1 {
		noun = "instance"
	}
	return invalid("AutoScalingGroup %s has min-size=%d, max-size=%d, and desired-size=%d. "+
		"To %s %d %s, please update the AutoScalingGroup sizes appropriately.", g.Name, g.Min, g.Max, g.Desired, verb, n, noun)
}
