package events

import (
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// This file has the events that begin with an action of this node.

// work is what this node's actions have begun.
type work struct {
	// removal is the event of the last attempt to remove a member, until the member is gone.
	removal Event
	// removesFrom is the cluster of that attempt. It stays afterwards.
	removesFrom model.ClusterID
	// restarted is when the last action that restarts etcd has ended.
	restarted time.Time
	// defragRequested reports whether an operator has asked this node for its next defragmentation.
	defragRequested bool
}

// removalWithin is how long a failed request to remove a member can still take effect.
const removalWithin = time.Minute

func (r *Recorder) beginAction(d *model.Decision) {
	if e := r.work.removal; e.ID != "" && e.Kind != Leave && r.v.Now.Sub(e.Time) > removalWithin {
		r.work.removal = Event{}
	}
	switch act := d.Action.(type) {
	case model.RemoveMember:
		r.work.removal, r.work.removesFrom = r.removal(act), act.Cluster
	case model.Reboot:
		r.beginReboot(act)
	case model.Defragment:
		r.beginWork(Defragmentation, r.causeOfDefrag(), "the file had "+model.Megabytes(r.ownHealth().Value.DBSize))
	case model.ApplyChange:
		cause := Operator
		if act.Corrects {
			cause = Correction
		}
		r.beginWork(Change, cause, d.Verdicts[d.Concern].Detail)
	case model.FallBack:
		r.beginWork(Change, UnknownCause, "etcd has started with a new version or new settings")
	case model.RestartEtcd:
		if plan := r.record().Restart; plan == nil || plan.Plan.ID() != act.Plan {
			r.beginWork(Repair, Unresponsive, "a restart of etcd, which did not respond")
		}
	case model.AnswerRequest:
		r.noteAnswer(act)
	}
}

// beginWork adds no event for a repeated attempt.
func (r *Recorder) beginWork(kind Kind, cause Cause, detail string) {
	if _, known := r.ownRunning(kind); !known {
		r.add(r.own(kind, r.v.Now, cause, detail))
	}
}

func (r *Recorder) noteAnswer(answer model.AnswerRequest) {
	for _, request := range r.v.Requests {
		isAboutDefrag := request.Kind == model.RequestDefrag || request.Kind == model.CancelDefrag
		if request.ID == answer.ID && answer.OK && isAboutDefrag {
			r.work.defragRequested = request.Kind == model.RequestDefrag
		}
	}
}

func (r *Recorder) causeOfDefrag() Cause {
	switch {
	case r.work.defragRequested || slices.Contains(r.v.Lock.Value.Defrags, model.DefragRequest{Instance: r.v.Self.Instance}):
		return Operator
	case r.ownHealth().Value.ReadOnly:
		return DatabaseFull
	}
	return FreeSpace
}

func (r *Recorder) ownHealth() model.Fact[model.Health] { return r.v.Health[r.record().Member] }

// Acted records the end of the action of an earlier decision.
func (r *Recorder) Acted(action model.Action, at time.Time, err error) {
	r.update(func() {
		endWork := func(kind Kind, outcome Outcome, result string) {
			if err != nil {
				outcome, result = Failed, err.Error()
			}
			if e, known := r.ownRunning(kind); known {
				r.add(ended(e, at, outcome, result))
			}
		}
		switch act := action.(type) {
		case model.Defragment:
			r.work.defragRequested = false
			endWork(Defragmentation, Done, "")
		case model.FallBack:
			endWork(Change, Failed, "etcd was started as it ran before: "+act.Cause)
		case model.ApplyChange, model.RestartEtcd:
			r.work.restarted = at
		}
		if err != nil { // the agent repeats the other actions
			return
		}
		switch act := action.(type) {
		case model.RemoveMember:
			r.removed(at)
		case model.CompleteHook:
			r.completedHook(at)
		case model.EndRestartRequest:
			switch {
			case act.Result.State != model.RequestFailed || act.Result.Instance != r.v.Self.Instance:
			case r.record().Terminating != nil:
				endWork(Change, UnknownOutcome, act.Result.Err)
			default:
				endWork(Change, Failed, act.Result.Err)
			}
		case model.RelieveLeader:
			r.add(ended(r.own(Election, at, SlowLeader, "the leadership has moved to member "+act.To.String()), at, Done, ""))
		}
	})
}

// completedHook ends the leave of a member that no quorum could remove, such as the last voter.
func (r *Recorder) completedHook(at time.Time) {
	if e, known := r.ownRunning(Leave); known && r.v.Unit.Value.Down() {
		r.add(ended(e, at, Done, "etcd was stopped, and the member was not removed"))
	}
}

// outcomeOfWork takes a change or a repair for done only when the member serves again.
func (r *Recorder) outcomeOfWork(e Event, d *model.Decision) (Outcome, string) {
	h, member := r.ownHealth(), r.record().Member
	serves := h.Known() && h.Value.Serves && !h.Value.Learner && h.At.After(r.work.restarted)
	isBusy := d.Action != nil || r.v.InFlight != nil
	awaitsProof := e.Kind == Change && r.slotOf(e.Node).Reason == model.LockForChange
	switch {
	case isBusy || awaitsProof:
	case e.Kind == Defragmentation:
		return UnknownOutcome, "the agent has ended during the work"
	case replacesMember(e):
		if serves && member != e.Member {
			return Done, "the node has joined again"
		}
	case member != e.Member:
		return UnknownOutcome, "the member was replaced"
	case serves:
		return Done, ""
	}
	return Running, ""
}
