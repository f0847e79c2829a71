package fakeaws

import (
	"net/http"
	"slices"
)

// StopInstance is EC2's StopInstances for one instance. The machine keeps its disks. If the
// instance is in service, its group replaces it.
func (c *Cloud) StopInstance(id string) error { return c.stopInstances([]string{id}) }

// StartInstance is EC2's StartInstances for one instance.
func (c *Cloud) StartInstance(id string) error { return c.startInstances([]string{id}) }

// errNoPower is returned if the Driver cannot stop and start machines.
var errNoPower error = &Error{http.StatusBadRequest, "UnsupportedOperation",
	"machines cannot be stopped, because the Driver is not a PowerDriver"}

func (c *Cloud) stopInstances(ids []string) error {
	return c.changeInstances(ids, []InstanceState{Running, Stopping, Stopped}, "stopped", func(m *machine) {
		if m.State == Running {
			c.stopMachine(m, "stopped in EC2")
			c.callAfter(c.cfg.Timing.HealthCheck, func() {
				m.lost = m.lost || (m.live() && m.State != Running && m.State != Pending)
			})
		}
	})
}

func (c *Cloud) startInstances(ids []string) error {
	return c.changeInstances(ids, []InstanceState{Stopped, Pending, Running}, "started", func(m *machine) {
		if m.State == Stopped {
			c.powerOn(m)
		}
	})
}

// changeInstances calls f for each instance. If an id is unknown, or an instance is not in one of
// these states, it changes nothing and returns an error.
func (c *Cloud) changeInstances(ids []string, states []InstanceState, what string, f func(*machine)) error {
	if !c.canStop() {
		return errNoPower
	}
	return c.tryUpdate(func() error {
		ms, err := c.findInstances(ids)
		if err != nil {
			return err
		}
		for _, m := range ms {
			if !slices.Contains(states, m.State) {
				return &Error{http.StatusBadRequest, "IncorrectInstanceState",
					"The instance '" + m.ID + "' is not in a state from which it can be " + what + "."}
			}
		}
		for _, m := range ms {
			f(m)
		}
		return nil
	})
}

// stopMachine turns a running machine off. The callers of this function and of all functions below
// hold c.mu.
func (c *Cloud) stopMachine(m *machine, why string) {
	m.State = Stopping
	m.booted, m.started, m.idle, m.halted = false, false, false, false
	c.dirty = true
	c.emit(Event{Kind: BecameStopping, Group: m.Group, Instance: m.ID, Note: why})
	if m.power != nil {
		m.power <- false // does not block, because the previous request is finished
	} else {
		m.halted = true
	}
	c.callAfter(c.cfg.Timing.ShutDown, func() {
		m.idle = true
		c.tryStopped(m)
	})
}

// powerOn starts a stopped machine.
func (c *Cloud) powerOn(m *machine) {
	m.State, m.LaunchTime = Pending, c.now() // EC2 returns the time of the last start
	c.dirty = true
	if m.power != nil {
		m.power <- true
	} else {
		m.started = true
	}
	c.boot(m)
}

// powerChanged updates an instance after the driver has turned its machine on or off, or has failed
// to do so.
func (c *Cloud) powerChanged(m *machine, on bool, err error) {
	if err != nil && on {
		c.emit(Event{Kind: LaunchFailed, Group: m.Group, Instance: m.ID, Note: err.Error()})
		c.shutDown(m, "start failed: "+err.Error())
		return
	}
	if err != nil {
		c.emit(Event{Kind: StopFailed, Group: m.Group, Instance: m.ID, Note: err.Error()})
	}
	if on {
		m.started = true
		c.tryRunning(m)
		return
	}
	m.halted = true
	c.tryStopped(m)
}

// tryStopped changes an instance from stopping to stopped after its machine is off.
func (c *Cloud) tryStopped(m *machine) {
	if m.State != Stopping || !m.idle || !m.halted {
		return
	}
	m.State = Stopped
	c.dirty = true
	c.emit(Event{Kind: BecameStopped, Group: m.Group, Instance: m.ID})
	if m.Lifecycle == Warmed+LifecyclePendingProceed {
		c.enterPool(m)
	}
}
