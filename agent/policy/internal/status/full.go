package status

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/advice"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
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
		case !probedNow(p, h):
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
	for _, state := range []model.SpaceState{model.SpaceFailed, model.SpaceUnknown, model.SpaceNeedsRequest, model.SpacePending, model.SpaceStillFull} {
		if i := slices.IndexFunc(a.Spaces, func(m model.MemberSpace) bool { return m.State == state }); i >= 0 {
			return a.Spaces[i]
		}
	}
	return model.MemberSpace{}
}

// fullHealth returns the last probe of that member.
func (a *adviser) fullHealth() model.Health { return a.View.Health[a.firstToSolve().Member].Value }

func (a *adviser) noSpace(text string) cause { return a.because(model.WarnNoSpaceAlarm, text).down() }

func fullCause(a *adviser) cause { return a.noSpace("the database of " + a.full + " is full") }

// knowsNoSizes reports whether this node does not know what the alarm waits for, as on a worker.
func knowsNoSizes(a *adviser) bool { return a.Spaces == nil }

func askMember(a *adviser) model.NextStep {
	const do = "To see what the alarm waits for, run on "
	for _, v := range advice.Voters(a.Pass) {
		if _, serves := lastServed(a.Pass, v); serves && v.Instance != "" {
			return model.Decide(do+v.Name(), model.CmdStatus.With()).On(v.Instance)
		}
	}
	return model.Decide(do+"a node with a member", model.CmdStatus.With())
}

func defragFailure(a *adviser) cause {
	m := a.firstToSolve()
	return fullCause(a).and(fmt.Sprintf(", and %s cannot be defragmented: %s", m.Name, m.Detail))
}

func correctDefrag(a *adviser) model.NextStep {
	name := a.firstToSolve().Name
	return model.Decide("Correct this error on "+name+", and the agents continue", model.Command{}).On(model.InstanceID(name))
}

func unknownSizeCause(a *adviser) cause {
	m := a.firstToSolve()
	return fullCause(a).and(fmt.Sprintf(", and on %s, %s", m.Name, m.Detail))
}

func findSize(a *adviser) model.NextStep {
	m := a.firstToSolve()
	node := model.InstanceID(m.Name)
	step := a.Wait("Wait, because the agents check the database of "+m.Name, advice.ARestart, model.Decide("Find the cause. Run on "+m.Name, model.CmdDoctor.With()).On(node))
	if i := slices.IndexFunc(a.unhealthy, func(v know.MemberReport) bool { return v.Member == m.Member }); i >= 0 {
		_, step = a.explainUnhealthy(a.unhealthy[i])
	}
	if a.IgnoresTurns(node) && a.View.Health[m.Member].Known() {
		return model.Decide(a.compactFirst("Upgrade quorumd on "+m.Name, "upgrade quorumd on "+m.Name), model.Command{}).On(node)
	}
	return step
}

func requestDefrag(a *adviser) model.NextStep {
	return model.Decide(a.compactFirst("Defragment the members, and the agents end the alarm", "defragment the members"), model.CmdDefragAll.With())
}

// compactFirst returns the advice alone if the member's history is compacted. Otherwise it advises a
// compaction, and then the next step.
func (a *adviser) compactFirst(alone, next string) string {
	if isNotCompacted(a) {
		return "Compact etcd's history (" + a.compaction().String() + "), unless that has just happened. Then " + next
	}
	return alone
}

// compaction returns the command that deletes all history of the member.
func (a *adviser) compaction() model.Command {
	return advice.Etcdctl(a.Pass, model.CmdCompact.With(strconv.FormatInt(a.fullHealth().Revision, 10)))
}

func pendingDefragCause(a *adviser) cause {
	if step := a.Verdicts[model.ConcernReboot]; step.Reason == model.NoSpaceAlarm && step.Detail != "" {
		return fullCause(a).and("; " + step.Detail)
	}
	return fullCause(a)
}

func awaitDefrag(a *adviser) model.NextStep {
	name := a.firstToSolve().Name
	return a.WaitFor(name+" is not defragmented", "Wait until the agents have defragmented the members, one after the other",
		time.Duration(a.count.voters)*advice.ACopy, advice.Stalled(name+" is not defragmented", model.InstanceID(name)))
}

// differenceDelaysDefrag reports whether the defragmentation is overdue while the data differs. Terminating voters
// stay because of a difference, and do not defragment.
func differenceDelaysDefrag(a *adviser) bool {
	return dataDiffers(a) && awaitDefrag(a).Kind != model.StepWait
}

func fullAndDifference(a *adviser) cause {
	c := pendingDefragCause(a)
	return c.because(model.DataDiffers, c.text+", and "+a.Difference())
}

// isNotCompacted reports whether the member still has revisions from before the alarm. It ignores later
// ones, because leases that expire create revisions all the time.
func isNotCompacted(a *adviser) bool { return a.fullHealth().Compacted < a.State.Space.Revision }

func historyCause(a *adviser) cause {
	return a.noSpace("the database of " + a.firstToSolve().Name + " is full")
}

func compactHistory(a *adviser) model.NextStep {
	return model.Decide("Compact etcd's history. That ends the alarm only if history fills the database, and not live keys. Clients can then no longer read older revisions", a.compaction())
}

func quotaIsUnknown(a *adviser) bool { return a.fullHealth().Quota == 0 }

func unknownQuotaCause(a *adviser) cause {
	return a.noSpace(fmt.Sprintf("the database of %s has %s after a compaction and a defragmentation, and its quota cannot be read",
		a.firstToSolve().Name, model.Megabytes(a.fullHealth().DBSize)))
}

func checkQuota(*adviser) model.NextStep {
	return model.Decide("If the quota is higher, end the alarm yourself. Otherwise delete keys, or raise the quota. The steps are in", model.Explain(model.WarnNoSpaceAlarm))
}

func liveDataCause(a *adviser) cause {
	h := a.fullHealth()
	c := a.noSpace(fmt.Sprintf("live data fills the quota: after a compaction and a defragmentation, the database of %s has %s of %s",
		a.firstToSolve().Name, model.Megabytes(h.DBSize), model.Megabytes(h.Quota)))
	if hasNewDeletions(a) {
		return c.and("; keys that were deleted since then keep their space until the next compaction")
	}
	return c
}

// hasNewDeletions reports whether there are revisions after the last compaction. During the alarm, only deletions create them.
func hasNewDeletions(a *adviser) bool { return a.fullHealth().Revision > a.fullHealth().Compacted }

func deleteKeys(a *adviser) model.NextStep {
	do := "Delete keys, and quorumd status then prints the next compaction"
	if hasNewDeletions(a) {
		do = "When you have deleted enough keys, compact again (" + a.compaction().String() + ")"
	}
	return model.Decide(do+". Or raise the quota. The steps are in", model.Explain(model.WarnNoSpaceAlarm))
}

func oldAlarmCause(a *adviser) cause {
	return a.noSpace("the NOSPACE alarm is still active, although no database is full any more")
}

func awaitEndOfFull(a *adviser) model.NextStep {
	wait := a.Wait("Wait, because the agents end the alarm", advice.AMoment, model.Run("End the alarm yourself", disarm(a)))
	if slices.ContainsFunc(a.List.Members, func(m model.Member) bool { return a.IgnoresTurns(a.List.Instance(m)) }) {
		return model.Run("An agent of an older release may never end the alarm, so end it yourself", disarm(a))
	}
	return wait
}
