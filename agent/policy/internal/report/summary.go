package report

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/internal/waits"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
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

// Summarize returns the state of the cluster, its cause, and what an operator should do. The tasks
// observe what the advice needs.
func Summarize(p *know.Pass, verdicts map[model.Concern]model.Verdict) (model.Summary, []model.Task) {
	a := &adviser{Pass: p, verdicts: verdicts}
	s := a.summarizeCluster()
	unstable := a.summarizeUnstable(&s)
	s.Fault = a.ownFault(s)
	a.blameObstacle(&s)
	if !a.putFaultFirst(&s) {
		a.adoptOpinion(&s)
	}
	summarizeLinks(p, &s)
	if s.Since = stateSince(p, s.State); verdicts[model.ConcernJoin].Backup != nil {
		s.Backup = *verdicts[model.ConcernJoin].Backup
	}
	tasks := a.findNewNodes(s)
	s.Healthy -= min(unstable, s.Healthy)
	p.State.Cluster.State, p.State.Cluster.Since = s.State, s.Since
	a.saveSpans()
	return s, tasks
}

// summarizeCluster returns the summary without the faults of single nodes.
func (a *adviser) summarizeCluster() model.Summary {
	var s model.Summary
	var unhealthy []know.MemberReport
	p := a.Pass
	for _, v := range summaryVoters(p) {
		s.Voters++
		if _, serves := lastServed(p, v); serves {
			s.Healthy++
		} else {
			unhealthy = append(unhealthy, v)
		}
	}
	trackMinority(p, s)
	c := capacity(p)
	s.Desired = c.Desired
	s.State, s.MayFail = model.StateOf(s.Voters, s.Healthy, s.Desired)
	full, leaving := fullMember(p), a.verdicts[model.ConcernLeave]
	recovery, joining := a.verdicts[model.ConcernElection].Recovery, a.verdicts[model.ConcernJoin]
	downgrade, isDowngrading := p.Downgrade()
	_, founding := p.Founding()
	switch q := joining.Question; {
	case s.Healthy == 0 && founding && joining.Reason == model.Bootstrapping: // the saved voters are of a cluster that is given up
		s = model.Summary{State: model.ClusterUnknown, Desired: s.Desired}
		s.SummarizeMissingCluster(joining)
		s.NextStep = a.wait("Wait, because the agents start a new cluster", waits.JoinsWithin, s.NextStep)
	case s.Healthy == 0 && recovery != (model.RecoveryStep{}) && leaving.Reason != model.FinalBackup:
		s.Reason, s.Cause, s.NextStep = model.QuorumLost, recovery.Text, a.recoveryStep(recovery)
	case s.Healthy == 0 && (leaving.Reason == model.FinalBackup || leaving.Reason == model.EndsWithoutBackup):
		s.Reason = leaving.Reason
		s.Cause = strings.TrimSuffix("the group was scaled to zero, and this node makes its last backup: "+leaving.Detail, ": ")
		s.NextStep = a.awaitEnd("To keep the cluster, set the desired capacity above 0", leaving)
	case s.Healthy == 0 && (leaving.Reason == model.ScalingToZero || leaving.Reason == model.Left) && p.View.Outcomes[model.BackupKey(true)].Done():
		s.Reason, s.Cause = leaving.Reason, "the group was scaled to zero, and the final backup is complete"
		s.NextStep = a.awaitEnd("When the group needs instances again, they continue with this backup", leaving)
	case s.Healthy == 0 && p.Own != 0 && p.State.ZeroSince != (time.Time{}) && p.Record().Terminating != nil:
		a.summarizeZero(&s)
	case q != nil && s.Voters == 0, isSpecific(q):
		if s.Healthy > 0 { // these members are of another cluster
			s = model.Summary{State: model.ClusterUnknown, Desired: s.Desired}
		}
		s.Reason, s.Cause, s.NextStep = q.Reason, q.Cause, q.NextStep
		if !isSpecific(q) && hasUnaskedNode(p) { // each new node of a healthy cluster is here for a moment
			s.NextStep = a.wait("Wait, because the agent asks the other nodes", aMoment, s.NextStep)
		}
	case s.Voters == 0 && p.Own != 0 && p.Record().Terminating != nil:
		a.summarizeLeaving(&s)
	case s.Voters == 0, s.Healthy == 0 && q == nil && awaitsNewCluster(p):
		s.SummarizeMissingCluster(joining)
		if id := leavingFounder(p); joining.Reason == model.AwaitCapacity && id != "" {
			s.NextStep = model.Decide(fmt.Sprintf("No cluster starts before %[1]s has left. If nobody needs its data, terminate %[1]s with '%s'. To see why it stays, run on it",
				id, model.TerminateCommand(id)), model.CmdStatus.With()).On(id)
		}
		s.NextStep = a.wait("Wait, because the agents look for the cluster, or start it", waits.JoinsWithin, s.NextStep)
		if joining.Reason == model.AwaitCapacity && c.Suspended != "" {
			s.Cause, s.NextStep = s.Cause+", and "+suspendedText(c), resumeLaunch(c)
		}
	case p.CorruptAlarm() && s.Healthy > 0:
		a.summarizeCorruptAlarm(&s, unhealthy)
	case full != "" && (s.Healthy > 0 || p.Spaces != nil): // without a quorum, no agent can end the alarm
		a.summarizeFull(&s, full, unhealthy)
	case s.Healthy == 0 && a.seenServingBy() != "":
		a.summarizeCutOff(&s)
	case s.Healthy == 0:
		a.summarizeDown(&s)
	case len(unhealthy) > 0 && cannotCheck(p, unhealthy):
		s.State, s.MayFail, s.Reason, s.Cause = model.ClusterUnknown, 0, model.VotersUnhealthy, "this node cannot check the members of etcd"
		s.NextStep = model.Decide("Check the certificates and the network of this node", model.CmdDoctor.With()).On(p.View.Self.Instance)
	case quorumUnproven(p):
		a.summarizeUnhealthy(&s, unhealthy)
		s.State, s.Cause = model.ClusterUnknown, "too few voters are healthy, so etcd is probably down: "+s.Cause
		s.NextStep = a.wait("Wait, and "+p.Config.Platform.Advice.Refrain.With()+": the agent checks the voters again", aMoment, s.NextStep)
	case p.Difference() != "":
		a.summarizeDifference(&s, unhealthy)
	case len(unhealthy) > 0:
		a.summarizeUnhealthy(&s, unhealthy)
	case isDowngrading:
		s.Reason, s.Cause, s.NextStep = model.DowngradeEnabled, downgrade.Cause, downgrade.NextStep
	case s.Voters < s.Desired, c.Suspended != "" && hasLeavingMember(p):
		a.summarizeMissing(&s, c)
	}
	return s
}

// awaitsNewCluster reports whether an operator has allowed a new cluster, and no node has data that prevents it.
func awaitsNewCluster(p *know.Pass) bool {
	return p.View.Group.Value.NewCluster && p.HasNoData() && nodeWithData(p) == ""
}

// hasUnaskedNode reports whether the group has another node in service whose agent has neither responded nor failed to.
func hasUnaskedNode(p *know.Pass) bool {
	return slices.ContainsFunc(p.View.Group.Value.Instances, func(i model.GroupInstance) bool {
		f := p.View.Peers[i.ID]
		return i.ID != p.View.Self.Instance && i.State == model.StateInService && !f.Ever() && f.Err == ""
	})
}

// awaitEnd returns the advice on the last node of a group at zero.
func (a *adviser) awaitEnd(hint string, leaving model.Verdict) model.NextStep {
	late := model.Decide("Find out why this instance does not end, with the steps in", model.Explain(leaving.Reason)).On(a.View.Self.Instance)
	return a.wait("Wait until the instance is terminated. "+hint, aCopy, late)
}

// adoptOpinion takes the advice of a node with data if this node knows no cluster, and has no advice of its
// own. Above all, this node must not advise a new cluster while another node has data of the old one. Only a
// node that knows more counts, so that no advice goes round in a circle.
func (a *adviser) adoptOpinion(s *model.Summary) {
	if s.State != model.ClusterUnknown || s.Voters > 0 || isSpecific(a.verdicts[model.ConcernJoin].Question) {
		return
	}
	var from model.InstanceID
	var best model.Opinion
	for _, id := range slices.Sorted(maps.Keys(a.View.Peers)) {
		f := a.View.Peers[id]
		o := f.Value.Opinion
		knowsState := o.State != model.ClusterUnknown
		knowsMore := f.Value.HasData && (knowsState || a.HasNoData())
		if knowsMore && a.isColleague(f) && o.Step.Kind != model.StepNothing && (from == "" || knowsState && best.State == model.ClusterUnknown) {
			from, best = id, o
		}
	}
	if from != "" {
		s.Cause += "; " + string(from) + " reports: " + model.Naming(from, best.Text)
		s.NextStep = best.Step.From(from)
	}
}

// hasLeavingMember reports whether the agent of a member has saved a termination notice.
func hasLeavingMember(p *know.Pass) bool {
	return slices.ContainsFunc(p.List.Members, func(m model.Member) bool {
		return p.View.Peers[p.List.Instance(m)].Value.Terminating || m.ID == p.Own && p.Record().Terminating != nil
	})
}

// findNewNodes returns the tasks that look up the nodes without a member, so that this agent reads their faults.
// A healthy replacement joins sooner, and then costs no request.
func (a *adviser) findNewNodes(s model.Summary) []model.Task {
	needsNode := s.Voters < s.Desired || hasLeavingMember(a.Pass)
	if !needsNode || s.Healthy == 0 || a.Config.Role == model.RoleWorker || !a.lasts("a new node is needed", time.Minute) {
		return nil
	}
	return append(a.WatchOthers(time.Minute), model.WatchGroup{Every: time.Minute})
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
