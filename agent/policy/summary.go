package policy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// ClusterState is the state of the cluster in one word, for operators.
type ClusterState string

// The states, from the best to the worst. The last one means that the state is unknown.
const (
	ClusterOK ClusterState = "ok" // every voter that the group needs is healthy
	// ClusterDegraded means that a voter is missing or unhealthy, but etcd still works if one more
	// voter fails.
	ClusterDegraded ClusterState = "degraded"
	ClusterAtRisk   ClusterState = "at-risk" // etcd works, but stops if one more voter fails
	ClusterDown     ClusterState = "down"    // etcd accepts no writes
	ClusterUnknown  ClusterState = "unknown" // this agent knows too little
)

// ClusterStates returns all states.
func ClusterStates() []ClusterState {
	return []ClusterState{ClusterOK, ClusterDegraded, ClusterAtRisk, ClusterDown, ClusterUnknown}
}

// StateOf returns the state of a cluster. A voter is healthy if a linearizable read through it
// succeeds, so one healthy voter proves that the cluster has a quorum. The parameter desired is how
// many voters the cluster should have, or 0 if that is unknown. The result mayFail is how many more
// voters can fail before etcd stops.
func StateOf(voters, healthy, desired int) (state ClusterState, mayFail int) {
	mayFail = max(0, healthy-Quorum(voters))
	switch {
	case voters == 0:
		return ClusterUnknown, 0
	case healthy == 0:
		return ClusterDown, 0
	case healthy >= max(voters, desired):
		return ClusterOK, mayFail
	case mayFail > 0:
		return ClusterDegraded, mayFail
	}
	return ClusterAtRisk, mayFail
}

// Summary is the state of the cluster for operators. Status, metrics and the status page show it.
// No decision depends on it.
type Summary struct {
	State ClusterState
	// Since is when this agent first observed the state.
	Since time.Time
	// Desired is how many voters the cluster should have, or 0 if that is unknown.
	Voters, Healthy, Desired int
	// MayFail is how many more voters can fail before etcd stops.
	MayFail int
	// Reason is the name of the cause, as package explain lists it. Cause describes the cause with
	// the names of the members. Both are empty in the state ok.
	Reason Reason
	Cause  string
	// The field Do says what the operator should do now, and Command is a shell command for that. Both
	// can be empty.
	Do, Command string
	// Backup is the backup that quorumd recover would restore, or zero if there is none.
	Backup StoredSnapshot
	// Local reports whether the cause is a fault of this node that needs an operator. Reason and Cause
	// are then also set in the state ok.
	Local bool
}

// Text describes the state in one sentence. The sentence does not repeat the value of State, such
// as at-risk.
func (s Summary) Text() string {
	healthy := fmt.Sprintf("%d of %d voters are healthy, ", s.Healthy, max(s.Voters, s.Desired))
	switch {
	case s.State == ClusterOK && s.Local:
		return healthy + "but " + s.Cause
	case s.State == ClusterOK && s.MayFail == 0:
		return healthy + "and etcd stops if one fails"
	case s.State == ClusterOK:
		return healthy + fmt.Sprintf("%d can fail without an outage", s.MayFail)
	case s.State == ClusterDegraded:
		return healthy + fmt.Sprintf("%d more can fail without an outage: %s", s.MayFail, s.Cause)
	case s.State == ClusterAtRisk:
		return healthy + "and etcd stops if one more fails: " + s.Cause
	case s.State == ClusterDown:
		return strings.TrimSuffix("etcd accepts no writes: "+s.Cause, ": ")
	}
	return s.Cause
}

// Capacity is the desired capacity of the cluster's groups, as an agent read it.
type Capacity struct {
	Desired int
	// Suspended names a group that lacks instances, but launches none because its process Launch is
	// suspended. It is empty if there is no such group.
	Suspended string
	// Age is the age of this observation when the agent reported it.
	Age time.Duration
}

// capacity returns the newest desired capacity that any agent has read. This agent's own value can
// be old, because only the coordinator reads the groups regularly.
func (p *pass) capacity() Capacity {
	var newest Capacity
	var at time.Time
	if g := p.v.Group; g.Ever() && p.cfg.Role != RoleWorker { // a worker's group has no voters
		newest, at = g.Value.Capacity(), g.At
	}
	for _, f := range p.v.Peers {
		c := f.Value.Capacity
		if c == nil || f.Value.ClusterName != p.v.Self.ClusterName {
			continue
		}
		if read := f.At.Add(-c.Age); read.After(at) {
			newest, at = *c, read
		}
	}
	return newest
}

// Capacity returns the desired capacity of the cluster's groups for the summary, and a group that
// lacks instances but launches none.
func (g Group) Capacity() Capacity {
	return Capacity{Desired: g.Desired, Suspended: g.suspendedGroup()}
}

// summarize returns the state of the cluster, its cause, and what an operator should do.
func (p *pass) summarize(verdicts map[Concern]Verdict) Summary {
	var s Summary
	var unhealthy []memberReport
	for _, v := range p.summaryVoters() {
		s.Voters++
		if p.isServing(v) {
			s.Healthy++
		} else {
			unhealthy = append(unhealthy, v)
		}
	}
	c := p.capacity()
	s.Desired = c.Desired
	s.State, s.MayFail = StateOf(s.Voters, s.Healthy, s.Desired)
	full, leaving := p.fullMember(), verdicts[ConcernLeave]
	switch {
	case s.Healthy == 0 && p.recovering != "" && leaving.Reason != FinalBackup:
		s.Reason, s.Cause = QuorumLost, cmp.Or(p.undecided, p.recovering)
		s.Do, s.Command = p.recoveryAdvice()
	case s.Healthy == 0 && (leaving.Reason == FinalBackup || leaving.Reason == EndsWithoutBackup):
		s.Reason = leaving.Reason
		s.Cause = strings.TrimSuffix("the group was scaled to zero, and this node makes its last backup: "+leaving.Detail, ": ")
		s.Do = "Wait until the instance is terminated. To keep the cluster, set the desired capacity above 0"
	case s.Healthy == 0 && (leaving.Reason == ScalingToZero || leaving.Reason == Left) && p.v.Outcomes[BackupKey(true)].Done():
		s.Reason, s.Cause = leaving.Reason, "the group was scaled to zero, and the final backup is complete"
		s.Do = "Wait until the instance is terminated. When the group needs instances again, they continue with this backup"
	case s.Healthy == 0 && p.own != 0 && p.next.ZeroSince != (time.Time{}) && p.record().Terminating != nil:
		p.summarizeZero(&s)
	case p.decision.Reason != "" && (s.Voters == 0 || p.decision.Reason != ClusterMissing):
		if s.Healthy > 0 { // these members are of another cluster
			s = Summary{State: ClusterUnknown, Desired: s.Desired}
		}
		s.Reason, s.Cause, s.Do, s.Command = p.decision.Reason, p.decision.Cause, p.decision.Do, p.decision.Command
	case s.Voters == 0:
		s.summarizeMissingCluster(verdicts[ConcernJoin])
	case full != "":
		s.State, s.MayFail, s.Reason = ClusterDown, 0, Reason(WarnNoSpaceAlarm)
		s.Cause = "the database of " + full + " is full"
		s.Do, s.Command = "Compact etcd's history, defragment each member, then disarm the alarm", "quorumd explain "+WarnNoSpaceAlarm
		if p.cfg.Defrag.FreePercent > 0 {
			s.Do = "Compact etcd's history, unless that happens automatically; the agents do the rest"
		}
	case s.Healthy == 0:
		p.summarizeDown(&s, verdicts[ConcernElection])
	case len(unhealthy) > 0 && p.cannotCheck(unhealthy):
		s.State, s.MayFail, s.Reason, s.Cause = ClusterUnknown, 0, VotersUnhealthy, "this node cannot check the members of etcd"
		s.Do, s.Command = "Check the certificates and the network of this node", "quorumd doctor"
	case len(unhealthy) > 0:
		p.summarizeUnhealthy(&s, unhealthy)
	case s.Voters < s.Desired:
		p.summarizeMissing(&s, c)
	}
	p.summarizeLocalFault(&s)
	s.Since, s.Backup = p.stateSince(s.State), p.nextBackup
	p.next.Cluster = ClusterTracking{s.State, s.Since}
	return s
}

// stateSince returns when the cluster entered a state. If the cluster had another state until now,
// the result is the current time.
func (p *pass) stateSince(state ClusterState) time.Time {
	if was := p.next.Cluster; was.State == state {
		return was.Since
	}
	return p.now
}

// ClusterTracking is the cluster's state, and when it entered that state.
type ClusterTracking struct {
	State ClusterState
	Since time.Time
}

// summaryVoters returns a report about each voter. If this node has no member, the reports have no
// state, because the agent knows only the member list. It then ignores the voters that were saved
// to disk, because a node that has lost its member no longer updates them.
func (p *pass) summaryVoters() []memberReport {
	hasMember := p.v.Record.Cluster != 0
	if all := p.allReports(); len(all) > 0 && (hasMember || !p.v.Members.Ever()) {
		return all
	}
	var all []memberReport
	for _, v := range VotersOf(p.list) {
		all = append(all, memberReport{Voter: v})
	}
	return all
}

// isServing reports whether a linearizable read through a voter has succeeded recently. If this
// agent's own probe failed, isServing uses a newer report of the voter's agent instead.
func (p *pass) isServing(v memberReport) bool {
	h := p.v.Health[v.Member]
	if p.probedNow(h) {
		return h.Value.Serves && !h.Value.Corrupt && h.Value.Member == v.Member
	}
	return v.state == serving && v.at.After(h.At.Add(evidenceAge))
}

// probedNow reports whether the health h is from a recent and successful probe. On a worker, the
// probe can be older, because a worker probes etcd less often.
func (p *pass) probedNow(h Fact[Health]) bool {
	maxAge := p.cfg.StaleAfter
	if p.cfg.Role == RoleWorker {
		maxAge += time.Minute
	}
	return h.Fresh(p.now, maxAge)
}

// fullMember returns which member has raised the NOSPACE alarm, because its database is full. etcd
// then refuses writes. If the agent does not know the member, the result is "a member". Without
// such an alarm, the result is "".
func (p *pass) fullMember() string {
	name := ""
	for _, v := range p.summaryVoters() {
		h := p.v.Health[v.Member]
		switch {
		case !p.probedNow(h):
		case h.Value.NoSpace:
			return v.name()
		case h.Value.ReadOnly:
			name = "a member"
		}
	}
	return name
}

// name returns the voter's instance id, or its member id if the instance is unknown.
func (v memberReport) name() string { return cmp.Or(string(v.Instance), "member "+v.Member.String()) }

// summarizeMissingCluster explains why this node knows no voters. The parameter joinVerdict is the
// verdict of the concern join. On a worker, this verdict does not explain the cause.
func (s *Summary) summarizeMissingCluster(joinVerdict Verdict) {
	s.Reason, s.Cause = MembersUnavailable, "this node has not found a cluster yet"
	if joinVerdict.Reason == StartingEtcd {
		joinVerdict.Detail = "" // it contains the errors of all members, which is too long
	}
	switch joinVerdict.Reason {
	case Worker:
	case ClusterMissing:
		s.Reason, s.Cause = ClusterMissing, joinVerdict.Detail
	default:
		s.Reason = joinVerdict.Reason
		s.Cause += fmt.Sprintf(" (%s)", strings.TrimSuffix(string(joinVerdict.Reason)+": "+joinVerdict.Detail, ": "))
	}
	s.Do, s.Command = "See what this node waits for", "quorumd explain "+string(s.Reason)
}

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

// cannotCheck reports whether this agent reaches no voter, although the other agents report no
// fault. Then the cause is on this node, for example an expired certificate.
func (p *pass) cannotCheck(unhealthy []memberReport) bool {
	reached := func(v memberReport) bool { return p.probedNow(p.v.Health[v.Member]) }
	return !slices.ContainsFunc(p.summaryVoters(), reached) && !slices.ContainsFunc(unhealthy, func(v memberReport) bool {
		return !v.vetoesRestart() && v.state != inconclusive && !p.next.Terminated[v.Instance]
	})
}

// summarizeUnhealthy names the unhealthy voters. It describes what an operator should do about the
// first voter that needs a command.
func (p *pass) summarizeUnhealthy(s *Summary, unhealthy []memberReport) {
	s.Reason = VotersUnhealthy
	var causes []string
	for _, v := range unhealthy {
		cause, do, command := p.explainUnhealthy(v)
		causes = append(causes, v.name()+" "+cause)
		if s.Do == "" || s.Command == "" && command != "" {
			s.Do, s.Command = do, command
		}
	}
	s.Cause = strings.Join(causes, ", ")
}

// explainUnhealthy returns why a voter is unhealthy, what an operator should do, and the command
// for that.
func (p *pass) explainUnhealthy(v memberReport) (cause, do, command string) {
	if p.next.Terminated[v.Instance] {
		return "is terminated", "Wait. The agents remove the dead member, and the group replaces the instance", ""
	}
	for _, h := range p.v.Lock.Value.Holders {
		if h.Instance == v.Instance && h.Phase == InProgress {
			return fmt.Sprintf("holds the lock (%s)", h.Reason), "Wait until " + v.name() + " has released the lock", ""
		}
	}
	journal := "journalctl -u etcd-member"
	switch v.state {
	case noReport:
		if v.authFailed {
			return "rejects the certificates of this node", "Check the certificates of " + v.name(), "quorumd explain " + string(LeaderUnknown)
		}
		return "does not respond", "Check that " + v.name() + " runs. If it is lost, replace it",
			replaceCommand(v.Instance)
	case unresponsive:
		return "has an etcd that does not respond", "Wait a minute: its agent restarts etcd. If that does not help, run on " + v.name(), journal
	case starting:
		return "has an etcd that is starting or stopped", "Wait a minute. If etcd does not start, run on " + v.name(), journal
	case leaderless:
		return "has an etcd without a leader", "Check its network to port 2380 of the other members. Run on " + v.name(), journal
	}
	return "has an etcd that does not respond to this node", "Wait some seconds. If that does not help, run on " + v.name(), journal
}

// joinsWithin is how long operators are told to wait for a missing voter. A new instance usually
// needs less time to boot and to join.
const joinsWithin = 5 * time.Minute

// summarizeMissing explains why the cluster has fewer voters than desired.
func (p *pass) summarizeMissing(s *Summary, c Capacity) {
	s.Reason, s.Cause = VotersMissing, "a voter is missing"
	if n := s.Desired - s.Voters; n > 1 {
		s.Cause = fmt.Sprintf("%d voters are missing", n)
	}
	if c.Suspended != "" {
		s.Cause += fmt.Sprintf(", because the process Launch of group %s is suspended", c.Suspended)
		s.Do, s.Command = "Let the group launch instances", ResumeLaunch(c.Suspended)
		return
	}
	for _, m := range p.list.Members {
		if m.Learner {
			s.Cause += fmt.Sprintf(", %s is joining", cmp.Or(string(p.list.Instance(m)), "a learner"))
			s.Do = "Wait until it has joined"
			return
		}
	}
	s.Do = "Wait some minutes, because the group launches an instance"
	if p.now.Sub(p.stateSince(s.State)) > joinsWithin {
		s.Do, s.Command = "Find out why no new instance joins", "quorumd explain "+string(VotersMissing)
	}
}
