package verify

import (
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/waits"
	"github.com/quorumd/quorumd/agent/rules/know"
)

const (
	// stagger is how long an agent leaves a comparison to the agent before it. That is enough to read
	// that agent's status twice.
	stagger = 5 * time.Second
	// recentFor is how long a comparison is good enough for a change of the members. It is also the longest
	// pause after a quick comparison that has missed a healthy voter.
	recentFor = 5 * time.Minute
	// mismatchFor is how long the polls must show different revisions. That is more than one poll,
	// because a member does not read its revision and its index at the same moment.
	mismatchFor = 6 * time.Second
	// longestHash is how long a comparison can keep the agents from restarting a member that does not respond.
	longestHash = 2 * time.Minute
)

// zeroTime stands for the time of a report, see [model.VerifyReport].
var zeroTime time.Time

var comparing = model.Verdict{Reason: model.ComparingData}

// hashKind is which hashes a comparison can use.
type hashKind int

const (
	fullHash   hashKind = iota // each member hashes its data now
	storedHash                 // the hashes of the last compaction are enough, if no comparison has seen it yet
)

// start begins a comparison, unless one runs. Conclude keeps its task running.
func start(p *know.Pass, kind hashKind) {
	t := &p.State.Verify
	if t.Running {
		return
	}
	t.Running = true
	t.Task = model.CompareData{Round: t.Task.Round + 1, AfterWrite: t.Unconfirmed.Findings != nil && !p.RefusesWrites()}
	if kind == storedHash {
		t.Task.Routine, t.Task.Compacted, t.Task.StoredHash = true, t.Newest.Compacted, commonStoredHash(p)
	}
}

// commonStoredHash returns the revision of the compaction whose hash each voter has recently shown to have, or 0.
func commonStoredHash(p *know.Pass) int64 {
	if !p.View.Links.Fresh(p.Now, p.Config.StaleAfter) {
		return 0
	}
	revision := p.View.Links.Value.StoredHash
	for _, m := range p.List.Members {
		f := p.View.Peers[p.List.Instance(m)]
		reports := f.Value.Links != nil && f.Fresh(p.Now, p.Config.StaleAfter-f.Value.Links.Age)
		if hasIt := reports && f.Value.Links.StoredHash == revision; !hasIt && m.ID != p.Own {
			return 0
		}
	}
	return revision
}

// startInTurn begins a comparison, unless another agent compares now. A member applies no writes while
// it hashes its data, so two comparisons at once could stall a majority.
func startInTurn(p *know.Pass, kind hashKind) {
	if !otherCompares(p) {
		start(p, kind)
	}
}

// otherCompares also counts the hashes for this agent's test of a restore.
func otherCompares(p *know.Pass) bool {
	for _, f := range p.View.Peers {
		if f.Value.Verify.Comparing && know.IsFresh(p, model.SourcePeers, f, p.Config.StaleAfter) {
			return true
		}
	}
	return p.View.HashesForTest
}

// MayBeHashing reports whether a comparison explains why a member has not responded since the given time.
// The other agents learn of a comparison a little late, and one that does not end explains nothing.
func MayBeHashing(p *know.Pass, silentSince time.Time) bool {
	busy := p.State.Verify.BusySince
	return !busy.IsZero() && busy.Before(silentSince.Add(know.EvidenceAge)) && !p.Reached(busy.Add(longestHash))
}

// canCompare reports whether the cluster has voters to compare.
func canCompare(p *know.Pass) bool { return p.HasList && len(p.List.Voters()) > 1 }

// isFullSince reports whether the members have hashed their data for a comparison at the given time or later.
func isFullSince(r model.ComparisonReport, since time.Time) bool {
	return !r.Stored && !r.Began.Before(since)
}

// validity is which comparisons of this agent are good enough for a step.
type validity struct {
	since   time.Time     // the earliest beginning
	after   int           // the last round that does not count
	goodFor time.Duration // the highest age, or 0 for any age
}

// awaitRecent returns a verdict until this agent has compared the current voters after the given time, and recently.
func awaitRecent(p *know.Pass, since time.Time) (model.Verdict, bool) {
	return awaitValid(p, validity{since: since, goodFor: recentFor})
}

// awaitValid returns a verdict until this agent has a valid comparison of the current voters. An alarm ends
// the validity of earlier ones. A comparison that has failed also counts, because its cause can last.
func awaitValid(p *know.Pass, v validity) (model.Verdict, bool) {
	t := &p.State.Verify
	if t.Unconfirmed.Lasting {
		v.goodFor = pauseInDoubt(p)
	}
	isLater := isFullSince(t.Own, v.since) && t.OwnRound > max(v.after, t.AlarmRound)
	recent := t.Own.Covers(p.List) && isLater && (v.goodFor == 0 || !p.Reached(t.Own.Ended.Add(v.goodFor)))
	if !canCompare(p) || recent && t.Repeats == 0 {
		return model.Verdict{}, false
	}
	startInTurn(p, fullHash)
	ver := comparing
	ver.Tasks = []model.Task{model.PollFast{}}
	return ver, true
}

// compareIfDue begins a comparison if one is due, and no other agent has begun it. The agents of the
// healthy voters take turns in the order of their member ids.
func compareIfDue(p *know.Pass) {
	var healthy []model.MemberID
	for _, m := range p.List.Members {
		if p.IsHealthy(m, p.Config.StaleAfter) {
			healthy = append(healthy, m.ID)
		}
	}
	rank := slices.Index(healthy, p.Own)
	at, needed := nextDue(p, healthy)
	takesPart := canCompare(p) && rank >= 0 && len(healthy) > 1
	compareNewDatabase(p, takesPart && len(healthy) == len(p.List.Members))
	t := &p.State.Verify
	mayBegin := needed && takesPart && peersRead(p)
	due := mayBegin && p.Reached(at) && !t.Running
	t.DueSince = know.TrackSince(t.DueSince, p.Now, due)
	if due && p.Reached(t.DueSince.Add(time.Duration(rank)*stagger)) {
		startInTurn(p, enoughHash(p))
	}
}

// enoughHash returns which hashes a comparison needs that is due. The stored ones are enough while nothing is in doubt.
func enoughHash(p *know.Pass) hashKind {
	t := p.State.Verify
	suspected := p.CorruptAlarm() || t.Unconfirmed.Findings != nil || !t.MismatchSince.IsZero()
	settled := t.Newest.Agreed() && t.Newest.Covers(p.List) && p.Difference() == ""
	if suspected || !settled || slices.ContainsFunc(p.List.Voters(), func(id model.MemberID) bool { return hasNewDatabase(p, id) }) {
		return fullHash
	}
	return storedHash
}

// nextDue returns when the next comparison is due. It returns false if none is needed.
func nextDue(p *know.Pass, healthy []model.MemberID) (due time.Time, needed bool) {
	t, every := p.State.Verify, p.Config.Verify.Every
	last := t.Newest
	after := last.Ended.Add
	missed := slices.ContainsFunc(healthy, func(id model.MemberID) bool { return !slices.Contains(last.Compared, id) })
	differs := p.Difference() != ""
	differenceIsSettled := differs && !missed && t.Unconfirmed.Findings == nil
	switch {
	case p.CorruptAlarm() && !coversAlarm(p):
		return p.Now, true
	case p.CorruptAlarm() && differenceIsSettled:
		return after(recentFor), true // the alarm has its explanation, and can wait hours for an operator
	case p.CorruptAlarm(), t.Unconfirmed.Findings != nil, differs && (missed || !last.Covers(p.List)):
		return after(pauseInDoubt(p)), true
	case !t.MismatchSince.IsZero():
		return model.LastOf(t.MismatchSince.Add(mismatchFor), after(waits.CompareAgain)), true
	case every == 0:
		return after(recentFor), differs
	case missed, differs && last.Err != "":
		return after(min(every, pauseAfterMiss(p))), true
	}
	return after(every), true
}

// pauseInDoubt returns the pause after a comparison that has left a question open. In a full database, the next one
// can confirm a difference only after a deletion or a compaction, for which an operator can need hours.
func pauseInDoubt(p *know.Pass) time.Duration {
	seen := p.State.Verify.Unconfirmed
	awaitsOperator := seen.Lasting && p.NoSpace() && !p.CorruptAlarm()
	if !awaitsOperator || !p.State.Verify.Newest.Covers(p.List) {
		return waits.CompareAgain
	}
	voters, changed := p.CountVoters(p.Config.StaleAfter, func(m model.Member) bool {
		h := p.View.Health[m.ID].Value
		return h.Revision > seen.Revision || h.Compacted > max(seen.Compacted, 1) // without a compaction, the oldest revision is 1
	})
	if changed >= model.Quorum(voters) {
		return waits.CompareAgain
	}
	return recentFor
}

// coversAlarm reports whether the newest comparison was of the current voters, during the alarm.
func coversAlarm(p *know.Pass) bool {
	t := p.State.Verify
	// etcd can raise the alarm again before a poll has shown that it has ended.
	since := model.LastOf(t.AlarmSince, p.View.Outcomes[model.EndCorruptAlarm{}.Key()].Succeeded)
	return t.Newest.Covers(p.List) && isFullSince(t.Newest, since)
}

// peersRead reports whether this agent has tried to read the agents of the other voters, which can know
// of a comparison or a difference.
func peersRead(p *know.Pass) bool {
	for _, m := range p.List.Members {
		id := p.List.Instance(m)
		otherVoter := id != "" && id != p.View.Self.Instance && !m.Learner
		if f := p.View.Peers[id]; otherVoter && !f.Ever() && f.Err == "" {
			return p.Reached(p.View.Started.Add(p.Config.StaleAfter))
		}
	}
	return true
}

// revisionsMismatch reports whether one voter has applied as much of the log as another, but has a lower
// revision. It ignores a difference that is known already.
func revisionsMismatch(p *know.Pass) bool {
	reports := func(m model.Member) (model.Health, bool) {
		h := p.View.Health[m.ID]
		hasRevision := h.Known() && h.Value.Revision != 0 && h.Value.Member == m.ID
		return h.Value, !m.Learner && hasRevision && !p.State.Verify.Findings.Of(m.ID).State.Differs()
	}
	for _, m := range p.List.Members {
		a, ok := reports(m)
		if ok && slices.ContainsFunc(p.List.Members, func(o model.Member) bool {
			b, ok := reports(o)
			return ok && a.Applied >= b.Applied && a.Revision < b.Revision
		}) {
			return true
		}
	}
	return false
}

// InDoubt reports whether a comparison is about to show whose data is right. Until then, a backup could
// come from the wrong member. The doubt ends with that comparison, even if it fails.
func InDoubt(p *know.Pass) bool {
	t := p.State.Verify
	first := p.Config.Verify.Every != 0 && t.Newest.Cluster == 0
	newMismatch := !t.MismatchSince.IsZero() && t.Newest.Began.Before(t.MismatchSince)
	mismatch := newMismatch && (t.Newest.Cluster == 0 || p.Reached(t.MismatchSince.Add(mismatchFor)))
	_, healthy := p.CountVoters(p.Config.StaleAfter, nil)
	beginsSoon := func() bool { return healthy > 1 || !p.Reached(p.View.Started.Add(p.Config.StaleAfter)) }
	switch {
	case !canCompare(p):
		return false
	case t.Repeats > 0:
		return true
	}
	return (first || mismatch) && beginsSoon()
}

// Request answers an operator's request to compare the data (quorumd verify). A comparison that runs
// already can have missed what the operator is looking for, so the request waits for its end.
func Request(p *know.Pass, r model.Request) model.Verdict {
	switch {
	case p.Config.Role == model.RoleWorker:
		return know.Refuse(r, model.RequestRefused, "this node is a worker; run the command on a member")
	case !p.HasList && p.View.Members.Err != "":
		return know.Refuse(r, model.MembersUnavailable, "the member list cannot be read, and a comparison needs a quorum; to see why, run: quorumd status")
	case !p.HasList:
		return model.Verdict{Reason: model.MembersUnavailable, Tasks: []model.Task{model.PollFast{}}}
	case !canCompare(p):
		return know.Refuse(r, model.ClusterTooSmall, "the cluster has only one voter, so there is nothing to compare")
	}
	t := &p.State.Verify
	if t.RequestID != r.ID && !t.Running {
		if startInTurn(p, fullHash); t.Running {
			t.RequestID = r.ID
		}
	}
	if t.RequestID != r.ID {
		return model.Verdict{Reason: model.ComparingData, Detail: "another comparison runs", Tasks: []model.Task{model.PollFast{}}}
	}
	return know.Accept(r, "the agent compares the data of the voters")
}
