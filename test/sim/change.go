package sim

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
)

// In some scenes and on some seeds (change_operator.go), an operator changes etcd's version or settings on the
// machines, and runs quorumd restart. The agents of all other worlds do not observe changes.

// start is a version of etcd with its settings.
type start struct {
	name    string // empty for what a machine has at first
	version model.Version
	flaw    flaw
	tls     model.TLSStage // 0 without Options.TLS
}

// flaw is how etcd fails with a change.
type flaw int

const (
	works flaw = iota
	exitsAtStart
	neverServes
	refusesClients // the member still votes
	rejectsPeers
	lowQuota // the member raises the alarm NOSPACE
)

// etcdChange is a machine's part in the changes. The adapter that finds this out on a real machine has its own tests.
type etcdChange struct {
	first, next, running, served start
	ended                        time.Duration // when etcd's last process ended
	// once replaces next for one start, after a fallback. failure is the cause of that fallback.
	once       *start
	failed     start
	failure    string
	failures   int  // failed starts in a row
	fallBacks  int  // since etcd last served
	oldEntries bool // the log has entries of 3.5
	// slot is that of the last restart for a change, and slotStarted is set when etcd has started after it.
	slot, slotStarted time.Time
	// request is the operator's command for which the machine has last restarted, and applied is that change.
	request int
	applied start
	// lockAcquired is the revision at which the lock was acquired for that restart.
	lockAcquired int64
	// proven reports whether etcd has served with applied. A later member on this machine can have another start.
	proven bool
}

// changes is the world's part in the changes.
type changes struct {
	enabled bool
	// onlySettings is set if no start has a version, so that each machine keeps its own.
	onlySettings bool
	request      int // counts the operator's commands and changes
	lease        int // counts the leases of the requests
}

// install gives the machines another etcd for their next start, as the script of quorumd init does.
func (w *world) install(s start, all ...*machine) {
	w.changes.request++
	for _, m := range all {
		w.logf(m.id, "gets the change %q", s.name)
		m.change.next = s
		m.touchChange()
	}
}

// undoChanges gives each machine the etcd that it had at first.
func (w *world) undoChanges() {
	for _, m := range w.notTerminated() {
		w.install(m.change.first, m)
	}
}

// runsWith reports whether the machine's etcd runs, and has a flaw.
func (m *machine) runsWith(f flaw) bool { return m.etcd.running && m.change.running.flaw == f }

// hangsAtStart reports whether etcd has a process that never comes up.
func (m *machine) hangsAtStart() bool { return !m.etcd.running && m.etcd.unit.MainPID != 0 }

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
	if c.next == (start{}) && !m.w.changes.onlySettings {
		c.next = start{version: m.version}
		c.first, c.served = c.next, c.next
	}
	if c.running, c.slotStarted = c.next, c.slot; c.once != nil {
		c.running, c.once = *c.once, nil
	} else {
		c.failure = ""
	}
	m.version = cmp.Or(c.running.version, m.version)
	m.touchChange()
	if c.running.flaw != works {
		m.lastFault = m.w.now
	}
	switch {
	case c.running.flaw == exitsAtStart, m.cannotRead(c.running) != "":
		m.exit("it refuses the change")
	case c.running.flaw == neverServes:
		m.etcd.unit = model.Unit{Load: "loaded", Active: "activating", Sub: "start", MainPID: 1, Job: true}
		m.touchLocal()
		m.awaitProof()
	default:
		m.awaitProof()
		return true
	}
	return false
}

// cannotRead returns why a version panics at the member's data, or "".
func (m *machine) cannotRead(s start) string {
	switch c := m.cluster(); {
	case c == nil || c.minVersion == (model.Version{}) || m.w.changes.onlySettings:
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
		case m.etcd.gen != gen || !m.etcd.running && !m.hangsAtStart():
		case c.running.flaw != works:
			m.doHarm()
			m.awaitProof()
		case !m.cluster().serves(m):
			m.awaitProof()
		default:
			c.served, c.fallBacks = c.running, 0
			c.proven = c.proven || c.served == c.applied
			m.noteClosed()
			m.touchChange()
		}
	})
}

// doHarm keeps up the fault of an etcd that runs with a flaw.
func (m *machine) doHarm() {
	m.lastFault = m.w.now
	if c := m.cluster(); m.runsWith(lowQuota) && c.serves(m) && !c.noSpace {
		c.stopWrites()
		c.spaceChanged()
		m.w.touchEtcd()
	}
}

// quotaWith returns the machine's quota with a start.
func (m *machine) quotaWith(s start) int64 {
	if s.flaw == lowQuota {
		return dbSize / 4
	}
	return cmp.Or(m.w.quotas.old[m], m.w.quotas.launch, 4*dbSize)
}

// keepsFailing returns Unit.Failure, which only a machine with a change reports.
func (m *machine) keepsFailing() string {
	if m.change.next != m.change.served && m.change.failures >= 3 && m.etcd.unit.Active != "active" {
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
	if c.running != c.served {
		is.Suspect = []string{c.running.name}
	}
	is.Runs = a.m.etcd.running || a.m.hangsAtStart()
	is.Quota, is.ServedQuota = a.m.quotaWith(c.next), a.m.quotaWith(c.served)
	if a.m.etcd.running && c.failed == c.next {
		is.Failure = c.failure
	}
	is.TLS = a.m.tlsState()
	return func() bool {
		changed := storeAny(&a.View.Change, is, began, nil)
		if changed && a.w.opt.TLS {
			a.w.touch(model.SourcePeers)
		}
		return changed
	}
}

// applyChange restarts etcd for a change. The parameter repairs reports whether the member does not work with its present start.
func (m *machine) applyChange(act model.ApplyChange, repairs bool) {
	c := &m.change
	if !act.Corrects { // the adapter saves no slot for a correction
		c.slot = act.Slot
	}
	m.takeStage(act.TLS)
	if !repairs {
		m.checkStagesFit()
		m.checkChangeStops()
		c.request, c.applied, c.proven = m.w.changes.request, c.next, c.served == c.next
	}
	if m.holdsLock() && m.cluster() != nil {
		c.lockAcquired = m.cluster().lock.lastAcquired
	}
	m.change.failures, m.disk.allowed = 0, true
	m.restartUnit()
}

var errDataChanged = errors.New("etcd has already changed its data")

// fallBack starts etcd once as it has last served.
func (m *machine) fallBack(act model.FallBack, applied func()) error {
	c := &m.change
	if !act.Hangs && !m.etcd.unit.Failing() {
		return errRunning
	}
	applied()
	m.checkFallBack()
	c.failures = 0
	defer m.restartUnit()
	if !m.w.changes.onlySettings && tooOld(c.served.version, m.cluster().minVersion) {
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
		c.expireRestarts()
	}
	c.rev++
	c.lock.restarts = slices.DeleteFunc(slices.Clone(old), func(r model.RestartRequest) bool { // those of former voters stay
		return slices.ContainsFunc(c.members, func(m *member) bool { return !m.learner && m.instance == r.Instance })
	})
	for _, m := range c.members {
		if m.learner {
			continue
		}
		r := model.RestartRequest{Instance: m.instance, State: model.RequestOpen, Revision: c.rev}
		if i := slices.IndexFunc(old, func(o model.RestartRequest) bool { return o.Instance == r.Instance && o.State == r.State }); i >= 0 {
			r = old[i]
		}
		c.lock.restarts = append(c.lock.restarts, r)
	}
	c.lockChanged()
}

// expireRestarts deletes the requests when their new lease ends.
func (c *cluster) expireRestarts() {
	c.w.changes.lease++
	lease := c.w.changes.lease
	c.w.after(model.RequestsLast, func() {
		if c.w.changes.lease == lease {
			c.deleteRestarts(func(model.RestartRequest) bool { return true })
		}
	})
}

// cancelRestarts does what quorumd cancel does.
func (c *cluster) cancelRestarts() {
	if c.leader != 0 {
		c.deleteRestarts(func(r model.RestartRequest) bool { return r.State == model.RequestOpen })
	}
}

func (c *cluster) deleteRestarts(which func(model.RestartRequest) bool) {
	c.rev++
	c.lock.restarts = slices.DeleteFunc(c.lock.restarts, which)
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

// followChange undoes the change that the advice names. It returns false if only the advised command is left.
func (w *world) followChange(s model.Summary) bool {
	if kind, _ := commandOf(s); kind == model.CmdRestartUnit {
		return false
	}
	w.undoChanges()
	if w.advises(s, problem.FellBack.Step) {
		w.after(15*time.Second, w.current().requestRestarts)
	}
	return true
}
