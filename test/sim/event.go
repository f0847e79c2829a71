package sim

import (
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// Event is something that happened in the world. The simulator reports the events to a [Checker].
type Event interface {
	// check reports the invariants that the event violates, and records what later checks need.
	check(c *Checker, at time.Duration)
}

// Began reports that an agent began an action.
type Began struct {
	Instance model.InstanceID
	Action   model.Action
	// MemberOf is the name under which this machine has saved a member, or empty.
	MemberOf model.InstanceID
}

// Ended reports that an agent's action has ended, successfully or not. A crash of the agent also
// ends its action.
type Ended struct{ Instance model.InstanceID }

// Applied reports that an agent's action took effect, perhaps long after the agent's timeout. It
// comes before the events that describe the effect, such as ClusterIs.
type Applied struct {
	// NextFails is why the version that the unit starts next cannot run, or empty.
	NextFails string
	// NoRoom reports whether the disk has no room for a copy of the database.
	NoRoom   bool
	Instance model.InstanceID
	Action   model.Action
	// Began is when the agent decided to take the action.
	Began time.Duration
	// Wiped reports whether the instance's data is lost, or was replaced by an older copy.
	Wiped bool
	// Data is the member id in the instance's data directory, 0 for none.
	Data        model.MemberID
	DataCluster model.ClusterID
	// Etcd is the version of the instance's etcd. Secret reports whether the agent cannot read that
	// version, because a wrapper script hides it.
	Etcd   model.Version
	Secret bool
	// Restarts reports whether systemd was already restarting etcd.
	Restarts bool
	// WrongEtcd reports whether the instance's etcd serves a cluster of its own, not the member in Data.
	WrongEtcd bool
	// RefusedClients reports whether the machine's etcd served no clients when the agent decided. It can still have voted.
	RefusedClients bool
	// OnTrial reports whether the machine's etcd was down when the agent decided, or ran with a change that had yet to prove itself.
	OnTrial bool
	// Open reports whether the machine's member is closed, but runs with plain text.
	Open bool
	// LosesData reports whether the data ends with the instance, although no operator has given it up.
	LosesData bool
	// Launching reports whether the instance waits for its launch hook.
	Launching bool
	// Answers is the kind of the request that a change of the lock answers. It is empty if no client
	// or operator has sent that request.
	Answers model.RequestKind
	// GivesUp reports whether a stop of etcd belongs to a recovery, which the node has saved to disk.
	// The event GivesUp then follows.
	GivesUp bool
	// Discarded reports whether the group no longer counts on the instance whose member the action
	// removes, see machine.discarded.
	Discarded bool
	// ClockAdvanced is how far the machine's clock was set forward since its termination began.
	ClockAdvanced time.Duration
	Responded     Responded
	// PausedFor is for how long reboots have been paused for this node, or 0 if they are not.
	PausedFor time.Duration
	// Fence is the fence on the instance's disk. Via is the cluster that an action in etcd changes.
	Fence model.Fence
	Via   model.ClusterID
	// StillListed reports whether the cluster of the instance's data still has its member.
	StillListed bool
	// Known has the differences of the data that the agent had been shown when it decided.
	Known evidence
	// Uncompared reports whether the instance was terminating then, and the agent had received no comparison
	// that began during the termination. It is false for an etcd that refuses its clients, which no agent can compare.
	Uncompared bool
	// SlotUncompared reports whether the node had received no comparison of several voters that began after it
	// reserved its slot of the lock.
	SlotUncompared bool
	// Undecided reports whether a comparison had shown that the voters' data differs, without a majority of witnesses.
	// It stays true until a comparison has found the node's member equal or wrong.
	Undecided bool
	// Volume is the disk of the instance.
	Volume string
	// RejoinRequested reports whether an operator had recently run quorumd rejoin for the node's member when
	// the agent began the action.
	RejoinRequested bool
	// RemovalRequested reports whether quorumd remove then waited on this node, for the member that the action removes.
	RemovalRequested bool
	// Drained reports whether the machine was drained when the agent began the action. UndoFailed
	// reports whether its scripts have failed to end that drain.
	Drained, UndoFailed bool
}

// ClusterIs reports the true state of a cluster after a change.
type ClusterIs struct {
	// Leader is 0 while the cluster has no leader.
	Leader  model.MemberID
	ID      model.ClusterID
	Members []MemberIs
	Holders []model.Holder
	// Waiting are the instances in the queues of the lock.
	Waiting []model.InstanceID
	NoSpace bool
	// CorruptAlarm reports whether etcd refuses writes because of the alarm CORRUPT.
	CorruptAlarm bool
	// AtQuota reports whether a voter's database has nearly no room during that alarm.
	AtQuota bool
	// Version is the cluster version, zero while it is not known.
	Version model.Version
}

// MemberIs is the true state of one member.
type MemberIs struct {
	ID       model.MemberID
	Instance model.InstanceID
	Learner  bool
	// Up reports whether the member's process runs and reaches the majority.
	Up bool
	// RefusesClients reports whether the member runs with a setting with which it only votes.
	RefusesClients bool
	// Version is the version of the member's etcd. It is zero until the other members know the
	// version.
	Version model.Version
	// Behind is the number of committed entries that the member lacks.
	Behind uint64
	Copy   Copy
}

// Cut reports that the link between two instances was cut (On is true), or works again (On is
// false).
type Cut struct {
	A, B model.InstanceID
	On   bool
}

// InstanceIs reports that the state of an instance has changed.
type InstanceIs struct {
	ID model.InstanceID
	// Terminating reports whether the instance is terminating (target lifecycle state, or a Spot
	// notice).
	Terminating bool
	// Terminated reports whether EC2 has terminated the instance.
	Terminated bool
}

// DeadlineIs reports when EC2 can end an instance.
type DeadlineIs struct {
	// Limit is when the open hook ends despite heartbeats, or 0 if no hook is open.
	Limit    time.Duration
	Instance model.InstanceID
	// The field At is the deadline, or 0 if there is none. Announced is when the termination began.
	At, Announced time.Duration
	// Timeout is the heartbeat timeout of the terminate hook.
	Timeout time.Duration
	// Spot reports whether the deadline is that of a Spot interruption.
	Spot bool
}

// GroupIs reports the desired capacity and the terminating instances that AWS now shows.
type GroupIs struct {
	Desired     int
	Terminating []model.InstanceID
}

// EtcdStarted reports that an etcd process started as a member. New reports whether this is the
// member's first start in a new cluster.
type EtcdStarted struct {
	Instance model.InstanceID
	Member   model.MemberID
	Cluster  model.ClusterID
	New      bool
	// Lacks explains why the member's data can lack its latest votes or entries, for example because
	// the volume is from a snapshot. It is empty if the data is complete.
	Lacks string
}

// EtcdEnded reports that the etcd process of an instance ended.
type EtcdEnded struct{ Instance model.InstanceID }

// HookEnded reports that a lifecycle hook was completed or has expired.
type HookEnded struct {
	Instance   model.InstanceID
	Transition model.Transition
	Expired    bool
	// Able reports whether the agent could have completed the hook, because the agent ran and AWS
	// responded during the last minutes before the expiry.
	Able bool
	// Last reports whether the hook was allowed to expire, because the instance had the only voter,
	// took part in a recovery, or had the disk of another instance.
	Last bool
}

// Elected reports that a member became the leader. Index is the last entry in this member's log.
// Acked is the last entry that etcd has acknowledged to a client.
type Elected struct {
	Cluster      model.ClusterID
	Member       model.MemberID
	Index, Acked uint64
}

// FreshAccepted reports that an agent accepted an operator's request for a new cluster. Left lists
// the instances that still have data of the old cluster.
type FreshAccepted struct {
	Instance model.InstanceID
	Left     []model.InstanceID
}

// Lost reports that only an operator can help. Either the cluster has lost its quorum permanently,
// or too few of its initial members are left to start it. The simulator sends this event when the
// faults stop. From then on, the agents must wait.
type Lost struct {
	// Ended reports that an operator has brought the quorum back.
	Ended bool
}

// AfterLoss lists the agents' mistakes long after a permanent loss of the quorum. Wrong is empty if
// every agent waits and reports the right reason.
type AfterLoss struct{ Wrong []string }

// Settled reports, long after the last fault, what is still wrong. Wrong is empty if the cluster is
// healthy and complete.
type Settled struct{ Wrong []string }

// StillStopped reports that etcd was stopped to force an election and is still stopped long
// afterwards, although the agent runs.
type StillStopped struct{ Instance model.InstanceID }

// PlanIs reports which restart plan an agent has saved and published. The agents follow such a plan
// to force an election. Plan is the plan's id. It is empty if the agent follows no plan.
type PlanIs struct {
	Instance model.InstanceID
	Plan     string
}

// LockIdle reports that a slot of the lock stayed free for too long, although instances without a
// fault waited for it. Since is when the slot became free.
type LockIdle struct {
	Since   time.Duration
	Waiting []model.InstanceID
}
