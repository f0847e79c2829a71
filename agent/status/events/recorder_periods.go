package events

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
)

// This file has the periods that no action begins: a voter is away, the cluster is at risk, or the backups fail.
// Each agent watches all of them. As with an outage, it shares its account only at the end, and the accounts that
// overlap become one.

// minPeriod is longer than an election, and than the first probes of a new agent.
const minPeriod = 10 * time.Second

func (r *Recorder) watchPeriods(d *model.Decision) {
	r.watchAbsences(d.Summary)
	r.watchRisk(d.Summary)
	r.watchBackups(d)
}

// persists returns since when each decision has had a condition, and whether that is long enough for a period.
func (r *Recorder) persists(kind Kind, node model.InstanceID) (time.Time, bool) {
	since := r.lastsSince(string(kind) + " " + string(node))
	return since, r.v.Now.Sub(since) >= minPeriod
}

// opened finds the period of a kind that has not ended yet. Only an absence has a member.
func (r *Recorder) opened(kind Kind, member model.MemberID) (Event, bool) {
	for _, e := range r.state.Open {
		if e.Kind == kind && e.Member == member {
			return e, true
		}
	}
	return Event{}, false
}

// open begins a period, unless it is open already. It begins after the last one, which would otherwise absorb it.
func (r *Recorder) open(kind Kind, b Beginning) {
	if _, known := r.opened(kind, b.Member); known {
		return
	}
	for _, e := range r.state.Events {
		if e.Kind == kind && e.Node == b.Node && !r.isAhead(e.Ended) {
			b.Time = model.LastOf(b.Time, e.Ended)
		}
	}
	r.state.Open = r.state.Open.With(newEvent(kind, b))
}

func (r *Recorder) close(e Event, result string) {
	r.state.Open = slices.DeleteFunc(slices.Clone(r.state.Open), func(other Event) bool { return other.ID == e.ID })
	r.end(e, Done, result)
}

func (r *Recorder) watchAbsences(s model.Summary) {
	list := &r.v.Members.Value
	for _, e := range r.state.Open {
		_, listed := list.Find(e.Member)
		switch h := r.v.Health[e.Member]; {
		case e.Kind != Absence:
		case h.Known() && h.Value.Serves:
			r.close(e, "")
		case r.v.Members.Known() && !listed:
			r.close(e, "the member has not returned")
		}
	}
	if !s.State.Serves() { // this node can be the one that is cut off
		return
	}
	for _, m := range list.Members {
		h, node := r.v.Health[m.ID], list.Instance(m)
		if fails := h.Err != "" || h.Known() && !h.Value.Serves; !fails || m.Learner || len(m.ClientURLs) == 0 {
			continue
		}
		since, lasts := r.persists(Absence, cmp.Or(node, model.InstanceID(m.ID.String())))
		if h.Value.Serves && since.Sub(h.At) < blindAfter { // the probes of a dead machine need time to fail
			since = h.At
		}
		if lasts {
			r.open(Absence, Beginning{Time: since, Node: node, Member: m.ID, Cause: causeOfAbsence(r.slotOf(node).Phase == model.InProgress)})
		}
	}
}

// causeOfAbsence is never unknown, so that the earliest account wins.
func causeOfAbsence(holdsLock bool) Cause {
	if holdsLock {
		return Planned
	}
	return Unplanned
}

// watchRisk lets a risk last through an outage. A new cluster is not at risk while its first voters join.
func (r *Recorder) watchRisk(s model.Summary) {
	switch e, isOpen := r.opened(Risk, 0); {
	case s.State == model.ClusterOK || s.State == model.ClusterDegraded:
		if r.wasSafe = true; isOpen {
			r.close(e, "")
		}
	case s.State == model.ClusterAtRisk && !isOpen && (r.wasSafe || r.before.HasServed):
		if since, lasts := r.persists(Risk, ""); lasts {
			r.open(Risk, Beginning{Time: since, Cause: Cause(s.Reason), Detail: s.Diagnosis.Or(s.Cause).From(string(r.v.Self.Instance)).String()})
		}
	}
}

// watchBackups follows the warnings, also the accepted ones. A new agent has none yet, so the end needs a newer backup.
func (r *Recorder) watchBackups(d *model.Decision) {
	e, isOpen := r.opened(BackupFailure, 0)
	saved := model.LastOf(d.SavedUntil, d.NewestBackup.Current)
	for _, w := range slices.Concat(d.Warnings, d.QuietWarnings) {
		if w.Name != problem.LogLate.Name && w.Name != problem.BackupLate.Name && w.Name != model.WarnBackupFailing {
			continue
		}
		if since, lasts := r.persists(BackupFailure, ""); lasts && !isOpen {
			r.open(BackupFailure, Beginning{Time: model.FirstOf(since, saved), Cause: Cause(w.Name), Detail: w.Cause.Or(w.Detail).From(string(r.v.Self.Instance)).String()})
		}
		return
	}
	switch {
	case !isOpen:
	case d.BackupRole == model.BackupsOff:
		r.close(e, "the backups were turned off")
	case saved.Sub(e.Time) > minPeriod:
		r.close(e, "")
	}
}
