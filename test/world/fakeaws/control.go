package fakeaws

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"
)

// Error is an error response of AWS. The Go methods that correspond to an API action return the
// same errors.
type Error struct {
	Status  int
	Code    string
	Message string
}

func (e *Error) Error() string { return e.Code + ": " + e.Message }

func invalid(format string, args ...any) error {
	return &Error{http.StatusBadRequest, "ValidationError", fmt.Sprintf(format, args...)}
}

func noGroup(name string) error {
	return invalid("AutoScalingGroup name not found - AutoScalingGroup: %s not found", name)
}

// AddGroup creates a group, which then launches its instances.
func (c *Cloud) AddGroup(cfg GroupConfig) error {
	cfg.Hooks, cfg.Tags = slices.Clone(cfg.Hooks), slices.Clone(cfg.Tags)
	if err := cfg.setDefaults(); err != nil {
		return err
	}
	if cfg.WarmPool != nil && !c.canKeep(*cfg.WarmPool) {
		return errNoPower
	}
	return c.tryUpdate(func() error {
		if c.findGroup(cfg.Name) != nil {
			return &Error{http.StatusBadRequest, "AlreadyExists",
				"AutoScalingGroup by this name already exists - A group with the name " + cfg.Name + " already exists"}
		}
		c.groups = append(c.groups, &group{GroupConfig: cfg, account: &c.account, arn: c.newARN(cfg.Name), version: "1", createdAt: c.now()})
		c.dirty = true
		c.emit(Event{Kind: GroupCreated, Group: cfg.Name})
		return nil
	})
}

// DeleteGroup terminates all instances, and deletes the group when it is empty. Until then, the
// group's Status is "Delete in progress". If force is true, no hooks run, as with AWS's
// ForceDelete.
func (c *Cloud) DeleteGroup(name string, force bool) error {
	return c.changeGroup(name, func(g *group) error {
		g.deleting = true
		g.Min, g.Desired = 0, 0
		for _, m := range slices.Clone(g.members) {
			c.beginTermination(m, "group is being deleted", false, !force)
		}
		if force {
			for _, m := range slices.Clone(g.members) {
				c.shutDown(m, "group is being deleted by force")
				c.tryLeave(m)
			}
		}
		return nil
	})
}

// changeGroup calls f for a group, with c.mu locked. It returns an error if the group does not
// exist.
func (c *Cloud) changeGroup(name string, f func(*group) error) error {
	return c.tryUpdate(func() error {
		g := c.findGroup(name)
		if g == nil {
			return noGroup(name)
		}
		err := f(g)
		c.dirty = c.dirty || err == nil
		return err
	})
}

// SetDesired is the SetDesiredCapacity action.
func (c *Cloud) SetDesired(name string, n int) error {
	return c.changeGroup(name, func(g *group) error {
		switch {
		case n < g.Min:
			return invalid("New SetDesiredCapacity value %d is below min value %d for the AutoScalingGroup.", n, g.Min)
		case n > g.Max:
			return invalid("New SetDesiredCapacity value %d is above max value %d for the AutoScalingGroup.", n, g.Max)
		}
		c.setDesired(g, n)
		return nil
	})
}

func (c *Cloud) setDesired(g *group, n int) {
	if g.Desired != n {
		c.emit(Event{Kind: DesiredChanged, Group: g.Name, Note: fmt.Sprintf("%d to %d", g.Desired, n)})
	}
	g.Desired = n
}

// SetLimits changes a group's minimum and maximum capacity. If the desired capacity is outside of
// the new limits, SetLimits also changes the desired capacity.
func (c *Cloud) SetLimits(name string, lowest, highest int) error {
	return c.UpdateGroup(name, Update{Min: &lowest, Max: &highest})
}

// TerminateInGroup is the TerminateInstanceInAutoScalingGroup action. The instance runs its
// terminating hooks. If decrement is false, the group replaces the instance. TerminateInGroup has
// no effect on an instance that is already terminating.
func (c *Cloud) TerminateInGroup(id string, decrement bool) error {
	return c.tryUpdate(func() error {
		m := c.findInstance(id)
		if m == nil || m.Lifecycle == "" {
			return invalid("Instance Id not found - No managed instance found for instance ID: %s", id)
		}
		if m.Lifecycle == m.lifecycleState(LifecycleRetained) && c.openHooks(m, Terminating) {
			m.Lifecycle = m.lifecycleState(LifecycleTerminatingWait)
		}
		if m.terminating {
			return nil
		}
		g := c.groupOf(m)
		// Instances in standby or in the warm pool do not count towards the desired capacity. So
		// their termination must not decrement it.
		decrement := decrement && m.live()
		if decrement && g.Desired-m.units() < g.Min {
			return invalid("Currently, desiredSize equals minSize (%d). Terminating instance without replacement "+
				"will violate group's min size constraint. Either set shouldDecrementDesiredCapacity flag to false "+
				"or lower group's min size.", g.Min)
		}
		c.beginTermination(m, "TerminateInstanceInAutoScalingGroup", !decrement, true)
		if decrement {
			c.setDesired(g, g.Desired-m.units())
		}
		return nil
	})
}

// TerminateInstance emulates EC2's TerminateInstances for one instance, or the loss of a machine.
// No hook runs, and the group detects the termination later.
func (c *Cloud) TerminateInstance(id string) error {
	return c.terminateInstances([]string{id})
}

func (c *Cloud) terminateInstances(ids []string) error {
	return c.tryUpdate(func() error {
		ms, err := c.findInstances(ids)
		for _, m := range ms {
			c.shutDown(m, "terminated in EC2")
		}
		return err
	})
}

// findInstances returns the instances, or EC2's error if an id is unknown.
func (c *Cloud) findInstances(ids []string) ([]*machine, error) {
	var ms []*machine
	var unknown []string
	for _, id := range ids {
		if m := c.findInstance(id); m != nil {
			ms = append(ms, m)
		} else {
			unknown = append(unknown, id)
		}
	}
	if err := noInstances(unknown); err != nil {
		return nil, err
	}
	return ms, nil
}

// InterruptSpot adds a Spot interruption notice to the instance's metadata. After d (two minutes on
// AWS), EC2 terminates the instance, even if a hook is open.
func (c *Cloud) InterruptSpot(id string, d time.Duration) error {
	return c.tryUpdate(func() error {
		m := c.findInstance(id)
		if m == nil {
			return noInstances([]string{id})
		}
		at := c.now().Add(d).UTC().Format(time.RFC3339)
		value := fmt.Sprintf(`{"action":"terminate","time":%q}`, at)
		m.meta.overrides["spot/instance-action"] = &value
		c.emit(Event{Kind: SpotNotice, Group: m.Group, Instance: id, Note: "terminates at " + at})
		c.callAfter(d, func() { c.shutDown(m, "Spot interruption") })
		return nil
	})
}

// RecommendRebalance adds a rebalance recommendation to the instance's metadata. It has no other
// effect.
func (c *Cloud) RecommendRebalance(id string) error {
	return c.SetMetadata(id, "events/recommendations/rebalance", fmt.Sprintf(`{"noticeTime":%q}`, c.now().UTC().Format(time.RFC3339)))
}

// Suspend suspends these processes of a group, or all processes if none is given. The emulator
// implements only the processes with a constant in this package. For other processes, Suspend only
// changes what Describe calls return.
func (c *Cloud) Suspend(name string, processes ...string) error {
	if len(processes) == 0 {
		processes = processNames
	}
	return c.changeGroup(name, func(g *group) error {
		if err := checkProcesses(processes); err != nil {
			return err
		}
		for _, p := range processes {
			if !g.isSuspended(p) {
				g.suspended = append(g.suspended, p)
				c.emit(Event{Kind: ProcessSuspended, Group: g.Name, Note: p})
			}
		}
		return nil
	})
}

// Resume resumes the given processes of a group, or all processes if none is given.
func (c *Cloud) Resume(name string, processes ...string) error {
	return c.changeGroup(name, func(g *group) error {
		if err := checkProcesses(processes); err != nil {
			return err
		}
		g.suspended = slices.DeleteFunc(g.suspended, func(p string) bool {
			resume := len(processes) == 0 || slices.Contains(processes, p)
			if resume {
				c.emit(Event{Kind: ProcessResumed, Group: g.Name, Note: p})
			}
			return resume
		})
		return nil
	})
}

// hookRequest contains the parameters that select an open hook.
type hookRequest struct {
	group, hook, instance, token string
	by                           string // the caller, for the event log
}

// CompleteHook is the CompleteLifecycleAction action, with an instance id instead of a token. by is
// the caller that the event log shows.
func (c *Cloud) CompleteHook(group, hook, instance, result, by string) error {
	return c.completeHook(hookRequest{group: group, hook: hook, instance: instance, by: by}, result)
}

func (c *Cloud) completeHook(r hookRequest, result string) error {
	if result != Continue && result != Abandon {
		return invalid("Lifecycle Action Result must be one of: %s, %s", Continue, Abandon)
	}
	return c.tryUpdate(func() error {
		m, h, err := c.findHook(r)
		if err == nil {
			c.finishHook(m, h, result, r.by)
		}
		return err
	})
}

func (c *Cloud) heartbeatHook(r hookRequest) error {
	return c.tryUpdate(func() error {
		m, h, err := c.findHook(r)
		if err == nil {
			c.heartbeat(m, h, r.by)
		}
		return err
	})
}

func (c *Cloud) findHook(r hookRequest) (*machine, *openHook, error) {
	g := c.findGroup(r.group)
	if g == nil {
		return nil, nil, noGroup(r.group)
	}
	if !slices.ContainsFunc(g.Hooks, func(h Hook) bool { return h.Name == r.hook }) {
		return nil, nil, invalid("No Lifecycle Hook found with name: %s", r.hook)
	}
	if r.instance == "" && r.token == "" {
		return nil, nil, invalid("Either instance ID or Lifecycle Action Token must be provided")
	}
	for _, m := range g.members {
		for _, h := range m.open {
			if h.Name == r.hook && (r.instance == "" || r.instance == m.ID) && (r.token == "" || r.token == h.Token) {
				return m, h, nil
			}
		}
	}
	if r.token != "" {
		return nil, nil, invalid("No active Lifecycle Action found with token %s", r.token)
	}
	return nil, nil, invalid("No active Lifecycle Action found with instance ID %s", r.instance)
}

// noInstances returns EC2's error for unknown ids, or nil if ids is empty.
func noInstances(ids []string) error {
	switch len(ids) {
	case 0:
		return nil
	case 1:
		return &Error{http.StatusBadRequest, "InvalidInstanceID.NotFound",
			"The instance ID '" + ids[0] + "' does not exist"}
	}
	list := ids[0]
	for _, id := range ids[1:] {
		list += ", " + id
	}
	return &Error{http.StatusBadRequest, "InvalidInstanceID.NotFound", "The instance IDs '" + list + "' do not exist"}
}

// asError converts any error to an Error.
func asError(err error) *Error {
	var e *Error
	if errors.As(err, &e) {
		return e
	}
	return &Error{http.StatusInternalServerError, "InternalFailure", err.Error()}
}
