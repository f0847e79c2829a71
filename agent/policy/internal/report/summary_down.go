package report

import (
	"fmt"
	"slices"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
	"github.com/quorumd/quorumd/agent/policy/internal/recovery"
)

// This file has the summary of a cluster in which no voter is healthy.

// recoveryAdvice returns what an operator must do while the agents recover a lost quorum, and the
// command for that.
func recoveryAdvice(p *know.Pass, step model.RecoveryStep) (do, command string) {
	command = "quorumd explain " + string(model.QuorumLost)
	switch r := p.Record().Recovery; {
	case !p.CanRecover():
		return "To take part in the recovery, set recover.survivors to ask in quorumd.yaml. Then run on this node", "systemctl restart quorumd"
	case step.Fails:
		return "The recovery does not advance, so correct the error shown above. To read the agent's log, run on this node", "journalctl -u quorumd"
	case r.Open() && r.Snapshot.Name != "":
		return "Wait until this node has restored the backup", ""
	case step.Undecided:
		return "Decide whether to continue with the data that is left. To continue, run on this node", model.AllowCommand
	case mayNeedTermination(p):
		return "Terminate instances that cannot return. The agents then continue with the data that is left", command
	}
	return "Wait a minute: the agents continue with the data that is left. If they do not, run on each remaining node", "quorumd status"
}

// summarizeDown explains why no voter is healthy. The parameter ver is the verdict of the concern
// election.
func summarizeDown(p *know.Pass, s *model.Summary, ver model.Verdict) {
	s.Reason, s.Cause = p.Diagnosis.Reason, p.Diagnosis.Detail
	s.Do = "Find the cause"
	switch ver.Reason {
	case model.ForceElectionDisabled, model.ForceElectionCooldown, model.AttemptsExhausted:
		s.Reason = ver.Reason
	}
	if p.Config.Platform.SharedFence && summarizeNoVoterLeft(p, s) {
		return
	}
	if p.Config.Recover && p.HidesLeader() && recovery.QuorumLost(p) {
		if s.Reason == model.LeaderUnknown {
			s.State = model.ClusterUnknown
		}
		s.Reason, s.Cause = model.QuorumLost, "too few voters are left for a quorum, and this node's etcd does not show whether it has a leader"
		s.Do, s.Command = "If etcd is down, continue with the data that is left. Run on this node", model.AllowCommand
		return
	}
	switch s.Reason {
	case model.NotVoter, model.HasLeader, model.EtcdUnresponsive, model.LeaderStalled:
		s.Reason, s.Cause = model.VotersUnhealthy, "no voter responds to this node"
		if !allProbed(p) {
			s.State = model.ClusterUnknown
		}
		s.Do, s.Command = "Wait a minute, and "+p.Config.Platform.Advice.Refrain.With()+". If that does not help, run on each member", p.Config.EtcdJournal()
		return
	case model.LeaderUnknown:
		s.State = model.ClusterUnknown
	case model.Electing:
		s.Cause, s.Do = "no leader is known", "Wait some seconds, because etcd elects a leader"
	case model.NoLeader:
		s.Do = "Wait a minute: the agents restart etcd"
	case model.QuorumLost:
		if p.Config.Recover {
			if ver.Reason == model.QuorumLost { // this detail also names the instances that are not terminated
				s.Cause = ver.Detail
			}
			s.Do, s.Command = recoveryAdvice(p, ver.Recovery)
			return
		}
		s.Do = p.Config.Platform.Advice.QuorumLost.With()
	case model.AgentsUnreachable:
		s.Do = "Check the other machines and the network"
		if p.View.Record.Restart.Open() { // a member that restarts cannot report its state
			s.Reason, s.Do = model.RestartingEtcd, "Wait a minute: the agents restart etcd"
		}
	case model.ForceElectionDisabled, model.ForceElectionCooldown:
		s.Do, s.Command = "Let the agents restart etcd", "quorumd force-election"
		return
	}
	s.Command = "quorumd explain " + string(s.Reason)
}

// summarizeNoVoterLeft explains that no voter with data is left, and reports whether that is so.
// After an interrupted recovery, a node can have archived data that is newer than most backups.
func summarizeNoVoterLeft(p *know.Pass, s *model.Summary) bool {
	voters := summaryVoters(p)
	empty := p.HasNoData() && p.Record().EtcdStarted
	mayHaveData := func(v know.MemberReport) bool {
		return !p.IsCertainlyTerminated(v.Instance) && (v.Member != p.Own || !empty)
	}
	if len(voters) == 0 || slices.ContainsFunc(voters, mayHaveData) {
		return false
	}
	s.Reason, s.Cause, s.Command = model.QuorumLost, "all voters are terminated", "quorumd recover"
	s.Do = fmt.Sprintf("If %s.archive or %[1]s/.archive on any node has newer data than your backup, restore it on that node. If not, ", p.View.Data.Value.Dir)
	switch {
	case p.Own == 0:
		s.Do += "restore the backup"
	case empty:
		s.Cause = "this node has no data, and all other voters are terminated"
		s.Do += "restore the backup"
	default:
		s.Cause += ", and the learner on this node can lack most of the data"
		s.Do += "terminate this instance, then restore the backup on another node"
	}
	return true
}

// mayNeedTermination reports whether another voter's agent does not respond although its instance
// is not lost. If that instance cannot return, an operator must terminate it.
func mayNeedTermination(p *know.Pass) bool {
	return slices.ContainsFunc(p.AllReports(), func(v know.MemberReport) bool {
		return v.State == know.NoReport && v.Member != p.Own && !p.IsLost(v.Instance)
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
