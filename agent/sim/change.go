package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// In some scenes, an operator changes etcd's version or settings on the machines, and runs quorumd restart. The
// agents of all other worlds do not observe changes.

// start is a version of etcd with its settings.
type start struct {
	name    string // empty for what a machine has at first
	version model.Version
	flaw    flaw
}

// flaw is how etcd fails with a change.
type flaw int

const (
	works flaw = iota
	exitsAtStart
	neverServes
)

// etcdChange is a machine's part in the changes. The adapter that finds this out on a real machine has its own tests.
type etcdChange struct {
	next, running, served start
	// once replaces next for one start, after a fallback. failure is the cause of that fallback.
	once       *start
	failed     start
	failure    string
	failures   int  // failed starts in a row
	fallBacks  int  // since etcd last served
	oldEntries bool // the log has entries of 3.5
	// slot is that of the last restart for a change, and slotStarted is set when etcd has started after it.
	slot, slotStarted time.Time
	// request is the operator's command for which the machine has last restarted.
	request int
}

// changes is the world's part in the changes.
type changes struct {
	enabled bool
	request int // counts the operator's commands
}

// install gives the machines another etcd for their next start, as the script of quorumd init does.
func (w *world) install(s start, all ...*machine) {
	for _, m := range all {
		w.logf(m.id, "gets the change %q", s.name)
		m.change.next = s
		m.touchChange()
	}
}

func (m *machine) touchChange() {
	if m.agent != nil {
		m.agent.touch(model.SourceChange)
	}
}

// startsWithChange chooses what the unit starts. It returns false if that etcd does not come up.
func (m *machine) startsWithChange() bool {
	c := &m.change
	if !m.w.changes.enabled {
		return true
	}
	if c.next == (start{}) {
		c.next = start{version: m.version}
		c.served = c.next
	}
	if c.running, c.slotStarted = c.next, c.slot; c.once != nil {
		c.running, c.once = *c.once, nil
	} else {
		c.failure = ""
	}
	m.version = c.running.version
	m.touchChange()
	switch {
	case c.running.flaw == exitsAtStart, m.cannotRead(c.running) != "":
		m.exit("it refuses the change")
	case c.running.flaw == neverServes:
		m.etcd.unit = model.Unit{Load: "loaded", Active: "activating", Sub: "start", MainPID: 1, Job: true}
		m.touchLocal()
	default:
		m.awaitProof()
		return true
	}
	return false
}

// cannotRead returns why a version panics at the member's data, or "".
func (m *machine) cannotRead(s start) string {
	switch c := m.cluster(); {
	case c == nil || c.minVersion == (model.Version{}):
	case tooNew(s.version, c.minVersion), tooOld(s.version, c.minVersion):
		return "the cluster runs " + c.minVersion.Line()
	case m.change.oldEntries && s.version.Minor >= 7:
		return "its log has entries of 3.5"
	}
	return ""
}

// nextFails returns why the version of the next start cannot run, or "".
func (m *machine) nextFails() string {
	if !m.w.changes.enabled {
		return ""
	}
	return m.cannotRead(m.change.next)
}

// awaitProof keeps what the unit has just started, as soon as it has served for some seconds.
func (m *machine) awaitProof() {
	gen := m.etcd.gen
	m.w.after(model.ProvenAfter, func() {
		switch c := &m.change; {
		case m.etcd.gen != gen || !m.etcd.running:
		case !m.cluster().serves(m):
			m.awaitProof()
		default:
			c.served, c.fallBacks = c.running, 0
			m.touchChange()
		}
	})
}

// keepsFailing returns Unit.Failure.
func (m *machine) keepsFailing() string {
	if m.w.changes.enabled && m.change.failures >= 3 && m.etcd.unit.Active != "active" {
		return "exit status 1"
	}
	return ""
}

func (a *agent) observeChange(began time.Time) func() bool {
	c := &a.m.change
	is := model.Change{Version: c.next.version, Served: c.served.version, RestartedFor: c.slotStarted, OldEntries: c.oldEntries && c.next.version.Minor >= 7}
	if c.next != c.running {
		is.Pending = []string{c.next.name}
	}
	if c.next != c.served {
		is.Unproven = []string{c.next.name}
	}
	if a.m.etcd.running && c.failed == c.next {
		is.Failure = c.failure
	}
	return func() bool { return storeAny(&a.View.Change, is, began, nil) }
}

// applyChange restarts etcd for a change.
func (m *machine) applyChange(act model.ApplyChange) {
	m.checkChangeStops()
	m.change.slot, m.change.failures, m.change.request = act.Slot, 0, m.w.changes.request
	m.disk.allowed = true
	m.restartUnit()
}

var errDataChanged = errors.New("etcd has already changed its data")

// fallBack starts etcd once as it has last served.
func (m *machine) fallBack(act model.FallBack) error {
	c := &m.change
	if !act.Hangs && !m.etcd.unit.Failing() {
		return errRunning
	}
	m.checkFallBack()
	c.failures = 0
	defer m.restartUnit()
	if tooOld(c.served.version, m.cluster().minVersion) {
		return errDataChanged
	}
	served := c.served
	c.once, c.failed, c.failure = &served, c.next, act.Cause
	return nil
}

// outgrowLog lets all members write a snapshot.
func (a *agent) outgrowLog(runs func() bool) {
	a.w.after(a.m.delays.between(3*time.Second, 20*time.Second), func() {
		for _, m := range a.w.machines {
			if runs() && m.etcd.running {
				m.change.oldEntries = false
				m.touchChange()
			}
		}
	})
}

// requestRestarts does what quorumd restart --all does.
func (c *cluster) requestRestarts() {
	if c.leader == 0 || c.refusesWrites() {
		return
	}
	old := c.lock.restarts
	if !c.hasRequest(model.RequestOpen) || c.hasRequest(model.RequestFailed) {
		old = nil
		c.w.changes.request++
	}
	c.rev++
	c.lock.restarts = nil
	for _, m := range c.members {
		r := model.RestartRequest{Instance: m.instance, State: model.RequestOpen, Revision: c.rev}
		if i := slices.IndexFunc(old, func(o model.RestartRequest) bool { return o.Instance == r.Instance && o.State == r.State }); i >= 0 {
			r = old[i]
		}
		c.lock.restarts = append(c.lock.restarts, r)
	}
	c.lockChanged()
}

func (c *cluster) hasRequest(state model.RequestState) bool {
	return slices.ContainsFunc(c.lock.restarts, func(r model.RestartRequest) bool { return r.State == state })
}

// endRestartRequest stores the result of a request.
func (c *cluster) endRestartRequest(result model.RestartRequest) {
	i := slices.IndexFunc(c.lock.restarts, func(r model.RestartRequest) bool {
		return r.Instance == result.Instance && r.Revision == result.Revision
	})
	if i < 0 {
		return
	}
	c.rev++
	result.Revision = c.rev
	if c.lock.restarts[i] = result; c.noSpace {
		c.lock.restarts = nil
	}
	c.lockChanged()
}
