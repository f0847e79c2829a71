package lock

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/waits"
	"github.com/quorumd/quorumd/agent/rules/know"
)

// A voter that has just been away without the lock can fail again, as with a bad power supply. Each agent watches
// all voters, so that the absent node needs no agent. It publishes what it has seen itself, so that an agent which
// has just started knows it, too. It also saves that, because all agents can restart at once. Only a node's own agent
// also sees an absence that is shorter than two probes.

// trackAbsences updates State.Absences.
func trackAbsences(p *know.Pass) {
	if p.Config.Role == model.RoleWorker || !p.View.Lock.Ever() || !p.View.Members.Ever() || p.Own == 0 {
		return
	}
	planned, ended := HoldersInProgress(p), ownEtcdHasEnded(p)
	var next map[model.MemberID]model.Absence
	for _, m := range p.List.Members {
		if hasServed := !m.Learner && len(m.ClientURLs) > 0; !hasServed {
			continue
		}
		a, isOwn := p.State.Absences[m.ID], m.ID == p.Own
		if !p.State.ReturnsSeen {
			a = earlierAbsence(p, m.ID)
		}
		isPlanned := planned.Has(p.List.Instance(m))
		// Without a quorum, an agent cannot tell whether the other voter is cut off, or its own node.
		canTell := isOwn || p.View.Lock.Known()
		a.FailingSince = know.TrackSince(a.FailingSince, p.Now, !isPlanned && canTell && p.IsFailing(m))
		if !isPlanned && isOwn && ended || hasFailedForLong(p, a.FailingSince, isOwn) {
			a.Away, a.BackSince = true, time.Time{}
		}
		if a.Away {
			a.BackSince = know.TrackSince(a.BackSince, p.Now, !a.BackSince.IsZero() || p.IsHealthy(m, p.Config.StaleAfter))
		}
		if !a.BackSince.IsZero() && p.Reached(a.BackSince.Add(waits.Stable)) {
			a.Away, a.BackSince = false, time.Time{}
		}
		if a != (model.Absence{}) {
			if next == nil {
				next = map[model.MemberID]model.Absence{}
			}
			next[m.ID] = a
		}
	}
	p.State.Absences, p.State.ReturnsSeen = next, true
}

// earlierAbsence returns what the previous agent process has seen of a voter. It ignores a return that seems to be in
// the future, because a clock that was wrong must not cause a longer wait.
func earlierAbsence(p *know.Pass, id model.MemberID) model.Absence {
	r, found := know.First(p.View.EarlierReturns, func(r model.Return) bool { return r.Member == id })
	since := r.Until.Add(-waits.Stable)
	if !found || since.After(p.Now) {
		return model.Absence{}
	}
	// Like all other times, this one must follow the monotonic clock from now on.
	return model.Absence{Away: true, BackSince: p.Now.Add(-p.Now.Sub(since))}
}

// ownEtcdHasEnded reports each crash of this node's etcd and each new boot of its machine once.
func ownEtcdHasEnded(p *know.Pass) bool {
	u, s := p.View.Unit.Value, &p.State
	ended := u.Crashes > s.CrashesSeen || u.NewBoot && !s.BootSeen
	s.CrashesSeen, s.BootSeen = u.Crashes, s.BootSeen || u.NewBoot
	return ended
}

// hasFailedForLong ignores a single failed probe, as during an election. Another node can have acquired
// the lock just before its member stopped, so the lock must be newer than the failure.
func hasFailedForLong(p *know.Pass, since time.Time, isOwn bool) bool {
	if since.IsZero() || !p.Reached(since.Add(p.Config.StaleAfter)) {
		return false
	}
	return isOwn || know.ReadSince(p, model.SourceLock, p.View.Lock, since)
}

// Returns lists the voters that this agent has seen return in the last minutes.
func Returns(p *know.Pass) (all []model.Return) {
	for _, m := range p.List.Members {
		if r, ok := seenReturn(p, m); ok {
			all = append(all, r)
		}
	}
	return all
}

func seenReturn(p *know.Pass, m model.Member) (model.Return, bool) {
	since := p.State.Absences[m.ID].BackSince
	return model.Return{Member: m.ID, Until: since.Add(waits.Stable)}, !since.IsZero()
}

// returnOf returns what any agent knows about a voter's return. The last report of an agent counts for as
// long as a return does, because the next crash of a machine ends its agent, too.
func returnOf(p *know.Pass, m model.Member) (model.Return, bool) {
	if r, ok := seenReturn(p, m); ok {
		return r, true
	}
	for _, other := range p.List.Members {
		id := p.List.Instance(other)
		report := p.View.Peers[id].Value
		r, ok := know.First(report.Returns, func(r model.Return) bool { return r.Member == m.ID })
		if ok && report.Cluster == p.List.Cluster && !p.UnresponsiveFor(id, waits.Stable) {
			return r, true
		}
	}
	return model.Return{}, false
}

// awaitReturned returns a verdict while another voter has not served for waits.Stable since an unplanned absence. No
// wait helps if this node's member is down anyway, or if each stop costs the quorum. A node that has failed itself
// can go down if the steady voters are a quorum, because that step is possibly its cure.
func awaitReturned(p *know.Pass) (model.Verdict, bool) {
	me, _ := p.List.Find(p.Own)
	n := len(p.List.Voters())
	if n <= 2 || p.IsFailing(me) {
		return model.Verdict{}, false
	}
	var returned []model.Return
	for _, m := range p.List.Members {
		if r, ok := returnOf(p, m); ok && m.ID != p.Own {
			returned = append(returned, r)
		}
	}
	_, hasFailed := returnOf(p, me)
	if len(returned) == 0 || hasFailed && n-1-len(returned) >= model.Quorum(n) {
		return model.Verdict{}, false
	}
	last := slices.MaxFunc(returned, func(a, b model.Return) int { return a.Until.Compare(b.Until) })
	m, _ := p.List.Find(last.Member)
	return model.Verdict{Reason: model.MemberReturned,
		Detail: fmt.Sprintf("%s (%s) was away without the lock, and must serve until %s UTC", m.ID, p.List.Instance(m), last.Until.UTC().Format(time.DateTime))}, true
}
