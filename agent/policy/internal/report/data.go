package report

import (
	"slices"

	"github.com/quorumd/quorumd/agent/internal/waits"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/disrupt"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
	"github.com/quorumd/quorumd/agent/policy/internal/verify"
)

// This file has the summary and the warnings of a cluster whose voters have different data.

// summarizeDifference explains whose data differs. Such a voter does not count as healthy.
func (a *adviser) summarizeDifference(s *model.Summary, unhealthy []know.MemberReport) {
	p := a.Pass
	for _, v := range slices.Concat(p.WrongVoters(), p.DisputedVoters()) {
		if !slices.ContainsFunc(unhealthy, func(o know.MemberReport) bool { return o.Member == v.Member }) {
			s.Healthy--
		}
	}
	s.State, s.MayFail = model.ClusterAtRisk, max(0, s.Healthy-model.Quorum(s.Voters))
	if s.MayFail > 0 {
		s.State = model.ClusterDegraded
	}
	s.Reason, s.Cause = model.DataDiffers, p.Difference()
	if p.State.Verify.Findings.AnyCopied() && p.DisputedVoters() != nil && p.State.Verify.Newest.Err != "" {
		s.Cause += " (" + p.State.Verify.Newest.Err + ")"
	}
	s.NextStep = a.repairStep()
	// Neither a repair nor a majority is possible without the other voters. A wrong voter needs only its agent.
	canBeRepaired := func(v know.MemberReport) bool {
		return p.IsWrong(v.Member) && (v.Member == p.Own || a.isColleague(p.View.Peers[v.Instance]))
	}
	if others := slices.DeleteFunc(unhealthy, canBeRepaired); len(others) > 0 {
		var first model.Summary
		a.summarizeUnhealthy(&first, others)
		s.Cause, s.NextStep = s.Cause+"; "+first.Cause, first.NextStep
	}
}

// repairStep returns what an operator should do about a known difference.
func (a *adviser) repairStep() model.NextStep {
	p, explain := a.Pass, model.Explain(model.DataDiffers)
	wrong := p.WrongVoters()
	for _, v := range p.DisputedVoters() { // an operator has possibly chosen another copy already
		if h, blocks := blockingOperator(p, v); blocks && verify.ReportOf(p, v).Rejoins {
			return releaseForRepair(p, h)
		}
	}
	switch {
	case p.DisputedVoters() != nil:
		return model.Decide("Remove no member. Save each copy with etcdctl snapshot save, and then choose one, with the steps in", explain)
	case len(wrong) == len(p.VotersNow()):
		return model.Decide("No voter with the right data is left. Restore a backup, with the steps in", explain)
	}
	if why, disagree := listsDisagree(p); disagree {
		return model.Decide("No repair begins until the agents agree about their nodes and their cluster. Correct that first, with the steps in", model.Explain(why.Reason))
	}
	if h, blocks := blockingOperator(p, wrong[0]); blocks {
		return releaseForRepair(p, h)
	}
	if i := slices.IndexFunc(wrong, func(v model.Voter) bool { return verify.ReportOf(p, v).Rejoins }); i >= 0 {
		name := know.VoterNames(wrong[i : i+1])
		if c := capacity(p); len(p.VotersNow()) < c.Desired && !p.CorruptAlarm() {
			missing := model.Summary{Voters: len(p.VotersNow()), Desired: c.Desired}
			a.summarizeMissing(&missing, c)
			missing.Do = "The repair of " + name + " begins when the missing voter has joined. " + missing.Do
			return missing.NextStep
		}
		return a.wait("Wait, because the agent on "+name+" archives its data, and joins again", waits.JoinsWithin+aRestart, stalled(name+" does not join again", wrong[i].Instance))
	}
	if step, refused := refusalStep(p, wrong[0]); refused {
		return step
	}
	return model.Run("Archive the wrong data, and get that of the majority. Run on "+know.VoterNames(wrong[:1]), model.CmdRejoin.With()).On(wrong[0].Instance)
}

// refusalStep returns the advice for a wrong voter that quorumd rejoin would not cure.
func refusalStep(p *know.Pass, v model.Voter) (model.NextStep, bool) {
	name, r := know.VoterNames([]model.Voter{v}), verify.ReportOf(p, v).Refusal
	const again = " has had wrong data twice in a week, so a repair would not last. "
	switch {
	case r.Repeated && p.Config.Platform.Hooks:
		return model.Decide(name+again+"Replace its disk together with the instance", model.CmdReplaceInstance.With(string(v.Instance))).On(v.Instance), true
	case r.Repeated:
		return model.Decide(name+again+"Replace its disk, with the steps in", model.Explain(model.WarnDataRepaired)).On(v.Instance), true
	case r.Obstacle != "":
		return model.Decide(name+" could not join again, because "+r.Obstacle+". Correct that. To see the next step, run", model.CmdStatus.With()).On(v.Instance), true
	}
	return model.NextStep{}, false
}

// releaseForRepair returns the advice for an operator's slot that delays a repair.
func releaseForRepair(p *know.Pass, h model.Holder) model.NextStep {
	do := "The repair waits for the operator's lock on " + string(h.Instance) + ". When that node stays up, release the lock there"
	if p.CorruptAlarm() {
		do += ", even if etcd refuses that"
	}
	return model.Decide(do, model.CmdReleaseLock.With()).On(h.Instance)
}

// blockingOperator returns the slot of an operator that delays the repair of a voter. While etcd refuses writes,
// the repair needs no lock, but still counts the holder's node as down.
func blockingOperator(p *know.Pass, wrong model.Voter) (model.Holder, bool) {
	for _, h := range disrupt.HoldersInProgress(p) {
		switch voters := len(p.VotersNow()); {
		case h.Reason != model.LockForOperator:
		case !p.RefusesWrites():
			return h, true
		case h.Instance != wrong.Instance && h.Revision != disrupt.RefusedRelease(p):
			return h, !model.RemovalKeepsQuorum(voters, voters-2)
		}
	}
	return model.Holder{}, false
}

// summarizeCorruptAlarm explains what a CORRUPT alarm waits for. It never says which member the alarm names,
// because that can be one whose data is right.
func (a *adviser) summarizeCorruptAlarm(s *model.Summary, unhealthy []know.MemberReport) {
	s.Reason, s.Cause = model.CorruptAlarm, "etcd has raised a CORRUPT alarm"
	t, disarm := a.State.Verify, etcdctl(a.Pass, model.CmdDisarm.With())
	endYourself := model.Run("The data of all voters agrees, so end the alarm yourself", disarm)
	switch ending := a.View.Outcomes[model.EndCorruptAlarm{}.Key()]; {
	case a.Difference() != "":
		a.summarizeDifference(s, unhealthy)
		s.Cause = "etcd has raised a CORRUPT alarm, and " + s.Cause
	case ending.Failures >= know.FailureLimit:
		s.Cause += ", and the agent cannot end it (" + ending.LastErr + ")"
		s.NextStep = endYourself
	case verify.AlarmIsOver(a.Pass):
		s.NextStep = a.wait("Wait: the data of all voters agrees, so the agents end the alarm", aRestart, endYourself)
	case s.Voters == 1:
		s.NextStep = model.Decide("No other voter is left for a comparison. Restore a backup, or accept this data and end the alarm", disarm)
	case len(unhealthy) > 0:
		v := unhealthy[0]
		s.Cause += ", and " + v.Name() + " does not serve, so its data cannot be compared"
		s.NextStep = model.Decide("Start etcd on "+v.Name()+". If it does not start, run there", model.CmdRejoin.With()).On(v.Instance)
	case a.cannotCompare():
		s.Cause += ", and the data cannot be compared (" + t.Newest.Err + ")"
		s.NextStep = model.Decide("Remove no member. Correct this error, and compare again", model.CmdVerify.With())
	default:
		s.NextStep = a.wait("Wait, and remove no member: the agents compare the data of all voters", aCopy, model.Run("Remove no member, and compare the data", model.CmdVerify.With()))
	}
	s.State, s.MayFail = model.ClusterDown, 0
}

// cannotCompare reports whether the newest comparison has failed. One from before the alarm counts only if
// no agent begins another, for example because none reaches a second voter.
func (a *adviser) cannotCompare() bool {
	t := a.State.Verify
	isComparing := t.Running
	for _, f := range a.View.Peers {
		isComparing = isComparing || a.isColleague(f) && f.Value.Verify.Comparing
	}
	return t.Newest.Err != "" && (t.Newest.Began.After(t.AlarmSince) || !isComparing && a.lasts("no agent compares", aMoment))
}

// dataWarnings warns about a difference, and about etcd's alarm.
func dataWarnings(p *know.Pass, warn func(name, format string, args ...any)) {
	const advice = "; for the next step, run: quorumd status"
	if why := p.Difference(); why != "" {
		warn(string(model.DataDiffers), "%s"+advice, why)
	}
	if p.CorruptAlarm() {
		warn(model.WarnCorruptAlarm, "etcd has raised a CORRUPT alarm, and refuses writes; the alarm can name a member whose data is right"+advice)
	}
	if names := verify.RepairedNodes(p); names != "" {
		warn(model.WarnDataRepaired, "the data of %s was wrong, and was replaced within the last week; check the disk and the memory there", names)
	}
}

// hasSpareVoter reports whether this node has data of a voter that the other voters could remove.
func hasSpareVoter(p *know.Pass) bool {
	me, listed := p.List.Find(p.Own)
	return p.HasList && listed && !me.Learner && !p.HasNoData() && !p.IsHealthy(me, p.Config.StaleAfter)
}

// filesUnreadable reports whether etcd on this node is down, and the agent cannot read its data directory.
func filesUnreadable(p *know.Pass) bool {
	hasNoQuorum := !p.HasList && p.View.Members.Err != "" && p.View.Record.Member != 0
	return p.View.Data.Err != "" && p.View.Unit.Known() && p.View.Unit.Value.Stopped() && (hasSpareVoter(p) || hasNoQuorum)
}
