package model

import (
	"time"

	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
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

// Serves reports whether a cluster in this state has a quorum.
func (s ClusterState) Serves() bool {
	return s == ClusterOK || s == ClusterDegraded || s == ClusterAtRisk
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
	// the names of the members. Both are empty if there is nothing to do.
	Reason Reason
	Cause  string
	// Diagnosis is Cause as data.
	Diagnosis say.Text
	// Situation is the name of the row in the table of situations that gives the cause and the step.
	// Runbook is the anchor of its section at [RunbookURL].
	Situation, Runbook string
	// NextStep is what the operator should do now.
	NextStep
	// Backup is the backup that quorumd recover would restore, or zero if there is none.
	Backup StoredSnapshot
	// Local reports whether the cause is a fault of this node that needs an operator.
	Local bool
	// MayBeCutOff reports whether the state is down only as far as this node can tell, because the voters that it
	// does not reach are enough for a quorum.
	MayBeCutOff bool
	// Fault is this node's own fault, even if other advice comes first.
	Fault Fault
}

// FirstLineLength is the highest number of characters in the first line of quorumd status.
const FirstLineLength = 200

// AdviceLength is the room for the words of the second line, which are as long as the first line. The command follows them.
const AdviceLength = FirstLineLength - len("do: ")

// RunbookURL is the address of the runbook. A [Summary] has the anchor of its section.
const RunbookURL = "https://github.com/quorumd/quorumd/blob/main/docs/runbook.md"

// Because returns the summary with another reason, cause and step. It sets both Cause and Diagnosis.
func (s Summary) Because(why Reason, cause say.Text, step NextStep) Summary {
	s.Reason, s.Cause, s.Diagnosis, s.NextStep = why, cause.String(), cause, step
	return s
}

// OnlyWarns reports whether a warning gives the cause and the step, because nothing else is wrong.
func (s Summary) OnlyWarns() bool { return s.Situation == problem.OnlyWarning }

// Text describes the state in one sentence. The sentence does not repeat the value of State, such
// as at-risk.
func (s Summary) Text() string { return s.Line().String() }

// Line is Text as data.
func (s Summary) Line() say.Text {
	cause, healthy := s.Diagnosis.Or(s.Cause), problem.HealthyVoters.With(say.Count(s.Healthy), say.Count(s.Voters))
	if s.Healthy == s.Voters && s.Voters < s.Desired {
		healthy = problem.FewVoters.With(say.Count(s.Voters), say.Count(s.Desired))
	}
	line := say.Phrase("{text}")
	switch {
	case s.State.Serves() && s.Voters > 0 && s.Healthy == 0 && s.Cause != "": // each voter is in a dispute, or keeps crashing
		line = problem.StillServes
	case s.State == ClusterOK && s.Cause != "", s.Reason == DataDiffers && s.State != ClusterDown: // such a member still votes
		line = problem.HealthyBut
	case s.Reason == WarnDataWentBack:
		line = problem.HealthyBut
	case s.State == ClusterOK && s.MayFail == 0:
		line = problem.NoneSpare
	case s.State == ClusterOK:
		line = problem.AllWell
	case s.State == ClusterDegraded:
		line = problem.Degraded
	case s.State == ClusterAtRisk && s.Healthy < Quorum(s.Voters):
		line = problem.Minority
	case s.State == ClusterAtRisk:
		line = problem.AtRisk
	case s.State == ClusterDown && s.MayBeCutOff:
		line = problem.NoQuorumHere
	case s.State == ClusterDown && s.Cause == "":
		line = problem.NoWrites
	case s.State == ClusterDown:
		line = problem.NoWritesFor
	}
	return line.With(cause, healthy, say.Count(s.MayFail))
}

// Capacity is the desired capacity of the cluster's groups, as an agent read it.
type Capacity struct {
	Desired int
	// Suspended are the processes that are suspended in any of the groups.
	Suspended Processes
	// Blocked has those that keep a group from launching an instance that it needs now.
	Blocked Suspension
	// Age is the age of this observation when the agent reported it.
	Age time.Duration
}

// ClusterTracking is what the summary must remember. No decision depends on it.
type ClusterTracking struct {
	// State is the cluster's state, and Since is when the cluster entered it.
	State ClusterState
	Since time.Time
	// UnknownSince is since when the state has been unknown, or zero. State then keeps its value for a moment.
	UnknownSince time.Time
	// MinoritySince is since when the healthy voters have been fewer than a quorum, or zero.
	MinoritySince time.Time
	// Spans has the conditions whose duration changes the advice.
	Spans map[string]Span
}

// SummarizeMissingCluster explains why this node knows no voters. The parameter joinVerdict is the
// verdict of the concern join. On a worker, this verdict does not explain the cause.
func (s *Summary) SummarizeMissingCluster(joinVerdict Verdict) {
	why, cause := joinVerdict.Reason, joinVerdict.Text()
	switch why {
	case Worker:
		why, cause = MembersUnavailable, problem.NoClusterYet.Cause.With()
	case ClusterMissing: // its detail is the whole cause
	case StartingEtcd: // its detail contains the errors of all members, which is too long
		cause = problem.NoClusterYet.Cause.With(say.Reason(why))
	default:
		cause = problem.NoClusterYet.Cause.With(say.Reason(why), cause)
	}
	*s = s.Because(why, cause, Config{}.Advise(problem.SeeWait, Explain(why).Value()))
}
