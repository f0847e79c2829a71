package report

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
	"github.com/quorumd/quorumd/agent/policy/internal/leave"
	"github.com/quorumd/quorumd/agent/policy/internal/recovery"
	"github.com/quorumd/quorumd/agent/policy/internal/witness"
)

// This file has the summary of a cluster in which no voter is healthy.

// recoveryStep returns what an operator must do while the agents recover a lost quorum.
func (a *adviser) recoveryStep(step model.RecoveryStep) model.NextStep {
	self := a.View.Self.Instance
	switch r := a.Record().Recovery; {
	case !a.CanRecover():
		return model.Decide("To take part in the recovery, set recover.survivors to ask in quorumd.yaml. Then run on this node", model.CmdRestartUnit.With("quorumd")).On(self)
	case step.Fails:
		readLog := model.Decide("The recovery does not advance, so correct the error shown above. To read the agent's log, run on this node", agentJournal)
		return cmp.Or(a.verdicts[model.ConcernElection].Remedy, readLog.On(self))
	case r.Open() && r.Snapshot.Name != "":
		return a.wait("Wait until this node has restored the backup", aCopy, stalled("the restore does not end", self))
	case step.Undecided:
		return model.Decide("Decide whether to continue with the data that is left. To continue, run on this node", allowRecovery).On(self)
	case mayNeedTermination(a.Pass):
		return cmp.Or(unknownVoterStep(a.Pass), model.Decide("Terminate instances that cannot return. The agents then continue with the data that is left", model.Explain(model.QuorumLost)))
	}
	if node, needed := decidingSurvivor(a.Pass); needed && a.lasts("a voter has lost its data", aMoment) {
		return model.Decide("Decide whether to continue with the data that is left. To continue, run on "+string(node), allowRecovery).On(node)
	}
	limit := aRestart
	if a.Record().Recovery.UnderWay() {
		limit = aCopy
	}
	return a.wait("Wait, because the agents continue with the data that is left", limit, stalled("the recovery does not end", ""))
}

// decidingSurvivor returns a node with data if the recovery does not begin because another voter has lost its
// data, but not its instance. That data can return, so only an operator can give it up.
func decidingSurvivor(p *know.Pass) (model.InstanceID, bool) {
	all := p.AllReports()
	lostData := func(v know.MemberReport) bool { return v.State != know.NoReport && !v.Report.Disk && !v.Report.Running }
	i := slices.IndexFunc(all, func(v know.MemberReport) bool { return v.State != know.NoReport && v.Report.Disk })
	if i < 0 || !p.State.LostSince.IsZero() || p.Record().Recovery.Open() || !slices.ContainsFunc(all, lostData) {
		return "", false
	}
	return all[i].Instance, true
}

var allowRecovery = model.CmdRecover.With("--yes")

// summarizeDown explains why no voter is healthy.
func (a *adviser) summarizeDown(s *model.Summary) {
	p, ver := a.Pass, a.verdicts[model.ConcernElection]
	s.Reason, s.Cause = p.Diagnosis.Reason, p.Diagnosis.Detail
	switch ver.Reason {
	case model.ForceElectionDisabled, model.ForceElectionCooldown, model.AttemptsExhausted:
		s.Reason = ver.Reason
	}
	var voters []model.Voter
	for _, v := range summaryVoters(p) {
		voters = append(voters, v.Voter)
	}
	if p.Config.Platform.SharedFence && summarizeNoVoterLeft(p, s, voters) {
		return
	}
	if summarizeHiddenLoss(p, s) {
		return
	}
	s.NextStep = model.Decide("Find the cause", model.Explain(s.Reason))
	// All waits share one condition, because the diagnosis changes while the members restart.
	const noLeader = "no leader"
	readLogs := model.Decide("Find out why etcd has no leader. Run on each member", etcdJournal(a.Pass))
	switch s.Reason {
	case model.NotVoter, model.HasLeader, model.EtcdUnresponsive, model.LeaderStalled:
		s.Reason, s.Cause = model.VotersUnhealthy, "no voter responds to this node"
		if !allProbed(p) {
			s.State = model.ClusterUnknown
		}
		s.NextStep = a.waitFor(noLeader, "Wait, and "+p.Config.Platform.Advice.Refrain.With()+": the agents check the members again", aRestart, readLogs)
	case model.LeaderUnknown:
		s.State = model.ClusterUnknown
	case model.Electing:
		s.NextStep = a.waitFor(noLeader, "Wait, because etcd elects a leader", aRestart, readLogs)
	case model.NoLeader:
		s.NextStep = a.waitFor(noLeader, "Wait, because the agents restart etcd", a.restartsWithin(), readLogs)
	case model.QuorumLost:
		s.Do = p.Config.Platform.Advice.QuorumLost.With()
		if p.AwaitsFirstLeader() {
			s.NextStep = model.Decide("This node has never seen a leader. If no client has ever written to this group, terminate this instance, "+
				"and start again (docs/production.md, If etcd does not form)", model.Command{}).On(p.View.Self.Instance)
		} else if p.Config.Recover {
			if ver.Reason == model.QuorumLost { // this detail also names the instances that are not terminated
				s.Cause = ver.Detail
			}
			s.NextStep = a.recoveryStep(ver.Recovery)
		}
	case model.AgentsUnreachable:
		s.Do = "Check the other machines and the network"
		s.NextStep = cmp.Or(unknownVoterStep(p), s.NextStep)
		if p.View.Record.Restart.Open() { // a member that restarts cannot report its state
			s.Reason, s.NextStep = model.RestartingEtcd, a.waitFor(noLeader, "Wait, because the agents restart etcd", a.restartsWithin(), s.NextStep)
		}
		a.summarizeEmptyVoters(s)
	case model.ForceElectionDisabled, model.ForceElectionCooldown:
		s.NextStep = model.Run("Let the agents restart etcd", model.CmdForceElection.With())
	}
}

// unknownVoterStep returns the advice for a silent voter that belongs to no known node, or zero if there is none.
// Nothing can prove that such a voter is lost. So an operator starts it if it completes the quorum, and abandons
// it if not.
func unknownVoterStep(p *know.Pass) model.NextStep {
	all := p.AllReports()
	left := slices.DeleteFunc(slices.Clone(all), func(v know.MemberReport) bool { return p.IsLost(v.Machine()) })
	var urls, names []string
	for _, v := range left {
		if v.State == know.NoReport && v.Instance == "" && v.Member != p.Own {
			urls, names = append(urls, v.PeerURL), append(names, string(v.Machine()))
		}
	}
	if urls == nil {
		return model.NextStep{}
	}
	unknown := "The voter at " + strings.Join(urls, " and at ") + " belongs to no known node"
	if len(left) < model.Quorum(len(all)) || !p.State.LostSince.IsZero() {
		return model.Decide(unknown+", so no recovery begins. Make sure that no etcd runs there. To continue without it, run on this node",
			model.CmdRecover.With("--yes", "--abandon", strings.Join(names, ","))).On(p.View.Self.Instance)
	}
	return model.Decide("Check the other machines. "+unknown+": if it was added by hand, start it, with the steps in", model.Explain(model.MemberUnhealthy))
}

// summarizeZero explains that etcd is down, and that this node ends with its group, or why it stays.
func (a *adviser) summarizeZero(s *model.Summary) {
	leave.SummarizeZero(a.Pass, s)
	stays, self := leave.StaysFor(a.Pass), a.View.Self.Instance
	if stays == "" || !a.lasts("a voter stays", aMoment) { // EC2 can still show that its instance is terminated
		return
	}
	s.Cause = "the group was scaled to zero while etcd has no quorum, but " + string(self) + " stays, because " + stays + " possibly needs its member"
	s.NextStep = model.Decide(fmt.Sprintf("To keep the cluster, start that member, or set the desired capacity above 0. If the data on this node is not needed, terminate %s with '%s'",
		self, model.TerminateCommand(self)), model.Command{}).On(self)
}

// summarizeHiddenLoss explains that the quorum is lost, but that this node's etcd does not confirm it. It reports
// whether that is so.
func summarizeHiddenLoss(p *know.Pass, s *model.Summary) bool {
	if !p.Config.Recover || !p.HidesLeader() || !recovery.QuorumLost(p) {
		return false
	}
	if s.Reason == model.LeaderUnknown {
		s.State = model.ClusterUnknown
	}
	s.Reason, s.Cause = model.QuorumLost, "too few voters are left for a quorum, and this node's etcd does not show whether it has a leader"
	s.NextStep = model.Decide("If etcd is down, continue with the data that is left. Run on this node", allowRecovery).On(p.View.Self.Instance)
	return true
}

// summarizeLeaving explains the state on a leaving node that has read no member list since its agent started.
func (a *adviser) summarizeLeaving(s *model.Summary) {
	if summarizeNoVoterLeft(a.Pass, s, a.LastVoters()) || summarizeHiddenLoss(a.Pass, s) {
		return
	}
	s.Reason, s.Cause = a.verdicts[model.ConcernLeave].Reason, "this node is leaving, and no member responds to it"+recovery.UnterminatedText(a.Pass)
	s.NextStep = a.wait("Wait, because the agent looks for the other members", aRestart,
		model.Decide("Read etcd's log on each member. If most voters are lost, follow the steps in", model.Explain(model.QuorumLost)))
}

// restartsWithin returns how long the agents need to notice that etcd has no leader, and for both rounds of restarts.
func (a *adviser) restartsWithin() time.Duration {
	c := a.Config.Force
	return c.After + c.Pause + 2*aRestart
}

// summarizeEmptyVoters explains that the quorum is lost if too many voters' machines have returned without
// data. Their agents respond, but know nothing of these voters.
func (a *adviser) summarizeEmptyVoters(s *model.Summary) {
	var empty []model.Voter
	left := 0
	for _, v := range a.AllReports() {
		if f := a.View.Peers[v.Instance]; a.isColleague(f) && !f.Value.HasData {
			empty = append(empty, v.Voter)
		} else if !a.IsTerminated(v.Instance) {
			left++
		}
	}
	if len(empty) == 0 || left >= model.Quorum(s.Voters) {
		return
	}
	s.Reason, s.Cause = model.QuorumLost, "the data of "+know.VoterNames(empty)+" is lost, so too few voters are left for a quorum"
	s.NextStep = model.Decide(a.Config.Platform.Advice.QuorumLost.With(), model.Explain(model.QuorumLost))
}

// summarizeNoVoterLeft explains that no voter with data is left, and reports whether that is so.
// After an interrupted recovery, a node can have archived data that is newer than most backups.
func summarizeNoVoterLeft(p *know.Pass, s *model.Summary, voters []model.Voter) bool {
	empty := p.HasNoData() && p.Record().EtcdStarted
	mayHaveData := func(v model.Voter) bool {
		return !p.IsCertainlyTerminated(v.Instance) && (v.Member != p.Own || !empty && !p.VolumeReplaced())
	}
	if len(voters) == 0 || slices.ContainsFunc(voters, mayHaveData) {
		return false
	}
	s.Reason, s.Cause = model.QuorumLost, "all voters are terminated"
	s.NextStep = model.Decide(fmt.Sprintf("If %s.archive or %[1]s/.archive on any node has newer data than your backup, restore it on that node. If not, ",
		p.View.Data.Value.Dir), model.CmdRecover.With())
	restore := model.Decide(s.Do+"restore the backup", model.CmdRecover.With())
	if !p.Config.Backups() {
		restore = model.Decide(s.Do+"run 'quorumd restore FILE' with a snapshot, because backup.url is not set. If you do not need the data, run", model.CmdBootstrap.With("--discard"))
	}
	switch holder := nodeWithData(p); {
	case holder != "" && (p.Own == 0 || empty):
		s.Cause += ", but " + string(holder) + " has data of etcd"
		s.NextStep = model.Decide("To see how to continue with that data, run on "+string(holder), model.CmdStatus.With()).On(holder)
		if p.View.Group.Value.NewCluster {
			s.NextStep = model.Decide("No new cluster starts next to that data. If nobody needs it, terminate "+string(holder)+". To keep it, follow the steps in", model.Explain(model.ExistingData)).On(holder)
		}
	case p.Own == 0:
		s.NextStep = restore
	case empty:
		s.Cause, s.NextStep = "this node has no data, and all other voters are terminated", restore
	case p.VolumeReplaced():
		s.Cause = "all other voters are terminated, and this node has another volume than before, whose data can be old"
		s.NextStep = model.Decide("To use a backup instead, terminate this instance. To keep this data, follow the steps in", model.Explain(model.VolumeReplaced)).On(p.View.Self.Instance)
	default:
		s.Cause += ", and the learner on this node can lack most of the data"
		s.NextStep = model.Decide(s.Do+"terminate this instance, then restore the backup on another node", model.Command{}).On(p.View.Self.Instance)
	}
	return true
}

// nodeWithData returns another node of the group that has data of etcd, or "". The commands that continue with a
// backup or with an empty cluster refuse while there is one.
func nodeWithData(p *know.Pass) model.InstanceID {
	for id := range witness.Nodes(p, func(o model.Peer) bool { return o.HasData }) {
		return id
	}
	return ""
}

// mayNeedTermination reports whether another voter's agent does not respond although its instance
// is not lost. If that instance cannot return, an operator must terminate it.
func mayNeedTermination(p *know.Pass) bool {
	return slices.ContainsFunc(p.AllReports(), func(v know.MemberReport) bool {
		return v.State == know.NoReport && v.Member != p.Own && !p.IsLost(v.Machine())
	})
}

// allProbed reports whether this agent has recently probed every voter, with or without success. An
// agent that has just started has not probed every voter, so it does not know yet whether any voter
// is healthy.
func allProbed(p *know.Pass) bool {
	for _, v := range summaryVoters(p) {
		if h := p.View.Health[v.Member]; h.Err == "" && !probedNow(p, h) {
			return false
		}
	}
	return true
}
