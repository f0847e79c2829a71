package events

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

const (
	// minOutage is longer than an election.
	minOutage = 3 * time.Second
	// blindAfter is much longer than the pause between two decisions. After it, the agent has missed something.
	blindAfter = 30 * time.Second
)

// service follows whether the cluster serves this node.
type service struct {
	// since is when the last outage has ended, and lost is since when the cluster has not served.
	since, lost time.Time
	decided     time.Time
	// reason is the present reason of an outage. The one that has lasted longest becomes the cause.
	reason      model.Reason
	reasonSince time.Time
	longest     time.Duration
}

// ServesSince returns since when this agent has seen the cluster serve without an outage, or zero.
func (r *Recorder) ServesSince() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.service.since
}

func (r *Recorder) watchService(s model.Summary) {
	now, m := r.v.Now, &r.state.Memory
	if r.service.decided.IsZero() {
		r.beginOwnAbsence()
		if !m.Outage.Time.IsZero() {
			r.service.longest = now.Sub(m.Outage.Time)
		}
	} else if now.Sub(r.service.decided) > blindAfter {
		r.service.since = time.Time{}
	}
	if r.service.decided = now; !s.State.Serves() {
		r.withoutService(s)
		return
	}
	r.service = service{since: cmp.Or(r.service.since, now), decided: now}
	m.HasServed = m.Member != 0
	if !m.Outage.Time.IsZero() && (r.hasLasted("service") || r.hasHeardVoters()) {
		r.endOutage()
	}
}

func (r *Recorder) withoutService(s model.Summary) {
	now, m, rec := r.v.Now, &r.state.Memory, r.record()
	if r.service.lost = cmp.Or(r.service.lost, now); s.Reason != r.service.reason || r.service.reasonSince.IsZero() {
		r.service.reason, r.service.reasonSince = s.Reason, now
	}
	if now.Sub(r.service.lost) < minOutage && !rec.Recovery.Open() {
		return
	}
	if !r.service.since.IsZero() && !m.Outage.Time.IsZero() { // the last outage still waits for the other nodes
		r.endOutage()
	}
	r.service.since = time.Time{}
	cause, detail, lasted := Cause(s.Reason), s.Diagnosis.Or(s.Cause).From(string(r.v.Self.Instance)).String(), now.Sub(r.service.reasonSince)
	isRecovering := rec.Recovery.Open() && (m.HasServed || rec.Recovery.WithoutSurvivor())
	switch {
	case isRecovering: // no later reason replaces this one
		cause, detail, lasted = Cause(model.QuorumLost), "too many voters were lost"+rec.Recovery.WithoutText(), math.MaxInt64
	case s.State != model.ClusterDown || !m.HasServed || lasted < r.service.longest:
		return
	}
	if r.service.longest = lasted; cause == m.Outage.Cause && !m.Outage.Time.IsZero() && !isRecovering {
		return
	}
	m.Outage = Beginning{Time: cmp.Or(m.Outage.Time, r.service.lost), Cause: cause, Detail: detail}
	if !m.HasServed {
		m.Outage.Time = model.FirstOf(r.lastSignOfLife(rec.Recovery.Snapshot.Until(), now), r.service.lost)
		m.Outage.Detail = noneLeft
	}
	if isRecovering && rec.Recovery.Snapshot.Final {
		m.Outage.Cause, m.Outage.Detail = Cause(model.ScalingToZero), "the last voter has ended with a final backup"
	}
}

const (
	noneLeft          = "no member was left to see it begin, so this is the last time at which etcd is known to have served"
	stoppedForRestore = "etcd was stopped for a restore"
)

// lastSignOfLife returns the time of the last write or event of a cluster whose members were all gone at a time.
func (r *Recorder) lastSignOfLife(lastWrite, gone time.Time) time.Time {
	last := lastWrite
	for _, e := range r.state.Events {
		isOfNewNode := r.isOwn(e) && !e.Time.Before(r.state.Memory.Since)
		if e.Outcome == Done && !isOfNewNode && e.Ended.Before(gone) {
			last = model.LastOf(last, e.Ended)
		}
	}
	return last
}

// hasHeardVoters reports whether the agent of each other voter has responded since the end of the outage.
func (r *Recorder) hasHeardVoters() bool {
	return !slices.ContainsFunc(r.record().Voters, func(voter model.Voter) bool {
		return voter.Instance != r.v.Self.Instance && !r.v.Peers[voter.Instance].At.After(r.service.since)
	})
}

// endOutage records the time in which the cluster has served no node. During the rest, only this one was cut off.
func (r *Recorder) endOutage() {
	b, back := r.state.Memory.Outage, r.service.since
	r.state.Memory.Outage = Beginning{}
	end, outcome, result := back, Done, ""
	for _, p := range r.v.Peers {
		switch since := p.Value.ServesSince; {
		case !p.At.After(back):
		case !since.IsZero():
			end = model.FirstOf(end, since.Add(-p.Value.Clock.Value.Ahead))
		case p.Value.Opinion.State.Serves():
			outcome, result = UnknownOutcome, "an agent of an earlier release cannot say whether etcd has served it"
		}
	}
	if end.Sub(b.Time) >= minOutage || end.Equal(back) {
		r.add(ended(newEvent(Outage, b), end, outcome, result))
	}
	if from := model.LastOf(end, b.Time); back.Sub(from) >= reportWithin {
		r.add(ended(r.own(Disconnection, from, UnknownCause, "the node reached no quorum, while etcd served the others"), back, Done, ""))
	}
}
