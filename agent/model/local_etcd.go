package model

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"time"
)

// LocalEtcd is what this node's etcd reports even without a quorum. The agents use it to find out
// whether etcd has lost its leader.
type LocalEtcd struct {
	// Leader shows whether the member knows a leader, according to its metrics or its status.
	Leader LeaderSeen
	// LeaderID is the leader's member id, or 0 if this member does not report it.
	LeaderID MemberID
	// Leads reports whether the member's metrics show it as the leader. While the member's disk hangs,
	// the metrics do not change, so another member might lead now.
	Leads bool
	// Term is the raft term, or 0 if it is unknown. The metrics do not include it.
	Term uint64
	// Committed and Applied are raft indices, or 0 if they are unknown. A member that started without
	// a quorum reports only Applied.
	Committed, Applied uint64
	Learner            bool
	NoSpace, Corrupt   bool
	// Serves reports whether a linearizable read through the member succeeded.
	Serves bool
	// Client, PeerPort and Metrics are the states of etcd's three ports.
	Client, PeerPort, Metrics Port
	// EverAnswered reports whether any port of this etcd process has ever responded. If not, the
	// process is possibly still starting.
	EverAnswered bool
	// Version is etcd's version, or empty if it is unknown.
	Version string
}

// LeaderSeen is whether a member knows a leader.
type LeaderSeen string

// The values of LeaderSeen.
const (
	LeaderSeenUnknown LeaderSeen = ""
	LeaderSeenNone    LeaderSeen = "none"
	LeaderSeenSome    LeaderSeen = "some"
)

// Port is the state of one port of etcd.
type Port struct {
	Answer PortAnswer
	// The field For is how long the port has had this state.
	For time.Duration
}

// PortAnswer is the result of a request to a port.
type PortAnswer string

// The results of a request to a port.
const (
	PortUnknown      PortAnswer = ""            // no request was made
	PortAnswers      PortAnswer = "answers"     // the port responds
	PortUnresponsive PortAnswer = "silent"      // refused, or no response in time
	PortInconclusive PortAnswer = "cannot-tell" // certificates prevent the request
)

// Unresponsive reports whether requests were made to all three ports, and none responds.
func (p LocalEtcd) Unresponsive() bool {
	return p.Client.Answer == PortUnresponsive && p.PeerPort.Answer == PortUnresponsive && p.Metrics.Answer == PortUnresponsive
}

// Inconclusive reports whether certificates or passwords prevent the agent from finding out if the
// member knows a leader.
func (p LocalEtcd) Inconclusive() bool {
	return p.Leader == LeaderSeenUnknown && !p.Unresponsive() &&
		(p.Client.Answer == PortInconclusive || p.PeerPort.Answer == PortInconclusive || p.Metrics.Answer == PortInconclusive)
}

// EtcdReport is an agent's report about its own etcd.
type EtcdReport struct {
	// Known reports whether the agent has checked its etcd. Age is the time between that check and
	// this report.
	Known bool
	Age   time.Duration
	// Active, Running and Stopping report what systemd shows: whether the unit is active, whether a
	// process of the unit runs, and whether systemd is stopping the unit.
	Active, Running, Stopping bool
	// Disk reports whether the data directory can be read, and has the data of this node's member.
	Disk bool
	LocalEtcd
}

// Listens reports whether etcd runs, and has responded on a port. It has then opened all its ports.
func (r EtcdReport) Listens() bool {
	responds := r.Serves || r.Leader != LeaderSeenUnknown || r.PeerPort.Answer == PortAnswers
	return r.Running && !r.Stopping && responds
}

// Voter is the last known state of one voter. The agents save the list of voters to disk, because
// they need it to force an election when no etcd responds.
type Voter struct {
	Member   MemberID
	Instance InstanceID
	PeerURL  string
}

// Machine returns the name with which an operator abandons the voter. That is the id of its instance, or
// the member's id if the instance is unknown.
func (v Voter) Machine() InstanceID {
	if v.Instance == "" {
		return InstanceID(v.Member.String())
	}
	return v.Instance
}

// VotersOf returns the voters of a list, sorted by id.
func VotersOf(l MemberList) []Voter {
	var out []Voter
	for _, m := range l.Members {
		if id := l.Instance(m); !m.Learner && len(m.PeerURLs) > 0 {
			out = append(out, Voter{Member: m.ID, Instance: id, PeerURL: m.PeerURLs[0]})
		}
	}
	return out
}

// Round is how a restart plan restarts the members. In the first round, they restart one after
// another. If there is still no leader after that, all members stop in the second round, and then
// start at the same time.
type Round int

// The rounds.
const (
	OneByOne  Round = 1 // the members restart one after another, in the plan's order
	AllAtOnce Round = 2 // all members stop, and start again after a pause
)

// RestartPlan tells the agents how to restart etcd on all nodes if etcd elects no leader. An agent
// restarts etcd for a plan only after a majority of the agents has published the same plan.
type RestartPlan struct {
	Cluster ClusterID
	// Attempt is 1 for the first attempt to get a leader, 2 for the next one, and so on. The proposer
	// counts the attempts. If the proposer missed an attempt, the number is too low.
	Attempt int
	Round   Round
	// Forced reports whether an operator requested the plan (quorumd force-election). Such a plan
	// starts sooner.
	Forced bool
	// Proposer is the member whose agent made the plan, and the field At is when the agent made it. At
	// only makes the ids of two plans different. The agents never compare it with their own clocks.
	Proposer MemberID
	At       time.Time
	// Order lists all voters in the order in which they restart.
	Order []MemberID
}

// ID returns a hash of the plan's content.
func (p *RestartPlan) ID() string {
	h := sha256.New()
	fmt.Fprintf(h, "%s %d %d %t %s %d %v", p.Cluster, p.Attempt, p.Round, p.Forced, p.Proposer, p.At.UnixNano(), p.Order)
	return hex.EncodeToString(h.Sum(nil)[:16])
}

// Index returns a member's position in Order, or -1 if the member is not in the plan.
func (p *RestartPlan) Index(id MemberID) int { return slices.Index(p.Order, id) }

// Step is how far a node has carried out its part in a restart plan.
type Step string

// The steps, in this order. The node saves each step to disk before it continues.
const (
	StepAgreed     Step = "agreed"  // the node has published the plan, but not begun its part
	StepInProgress Step = "acting"  // the node saves a snapshot, then restarts or stops etcd
	StepStopped    Step = "stopped" // only in AllAtOnce: etcd is stopped
	StepDone       Step = "done"    // the node has done its part, and etcd runs again
	StepClosed     Step = "closed"  // the node no longer takes part in the plan
)

// String returns the step in the words that operators read.
func (s Step) String() string {
	if s == StepInProgress {
		return "in progress"
	}
	return string(s)
}

// RestartAttempt is a node's part in the newest restart plan that it joined. The node saves this
// part to disk and publishes it.
type RestartAttempt struct {
	Plan RestartPlan
	Step Step
	// The field By is the start time of the agent process that saved this attempt. If the current
	// process has another start time, the agent has restarted since then, and the attempt was
	// interrupted.
	By time.Time
	// Since is when this node joined the plan, and Ended is when the node left the plan, by this
	// machine's clock.
	Since, Ended time.Time
	// Attempts is the number of attempts in a row in which this node took part, including this one.
	// Plan.Attempt can differ, because the proposer has counted its own attempts there.
	Attempts int
}

// AttemptCount returns Attempts, or 0 without a plan.
func (e *RestartAttempt) AttemptCount() int {
	if e == nil {
		return 0
	}
	return e.Attempts
}

// Open reports whether the node still takes part in the plan.
func (e *RestartAttempt) Open() bool { return e != nil && e.Step != StepClosed }
