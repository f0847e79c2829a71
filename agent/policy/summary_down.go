package policy

import (
	"fmt"
	"slices"
)

// This file has the summary of a cluster in which no voter is healthy.

// recoveryAdvice returns what an operator must do while the agents recover a lost quorum, and the
// command for that.
func (p *pass) recoveryAdvice() (do, command string) {
	command = "quorumd explain " + string(QuorumLost)
	switch r := p.record().Recovery; {
	case !p.canRecover():
		return "To take part in the recovery, set recover.survivors to ask in quorumd.yaml. Then run on this node", "systemctl restart quorumd"
	case p.recoveryFails:
		return "The recovery does not advance, so correct the error shown above. To read the agent's log, run on this node", "journalctl -u quorumd"
	case r.Open() && r.Snapshot.Name != "":
		return "Wait until this node has restored the backup", ""
	case p.undecided != "":
		return "Decide whether to continue with the data that is left. To continue, run on this node", allowCommand
	case p.mayNeedTermination():
		return "Terminate instances that cannot return. The agents then continue with the data that is left", command
	}
	return "Wait a minute: the agents continue with the data that is left. If they do not, run on each remaining node", "quorumd status"
}

// needsOperator reports whether a step of a recovery probably does not succeed without an operator.
// A single failure is often temporary.
func (p *pass) needsOperator(step Verdict) bool {
	if _, optional := step.Action.(FindBackup); step.Action != nil && !optional {
		return p.v.Outcomes[step.Action.Key()].Failures > 1
	}
	return step.Reason == DataLost || step.Reason == TagConflict
}

// summarizeDown explains why no voter is healthy. The parameter ver is the verdict of the concern
// election.
func (p *pass) summarizeDown(s *Summary, ver Verdict) {
	s.Reason, s.Cause = p.diagnosis.Reason, p.diagnosis.Detail
	s.Do = "Find the cause"
	switch ver.Reason {
	case ForceElectionDisabled, ForceElectionCooldown, AttemptsExhausted:
		s.Reason = ver.Reason
	}
	if p.summarizeNoVoterLeft(s) {
		return
	}
	if p.cfg.Recover && p.hidesLeader() && p.quorumLost() {
		if s.Reason == LeaderUnknown {
			s.State = ClusterUnknown
		}
		s.Reason, s.Cause = QuorumLost, "too few voters are left for a quorum, and this node's etcd does not show whether it has a leader"
		s.Do, s.Command = "If etcd is down, continue with the data that is left. Run on this node", allowCommand
		return
	}
	switch s.Reason {
	case NotVoter, HasLeader, EtcdUnresponsive, LeaderStalled:
		s.Reason, s.Cause = VotersUnhealthy, "no voter responds to this node"
		if !p.allProbed() {
			s.State = ClusterUnknown
		}
		s.Do, s.Command = "Wait a minute, and terminate no instance. If that does not help, run on each member", "journalctl -u etcd-member"
		return
	case LeaderUnknown:
		s.State = ClusterUnknown
	case Electing:
		s.Cause, s.Do = "no leader is known", "Wait some seconds, because etcd elects a leader"
	case NoLeader:
		s.Do = "Wait a minute: the agents restart etcd"
	case QuorumLost:
		if p.cfg.Recover {
			if ver.Reason == QuorumLost { // this detail also names the instances that are not terminated
				s.Cause = ver.Detail
			}
			s.Do, s.Command = p.recoveryAdvice()
			return
		}
		s.Do = "Bring a lost machine back, or let the agents continue with the data that is left"
	case AgentsUnreachable:
		s.Do = "Check the other machines and the network"
		if p.v.Record.Restart.Open() { // a member that restarts cannot report its state
			s.Reason, s.Do = RestartingEtcd, "Wait a minute: the agents restart etcd"
		}
	case ForceElectionDisabled, ForceElectionCooldown:
		s.Do, s.Command = "Let the agents restart etcd", "quorumd force-election"
		return
	}
	s.Command = "quorumd explain " + string(s.Reason)
}

// summarizeNoVoterLeft explains that no voter with data is left, and reports whether that is so.
// After an interrupted recovery, a node can have archived data that is newer than most backups.
func (p *pass) summarizeNoVoterLeft(s *Summary) bool {
	voters := p.summaryVoters()
	empty := p.hasNoData() && p.record().EtcdStarted
	mayHaveData := func(v memberReport) bool {
		return !p.isCertainlyTerminated(v.Instance) && (v.Member != p.own || !empty)
	}
	if len(voters) == 0 || slices.ContainsFunc(voters, mayHaveData) {
		return false
	}
	s.Reason, s.Cause, s.Command = QuorumLost, "all voters are terminated", "quorumd recover"
	s.Do = fmt.Sprintf("If %s.archive or %[1]s/.archive on any node has newer data than your backup, restore it on that node. If not, ", p.v.Data.Value.Dir)
	switch {
	case p.own == 0:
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
func (p *pass) mayNeedTermination() bool {
	return slices.ContainsFunc(p.allReports(), func(v memberReport) bool {
		return v.state == noReport && v.Member != p.own && !p.isLost(v.Instance)
	})
}

// allProbed reports whether this agent has recently probed every voter, with or without success. An
// agent that has just started has not probed every voter, so it does not know yet whether any voter
// is healthy.
func (p *pass) allProbed() bool {
	for _, v := range p.summaryVoters() {
		if h := p.v.Health[v.Member]; h.Err == "" && !p.probedNow(h) {
			return false
		}
	}
	return true
}
