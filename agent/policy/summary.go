package policy

import (
	"cmp"
	"fmt"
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
	case s.State == ClusterAtRisk && s.Healthy < Quorum(s.Voters):
		return "etcd still has a quorum, but only " + healthy + "so it can stop at any moment: " + s.Cause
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
		if _, serves := p.lastServed(v); serves {
			s.Healthy++
		} else {
			unhealthy = append(unhealthy, v)
		}
	}
	p.trackUnhealthy(s, unhealthy)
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
	case p.quorumUnproven():
		p.summarizeUnhealthy(&s, unhealthy)
		s.State, s.Cause = ClusterUnknown, "too few voters are healthy, so etcd is probably down: "+s.Cause
		s.Do, s.Command = "Wait some seconds, and terminate no instance. Then run", "quorumd status"
	case len(unhealthy) > 0:
		p.summarizeUnhealthy(&s, unhealthy)
	case s.Voters < s.Desired:
		p.summarizeMissing(&s, c)
	}
	p.summarizeLocalFault(&s)
	s.Since, s.Backup = p.stateSince(s.State), p.nextBackup
	p.next.Cluster.State, p.next.Cluster.Since = s.State, s.Since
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

// ClusterTracking is what the summary must remember. No decision depends on it.
type ClusterTracking struct {
	// State is the cluster's state, and Since is when the cluster entered it.
	State ClusterState
	Since time.Time
	// MinoritySince is since when the healthy voters have been fewer than a quorum, or zero.
	MinoritySince time.Time
	// UnhealthySince is since when each unhealthy voter has failed. It is zero while the voter's node
	// holds the lock.
	UnhealthySince map[MemberID]time.Time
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

// lastServed reports whether a linearizable read through a voter has succeeded recently, and returns
// the time of that read. If this agent's own probe failed, lastServed uses a newer report of the
// voter's agent instead.
func (p *pass) lastServed(v memberReport) (at time.Time, serves bool) {
	h := p.v.Health[v.Member]
	if p.probedNow(h) {
		return h.At, h.Value.Serves && !h.Value.Corrupt && h.Value.Member == v.Member
	}
	return v.at, v.state == serving && v.at.After(h.At.Add(evidenceAge))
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
