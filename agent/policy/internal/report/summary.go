package report

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/internal/waits"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
	"github.com/quorumd/quorumd/agent/policy/internal/leave"
)

// capacity returns the newest desired capacity that any agent has read. This agent's own value can
// be old, because only the coordinator reads the groups regularly.
func capacity(p *know.Pass) model.Capacity {
	var newest model.Capacity
	var at time.Time
	if g := p.View.Group; g.Ever() && p.Config.Role != model.RoleWorker { // a worker's group has no voters
		newest, at = g.Value.Capacity(), g.At
	}
	for _, f := range p.View.Peers {
		c := f.Value.Capacity
		if c == nil || f.Value.ClusterName != p.View.Self.ClusterName {
			continue
		}
		if read := f.At.Add(-c.Age); read.After(at) {
			newest, at = *c, read
		}
	}
	return newest
}

// Summarize returns the state of the cluster, its cause, and what an operator should do.
func Summarize(p *know.Pass, verdicts map[model.Concern]model.Verdict) model.Summary {
	var s model.Summary
	var unhealthy []know.MemberReport
	for _, v := range summaryVoters(p) {
		s.Voters++
		if _, serves := lastServed(p, v); serves {
			s.Healthy++
		} else {
			unhealthy = append(unhealthy, v)
		}
	}
	trackUnhealthy(p, s, unhealthy)
	c := capacity(p)
	s.Desired = c.Desired
	s.State, s.MayFail = model.StateOf(s.Voters, s.Healthy, s.Desired)
	full, leaving := fullMember(p), verdicts[model.ConcernLeave]
	recovery, joining := verdicts[model.ConcernElection].Recovery, verdicts[model.ConcernJoin]
	switch q := joining.Question; {
	case s.Healthy == 0 && recovery != (model.RecoveryStep{}) && leaving.Reason != model.FinalBackup:
		s.Reason, s.Cause = model.QuorumLost, recovery.Text
		s.Do, s.Command = recoveryAdvice(p, recovery)
	case s.Healthy == 0 && (leaving.Reason == model.FinalBackup || leaving.Reason == model.EndsWithoutBackup):
		s.Reason = leaving.Reason
		s.Cause = strings.TrimSuffix("the group was scaled to zero, and this node makes its last backup: "+leaving.Detail, ": ")
		s.Do = "Wait until the instance is terminated. To keep the cluster, set the desired capacity above 0"
	case s.Healthy == 0 && (leaving.Reason == model.ScalingToZero || leaving.Reason == model.Left) && p.View.Outcomes[model.BackupKey(true)].Done():
		s.Reason, s.Cause = leaving.Reason, "the group was scaled to zero, and the final backup is complete"
		s.Do = "Wait until the instance is terminated. When the group needs instances again, they continue with this backup"
	case s.Healthy == 0 && p.Own != 0 && p.State.ZeroSince != (time.Time{}) && p.Record().Terminating != nil:
		leave.SummarizeZero(p, &s)
	case q != nil && s.Voters == 0, isSpecific(q):
		if s.Healthy > 0 { // these members are of another cluster
			s = model.Summary{State: model.ClusterUnknown, Desired: s.Desired}
		}
		s.Reason, s.Cause, s.Do, s.Command, s.Local = q.Reason, q.Cause, q.Do, q.Command, q.Local
	case s.Voters == 0:
		s.SummarizeMissingCluster(joining)
	case p.CorruptAlarm() && s.Healthy > 0:
		summarizeCorruptAlarm(p, &s, unhealthy)
	case full != "":
		summarizeFull(p, &s, full, verdicts[model.ConcernReboot])
	case s.Healthy == 0:
		summarizeDown(p, &s, verdicts[model.ConcernElection])
	case len(unhealthy) > 0 && cannotCheck(p, unhealthy):
		s.State, s.MayFail, s.Reason, s.Cause = model.ClusterUnknown, 0, model.VotersUnhealthy, "this node cannot check the members of etcd"
		s.Do, s.Command = "Check the certificates and the network of this node", "quorumd doctor"
	case quorumUnproven(p):
		summarizeUnhealthy(p, &s, unhealthy)
		s.State, s.Cause = model.ClusterUnknown, "too few voters are healthy, so etcd is probably down: "+s.Cause
		s.Do, s.Command = "Wait some seconds, and "+p.Config.Platform.Advice.Refrain.With()+". Then run", "quorumd status"
	case p.Difference() != "":
		summarizeDifference(p, &s, unhealthy)
	case len(unhealthy) > 0:
		summarizeUnhealthy(p, &s, unhealthy)
	case s.Voters < s.Desired:
		summarizeMissing(p, &s, c)
	}
	summarizeLocalFault(p, &s, joining.Question)
	if s.Since = stateSince(p, s.State); joining.Backup != nil {
		s.Backup = *joining.Backup
	}
	p.State.Cluster.State, p.State.Cluster.Since = s.State, s.Since
	return s
}

// isSpecific reports whether there is a question for an operator, and it says more than that no member
// responds.
func isSpecific(question *model.Summary) bool {
	return question != nil && question.Reason != model.ClusterMissing
}

// stateSince returns when the cluster entered a state. If the cluster had another state until now,
// the result is the current time.
func stateSince(p *know.Pass, state model.ClusterState) time.Time {
	if was := p.State.Cluster; was.State == state {
		return was.Since
	}
	return p.Now
}

// summaryVoters returns a report about each voter. If this node has no member, the reports have no
// state, because the agent knows only the member list. It then ignores the voters that were saved
// to disk, because a node that has lost its member no longer updates them.
func summaryVoters(p *know.Pass) []know.MemberReport {
	hasMember := p.View.Record.Cluster != 0
	if all := p.AllReports(); len(all) > 0 && (hasMember || !p.View.Members.Ever()) {
		return all
	}
	var all []know.MemberReport
	for _, v := range model.VotersOf(p.List) {
		all = append(all, know.MemberReport{Voter: v})
	}
	return all
}

// lastServed reports whether a linearizable read through a voter has succeeded recently, and returns
// the time of that read. If this agent's own probe failed, lastServed uses a newer report of the
// voter's agent instead.
func lastServed(p *know.Pass, v know.MemberReport) (at time.Time, serves bool) {
	h := p.View.Health[v.Member]
	if probedNow(p, h) {
		return h.At, h.Value.Serves && h.Value.Member == v.Member
	}
	return v.At, v.State == know.Serving && v.At.After(h.At.Add(know.EvidenceAge))
}

// probedNow reports whether the health h is from a recent and successful probe. On a worker, the
// probe can be older, because a worker probes etcd less often.
func probedNow(p *know.Pass, h model.Fact[model.Health]) bool {
	maxAge := p.Config.StaleAfter
	if p.Config.Role == model.RoleWorker {
		maxAge += time.Minute
	}
	return h.Fresh(p.Now, maxAge)
}

// fullMember returns which member has raised the NOSPACE alarm, because its database is full. etcd
// then refuses writes. If the agent does not know the member, the result is "a member". Without
// such an alarm, the result is "".
func fullMember(p *know.Pass) string {
	name := ""
	for _, v := range summaryVoters(p) {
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

// summarizeMissing explains why the cluster has fewer voters than desired.
func summarizeMissing(p *know.Pass, s *model.Summary, c model.Capacity) {
	s.Reason, s.Cause = model.VotersMissing, "a voter is missing"
	if n := s.Desired - s.Voters; n > 1 {
		s.Cause = fmt.Sprintf("%d voters are missing", n)
	}
	if c.Suspended != "" {
		s.Cause += fmt.Sprintf(", because the process Launch of group %s is suspended", c.Suspended)
		s.Do, s.Command = "Let the group launch instances", model.ResumeLaunch(c.Suspended)
		return
	}
	for _, m := range p.List.Members {
		if m.Learner {
			s.Cause += fmt.Sprintf(", %s is joining", cmp.Or(string(p.List.Instance(m)), "a learner"))
			s.Do = "Wait until it has joined"
			return
		}
	}
	s.Do = p.Config.Platform.Advice.AwaitVoter.With()
	if p.Now.Sub(stateSince(p, s.State)) > waits.JoinsWithin {
		s.Do, s.Command = p.Config.Platform.Advice.FindVoter.With(), "quorumd explain "+string(model.VotersMissing)
	}
}

// summarizeLocalFault puts a fault first that keeps this node out until an operator acts.
// The other agents only see that a voter is missing, so their advice is to wait.
func summarizeLocalFault(p *know.Pass, s *model.Summary, question *model.Summary) {
	var cause string
	unit, unitFails := unitFault(p)
	certificate := certificateFault(p, *s, question)
	switch start := p.View.Outcomes[model.StartEtcd{}.Key()]; {
	case p.WrongStart() != nil:
		s.Reason, cause = model.WrongEtcd, p.WrongStartText()+", so the agent keeps it stopped"
		s.Do = "Correct etcd's unit on this node, so that etcd gets quorumd's settings and data directory. Then allow the next start with the steps in"
		s.Command = "quorumd explain " + string(model.WrongEtcd)
	case p.Unmounted():
		path := p.View.Data.Value.Unmounted
		s.Reason, cause = model.AwaitMount, "etcd's data on this node is behind "+path+", which is not mounted"
		s.Do = "Mount " + path + " on this node. If you have moved etcd's data on purpose, follow the steps in"
		s.Command = "quorumd explain " + string(model.AwaitMount)
	case certificate.Cause != "" && !unitFails:
		s.Reason, cause, s.Do, s.Command = certificate.Reason, certificate.Cause, certificate.Do, certificate.Command
	case unitFails && s.Reason != model.QuorumLost: // the advice for a lost quorum is more important
		s.Reason, cause = model.Reason(unit.Name), unit.Detail
		s.Do, s.Command = unitAdvice(p, unit)
	case filesUnreadable(p):
		s.Reason, cause = model.DataDirUnavailable, "the agent cannot read etcd's data on this node ("+p.View.Data.Err+")"
		s.Do, s.Command = "Correct this error. If etcd's files are damaged, archive them and join again. Run on this node", model.RejoinCommand
	case startFails(p, start):
		s.Reason, cause = model.StartingEtcd, "the agent cannot start etcd on this node ("+start.LastErr+")"
		s.Do, s.Command = "Correct this error, and the agent starts etcd. To read the agent's log, run on this node", "journalctl -u quorumd"
	default:
		return
	}
	if s.Cause != "" {
		cause += "; " + s.Cause
	}
	s.Cause, s.Local = cause, true
}

// startFails reports whether the agent keeps failing to start etcd, for example because etcd's unit
// would ignore quorumd's settings.
func startFails(p *know.Pass, start model.Outcome) bool {
	return start.Failures >= know.LastingFailures && p.EtcdStopped() && p.Now.Sub(start.Ended) < time.Minute
}

// unitFault returns the warning about a unit that keeps this node's etcd down. It returns false if
// there is none. A failing download comes first, because etcd's unit then fails, too.
func unitFault(p *know.Pass) (model.Warning, bool) {
	switch u := p.View.Unit; {
	case !u.Known():
	case u.Value.Download.Failing && p.View.Data.Value.Empty:
		return model.Warning{Name: model.WarnEtcdImageFailing, Detail: "this node cannot download etcd's image"}, true
	case u.Value.Failure != "":
		return model.Warning{Name: model.WarnEtcdFailing, Detail: "etcd's unit keeps failing on this node (" + u.Value.Failure + ")"}, true
	}
	return model.Warning{}, false
}

// unitAdvice returns what an operator should do about a warning of unitFault, and the command for
// that.
func unitAdvice(p *know.Pass, w model.Warning) (do, command string) {
	if w.Name == model.WarnEtcdImageFailing {
		return "Check the image's name, and that this node reaches the registry. To read the error, run on this node", "journalctl -u quorumd-etcd-image"
	}
	if hasSpareVoter(p) {
		return "Correct the error, and etcd starts again. If etcd's files are damaged, run " + model.RejoinCommand + ". To read etcd's log, run on this node", p.Config.EtcdJournal()
	}
	return "Correct the error, and etcd starts again. To read etcd's log, run on this node", p.Config.EtcdJournal()
}
