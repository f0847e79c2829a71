package events

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/model"
)

// This file has the reboots, their pauses, and an operator's hold on the lock. The lock has their times and causes, so
// each node reports the same event, also for a node that has gone down before it could.

func (r *Recorder) watchReboots() {
	if r.v.Lock.Known() {
		for _, h := range r.v.Lock.Value.Holders {
			concernsNode := r.role != model.RoleWorker || h.Instance == r.v.Self.Instance
			if e := slotEvent(h); e.ID != "" && h.Phase == model.InProgress && concernsNode {
				r.addOnce(e)
			}
		}
		if p := r.v.Lock.Value.Pause; p.Active(r.v.Now) && p.Since.Unix() > 0 {
			r.watchPause(p)
		}
	}
	if m := &r.state.Memory; m.Boot != r.v.Self.Boot && (r.v.Lock.Known() || r.hasLasted("boot")) {
		r.reportBoot(m.Boot)
		m.Boot = r.v.Self.Boot
	}
}

// slotEvent returns zero for a slot whose holder reports the event itself.
func slotEvent(h model.Holder) Event {
	b := Beginning{Time: h.Since, Node: h.Instance, Member: h.Member, Boot: h.Boot, Cause: Operator, Detail: h.Why}
	switch {
	case h.Since.Unix() <= 0:
	case h.Reason == model.LockForReboot:
		b.Cause, b.Detail = causeOfReboot(h.Why)
		return newEvent(Reboot, b)
	case h.Reason == model.LockForFleetLock: // the client's id would allow each reader to release the lock
		b.Cause = FleetLock
		return newEvent(Reboot, b)
	case h.Reason == model.LockForOperator:
		return newEvent(Lock, b)
	}
	return Event{}
}

func causeOfReboot(why string) (Cause, string) {
	if source, reason, _ := strings.Cut(why, ": "); source == model.RebootByOperator {
		return Operator, reason
	}
	return Update, why
}

// beginReboot is for a reboot without a slot of its own, which happens while an operator holds the lock.
func (r *Recorder) beginReboot(act model.Reboot) {
	if _, known := r.ownRunning(Reboot); !known {
		cause, detail := causeOfReboot(act.Why)
		e := r.own(Reboot, r.v.Now, cause, detail)
		e.Boot = r.v.Self.Boot
		r.add(e)
	}
}

// reportBoot records a reboot that quorumd has not begun.
func (r *Recorder) reportBoot(oldBoot string) {
	if slices.ContainsFunc(r.state.Events, func(e Event) bool {
		return e.Kind == Reboot && e.Boot == oldBoot && r.isOwn(e) && e.Outcome != Canceled
	}) {
		return
	}
	down := r.lastDowntime()
	back := cmp.Or(down.Back, r.v.Started)
	e := r.own(Reboot, cmp.Or(down.From, back), UnknownCause, "the machine was shut down without the lock")
	switch lock, held := r.ownRunning(Lock); {
	case down.Crash:
		e.Cause, e.Detail = Crash, "the machine stopped without a shutdown, as in a crash or a power cut"
	case held:
		e.Cause, e.Detail = Operator, lock.Detail
	case down.From.IsZero():
		e.Detail = "no agent has seen the machine go down, so this is the time of its return"
	}
	e.Boot = oldBoot
	r.add(ended(e, back, Done, runs(r.v.Self.OS)))
}

func runs(system string) string {
	if system == "" {
		return ""
	}
	return "now runs " + system
}

// slotOf returns zero if a node holds no slot.
func (r *Recorder) slotOf(node model.InstanceID) model.Holder {
	for _, h := range r.v.Lock.Value.Holders {
		if h.Instance == node {
			return h
		}
	}
	return model.Holder{}
}

func (r *Recorder) outcomeUnderLock(e Event) (Outcome, string) {
	slot, peer := r.slotOf(e.Node), r.v.Peers[e.Node]
	boot, system, responds := peer.Value.Boot, peer.Value.OS, peer.Known()
	if r.isOwn(e) {
		boot, system, responds = r.v.Self.Boot, r.v.Self.OS, true
	}
	switch {
	case !r.v.Lock.Known() || slotEvent(slot).ID == e.ID:
	case r.isNodeGone(e.Node):
		return UnknownOutcome, "the node is gone"
	case e.Kind == Lock:
		return Done, ""
	case responds && boot != e.Boot:
		return Done, runs(system)
	case responds && slot.Reason != model.LockForOperator:
		return Canceled, "the machine has not rebooted"
	}
	return Running, ""
}

func (r *Recorder) watchPause(p model.Pause) {
	e := newEvent(Pause, Beginning{Time: p.Since, Node: p.Instance, Cause: Operator, Detail: p.Why})
	if was, known := r.state.Events.Find(e); known && !was.IsRunning() && r.wasReplacedSince(was.Ended) {
		e.ID, e.Time = NewID(Pause, e.ID, r.v.Members.Value.Cluster.String()), r.v.Now
		e.Detail = "it has returned with a backup: " + p.Why
	}
	r.addOnce(e)
}

func (r *Recorder) outcomeOfPause(e Event) (Outcome, string) {
	p := r.v.Lock.Value.Pause
	if lasts := p.Active(r.v.Now) && !Moment(p.Since).After(e.Time); lasts || !r.v.Lock.Known() {
		return Running, ""
	}
	return Done, ""
}
