package policy

import (
	"fmt"
	"time"
)

const (
	// turnTime is the longest time that a restart plan waits for the restart of one member.
	turnTime = 60 * time.Second
	// settleTime is how long a plan waits for a leader after it has restarted a member.
	settleTime = 5 * time.Second
	// proposeGap prevents several agents from proposing a restart plan at the same time. The agent of
	// the voter with the lowest id proposes first. Each further agent waits this much longer before it
	// proposes its own plan.
	proposeGap = 3 * time.Second
	// planSlack is how long a plan can take in addition to the restarts.
	planSlack = time.Minute
	// forcedGap is the shortest time between two plans that operators request.
	forcedGap = time.Minute
)

// election returns the next step while etcd has no leader. If too few voters are left for a quorum,
// the node recovers the cluster. Otherwise the agents restart etcd, if a majority of them agrees.
func election(p *pass) Verdict {
	if ver, ok := p.recoverQuorum(); ok {
		p.recovering, p.recoveryFails = ver.Detail, p.needsOperator(ver)
		return ver
	}
	f, e := p.diagnosis, p.plan()
	ver := p.followDiagnosis(f, e)
	if ver.Reason == QuorumLost {
		ver.Detail += p.unterminatedText()
	}
	ver.Tasks = append(ver.Tasks, p.watchLoss()...)
	if ids := p.stillAbandoned(); len(ids) > 0 { // the warning about abandoned instances ends when they are terminated
		ver.Tasks = append(ver.Tasks, watchInstances(time.Minute, ids))
	}
	switch {
	case e.Open():
		ver.Tasks = append(ver.Tasks, PollFastest{})
		ver.Blocks = append(ver.Blocks, ConcernReboot)
		if e.Plan.Round == AllAtOnce && (e.Step == StepInProgress || e.Step == StepStopped) && e.By.Equal(p.v.Started) {
			ver.Blocks = append(ver.Blocks, ConcernJoin) // ConcernJoin would start etcd, but etcd must stay stopped for the plan
		}
	case f.Reason != NotVoter && !f.hasLeader:
		ver.Tasks = append(ver.Tasks, PollFast{})
	}
	return ver
}

// plan returns this node's saved part in a restart plan for its current cluster, or nil if there is
// none.
func (p *pass) plan() *RestartAttempt {
	r := p.v.Record
	if r.Instance != p.v.Self.Instance || r.Restart == nil || r.Restart.Plan.Cluster != r.Cluster {
		return nil
	}
	return r.Restart
}

// followDiagnosis returns the next step for the diagnosis f. The parameter e is this node's part in
// the last restart plan that it joined, or nil. If the agent has restarted since then, it does not
// continue with that plan, and only makes sure that etcd runs.
func (p *pass) followDiagnosis(f diagnosis, e *RestartAttempt) Verdict {
	switch {
	case f.Reason == NotVoter && !e.Open():
		return Verdict{Reason: NotVoter}
	case e.Open() && !e.By.Equal(p.v.Started) && e.Step != StepDone:
		return p.endInterrupted(e)
	case p.stoppedHere(e) && (f.hasLeader || p.v.Record.Terminating != nil):
		return p.resumeEtcd(e)
	case f.hasLeader && e.Open():
		return p.saveStep(e, StepClosed, LeaderElected, e.Plan.ID())
	case f.hasLeader:
		return p.withLeader(f, e)
	case e.Open():
		return p.followPlan(f, e)
	case !f.restartHelps:
		return Verdict{Reason: f.Reason, Detail: f.Detail}
	}
	return p.considerRestart(f, e)
}

// endInterrupted ends this node's part in a plan, because the agent has restarted since it joined
// the plan.
func (p *pass) endInterrupted(e *RestartAttempt) Verdict {
	if p.stoppedHere(e) {
		return p.resumeEtcd(e) // immediately, because an agent that crashes repeatedly must not leave etcd stopped
	}
	return p.saveStep(e, StepDone, ForceElectionInterrupted, "interrupted by a restart of the agent")
}

// stoppedHere reports whether this node's etcd is stopped or stopping for the plan e. If the state
// of etcd's unit is unknown, etcd is possibly stopped, so the result is also true. ConcernElection
// must then start etcd again, because ConcernJoin does not start it on a terminating node.
func (p *pass) stoppedHere(e *RestartAttempt) bool {
	u := p.v.Unit
	return e.Open() && e.Plan.Round == AllAtOnce && (e.Step == StepInProgress || e.Step == StepStopped) &&
		(!u.Known() || u.Value.Stopped() || u.Value.Active == "deactivating")
}

// ResumePaused returns the action that starts this node's etcd if it is stopped for a restart plan.
// It returns false if no plan has stopped etcd. The agent calls ResumePaused before it exits,
// because etcd must not stay stopped without an agent.
func ResumePaused(v View) (StartEtcd, bool) {
	p := &pass{v: &v, now: v.Now, list: v.Members.Value, own: v.Record.Member}
	stop := v.Outcomes[StopEtcd{}.Key()]
	if stop.Done() && stop.Succeeded.After(v.Unit.At) {
		v.Unit.Value = Unit{Active: "inactive"} // systemd will report this state at the next read
	}
	e := p.plan()
	if !v.Unit.Known() || !p.stoppedHere(e) {
		return StartEtcd{}, false
	}
	return StartEtcd{Initial: p.initialMembers()}, true
}

// resumeEtcd starts this node's etcd, which was stopped for the plan e.
func (p *pass) resumeEtcd(e *RestartAttempt) Verdict {
	if !p.v.Unit.Known() {
		return Verdict{Reason: SystemdUnavailable, Detail: p.v.Unit.Err}
	}
	return Verdict{Reason: RestartingEtcd, Detail: e.Plan.ID(), Action: StartEtcd{Initial: p.initialMembers()}}
}

// withLeader returns the verdict while there is a leader. After etcd has had a leader for 10
// minutes (ForceElectionConfig.Cooldown), withLeader resets the saved counts of attempts.
func (p *pass) withLeader(f diagnosis, e *RestartAttempt) Verdict {
	ver := Verdict{Reason: f.Reason, Detail: f.Detail}
	if release, held := p.releaseAfterRestart(); held && (f.Reason != EtcdUnresponsive || release.Action != nil) {
		ver = release
	} else if f.Reason == EtcdUnresponsive {
		ver = p.restartUnresponsive(f)
	}
	if a := p.record().SoloRestarts; a != nil && ver.Action == nil && p.countReports().own.state == serving {
		if again := a.Last.Add(p.cfg.Force.Cooldown); p.now.Before(again) {
			ver.Recheck = firstOf(ver.Recheck, again)
		} else {
			r := p.record()
			r.SoloRestarts = nil
			ver.Detail, ver.Action = "the member serves again, so the saved count of its restarts is reset", WriteRecord{Why: "attempts reset", Record: r}
		}
	}
	if e == nil || ver.Action != nil {
		return ver
	}
	again := lastOf(p.next.Leader.LedSince, e.Ended).Add(p.cfg.Force.Cooldown)
	if p.now.Before(again) {
		ver.Recheck = firstOf(ver.Recheck, again)
		return ver
	}
	r := p.record()
	r.Restart = nil
	ver.Detail, ver.Action = "there is a leader again, so the saved count of forced elections is reset", WriteRecord{Why: "attempts reset", Record: r}
	return ver
}

// considerRestart returns the verdict while etcd has no leader and this node takes part in no open
// plan. The node joins a plan, proposes one, or waits.
func (p *pass) considerRestart(f diagnosis, e *RestartAttempt) Verdict {
	since, spent := p.next.Leader.NoLeaderSince, e.attempts()
	if best := p.planToJoin(e); best != nil {
		return p.joinPlan(*best)
	}
	cfg := p.cfg.Force
	due := since.Add(cfg.After)
	switch {
	case !cfg.Enabled:
		return Verdict{Reason: ForceElectionDisabled, Detail: f.Detail}
	case p.now.Before(due):
		return Verdict{Reason: Electing, Detail: f.Detail, Recheck: firstOf(p.forcedDue(e), due)}
	case spent >= cfg.MaxAttempts:
		return Verdict{Reason: AttemptsExhausted, Detail: fmt.Sprintf("%d attempts to force an election have failed", spent), Recheck: p.forcedDue(e)}
	case e != nil && p.now.Before(e.Ended.Add(cfg.Cooldown)):
		return Verdict{Reason: ForceElectionCooldown, Detail: fmt.Sprintf("the agents pause after attempt %d", spent), Recheck: e.Ended.Add(cfg.Cooldown)}
	case e != nil:
		due = lastOf(due, e.Ended.Add(cfg.Cooldown))
	}
	if name, until := p.awayForReboot(); p.now.Before(until) {
		return Verdict{Reason: AwaitReboot, Detail: name, Recheck: until}
	}
	return p.propose(RestartPlan{Attempt: spent + 1, Round: OneByOne}, due)
}

// awayForReboot returns a node that holds the lock and reboots, so that its member is down. Until
// the returned time, the agents wait for that node and do not restart etcd. When the node is back,
// etcd can often elect a leader. Without a leader, the lock cannot be read, so the agents use its
// last known state.
func (p *pass) awayForReboot() (name string, until time.Time) {
	for _, h := range p.v.Lock.Value.Holders {
		if h.Phase != InProgress || h.Reason == LockForLeave || h.Cluster != p.v.Record.Cluster || h.Instance == p.v.Self.Instance {
			continue
		}
		for _, v := range p.allReports() {
			if v.Member == h.Member && (v.state == noReport || v.state == starting) {
				return string(h.Instance) + " reboots (" + string(h.Reason) + ")", p.v.Lock.At.Add(rebootWithin)
			}
		}
	}
	return "", time.Time{}
}

// forcedDue returns the time from which this node can join a plan that an operator requests on
// another node. It returns the zero time if this node can join such a plan now.
func (p *pass) forcedDue(e *RestartAttempt) time.Time {
	at := p.next.Leader.NoLeaderSince.Add(forcedAfter)
	if e != nil {
		at = lastOf(at, e.Ended.Add(forcedGap))
	}
	if p.now.Before(at) {
		return at
	}
	return time.Time{}
}

// propose publishes the plan pl as this node's proposal, but not before the time notBefore. The
// agent of the voter with the lowest id proposes first. Each further agent waits some seconds
// longer (proposeGap), so that usually only one of them proposes a plan.
func (p *pass) propose(pl RestartPlan, notBefore time.Time) Verdict {
	rank := 0
	for _, v := range p.allReports() {
		if v.Member < p.own && v.isStuck() {
			rank++
		}
	}
	if at := notBefore.Add(time.Duration(rank) * proposeGap); p.now.Before(at) {
		return Verdict{Reason: NoLeader, Detail: p.diagnosis.Detail + "; the agent of a voter with a lower id proposes a restart plan first", Recheck: at}
	}
	pl.Cluster, pl.Proposer, pl.At, pl.Order = p.v.Record.Cluster, p.own, p.now, p.restartOrder()
	ver := p.joinPlan(pl)
	ver.Reason = ProposingRestart
	return ver
}

// joinPlan joins the plan pl. The node saves that to disk, and then publishes the plan.
func (p *pass) joinPlan(pl RestartPlan) Verdict {
	e := p.plan()
	spent := e.attempts()
	if !e.Open() { // a plan that replaces an open plan belongs to the same attempt, which is already counted
		spent++
	}
	return p.saveStep(&RestartAttempt{Plan: pl, Since: p.now, Attempts: spent}, StepAgreed, ProposingRestart, fmt.Sprintf("attempt %d, round %d, order %v", pl.Attempt, pl.Round, pl.Order))
}

// saveStep saves to disk that this node's part e in a plan has reached the step s.
func (p *pass) saveStep(e *RestartAttempt, s Step, why Reason, detail string) Verdict {
	r, next := p.record(), *e
	next.Step, next.By = s, p.v.Started
	if s == StepClosed {
		// Do not count an attempt in which this node did not restart etcd. If the attempt has reached its
		// second round, the restarts of the first round have taken place, so it counts.
		if next.Ended = p.now; e.Step == StepAgreed && e.Plan.Round == OneByOne {
			next.Attempts--
		}
	}
	r.Restart = &next
	return Verdict{Reason: why, Detail: detail, Action: WriteRecord{Why: "plan " + string(s), Record: r}}
}

// followPlan returns the next step of this node in the open plan e. It closes the plan if the plan
// has taken too long.
func (p *pass) followPlan(f diagnosis, e *RestartAttempt) Verdict {
	st := &p.next.Leader
	if best := p.planToJoin(e); best != nil {
		return p.joinPlan(*best)
	}
	n := time.Duration(len(e.Plan.Order))
	limit := st.Since.Add(n*(turnTime+settleTime) + planSlack)
	if e.Plan.Round == AllAtOnce {
		limit = st.Since.Add(2*turnTime + p.cfg.Force.Pause + planSlack)
	}
	if !p.now.Before(limit) {
		if p.stoppedHere(e) {
			return p.resumeEtcd(e)
		}
		return p.saveStep(e, StepClosed, ForceElectionFailed, fmt.Sprintf("attempt %d, round %d: no leader", e.Plan.Attempt, e.Plan.Round))
	}
	agreed, restartHelps := p.checkSupport(e)
	var ver Verdict
	if e.Plan.Round == OneByOne {
		ver = p.oneByOne(f, e, agreed, restartHelps)
	} else {
		ver = p.allAtOnce(e, agreed, restartHelps)
	}
	ver.Recheck = firstOf(ver.Recheck, limit)
	return ver
}

// checkSupport returns whether the plan e has the support of a majority. The result agreed reports
// whether a majority publishes the plan. The result restartHelps reports whether a majority still
// has no leader, so that a restart can help. This majority includes members that restart for the
// plan, because they had no leader before.
func (p *pass) checkSupport(e *RestartAttempt) (agreed, restartHelps bool) {
	stuck, opposed, own := 0, false, false
	for _, v := range p.allReports() {
		restarts := v.state == starting && p.publishesPlan(v, &e.Plan) && (v.plan.Step == StepInProgress || v.plan.Step == StepStopped)
		switch {
		case v.stopsPlans():
			opposed = true
		case v.isStuck(), restarts:
			stuck++
		}
		own = own || v.Member == p.own && v.isStuck()
	}
	return p.majorityPublishes(&e.Plan), stuck >= p.neededFor(&e.Plan) && !opposed && !p.readRecently() && own
}

// oneByOne returns this node's next step in the first round, in which the members restart one after
// another.
func (p *pass) oneByOne(f diagnosis, e *RestartAttempt, agreed, restartHelps bool) Verdict {
	st, me := &p.next.Leader, e.Plan.Index(p.own)
	wait := func(r Reason, detail string) Verdict {
		return Verdict{Reason: r, Detail: detail, Recheck: st.turnEnds(e)}
	}
	switch {
	case e.Step == StepAgreed && !agreed:
		return wait(AwaitAgreement, "a majority of the agents must publish the restart plan")
	case e.Step == StepAgreed && st.Turn < me:
		return wait(AwaitTurn, fmt.Sprintf("member %s restarts first", e.Plan.Order[st.Turn]))
	case e.Step == StepAgreed && st.Turn == me && !restartHelps:
		return wait(Electing, f.Detail)
	case e.Step == StepAgreed && st.Turn == me:
		return p.saveStep(e, StepInProgress, RestartingEtcd, e.Plan.ID())
	case e.Step == StepInProgress:
		return p.restartInTurn(e, agreed && restartHelps, wait)
	case st.Turn == len(e.Plan.Order) && f.restartHelps:
		return p.propose(RestartPlan{Attempt: e.Plan.Attempt, Round: AllAtOnce, Forced: e.Plan.Forced}, st.OverSince)
	}
	return wait(AwaitLeader, f.Detail)
}

// restartInTurn returns the next step of a node whose turn it is. The node saves a snapshot,
// restarts etcd, and publishes that this is done. The parameter supported reports whether a
// majority still publishes the plan and knows no leader.
func (p *pass) restartInTurn(e *RestartAttempt, supported bool, wait func(Reason, string) Verdict) Verdict {
	id := e.Plan.ID()
	act := RestartEtcd{Plan: id, Initial: p.initialMembers()}
	r, tried := p.v.Outcomes[act.Key()]
	switch {
	case r.Done():
		return p.saveStep(e, StepDone, RestartingEtcd, id)
	case p.next.Leader.Turn > e.Plan.Index(p.own):
		return p.saveStep(e, StepDone, RestartingEtcd, "this member's turn in the plan has timed out")
	case !tried && !supported:
		return wait(Electing, "a majority of the agents no longer supports the restart plan")
	case !p.snapshotTried(id):
		return Verdict{Reason: RestartingEtcd, Action: SaveSnapshot{Plan: id}}
	case !supported:
		return wait(Electing, "a majority of the agents no longer supports the restart plan")
	}
	return Verdict{Reason: RestartingEtcd, Detail: id, Action: act}
}

// snapshotTried reports whether the agent has tried to save a snapshot for a plan. etcd restarts
// even if the snapshot failed.
func (p *pass) snapshotTried(id string) bool {
	_, tried := p.v.Outcomes[SaveSnapshot{Plan: id}.Key()]
	return tried
}

// trackPlan records the progress of the restart plan that this node takes part in. It records
// nothing if the node is about to leave the plan, for example because there is a leader again.
func (p *pass) trackPlan() {
	e, st := p.plan(), &p.next.Leader
	interrupted := e.Open() && !e.By.Equal(p.v.Started) && e.Step != StepDone
	if !e.Open() || interrupted || p.diagnosis.hasLeader || p.stoppedHere(e) && p.v.Record.Terminating != nil {
		return
	}
	if id := e.Plan.ID(); st.Plan != id {
		st.RestartProgress = RestartProgress{Plan: id, Since: p.now}
	}
	switch u := p.v.Unit; {
	case e.Plan.Round == OneByOne:
		p.trackTurn(e)
	case e.Step == StepStopped && u.Known() && u.Value.Stopped():
		p.trackStopped(e)
	}
}

// trackTurn records which member's turn it is to restart. The first turn begins when a majority
// publishes the plan.
func (p *pass) trackTurn(e *RestartAttempt) {
	st := &p.next.Leader
	if st.TurnSince.IsZero() {
		if !p.majorityPublishes(&e.Plan) {
			return
		}
		st.TurnSince = p.now
	}
	for st.Turn < len(e.Plan.Order) {
		st.DoneSince = trackSince(st.DoneSince, p.now, p.hasRestarted(e, e.Plan.Order[st.Turn]))
		if p.now.Before(st.turnEnds(e)) {
			return
		}
		st.Turn, st.TurnSince, st.DoneSince = st.Turn+1, p.now, time.Time{}
	}
	st.OverSince = trackSince(st.OverSince, p.now, true)
}

// turnEnds returns when the current turn ends. It returns the zero time if the turns have not
// begun, or are over. A turn lasts until shortly after the member has restarted, and at most a
// minute (turnTime).
func (st *RestartProgress) turnEnds(e *RestartAttempt) time.Time {
	switch {
	case st.TurnSince.IsZero() || st.Turn == len(e.Plan.Order):
		return time.Time{}
	case !st.DoneSince.IsZero():
		return st.DoneSince.Add(settleTime)
	}
	return st.TurnSince.Add(turnTime)
}

// trackStopped records when this node's etcd was stopped, and when all members that take part in
// the plan were stopped. After a minute (turnTime), this node no longer waits for the other
// members.
func (p *pass) trackStopped(e *RestartAttempt) {
	st, id := &p.next.Leader, e.Plan.ID()
	st.StoppedSince = trackSince(st.StoppedSince, p.now, true)
	all := true
	for _, v := range p.allReports() {
		if v.Member != p.own && v.plan.Open() && v.plan.Plan.ID() == id && (v.plan.Step == StepAgreed || v.plan.Step == StepInProgress) {
			all = false
		}
	}
	late := !p.now.Before(st.StoppedSince.Add(turnTime))
	st.AllStoppedSince = trackSince(st.AllStoppedSince, p.now, all || late || !st.AllStoppedSince.IsZero())
}

// hasRestarted reports whether a member has restarted in this round and responds again. Some
// members restart for another plan of the same round, for example because the proposer of that plan
// was killed later. Such a member counts as restarted, too, because it does not join the plan e
// (see canJoin).
func (p *pass) hasRestarted(e *RestartAttempt, id MemberID) bool {
	for _, v := range p.allReports() {
		if v.Member != id || v.state == noReport || v.state == unresponsive || v.state == starting {
			continue
		}
		if id == p.own {
			return e.Step == StepDone
		}
		return v.plan != nil && v.plan.Plan.Cluster == e.Plan.Cluster && v.plan.Plan.Attempt == e.Plan.Attempt && v.plan.Plan.Round == e.Plan.Round &&
			(v.plan.Step == StepDone || v.plan.Step == StepClosed)
	}
	return false
}

// allAtOnce returns this node's next step in the second round, in which all members stop and start
// again after a pause.
func (p *pass) allAtOnce(e *RestartAttempt, agreed, restartHelps bool) Verdict {
	switch u := p.v.Unit; {
	case e.Step == StepAgreed:
		return p.beginStop(e, agreed, restartHelps)
	case e.Step == StepDone:
		return Verdict{Reason: AwaitLeader}
	case !u.Known():
		return Verdict{Reason: SystemdUnavailable, Detail: u.Err}
	case e.Step == StepInProgress && u.Value.Stopped():
		return p.saveStep(e, StepStopped, RestartingEtcd, e.Plan.ID())
	case e.Step == StepInProgress:
		return p.stopForPlan(e, agreed && restartHelps)
	case !u.Value.Stopped():
		return p.saveStep(e, StepDone, RestartingEtcd, e.Plan.ID())
	}
	return p.pauseThenStart(e)
}

// beginStop saves that this node is about to stop etcd. If the agent restarts after that, it finds
// the saved step, and starts etcd again.
func (p *pass) beginStop(e *RestartAttempt, agreed, restartHelps bool) Verdict {
	switch {
	case !agreed:
		return Verdict{Reason: AwaitAgreement, Detail: "a majority of the agents must publish the restart plan"}
	case !restartHelps:
		return Verdict{Reason: Electing, Detail: "too few agents still report that there is no leader"}
	case p.v.Record.Terminating != nil:
		return p.skipStop(e)
	}
	return p.saveStep(e, StepInProgress, RestartingEtcd, e.Plan.ID())
}

// stopForPlan saves a snapshot, and then stops etcd. The parameter supported reports whether a
// majority still publishes the plan and knows no leader.
func (p *pass) stopForPlan(e *RestartAttempt, supported bool) Verdict {
	switch id := e.Plan.ID(); {
	case p.v.Record.Terminating != nil:
		return p.skipStop(e)
	case !supported:
		return Verdict{Reason: Electing, Detail: "a majority of the agents no longer supports the restart plan"}
	case !p.snapshotTried(id):
		return Verdict{Reason: RestartingEtcd, Action: SaveSnapshot{Plan: id}}
	default:
		return Verdict{Reason: RestartingEtcd, Detail: id, Action: StopEtcd{Pause: true}}
	}
}

// skipStop ends this node's part in the plan without stopping etcd, because the node leaves the
// cluster.
func (p *pass) skipStop(e *RestartAttempt) Verdict {
	return p.saveStep(e, StepDone, RestartingEtcd, "etcd is not stopped for the plan, because this node leaves the cluster")
}

// pauseThenStart starts etcd again. First it waits until all members have stopped, and then for the
// configured pause.
func (p *pass) pauseThenStart(e *RestartAttempt) Verdict {
	st := &p.next.Leader
	if st.AllStoppedSince.IsZero() {
		return Verdict{Reason: RestartingEtcd, Detail: "etcd is stopped until the other members have stopped, too",
			Recheck: st.StoppedSince.Add(turnTime)}
	}
	if at := st.AllStoppedSince.Add(p.cfg.Force.Pause); p.now.Before(at) {
		return Verdict{Reason: RestartingEtcd, Detail: "all members are stopped for " + p.cfg.Force.Pause.String(), Recheck: at}
	}
	return p.resumeEtcd(e)
}
