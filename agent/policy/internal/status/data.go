package status

import (
	"cmp"
	"slices"

	"github.com/quorumd/quorumd/agent/internal/waits"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/advice"
	"github.com/quorumd/quorumd/agent/policy/internal/disrupt"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
	"github.com/quorumd/quorumd/agent/policy/internal/verify"
)

// This file has the situations of a cluster whose voters have different data.

func dataDiffers(a *adviser) bool { return a.Difference() != "" }

// differenceCause explains whose data differs. Such a voter does not count as healthy.
func differenceCause(a *adviser) cause {
	c := a.because(model.DataDiffers, a.Difference())
	for _, v := range slices.Concat(a.WrongVoters(), a.DisputedVoters()) {
		if !slices.ContainsFunc(a.unhealthy, func(o know.MemberReport) bool { return o.Member == v.Member }) {
			c.serving--
		}
	}
	c.state, c.mayFail = model.ClusterAtRisk, max(0, c.serving-model.Quorum(c.voters))
	if c.mayFail > 0 {
		c.state = model.ClusterDegraded
	}
	if t := a.State.Verify; t.Findings.AnyCopied() && a.DisputedVoters() != nil && t.Newest.Err != "" {
		c = c.and(" (" + t.Newest.Err + ")")
	}
	if text, _ := a.explainVoters(a.neededForRepair()); text != "" {
		return c.and("; " + text)
	}
	return c
}

// differenceStep is about the unhealthy voters first. The wait for a repair continues during that time.
func differenceStep(a *adviser) model.NextStep {
	needed := a.neededForRepair()
	_, first := a.explainVoters(needed)
	if i := slices.IndexFunc(needed, a.cannotBeRemoved); i >= 0 && first == a.machineStep(needed[i]) {
		do := "Check that " + needed[i].Name() + " runs, because its copy can be the right one. If it is lost, continue with another copy, with the steps in"
		return model.Decide(do, model.Explain(model.DataDiffers)).On(needed[i].Instance)
	}
	return cmp.Or(first, repairStep(a))
}

// cannotBeRemoved reports whether quorumd remove is the only way to end a voter, and refuses because of its data.
func (a *adviser) cannotBeRemoved(v know.MemberReport) bool {
	return a.HasOwnFence() && verify.MayBeLastCopy(a.Pass, v.Member)
}

// neededForRepair returns the unhealthy voters without which neither a repair nor a majority is possible. A wrong
// voter needs only its agent.
func (a *adviser) neededForRepair() []know.MemberReport {
	return slices.DeleteFunc(slices.Clone(a.unhealthy), func(v know.MemberReport) bool {
		return a.IsWrong(v.Member) && (v.Member == a.Own || a.isColleague(a.View.Peers[v.Instance]))
	})
}

// repairStep returns what an operator should do about a known difference.
func repairStep(a *adviser) model.NextStep {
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
	if why, disagree := advice.ListsDisagree(p); disagree {
		return model.Decide("No repair begins until the agents agree about their nodes and their cluster. Correct that first, with the steps in", model.Explain(why.Reason))
	}
	if h, blocks := blockingOperator(p, wrong[0]); blocks {
		return releaseForRepair(p, h)
	}
	if i := slices.IndexFunc(wrong, func(v model.Voter) bool { return verify.ReportOf(p, v).Rejoins }); i >= 0 {
		name := know.VoterNames(wrong[i : i+1])
		if voters := len(p.VotersNow()); voters < a.capacity.Desired && !p.CorruptAlarm() {
			missing := a.awaitVoter(voters)
			missing.Do = "The repair of " + name + " begins when the missing voter has joined. " + missing.Do
			return missing
		}
		return a.Wait("Wait, because the agent on "+name+" archives its data, and joins again", waits.JoinsWithin+advice.ARestart, advice.Stalled(name+" does not join again", wrong[i].Instance))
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
