package sim

import (
	"time"

	"github.com/quorumd/quorumd/agent/daemon/core"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
)

// agent is the simulated agent of one machine. Its main loop is quorumd's real code (package core).
// The simulator replaces the code that observes, acts and runs tasks.
type agent struct {
	// taggedFor is the cluster whose instances the agent reads from EC2.
	taggedFor model.ClusterID
	// via is the cluster that has received the last change of this agent.
	via model.ClusterID

	*core.Core
	w     *world
	m     *machine
	alive bool // the process runs
	polls [model.NumSources]poller

	// due reports whether a decision that schedulePass has scheduled is still pending. Decisions
	// that setTimer has scheduled do not count.
	due bool
	// timer counts the timers that setTimer has started. Only the last timer has an effect.
	timer int
	// seen has the versions of the last observations. They show whether a new observation differs.
	seen seen
	// action counts the actions and the crashes. The agent ignores the result of an action if this
	// number has changed since the action began.
	action int
	// tasks has a number for each running task. Each start gets a new number. So if a task was
	// stopped and started again, the old run sees another number, and ends.
	tasks map[model.Task]int
	// started is how many tasks were started.
	started int
	// queued has the clusters in which this node waits for the lock. queued[true] is for the queue
	// of leaving nodes, and queued[false] is for the other queue.
	queued map[bool]*cluster
	// calmActions counts the actions that the agent began long after the last fault, by reason and
	// action.
	calmActions map[string]int
	// answers has the functions to call when a request ends, by the request's id.
	answers map[string]func(model.AnswerRequest, bool)
	// requests has the kind of each request that clients and operators have sent, by its id.
	requests map[string]model.RequestKind
	// sawTerminated has the instances that EC2 has shown as terminated to this process.
	sawTerminated map[model.InstanceID]bool
	// heartbeatAt is when AWS last confirmed a heartbeat.
	heartbeatAt time.Duration
	// respondedProcess is the value of etcd.gen for the etcd process that last responded.
	respondedProcess int
	// backupRole is the role in the last decision. It stays empty in a world without backups.
	backupRole model.BackupRole
	logRole    model.BackupRole // the same for the log
	// uploader is what the agent knows and remembers for its backups and its log.
	uploader uploader
	// space is the report that the agent publishes during a NOSPACE alarm.
	space model.SpaceReport
	// verify is the report about comparisons in the last decision, with times by the machine's clock.
	verify model.VerifyReport
	// summary is what quorumd status shows after the last decision.
	summary model.Summary
	// opinion is what other agents read of the summary.
	opinion  model.Opinion
	informed informed
	drains   drainHistory
	sampler  sampler
	witness  backuprules.Witness
	// readiness is published, too. bootstraps are the runs of quorumd bootstrap --fresh on the platform static.
	readiness  model.Readiness
	bootstraps []*bootstrapRequest
	// returns are published, too. newBoot is the value of Unit.NewBoot for this process.
	returns []model.Return
	newBoot bool
	// volumesLeft is the text of the warning VolumeLeft in the last decision.
	volumesLeft string
	// halt stops the real agent that runs instead of this simulated one in TestRealAgents.
	halt  func()
	paged bool // an operator is about to give up the data
}

// startAgent starts the agent's process. The new process knows only what the previous process has
// saved to disk.
func (m *machine) startAgent() {
	if m.agent != nil || !m.on || m.w.now < m.installedAt {
		return
	}
	if m.w.opt.TLS {
		m.readTLS()
	}
	self := model.Self{
		Instance: m.id, ClusterName: clusterName, Machine: "machine-" + string(m.id), Boot: m.bootID(),
		PeerURL: m.peerURL(), ClientURL: m.clientURL(),
	}
	cfg := m.w.cfg
	cfg.TLSGoal, cfg.DataVolume = m.tls.goal, m.volume != nil
	if v := m.w.opt.Variant; v != nil && v.Config != nil {
		v.Config(&cfg)
	}
	if m.w.static != nil {
		var starts bool
		if self.Instance, starts = m.openStatic(); !starts {
			return
		}
	}
	a := &agent{Core: core.New(cfg, time.Second, self, m.disk.record, m.clock()), w: m.w, m: m, alive: true,
		tasks: map[model.Task]int{}, queued: map[bool]*cluster{}, calmActions: map[string]int{}, answers: map[string]func(model.AnswerRequest, bool){}}
	a.sawTerminated = map[model.InstanceID]bool{}
	a.View.StoreUse.ID, a.View.EarlierReturns = m.storeID(), m.disk.returns
	a.Next, a.requests = a.decide, map[string]model.RequestKind{}
	if m.disk.evidenceOf == m.id {
		a.informed.received = m.disk.evidence
	}
	m.lowestSkew = min(m.lowestSkew, m.skew)
	m.agent, m.agentStarted = a, m.w.now
	for s := range m.rebootSignals() {
		a.View.RebootSignals[s] = model.Fact[model.RebootSignal]{}
	}
	a.newBoot = m.disk.ranInBoot != "" && m.disk.ranInBoot != m.bootID()
	a.logf("the agent starts")
	m.w.report(AgentStarted{m.id})
	if m.w.drive != nil {
		a.halt = m.w.drive(a)
		return
	}
	a.mountVolume()
	a.pace(a.FirstIntervals())
	a.w.touch(model.SourcePeers)
	a.schedulePass()
}

// crashAgent ends the agent's process. Requests that the process has sent can still take effect.
func (m *machine) crashAgent() {
	if m.agent == nil {
		return
	}
	m.agent.logf("the agent crashes")
	m.agent.alive = false
	m.agent.action++
	m.w.report(Ended{Instance: m.id})
	if m.agent.halt != nil {
		m.agent.halt()
	}
	m.agent, m.agentEnded = nil, m.w.now
	m.w.touch(model.SourcePeers)
}

// restartAgent restarts the agent, as systemd does with Restart=always.
func (m *machine) restartAgent(pause time.Duration) {
	m.crashAgent()
	boot := m.boot
	m.w.after(pause, func() {
		if m.boot == boot {
			m.startAgent()
		}
	})
}

func (a *agent) logf(what string, args ...any) { a.w.logf(a.m.id, what, args...) }

// schedulePass makes the agent decide after a millisecond, unless such a decision is already
// scheduled.
func (a *agent) schedulePass() {
	if a.due {
		return
	}
	a.due = true
	a.w.after(time.Millisecond, func() {
		if a.alive {
			a.pass()
		}
	})
}

// pass makes one decision from the current facts, and carries it out.
func (a *agent) pass() {
	if a.m.suspendedUntil > a.w.now {
		a.due = true
		a.m.whenAwake(func() {
			if a.alive {
				a.pass()
			}
		})
		return
	}
	a.due = false
	a.advance()
	v := a.View
	v.Now = a.m.clock()
	a.Complete(&v)
	a.watchBreaks(&v)
	if signs, set := a.m.troubleSigns(); set {
		v.Vitals = model.Observed(signs, v.Now)
	}
	if a.w.opt.Variant != nil && a.w.opt.Variant.View != nil {
		a.w.opt.Variant.View(a.w.cfg, &v)
	}
	w := a.Pass(v)
	a.noteDecision(&v)
	if a.w.decided != nil {
		a.w.decided(v, w)
	}
	d := w.Decision
	a.checkMarks(&d)
	a.checkBreak(&v, &d)
	a.checkRecoveryTold(&d)
	a.noteVolumesLeft(&d)
	a.publishSummary(d.Summary)
	a.publishReadiness(d.Readiness)
	a.publishReturns(d.Returns)
	if a.space != d.Space {
		a.space = d.Space
		a.w.touch(model.SourcePeers)
	}
	for _, c := range w.Changed {
		r := a.Reason(c)
		a.w.reasons[r] = true
		if r != model.Refreshing && r != model.Busy && r != model.Idle {
			a.logf("%s: %s (%s)", c, r, d.Verdicts[c].Detail)
		}
	}
	a.uploader.findings = d.Evidence.Findings
	a.publishBackupRole(d.BackupRole)
	a.publishLogRole(d.LogRole)
	a.publishVerify(d.Verify, v.Now)
	a.apply(w)
	if d.Interrupt != "" {
		a.interruptOffline(d.Interrupt)
	}
	if d.Action != nil && v.InFlight == nil {
		a.begin(d)
	} else if d.Action != nil {
		a.w.check.fail(a.w.now, OneAction, "%s begins %s while another action is in progress", a.m.id, d.Action.Kind())
	}
	a.setTimer(d)
	a.answerPage(d)
}

// decide calls the policy, or a broken variant of it. It audits some of the calls (see audit.go).
func (a *agent) decide(cfg model.Config, state model.State, v model.View) (model.State, model.Decision) {
	w := a.w
	w.passes++
	if w.opt.Variant == nil && w.passes%w.opt.Audit == 0 {
		if !w.opt.Volumes { // the seeds of the other modes are audited without the agent's goal for TLS
			cfg = w.cfg
		}
		return w.audit(a, cfg, v)
	}
	if w.opt.Variant != nil && w.opt.Variant.State != nil {
		w.opt.Variant.State(&state)
	}
	state, d := w.decide(cfg, state, v)
	if w.opt.Variant != nil && w.opt.Variant.Decide != nil {
		w.opt.Variant.Decide(w.cfg, v, &d)
	}
	return state, d
}

// setTimer schedules the decision that the agent makes if no fact changes. Its time is d.Recheck,
// or earlier if a fact becomes too old.
func (a *agent) setTimer(d model.Decision) {
	a.timer++
	var next time.Time
	soonest := func(t time.Time) {
		if next.IsZero() || t.Before(next) {
			next = t
		}
	}
	if !d.Recheck.IsZero() {
		if now := a.m.clock(); !d.Recheck.After(now) {
			a.w.check.fail(a.w.now, RecheckCorrect, "%s: the decision at %s requests the next decision at %s, which is not later: %s", a.m.id, now, d.Recheck, describe(d))
			return
		}
		soonest(d.Recheck)
	}
	for s := range model.NumSources {
		if e := d.Expires[s]; !e.IsZero() && !a.renews(s, e) {
			soonest(e)
		}
		if d.TooOld[s] {
			a.requestObservation(s)
		}
	}
	if next.IsZero() {
		return
	}
	timer := a.timer
	a.w.at(next.Sub(epoch)-a.m.skew, func() {
		if a.alive && a.timer == timer {
			a.refreshIndices()
			a.pass()
		}
	})
}

// refreshIndices updates the log indices of the members, because the simulator skips most of the
// polls that would read these indices.
func (a *agent) refreshIndices() {
	if a.polls[model.SourceHealth].every > 0 && !a.polls[model.SourceHealth].busy {
		for _, m := range a.View.Members.Value.Members {
			if f := a.View.Health[m.ID]; f.Known() && len(m.ClientURLs) > 0 {
				if h, err := a.probeURL(m.ClientURLs[0]); err == nil {
					f.Value.Applied, f.Value.Committed = h.Applied, h.Committed
					f.Value.Revision = h.Revision
					a.View.Health[m.ID] = f
				}
			}
		}
	}
}
