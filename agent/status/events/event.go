// Package events has the events of a cluster: what has happened, to which node, why, and how it has ended.
//
// Each agent has a [List], and so have etcd and the backup store. Lists are merged in any order, so a copy that
// has gone back in time loses nothing. No decision depends on an event.
//
// # The recorder
//
// The package also turns an agent's decisions and actions into events. It has no I/O except the log, so the
// agent's loop never waits for it. Package eventsync stores the events.
//
// The node that acts reports an event, because only it knows the cause. The other nodes report what is still missing
// after a while: the work of an operator or of an earlier release, and the end of a node that is gone.
package events

import (
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// Event is one thing that has happened, or is happening.
type Event struct {
	// ID is the same on each node that reports the event.
	ID   string `json:"id"`
	Kind Kind   `json:"kind"`
	Beginning
	End
	// Settled marks the account of a watched event that the journals have. No later account changes it.
	Settled bool `json:"settled,omitempty"`
}

// Beginning is what is known when an event begins.
type Beginning struct {
	Time   time.Time        `json:"time"`
	Node   model.InstanceID `json:"node,omitempty"`
	Member model.MemberID   `json:"member,omitzero"`
	// Boot is the boot id before a reboot.
	Boot  string `json:"boot,omitempty"`
	Cause Cause  `json:"cause"`
	// Detail is free text, such as the version of an update, or an operator's reason.
	Detail string `json:"detail,omitempty"`
}

// End is how an event has ended. Another node can report it, if the event's own node is gone.
type End struct {
	Ended   time.Time `json:"ended,omitzero"`
	Outcome Outcome   `json:"outcome"`
	// Result is free text, such as an error.
	Result string `json:"result,omitempty"`
}

// Kind says what has happened.
type Kind string

// The kinds. docs/operate.md describes them with their causes.
const (
	Join            Kind = "join"
	Leave           Kind = "leave"
	Removal         Kind = "removal"
	Reboot          Kind = "reboot"
	Lock            Kind = "lock"
	Pause           Kind = "pause"
	Election        Kind = "election"
	Change          Kind = "change"
	Defragmentation Kind = "defragmentation"
	Repair          Kind = "repair"
	Recovery        Kind = "recovery"
	Restore         Kind = "restore"
	RestoreTest     Kind = "restore-test"
	Loss            Kind = "loss"
	Outage          Kind = "outage"
	Disconnection   Kind = "disconnection"
	Access          Kind = "access"
	Absence         Kind = "absence"
	Risk            Kind = "risk"
	BackupFailure   Kind = "backup-failure"
)

// Kinds returns the kinds that this release reports.
func Kinds() []Kind {
	return []Kind{Join, Leave, Removal, Reboot, Lock, Pause, Election, Change, Defragmentation, Repair, Recovery, Restore, RestoreTest, Loss, Outage, Disconnection, Access,
		Absence, Risk, BackupFailure}
}

// IsWatched reports whether each agent gives its own account of an event of this kind.
func (k Kind) IsWatched() bool { return k == Outage || k == Absence || k == Risk || k == BackupFailure }

// Cause says in one word why an event has begun. An outage, a risk and a failure of the backups can have a [model.Reason] instead.
type Cause string

// The causes.
const (
	UnknownCause     Cause = "unknown"
	Operator         Cause = "operator"
	NewCluster       Cause = "new-cluster"
	NewNode          Cause = "new-node"
	Adopted          Cause = "adopted"
	Rejoin           Cause = "rejoin"
	SpotInterruption Cause = "spot-interruption"
	Termination      Cause = "termination"
	InstanceGone     Cause = "instance-gone"
	Replaced         Cause = "replaced"
	JoinFailed       Cause = "join-failed"
	Update           Cause = "update"
	FleetLock        Cause = "fleetlock"
	NoLeader         Cause = "no-leader"
	SlowLeader       Cause = "slow-leader"
	Correction       Cause = "correction"
	FreeSpace        Cause = "free-space"
	DatabaseFull     Cause = "database-full"
	Unresponsive     Cause = "unresponsive"
	WrongData        Cause = "wrong-data"
	LostData         Cause = "lost-data"
	QuorumLost       Cause = "quorum-lost"
	AllMembersLost   Cause = "all-members-lost"
	AllWritesKept    Cause = "all-writes-kept"
	FinalBackup      Cause = "final-backup"
	DataWentBack     Cause = "data-went-back"
	Schedule         Cause = "schedule"
	Crash            Cause = "crash"
	Planned          Cause = "planned"
	Unplanned        Cause = "unplanned"
	MachinesDown     Cause = "machines-down"
)

// Outcome says in one word how an event has ended.
type Outcome string

// The outcomes.
const (
	Running        Outcome = "running"
	UnknownOutcome Outcome = "unknown"
	Canceled       Outcome = "canceled"
	Failed         Outcome = "failed"
	Done           Outcome = "done"
)

// IsRunning reports whether no node has seen the event end.
func (e End) IsRunning() bool { return e.Outcome == Running }

// IsComplete reports whether an event is ready for the journal.
func (e Event) IsComplete() bool { return !e.IsRunning() && (!e.Kind.IsWatched() || e.Settled) }

// Took returns how long an event has taken, or has been running, in whole seconds.
func (e Event) Took(now time.Time) time.Duration {
	if !e.IsRunning() {
		now = e.Ended
	}
	return max(0, now.Sub(e.Time)).Round(time.Second)
}

// IsSince reports whether a part of the event lies after a time.
func (e Event) IsSince(t time.Time) bool { return e.IsRunning() || !e.Ended.Before(t) }

// IsTrouble reports whether a person should look at the event.
func (e Event) IsTrouble() bool {
	mayLoseData := e.Kind == Loss || e.Kind == Recovery && e.Cause != FinalBackup && e.Cause != AllWritesKept
	return mayLoseData || e.Outcome == Failed
}
