package status

import (
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/rules/diagnosis/advice"
	"github.com/quorumd/quorumd/agent/rules/know"
)

// This file has what a NOSPACE alarm can wait for.

// isFull reports whether the alarm is the first problem. Without a quorum, no agent can end it.
func isFull(a *adviser) bool { return a.full != "" && (!noneServes(a) || a.Spaces != nil) }

// fullMember returns which member has raised the NOSPACE alarm, because its database is full. etcd
// then refuses writes. If the agent does not know the member, the result is "a member". Without
// such an alarm, the result is "".
func fullMember(p *know.Pass) string {
	name := ""
	for _, v := range advice.Voters(p) {
		h := p.View.Health[v.Member]
		switch {
		case !advice.ProbedNow(p, h):
		case h.Value.NoSpace:
			return v.Name()
		case h.Value.ReadOnly:
			name = "a member"
		}
	}
	return name
}

// fullAnd returns the condition that the alarm waits for a member in this state.
func fullAnd(state model.SpaceState) condition {
	return func(a *adviser) bool { return isFull(a) && a.firstToSolve().State == state }
}

// firstToSolve returns the member that keeps the alarm from ending, or zero if all have room.
func (a *adviser) firstToSolve() model.MemberSpace {
	for _, state := range []model.SpaceState{model.SpaceFailed, model.SpaceUnknown, model.SpaceNeedsRequest, model.SpacePending} {
		if i := slices.IndexFunc(a.Spaces, func(m model.MemberSpace) bool { return m.State == state }); i >= 0 {
			return a.Spaces[i]
		}
	}
	var first model.MemberSpace
	for _, m := range a.Spaces { // prefer the member that the table shows with the alarm
		if m.State == model.SpaceStillFull && (first.Member == 0 || m.Name == a.full) {
			first = m
		}
	}
	return first
}

// fullHealth returns the last probe of that member.
func (a *adviser) fullHealth() model.Health { return a.View.Health[a.firstToSolve().Member].Value }

// fullest returns the node of that member.
func (a *adviser) fullest() say.Text { return say.Node(a.firstToSolve().Name) }

func fullCause(a *adviser) cause { return a.is(problem.FullNeedsDefrag, say.Node(a.full)).down() }

// knowsNoSizes reports whether this node does not know what the alarm waits for, as on a worker.
func knowsNoSizes(a *adviser) bool { return a.Spaces == nil }

func askMember(a *adviser) model.NextStep {
	for _, v := range advice.Voters(a.Pass) {
		if _, serves := advice.LastServed(a.Pass, v); serves && v.Instance != "" {
			return a.about(v, problem.FullWithoutDetails.Step)
		}
	}
	return a.Advise(problem.FullWithoutDetails.Step, say.Node("a node with a member"))
}

func defragFailure(a *adviser) cause {
	return a.is(problem.FullDefragFails, say.Node(a.full), a.fullest(), say.Error(a.firstToSolve().Detail)).down()
}

func correctDefrag(a *adviser) model.NextStep {
	return a.on(model.InstanceID(a.firstToSolve().Name), problem.FullDefragFails.Step)
}

func unknownSizeCause(a *adviser) cause {
	return a.is(problem.FullSizeUnknown, say.Node(a.full), a.fullest(), say.Detail(a.firstToSolve().Detail)).down()
}

func findSize(a *adviser) model.NextStep {
	m := a.firstToSolve()
	node := model.InstanceID(m.Name)
	step := a.Wait(a.Advise(problem.FullSizeUnknown.Step, a.fullest()), advice.ARestart, a.on(node, problem.FindSize))
	if i := slices.IndexFunc(a.unhealthy, func(v know.MemberReport) bool { return v.Member == m.Member }); i >= 0 {
		_, step = a.explainUnhealthy(a.unhealthy[i])
	}
	return step
}

func requestDefrag(a *adviser) model.NextStep {
	if isNotCompacted(a) {
		return a.Advise(problem.CompactAndDefrag, a.fullest(), advice.Compaction(a.Pass, a.fullHealth()))
	}
	return a.Advise(problem.FullNeedsDefrag.Step, a.fullest())
}

func pendingDefragCause(a *adviser) cause {
	if step := a.Verdicts[model.ConcernReboot]; step.Reason == model.NoSpaceAlarm {
		return a.is(problem.FullDefragPending, say.Node(a.full), step.Text()).down()
	}
	return fullCause(a)
}

func awaitDefrag(a *adviser) model.NextStep {
	name := a.firstToSolve().Name
	return a.WaitFor(name+" is not defragmented", a.Advise(problem.FullDefragPending.Step),
		time.Duration(a.count.voters)*advice.ACopy, a.Stalled(problem.DefragStalls, name, model.InstanceID(name)))
}

// differenceDelaysDefrag reports whether the defragmentation is overdue while the data differs. Terminating voters
// stay because of a difference, and do not defragment.
func differenceDelaysDefrag(a *adviser) bool {
	return dataDiffers(a) && awaitDefrag(a).Kind != model.StepWait
}

func fullAndDifference(a *adviser) cause {
	return a.is(problem.FullAndDataDiffers, pendingDefragCause(a).text, a.DifferenceText()).down()
}

// isNotCompacted reports whether the member still has revisions from before the alarm. It ignores later
// ones, because leases that expire create revisions all the time.
func isNotCompacted(a *adviser) bool { return a.fullHealth().Compacted < a.State.Space.Revision }

// isInUse reports whether the member would have no room even without its free pages. That size shows a compaction
// only after the next write.
func isInUse(a *adviser) bool {
	h := a.fullHealth()
	h.DBSize = h.DBInUse
	return h.Quota > 0 && !h.HasRoom()
}

// needsCompaction reports whether a defragmentation alone has not helped, or will not.
func needsCompaction(a *adviser) bool {
	state := a.firstToSolve().State
	return isNotCompacted(a) && (state == model.SpaceStillFull || state == model.SpacePending && isInUse(a))
}

func (a *adviser) filling() model.Filling { return a.Growths[a.firstToSolve().Member].By }

// needsDeletions reports whether not even a compaction will help. That is an estimate, so it never keeps an operator
// who has compacted from the defragmentation that proves it.
func needsDeletions(a *adviser) bool {
	isUnchanged := a.firstToSolve().State == model.SpacePending && a.fullHealth().Revision <= a.State.Space.Revision
	isLive := isInUse(a) && a.filling() == model.FillingLive
	return isLive && (isNotCompacted(a) || isUnchanged) && !dataDiffers(a)
}

func newKeysCause(a *adviser) cause { return a.is(problem.FullOfNewKeys, say.Node(a.full)).down() }
func deleteAndCompact(a *adviser) model.NextStep {
	return a.Advise(problem.FullOfNewKeys.Step, advice.Compaction(a.Pass, a.fullHealth()))
}

func (a *adviser) history() *problem.Problem {
	if a.filling() == model.FillingHistory {
		return problem.FullOfRewrites
	}
	return problem.FullOfHistory
}

func historyCause(a *adviser) cause { return a.is(a.history(), say.Node(a.full)).down() }
func compactHistory(a *adviser) model.NextStep {
	return a.Advise(a.history().Step, advice.Compaction(a.Pass, a.fullHealth()))
}

func quotaIsUnknown(a *adviser) bool { return a.fullHealth().Quota == 0 }

func unknownQuotaCause(a *adviser) cause {
	return a.is(problem.FullQuotaUnknown, a.fullest(), say.Size(a.fullHealth().DBSize)).down()
}

func liveDataCause(a *adviser) cause {
	h, found := a.fullHealth(), problem.FullOfLiveData
	if hasNewDeletions(a) {
		found = problem.FullAfterDeletions
	}
	return a.is(found, a.fullest(), say.Size(h.DBSize), say.Size(h.Quota)).down()
}

// hasNewDeletions reports whether there are revisions after the last compaction. During the alarm, only deletions create them.
func hasNewDeletions(a *adviser) bool { return a.fullHealth().Revision > a.fullHealth().Compacted }

func deleteKeys(a *adviser) model.NextStep {
	if hasNewDeletions(a) {
		return a.Advise(problem.FullAfterDeletions.Step, advice.Compaction(a.Pass, a.fullHealth()))
	}
	return a.Advise(problem.FullOfLiveData.Step)
}

func oldAlarmCause(a *adviser) cause { return a.is(problem.NoLongerFull).down() }

func awaitEndOfFull(a *adviser) model.NextStep {
	return a.Wait(a.Advise(problem.NoLongerFull.Step), advice.AMoment, a.Advise(problem.EndAlarm, disarm(a)))
}
