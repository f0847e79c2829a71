package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// requestTimeout is how long an operator's request waits for an answer. After that the request is
// withdrawn, as in package agent.
const requestTimeout = time.Minute

// requestFreshStart requests a new cluster from one agent after the other, as an operator does with
// quorumd bootstrap --fresh. An agent must refuse while something is left of the old cluster.
func (w *world) requestFreshStart() {
	accepted := map[model.InstanceID]bool{}
	was, tries := len(w.clusters), 0
	var request func()
	request = func() {
		tries++
		if len(w.clusters) > was || tries > 40 {
			return
		}
		for _, m := range w.notTerminated() {
			if m.agent != nil && !accepted[m.id] {
				accepted[m.id] = true
				m.agent.submit(model.Request{Kind: model.FreshStart}, requestTimeout, func(ans model.AnswerRequest, ok bool) {
					if accepted[m.id] = ok && ans.OK; accepted[m.id] && m.agent != nil {
						m.agent.reportFreshStart()
					}
				})
				break
			}
		}
		w.after(2*time.Minute, request)
	}
	request()
}

// submit sends a request to the agent, as the control socket and the FleetLock server do. It
// withdraws the request if no answer comes in time. If callback is not nil, it gets the answer. Its
// parameter ok is false if there was no answer.
func (a *agent) submit(r model.Request, timeout time.Duration, callback func(ans model.AnswerRequest, ok bool)) {
	a.logf("gets a request: %s", r.Kind)
	if callback == nil {
		callback = func(model.AnswerRequest, bool) {}
	}
	if r.Newest {
		r = a.w.acceptGap(r)
	}
	r.Arrived = a.m.clock()
	r.ID = a.Request(r)
	a.answers[r.ID], a.requests[r.ID] = callback, r.Kind
	if r.Kind == model.RequestReboot {
		a.m.disk.rebootRequests++
	}
	if r.Kind == model.RestoreSnapshot {
		a.w.backups.askedAt = a.w.now
	}
	// A permission can count although its answer is lost.
	undoAgreement, undoAllowed := a.w.noteAgreement(r), func() {}
	if r.Kind == model.AllowRecovery {
		undoAllowed = a.w.noteAllowed()
	}
	a.answers[r.ID] = func(ans model.AnswerRequest, ok bool) {
		if ok && !ans.OK {
			undoAgreement()
			undoAllowed()
		}
		callback(ans, ok)
	}
	a.schedulePass()
	a.w.after(timeout, func() {
		if a.alive {
			a.answered(model.AnswerRequest{ID: r.ID}, false)
			a.schedulePass()
		} else if f := a.answers[r.ID]; f != nil {
			delete(a.answers, r.ID)
			f(model.AnswerRequest{}, false)
		}
	})
}

// answered ends a request that is still open.
func (a *agent) answered(ans model.AnswerRequest, ok bool) {
	f := a.answers[ans.ID]
	if f == nil {
		return
	}
	delete(a.answers, ans.ID)
	a.Withdraw(ans.ID)
	a.logf("answer %s: ok %t, %s %s", ans.ID, ok && ans.OK, ans.Reason, ans.Answer)
	f(ans, ok)
}

// reportFreshStart reports to the checker that an agent accepted the request for a new cluster, and
// which instances still have data.
func (a *agent) reportFreshStart() {
	e := FreshAccepted{Instance: a.m.id}
	for _, m := range a.w.notTerminated() {
		if !m.disk.data.empty() {
			e.Left = append(e.Left, m.id)
		}
	}
	a.w.report(e)
}

// actsAfterLoss lists the agents' mistakes after a permanent loss of the quorum. In this state,
// agents must not act, and must report why they wait.
func (w *world) actsAfterLoss() []string {
	var out []string
	asksForRestore := func(m *machine) bool {
		return m.agent != nil && m.agent.Reason(model.ConcernElection) == model.DataLost
	}
	for _, m := range w.notTerminated() {
		a := m.agent
		if a == nil {
			continue
		}
		for key, n := range a.calmActions {
			if n > 4 {
				out = append(out, fmt.Sprintf("%s repeated the action %s %d times", m.id, key, n))
			}
		}
		// Of several disputed copies, only the node with the newest one asks.
		if asksForRestore(m) || w.isDisputed(m.disk.data.member) && slices.ContainsFunc(w.notTerminated(), asksForRestore) {
			continue // the agent waits for an operator to restore a snapshot, and blocks everything else
		}
		// A node is allowed to wait while the group has too many or too few instances. Surplus
		// instances can stay long, because the group terminates no instance while all its instances
		// wait in their launch hooks.
		leave, join := a.Reason(model.ConcernLeave), a.Reason(model.ConcernJoin)
		unsettled := join == model.AwaitCapacity && slices.ContainsFunc(w.groups, func(g *group) bool { return len(g.items) != g.desired })
		if !waits(leave, join, m.disk.data.empty()) && !unsettled {
			out = append(out, fmt.Sprintf("%s (has data: %t) reports the reasons %s and %s", m.id, !m.disk.data.empty(), leave, join))
		}
	}
	return out
}

// waits reports whether an agent only waits, as it must after a loss of the quorum. The parameters
// leave and join are the reasons that the agent reports for leaving and for joining. empty reports
// whether its node has no data.
func waits(leave, join model.Reason, empty bool) bool {
	switch leave {
	case model.MembersUnavailable, model.LockUnavailable: // no member serves
		return true
	case model.Idle:
	default:
		return false
	}
	switch join {
	case model.StartingEtcd, model.VolumeReplaced, model.ClonedDisk, model.ForeignData:
		return true
	case model.ClusterMissing, model.StoreConflict:
		return empty
	}
	return false
}
