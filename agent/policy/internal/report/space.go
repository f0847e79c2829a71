package report

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// summarizeFull explains what the NOSPACE alarm waits for. The parameter raisedBy names the member
// that has raised it.
func (a *adviser) summarizeFull(s *model.Summary, raisedBy string, unhealthy []know.MemberReport) {
	p := a.Pass
	s.State, s.MayFail, s.Reason = model.ClusterDown, 0, model.Reason(model.WarnNoSpaceAlarm)
	s.Cause = "the database of " + raisedBy + " is full"
	if p.Spaces == nil {
		s.NextStep = askMember(p)
		return
	}
	m := firstToSolve(p.Spaces)
	switch node := model.InstanceID(m.Name); m.State {
	case model.SpaceFailed:
		s.Cause += fmt.Sprintf(", and %s cannot be defragmented: %s", m.Name, m.Detail)
		s.NextStep = model.Decide("Correct this error on "+m.Name+", and the agents continue", model.Command{}).On(node)
	case model.SpaceUnknown:
		s.Cause += fmt.Sprintf(", and on %s, %s", m.Name, m.Detail)
		s.NextStep = a.wait("Wait, because the agents check the database of "+m.Name, aRestart, model.Decide("Find the cause. Run on "+m.Name, model.CmdDoctor.With()).On(node))
		if i := slices.IndexFunc(unhealthy, func(v know.MemberReport) bool { return v.Member == m.Member }); i >= 0 {
			_, s.NextStep = a.explainUnhealthy(unhealthy[i])
		}
		if p.IgnoresTurns(node) && p.View.Health[m.Member].Known() {
			s.NextStep = model.Decide(compactFirst(p, m, "Upgrade quorumd on "+m.Name, "upgrade quorumd on "+m.Name), model.Command{}).On(node)
		}
	case model.SpaceNeedsRequest:
		s.NextStep = model.Decide(compactFirst(p, m, "Defragment the members, and the agents end the alarm", "defragment the members"), model.CmdDefragAll.With())
	case model.SpacePending:
		if step := a.verdicts[model.ConcernReboot]; step.Reason == model.NoSpaceAlarm && step.Detail != "" {
			s.Cause += "; " + step.Detail
		}
		s.NextStep = a.waitFor(m.Name+" is not defragmented", "Wait until the agents have defragmented the members, one after the other",
			time.Duration(s.Voters)*aCopy, stalled(m.Name+" is not defragmented", node))
		if why := p.Difference(); why != "" && s.Kind != model.StepWait { // terminating voters stay for this, and do not defragment
			s.Reason, s.Cause, s.NextStep = model.DataDiffers, s.Cause+", and "+why, a.repairStep()
		}
	case model.SpaceStillFull:
		summarizeStillFull(p, s, m)
	default:
		s.Cause = "the NOSPACE alarm is still active, although no database is full any more"
		s.NextStep = a.wait("Wait, because the agents end the alarm", aMoment, model.Run("End the alarm yourself", etcdctl(p, model.CmdDisarm.With())))
		if slices.ContainsFunc(p.List.Members, func(m model.Member) bool { return p.IgnoresTurns(p.List.Instance(m)) }) {
			s.NextStep = model.Run("An agent of an older release may never end the alarm, so end it yourself", etcdctl(p, model.CmdDisarm.With()))
		}
	}
}

// askMember returns the advice of a node that does not know what the alarm waits for, such as a worker.
func askMember(p *know.Pass) model.NextStep {
	const do = "To see what the alarm waits for, run on "
	for _, v := range summaryVoters(p) {
		if _, serves := lastServed(p, v); serves && v.Instance != "" {
			return model.Decide(do+v.Name(), model.CmdStatus.With()).On(v.Instance)
		}
	}
	return model.Decide(do+"a node with a member", model.CmdStatus.With())
}

// compactFirst returns the advice alone if a member's history is compacted. Otherwise it advises a
// compaction, and then the next step.
func compactFirst(p *know.Pass, m model.MemberSpace, alone, next string) string {
	if h := p.View.Health[m.Member].Value; hasHistory(p, h) {
		return "Compact etcd's history (" + compaction(p, h).String() + "), unless that has just happened. Then " + next
	}
	return alone
}

// compaction returns the command that deletes all history of a member.
func compaction(p *know.Pass, h model.Health) model.Command {
	return etcdctl(p, model.CmdCompact.With(strconv.FormatInt(h.Revision, 10)))
}

// firstToSolve returns the member that keeps the alarm from ending, or zero if all have room.
func firstToSolve(all []model.MemberSpace) model.MemberSpace {
	for _, state := range []model.SpaceState{model.SpaceFailed, model.SpaceUnknown, model.SpaceNeedsRequest, model.SpacePending, model.SpaceStillFull} {
		if i := slices.IndexFunc(all, func(m model.MemberSpace) bool { return m.State == state }); i >= 0 {
			return all[i]
		}
	}
	return model.MemberSpace{}
}

// hasHistory reports whether a member still has revisions from before the alarm. It ignores later
// ones, because leases that expire create revisions all the time.
func hasHistory(p *know.Pass, h model.Health) bool { return h.Compacted < p.State.Space.Revision }

// summarizeStillFull explains why a member has no room after its defragmentation.
func summarizeStillFull(p *know.Pass, s *model.Summary, m model.MemberSpace) {
	h := p.View.Health[m.Member].Value
	explain := model.Explain(model.WarnNoSpaceAlarm)
	switch {
	case hasHistory(p, h):
		s.Cause = "the database of " + m.Name + " is full"
		s.NextStep = model.Decide("Compact etcd's history, and the agents do the rest. Clients can then no longer read older revisions",
			compaction(p, h))
	case h.Quota == 0:
		s.Cause = fmt.Sprintf("the database of %s has %s after a compaction and a defragmentation, and its quota cannot be read", m.Name, model.Megabytes(h.DBSize))
		s.NextStep = model.Decide("If the quota is higher, end the alarm yourself. Otherwise delete keys, or raise the quota. The steps are in", explain)
	default:
		s.Cause = fmt.Sprintf("live data fills the quota: after a compaction and a defragmentation, the database of %s has %s of %s",
			m.Name, model.Megabytes(h.DBSize), model.Megabytes(h.Quota))
		s.NextStep = model.Decide("Delete keys and compact again, or raise the quota. The steps are in", explain)
	}
}

// quotaWarning warns about the database that is nearest to its quota, from 80 % on. etcd compares the
// size of the file with the quota, even if most of the file is free.
func quotaWarning(p *know.Pass, warn func(name, format string, args ...any)) {
	if p.NoSpace() {
		return
	}
	var fullest model.Member
	var share float64
	for _, m := range p.List.Members {
		// Use the last known size, so that the warning and its alert continue while a member restarts.
		if h := p.View.Health[m.ID].Value; h.Quota > 0 && float64(h.DBSize)/float64(h.Quota) > share {
			fullest, share = m, float64(h.DBSize)/float64(h.Quota)
		}
	}
	if share < nearQuota {
		return
	}
	h := p.View.Health[fullest.ID].Value
	advice := "compact etcd's history or delete keys, or raise the quota"
	if float64(h.DBInUse) < nearQuota*float64(h.Quota) {
		advice = "to free the rest, run: " + model.DefragAllCommand
	}
	warn(model.WarnNearQuota, "the database of member %s (%s) has %d %% of its quota of %s, and etcd refuses writes at 100 %%; %s are in use; %s",
		fullest.ID, p.List.Instance(fullest), int(100*share), model.Megabytes(h.Quota), model.Megabytes(h.DBInUse), advice)
}

// nearQuota is the share of the quota at which the agents begin to warn.
const nearQuota = 0.8

// recoverySpaceWarning warns while there is still time to enlarge the disk.
func recoverySpaceWarning(p *know.Pass, warn func(name, format string, args ...any)) {
	if d := p.View.Data.Value; d.NoRecoverySpace != "" && d.LowSpace == "" {
		warn(model.WarnNoRecoverySpace, "%s; after a loss of the quorum, etcd would stay down: free some space or enlarge the disk", d.NoRecoverySpace)
	}
}
