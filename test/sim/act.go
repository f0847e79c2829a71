package sim

import (
	"errors"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// actionTimeout is how long an agent waits for the result of an action.
const actionTimeout = 10 * time.Second

var (
	errTimeout  = errors.New("context deadline exceeded")
	errRefused  = errors.New("connection reset")
	errNoAction = errors.New("no active lifecycle action")
	errRunning  = errors.New("etcd still runs")
	errLeader   = errors.New("etcdserver: not leader")
)

// call is an action that has begun.
type call struct {
	act       model.Action
	responded Responded
	began     time.Duration
	clock     time.Time // the machine's clock when the action began
	// cluster is the agent's cluster when the action began, and leader was its leader.
	cluster model.ClusterID
	leader  model.MemberID
	// known, uncompared, slotUncompared and rejoinRequested are for the fields of [Applied] with these names.
	known                                       evidence
	uncompared, slotUncompared, rejoinRequested bool
	undecided                                   bool // see Applied.Undecided
	// number is the value of agent.action when this action began. A crash changes agent.action, and
	// the result is then ignored.
	number int
	// result and err are the action's result. lock is the state of the disruption lock after the
	// action.
	result model.Result
	err    error
	lock   model.Lock
	// removalRequested is for the field of [Applied] with this name.
	removalRequested bool
	// drained reports whether the machine was drained when the call began.
	drained        bool
	refusedClients bool  // see Applied.RefusedClients
	onTrial        bool  // see Applied.OnTrial
	inUse          int64 // the bytes of the database that were in use when the agent decided
}

// begin starts the action of a decision. The action's effect on the world and its result for the
// agent are two separate events. The agent can crash before, between or after these events.
func (a *agent) begin(d model.Decision) {
	w := a.w
	act, reason := d.Action, d.Verdicts[d.Concern].Reason
	a.countAction(act, reason)
	a.action++
	a.logf("-> %s (%s) %+v", act.Kind(), reason, act)
	a.m.recordNeeds(act, a.View.RebootSignals)
	w.report(a.began(act))
	a.reportFounding(act)
	if a.m.delays.chance(w.faultRate(0.004)) || a.killedAt(act, false) {
		a.m.restartAgent(a.m.delays.between(time.Second, 15*time.Second))
		return
	}
	if d, ok := act.(model.Defragment); ok && d.Offline {
		a.beginOffline(a.newCall(act))
		return
	}
	effect, result, err := a.drawDelays(act)
	if a.m.terminatingSince != 0 && result > time.Second {
		w.slowCalls = append(w.slowCalls, [2]time.Duration{w.now, w.now + result})
	}
	c := a.newCall(act)
	c.err = err
	w.after(effect, func() {
		// A suspended machine sometimes sends the request only when it wakes up, long after the timeout.
		if a.m.suspendedUntil > w.now && (isLocal(act) || a.m.delays.chance(0.3)) {
			a.m.whenAwake(func() { a.takeEffect(c) })
			return
		}
		a.takeEffect(c)
	})
	w.after(result, func() {
		if a.m.suspendedUntil > w.now+actionTimeout && !isLocal(act) {
			c.err = errTimeout
		}
		a.respond(c)
	})
}

// respond gives the result of a call to the agent. etcd responds to a defragmentation only when that has
// ended.
func (a *agent) respond(c *call) {
	if _, defragments := c.act.(model.Defragment); defragments && c.err == nil && a.w.now < a.m.defragUntil {
		a.w.at(a.m.defragUntil, func() { a.respond(c) })
		return
	}
	a.m.whenAwake(func() {
		if a.alive && a.action == c.number {
			a.finish(c)
		}
	})
}

// countAction counts an action. Once the faults have stopped, the agents should need only a few
// more actions. So countAction also counts the actions after that time separately.
func (a *agent) countAction(act model.Action, reason model.Reason) {
	w := a.w
	w.actions++
	switch act.(type) {
	case model.AnswerRequest, model.FindBackup: // these change nothing
		return
	}
	if w.calm {
		w.calmAct++
		if _, tags := act.(model.TagInstance); tags && (a.m.noAWS || a.m.mayNotTag()) {
			return // an agent that cannot tag its instance tries again every ten minutes
		}
		if w.now > w.opt.Length+w.opt.Quiet/2 { // all reactions to the last fault have ended
			a.calmActions[string(reason)+"/"+act.Key()]++
		}
	}
}

// takeEffect applies an action to the world, and keeps the result until the agent gets it.
func (a *agent) takeEffect(c *call) {
	w := a.w
	if isLocal(c.act) && (a.m.agent != a || a.action != c.number) {
		return
	}
	result, err := a.effectRecovery(c.act)
	if err == nil {
		err = a.effect(c)
	}
	if errors.Is(err, errUnhealthy) { // etcd refuses for some seconds after a member has connected
		a.m.lastFailedCall = w.now
	}
	c.result = result
	if c.err == nil {
		c.err = err
	}
	if _, cluster := a.server(0); cluster != nil && a.m.delays.chance(0.8) {
		c.lock = cluster.readLock()
	}
	if (a.m.delays.chance(w.faultRate(0.004)) || a.killedAt(c.act, true)) && a.m.agent == a {
		a.m.restartAgent(a.m.delays.between(time.Second, 15*time.Second))
	}
}

// isLocal reports whether the agent's own process performs the action. Such an action ends when the
// agent crashes.
func isLocal(act model.Action) bool {
	switch act.(type) {
	case model.WriteRecord, model.StartEtcd, model.StopEtcd, model.ArchiveData, model.AnswerRequest, model.Reboot,
		model.SaveSnapshot, model.RestartEtcd, model.ApplyChange, model.FallBack, model.ReadLogEnd, model.BuildSuccessor, model.WriteFence, model.BuildEmpty, model.ReadVolume:
		return true
	}
	return false
}

// drawDelays chooses at random when the action takes effect (effect), when the agent gets the
// result (result), and whether that result is an error (err).
func (a *agent) drawDelays(act model.Action) (effect, result time.Duration, err error) {
	w := a.w
	effect = a.m.delays.between(2*time.Millisecond, 60*time.Millisecond)
	switch act.(type) {
	case model.StopEtcd, model.RestartEtcd:
		effect = a.m.delays.between(50*time.Millisecond, 3*time.Second)
	case model.ReadVolume: // it waits for the device, and copies the data
		effect = a.m.delays.between(2*time.Second, 6*time.Second)
	}
	if a.m.slow && !w.calm {
		effect += a.m.delays.between(0, 4*time.Second)
	}
	result = effect + a.m.delays.between(time.Millisecond, 20*time.Millisecond)
	if isLocal(act) {
		return effect, result, nil
	}
	switch p := a.m.delays.Float64(); {
	case p < w.faultRate(0.03): // the request gets lost
		err = errRefused
		effect = 1000 * time.Hour
	case p < w.faultRate(0.05): // the action takes effect, but the response gets lost
		err = errRefused
	case p < w.faultRate(0.08): // the action takes effect long after the agent's timeout
		effect = a.m.delays.between(actionTimeout, w.maxDelay(act))
		result, err = actionTimeout, errTimeout
	case p < w.faultRate(0.11):
		effect += a.m.delays.between(0, 9*time.Second)
		result = effect + time.Millisecond
	}
	if result > actionTimeout { // the result arrives after the agent's timeout
		result, err = actionTimeout, errTimeout
	}
	if err != nil || result > time.Second {
		a.m.lastFailedCall = w.now + min(result, actionTimeout)
	}
	return effect, min(result, actionTimeout), err
}

// maxDelay returns the longest time after which an action can still take effect, although the agent
// no longer waits for it. On some seeds, this is an hour for the actions listed below, for example
// because a suspended member processes the request late. Changes of the lock are not listed,
// because etcd rejects them if the lock has changed since the agent's decision. The assumptions in
// doc.go have the one case in which the lock has not changed.
func (w *world) maxDelay(act model.Action) time.Duration {
	switch act.(type) {
	case model.RemoveMember, model.MoveLeader, model.WriteTag, model.DeleteTag, model.CompleteHook, model.AttachVolume, model.DeleteVolume:
		if w.late {
			return time.Hour
		}
	}
	return 30 * time.Second
}

// finish gives an action's result to the agent.
func (a *agent) finish(c *call) {
	a.w.report(Ended{Instance: a.m.id})
	_, now := a.EndAction(a.m.clock(), c.result, c.err, c.lock)
	if c.err != nil {
		a.logf("<- %s: %v", c.act.Kind(), c.err)
	} else if ans, ok := model.Answer(c.act); ok {
		a.answered(ans, true)
	}
	a.pollSources(now)
	a.schedulePass()
}
