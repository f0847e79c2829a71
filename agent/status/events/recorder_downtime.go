package events

import (
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// This file has the time in which this node was down. If all nodes were down together, nobody could watch them. So each
// one reports its own absence when it is back, and the absences of too many voters are an outage.

// Downtime is what a node knows about the time before its agent's start.
type Downtime struct {
	// Boot is the machine's last boot, and Back is when the first agent of this one has started.
	Boot string    `json:"boot,omitempty"`
	Back time.Time `json:"back,omitzero"`
	// From is when that boot has ended. It is zero if no agent ran then.
	From  time.Time `json:"from,omitzero"`
	Crash bool      `json:"crash,omitempty"`
	// ForRestore is set if quorumd restore has stopped the node.
	ForRestore bool `json:"-"`
}

// lastDowntime returns zero unless the machine has ended the boot that the last agent has recorded.
func (r *Recorder) lastDowntime() Downtime {
	if r.downtime.Boot != r.before.Boot || r.before.Boot == r.v.Self.Boot {
		return Downtime{}
	}
	return r.downtime
}

// beginOwnAbsence is for an agent's first decision.
func (r *Recorder) beginOwnAbsence() {
	_, holdsLock := r.ownRunning(Lock)
	_, reboots := r.ownRunning(Reboot)
	b := Beginning{Time: r.lastDowntime().From, Node: r.v.Self.Instance, Member: r.before.Member, Cause: causeOfAbsence(holdsLock || reboots)}
	switch {
	case r.downtime.ForRestore:
		b.Time, b.Cause, b.Detail = r.before.Stopped, Operator, stoppedForRestore
	case b.Time.IsZero() && reboots && r.before.Boot != r.v.Self.Boot:
		b.Time = r.before.Stopped
	}
	if r.before.HasServed && !b.Time.IsZero() && !r.isAhead(b.Time) {
		r.ownAbsence = b
		r.open(Absence, b)
	}
}

// reportsWithin is how long a node that is back waits for the absences of the others.
const reportsWithin = 10 * time.Minute

// findUnseenOutage records an outage, or its first part, that has happened while this node was down.
func (r *Recorder) findUnseenOutage() {
	own, back := r.ownAbsence, r.service.since
	if own.Time.IsZero() || back.IsZero() || !r.hasLasted("voters") && !r.hasHeardVoters() {
		return
	}
	if r.state.Memory.Cluster != r.before.Cluster || r.v.Now.Sub(back) > reportsWithin { // a restore or a recovery has its own
		r.ownAbsence = Beginning{}
		return
	}
	from, to := r.withoutQuorum(own.Time, back)
	for _, p := range r.v.Peers {
		if since := p.Value.ServesSince; p.Known() && !since.IsZero() {
			to = model.FirstOf(to, since.Add(-p.Value.Clock.Value.Ahead))
		}
	}
	for _, e := range r.state.Events {
		switch {
		case e.Kind != Outage || !e.Ended.After(from):
		case e.Time.Sub(from) < reportWithin && e.Time.Before(to): // an agent has seen it begin
			return
		case e.Settled:
			to = model.FirstOf(to, e.Time)
		}
	}
	if from.IsZero() || to.Sub(from) < minOutage {
		return
	}
	b := Beginning{Time: from, Cause: MachinesDown, Detail: "no agent ran to see it begin"}
	switch own.Cause {
	case Operator:
		b.Cause, b.Detail = Operator, own.Detail
	case Planned:
		b.Cause = Cause(model.Rebooting)
	}
	r.add(ended(newEvent(Outage, b), to, Done, ""))
}

// withoutQuorum returns the first part of a period in which too many voters were absent, or zero.
func (r *Recorder) withoutQuorum(from, to time.Time) (time.Time, time.Time) {
	voters := r.record().Voters
	absences := slices.DeleteFunc(slices.Clone(r.state.Events), func(e Event) bool {
		return e.Kind != Absence || !slices.ContainsFunc(voters, func(v model.Voter) bool { return v.Member == e.Member })
	})
	tooMany := len(voters) - model.Quorum(len(voters)) + 1
	for _, first := range absences {
		at := model.LastOf(first.Time, from)
		var ends []time.Time
		for _, e := range absences {
			if !e.Time.After(at) && e.Ended.After(at) {
				ends = append(ends, e.Ended)
			}
		}
		if len(ends) >= tooMany && at.Before(to) {
			slices.SortFunc(ends, time.Time.Compare)
			return at, model.FirstOf(to, ends[len(ends)-tooMany])
		}
	}
	return time.Time{}, time.Time{}
}
