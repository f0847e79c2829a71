package fakeaws

import (
	"fmt"
	"net/http"
)

// States of the instances in a warm pool. The values are AWS's.
const (
	PoolStopped    = "Stopped"
	PoolRunning    = "Running"
	PoolHibernated = "Hibernated" // emulated like PoolStopped
)

// NoPreparedCapacity is the value of WarmPool.MaxPrepared if the operator sets no
// MaxGroupPreparedCapacity. The group's maximum size then applies instead.
const NoPreparedCapacity = -1

// WarmPool configures a group's warm pool, which contains instances that are prepared for service.
// The pool's target size is MaxPrepared minus the group's desired capacity, but at least MinSize.
type WarmPool struct {
	MinSize     int
	MaxPrepared int    // MaxGroupPreparedCapacity, or NoPreparedCapacity
	State       string // PoolStopped (default), PoolRunning or PoolHibernated
	Reuse       bool   // ReuseOnScaleIn: scale-in returns instances to the pool
}

func (p WarmPool) withDefaults() (WarmPool, error) {
	if p.State == "" {
		p.State = PoolStopped
	}
	switch {
	case p.State != PoolStopped && p.State != PoolRunning && p.State != PoolHibernated:
		return p, fmt.Errorf("unknown warm pool state %q", p.State)
	case p.MinSize < 0 || p.MaxPrepared < NoPreparedCapacity:
		return p, fmt.Errorf("invalid warm pool: MinSize %d must be at least 0, and MaxPrepared %d must be at least %d", p.MinSize, p.MaxPrepared, NoPreparedCapacity)
	}
	return p, nil
}

// PutWarmPool creates or changes a group's warm pool. A new State applies to instances that enter
// the pool later.
func (c *Cloud) PutWarmPool(name string, p WarmPool) error {
	p, err := p.withDefaults()
	if err != nil {
		return invalid("%v", err)
	}
	if !c.canKeep(p) {
		return errNoPower
	}
	return c.changeGroup(name, func(g *group) error {
		if g.poolEnds {
			return &Error{http.StatusBadRequest, "ResourceInUse", "The warm pool of AutoScalingGroup " + g.Name + " is being deleted."}
		}
		g.WarmPool = &p
		c.emit(Event{Kind: PoolPut, Group: g.Name, Note: p.State})
		return nil
	})
}

// DeleteWarmPool terminates all instances of the pool and deletes the pool when it is empty. If
// force is true, no hooks run.
func (c *Cloud) DeleteWarmPool(name string, force bool) error {
	return c.changeGroup(name, func(g *group) error {
		if g.WarmPool == nil {
			return noPool(g.Name)
		}
		g.poolEnds = true
		for _, m := range g.pool() {
			c.beginTermination(m, "warm pool is being deleted", false, !force)
			if force {
				c.shutDown(m, "warm pool is being deleted by force")
				c.tryLeave(m)
			}
		}
		return nil
	})
}

// canKeep reports whether the Driver supports the pool's state.
func (c *Cloud) canKeep(p WarmPool) bool { return p.State == PoolRunning || c.canStop() }

func noPool(group string) error {
	return invalid("No warm pool found for AutoScalingGroup %s.", group)
}

// pool returns the instances of the warm pool, including instances that are entering the pool or
// terminating in it.
func (g *group) pool() []*machine {
	var ms []*machine
	for _, m := range g.members {
		if m.InPool() {
			ms = append(ms, m)
		}
	}
	return ms
}

// canReuse reports whether scale-in returns an instance to the pool. A full pool accepts no
// instance.
func (g *group) canReuse() bool {
	return g.WarmPool != nil && g.WarmPool.Reuse && g.currentPoolSize() < g.targetPoolSize()
}

// targetPoolSize returns how many instances the warm pool must have.
func (g *group) targetPoolSize() int {
	if g.WarmPool == nil || g.poolEnds || g.deleting {
		return 0
	}
	prepared := g.WarmPool.MaxPrepared
	if prepared == NoPreparedCapacity {
		prepared = g.Max
	}
	return max(prepared-g.Desired, g.WarmPool.MinSize)
}

// keepPool launches or terminates instances until the warm pool has its target size. After
// DeleteWarmPool, it removes the pool as soon as the pool is empty. The callers of this function
// and of all functions below hold c.mu.
func (c *Cloud) keepPool(g *group) {
	if g.WarmPool == nil {
		return
	}
	var staying []*machine
	pool := g.pool()
	for _, m := range pool {
		if !m.terminating {
			staying = append(staying, m)
		}
	}
	size := g.targetPoolSize()
	// Planned launches take instances from the pool, so keep enough instances for these launches.
	for len(staying) > size+g.planned && !g.isSuspended(ProcessTerminate) {
		c.beginTermination(staying[0], "the warm pool is larger than it should be", false, true)
		staying = staying[1:]
	}
	for len(staying)+g.warming < size && !g.isSuspended(ProcessLaunch) && !g.holdOff {
		g.warming++
		c.callAfter(c.cfg.Timing.Launch, func() {
			g.warming--
			if n := g.currentPoolSize(); n < g.targetPoolSize() && !g.isSuspended(ProcessLaunch) && !g.holdOff {
				c.launchInstance(g, true)
			}
		})
	}
	if g.poolEnds && len(pool) == 0 {
		g.WarmPool, g.poolEnds = nil, false
		c.dirty = true
		c.emit(Event{Kind: PoolDeleted, Group: g.Name})
	}
}

// currentPoolSize returns the number of instances in the pool that are not terminating.
func (g *group) currentPoolSize() int {
	n := 0
	for _, m := range g.pool() {
		if !m.terminating {
			n++
		}
	}
	return n
}

// settleInPool moves a running instance into the warm pool. If the pool's state is not Running, it
// stops the instance first.
func (c *Cloud) settleInPool(m *machine) {
	if g := c.groupOf(m); g.WarmPool.State == PoolRunning {
		c.enterPool(m)
		return
	}
	m.Lifecycle = Warmed + LifecyclePendingProceed
	c.stopMachine(m, "warm pool")
}

// enterPool marks an instance as ready in the pool.
func (c *Cloud) enterPool(m *machine) {
	m.Lifecycle = Warmed + c.groupOf(m).WarmPool.State
	c.dirty = true
	c.emit(Event{Kind: EnteredPool, Group: m.Group, Instance: m.ID, Note: m.Lifecycle})
	c.endActivity(m, activitySuccessful, "")
}

// leavePool launches an instance from the pool. The instance then runs the launching hooks.
func (c *Cloud) leavePool(m *machine) {
	m.Lifecycle, m.Target = LifecyclePending, TargetInService
	c.dirty = true
	c.emit(Event{Kind: LeftPool, Group: m.Group, Instance: m.ID})
	c.beginActivity(m, "Launching a new EC2 instance from warm pool: ",
		"an instance was started in response to a difference between desired and actual capacity")
	if m.State == Running {
		c.runLaunchingHooks(m)
		return
	}
	c.powerOn(m)
}

// returnToPool moves an instance from service to the pool. The instance runs the terminating hooks,
// in the state Warmed:Pending:Wait.
func (c *Cloud) returnToPool(g *group, m *machine) {
	c.cancelHooks(m, "scale-in")
	m.Lifecycle, m.Target, m.NoticeAt = Warmed+LifecyclePending, Warmed+g.WarmPool.State, c.now()
	c.dirty = true
	c.emit(Event{Kind: ReturnsToPool, Group: m.Group, Instance: m.ID, Note: "scale-in"})
	c.beginActivity(m, "Returning EC2 instance to warm pool: ", "instance "+m.ID+" was taken out of service: scale-in")
	if c.openHooks(m, Terminating) {
		m.Lifecycle = Warmed + LifecyclePendingWait
		return
	}
	c.settleInPool(m)
}
