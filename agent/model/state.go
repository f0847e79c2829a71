package model

import "time"

// State is what rules.Next must remember for its next call. The agent keeps it only in memory. After a
// restart without this state, the agent only waits longer.
//
// Each part belongs to the package of rules that its tag names. All rules can read a part, but only its
// owner writes it. A test in test/structure checks that.
type State struct {
	KnowState     `owner:"know"`
	WitnessState  `owner:"witness"`
	FenceState    `owner:"fence"`
	SweepState    `owner:"volume"`
	DisruptState  `owner:"lock"`
	VerifyState   `owner:"verify"`
	DefragState   `owner:"defrag"`
	RestartState  `owner:"restart"`
	RebootState   `owner:"reboot"`
	MaintainState `owner:"maintain"`
	RecoveryState `owner:"recovery"`
	ElectionState `owner:"election"`
	JoinState     `owner:"join"`
	LeaveState    `owner:"leave"`
	AdviceState   `owner:"advice"`
	TroubleState  `owner:"trouble"`
	ReportState   `owner:"report"`
	StatusState   `owner:"status"`
}

// KnowState is what package know remembers about the instances, the group, the learners and this node's etcd.
type KnowState struct {
	// Learners is the raft progress of each learner.
	Learners map[MemberID]Progress
	// NotFoundSince has the time when EC2 first reported an instance as unknown. The time is zero if
	// the instance runs in another region or account, see trackNotFound in package know.
	NotFoundSince map[InstanceID]time.Time
	// Terminated are the instances that EC2 has reported as terminated.
	Terminated map[InstanceID]bool
	// InRegion are the instances that the group has listed. They run in no other region or account.
	InRegion map[InstanceID]bool
	// KeepsVolume are the instances whose EBS volumes remain after their termination. EC2 shows this
	// only until the termination.
	KeepsVolume map[InstanceID]bool
	// ZeroSince is when the group's desired capacity became zero, or its deletion began. It is zero if
	// the group should have instances.
	ZeroSince time.Time
	// CoordinatorSince is when this agent became the coordinator, or zero if it is not the
	// coordinator.
	CoordinatorSince time.Time
	// DownSince is when the last process of etcd's unit on this node ended, or zero while a process
	// runs.
	DownSince time.Time
	// OtherDirSince is since when an etcd with an owner has responded although no process uses its data directory, or zero.
	OtherDirSince time.Time
}

// WitnessState is what package witness remembers about the group's tag.
type WitnessState struct {
	// NoTagSince is when the agent first read that the group has no tag quorumd:cluster-id, or zero if
	// the group has the tag.
	NoTagSince time.Time
	// Tag is the last value of that tag that the agent has read, and TagChanged is when it last read another
	// value than before. Until then, TagChanged is zero.
	Tag        string
	TagChanged time.Time
}

// FenceState is what package fence remembers about this instance's tag.
type FenceState struct {
	// UntaggedSince is when the agent first saw that this instance lacks the tag quorumd:member. The
	// instance needs this tag before its member votes. UntaggedSince is zero if the instance has the
	// tag, or does not need it yet.
	UntaggedSince time.Time
}

// SweepState is what package volume remembers about the volumes that no member uses.
type SweepState struct {
	// SweptMembers are the members in the last list, and SweepSince is when it first saw them.
	SweptMembers MemberSet
	SweepSince   time.Time
	// LeftSince is when the coordinator first saw each volume without its instance and its member.
	LeftSince map[VolumeID]time.Time
}

// DisruptState is what package lock remembers about the wait for the lock, and about the other voters.
type DisruptState struct {
	// WaitingSince is when this node began to wait for the lock.
	WaitingSince time.Time
	// BlockedSince is when this node became unable to acquire or use the lock, for example because
	// another voter is unhealthy. After a time limit, the node releases its slot or leaves the queue.
	BlockedSince time.Time
	// Absences has the voters that fail without the lock, or have done so in the last minutes.
	Absences map[MemberID]Absence
	// CrashesSeen and BootSeen are the values of Unit.Crashes and Unit.NewBoot that Absences already reflects.
	CrashesSeen int
	BootSeen    bool
	// ReturnsSeen reports whether Absences already reflects View.EarlierReturns.
	ReturnsSeen bool
}

// VerifyState is what package verify remembers about the voters' data.
type VerifyState struct {
	// Verify has what the comparisons have shown about the voters' data.
	Verify VerifyTracking
}

// DefragState is what package defrag remembers about defragmentations and a full database.
type DefragState struct {
	// DefragRequestedAt is when an operator last requested a defragmentation.
	DefragRequestedAt time.Time
	// DefragCanceledBy is the id of the request that has last withdrawn such a request.
	DefragCanceledBy string
	// FullSize is the size in bytes that the largest database has had during the current NOSPACE
	// alarm. It is 0 if there is no alarm.
	FullSize int64
	// Space is this node's part in ending the alarm.
	Space SpaceTracking
}

// RestartState is what package restart remembers about the changes of this node's etcd.
type RestartState struct {
	// Change has the progress of a restart, and the fallbacks.
	Change ChangeTracking
}

// RebootState is what package reboot remembers about the lock, its clients and the steps of a reboot.
type RebootState struct {
	// ClearSince is when this node first saw that no other node holds the lock, or zero if another
	// node holds it.
	ClearSince time.Time
	// LockAcquired is the value of Lock.LastAcquired when the agent last read the lock. If the next
	// read shows another value, a node has acquired the lock between the two reads.
	LockAcquired int64
	// Pending is the client or operator that waits for the lock, or nil if there is none.
	Pending *PendingClaim
	// QueueRestored reports whether the agent has checked the lock's queue for an entry from before
	// its restart.
	QueueRestored bool
	// NotRequiredSince is when each reboot source stopped requiring a reboot.
	NotRequiredSince map[RebootSource]time.Time
	// RequestedAt is when a FleetLock client requested the lock from this node. It is zero if the
	// client has received the lock since then. RequestedRevision is the revision that this node's slot
	// of the lock had at the time RequestedAt, or 0 if the node had no slot.
	RequestedAt       time.Time
	RequestedRevision int64
	// Repeated is the last request of a FleetLock client that was refused because its previous reboot
	// has not helped, or nil.
	Repeated *PendingClaim
	// UsersSince is when logged-in users became the only reason to delay a reboot.
	UsersSince time.Time
	// ReservedRevision is the last known revision of this node's slot of the lock. ReservedSince is
	// when this node first saw the slot with this revision.
	ReservedRevision int64
	ReservedSince    time.Time
	// ScriptsFor is the revision that this node's slot of the lock had when the agent last started
	// reboot scripts.
	ScriptsFor int64
	// Aborting reports whether this node has given up the reboot of Record.Undo, even if it could not save
	// that. AwaitsAbort is the id of the last request that has waited for the scripts of abort-reboot.d.
	Aborting    bool
	AwaitsAbort string
	// HealthySince is when this node became healthy after its reboot. UnhealthySince is when this
	// node became unhealthy, or when its health became unknown.
	HealthySince, UnhealthySince time.Time
}

// MaintainState is what package maintain remembers about the other voters and the backups.
type MaintainState struct {
	// TerminatingSince is when the group first showed each instance as terminating.
	TerminatingSince map[InstanceID]time.Time
	// ReplacedSince is since when each voter has failed while the group replaces its instance.
	ReplacedSince map[MemberID]time.Time
	// LearnerSince is when the member list first had each learner. It is only tracked if etcd has an owner.
	LearnerSince map[MemberID]time.Time
	// VoterDownSince is when each voter stopped serving. It is only tracked for the clients' DNS name.
	VoterDownSince map[MemberID]time.Time
	// Release is the release of the operating system that all voters run, and since when all of them
	// have run it.
	Release Release
	// Backups has the newest backup of the cluster, and since when this agent makes the backups.
	Backups BackupTracking
	// Log is the same for the uploads of the log. It stays zero without backup.log.
	Log BackupTracking
	// Moves limits the moves of the leadership away from a slow member.
	Moves MoveTracking
	// OutpacedSince is since when a quorum has been clearly faster than this node's member, or zero.
	OutpacedSince time.Time
}

// RecoveryState is what package recovery remembers about a lost quorum.
type RecoveryState struct {
	// LostSince is when the cluster permanently lost its quorum. It is zero if enough voters are left.
	LostSince time.Time
	// SurvivorsSince is when this node first saw that all other survivors take part in the recovery.
	// It is zero if a survivor does not take part, or if there is no other survivor.
	SurvivorsSince time.Time
	// NoVotersSince is when EC2 first showed that the group's cluster has no voters outside the group.
	// It is zero if such voters may exist, or if a member responds. An operator can restore a snapshot
	// 15 seconds after this time or later, because the tag of a new voter can appear late.
	NoVotersSince time.Time
	// NoMembersSince is when this node, which has no data, first saw that no other instance of the
	// group can have a member of the lost cluster. It is zero if an instance may have one.
	NoMembersSince time.Time
	// AgreedSince is since when this process has known that this node's recovery is under way, or zero.
	AgreedSince time.Time
}

// ElectionState is what package election remembers about etcd's leader.
type ElectionState struct {
	// Leader tracks since when etcd has had no leader, and the progress of the restart plan.
	Leader LeaderTracking
}

// JoinState is what package join remembers about the launch of this node and the start of its etcd.
type JoinState struct {
	// Start is the check of the etcd that the agent has started last.
	Start StartCheck
	// LaunchingSince is when this node began to join. It is zero if the node is a voter, or should not
	// be in service.
	LaunchingSince time.Time
	// LaunchAbandoned reports whether this node has stopped trying to join, so that the group replaces
	// its instance.
	LaunchAbandoned bool
	// FailingSince is when etcd first failed to run as this node's learner. It is reset when the
	// learner makes progress.
	FailingSince time.Time
	// FailedVersion is the etcd version of the learner that this node last removed, because that
	// version does not work in the cluster.
	FailedVersion FailedVersion
	// FailedJoins has this node's learners that have not become voters.
	FailedJoins FailedJoins
}

// LeaveState is what package leave remembers about the termination of this node's instance.
type LeaveState struct {
	// UnsavedNotice is the termination notice that is not saved to disk yet, or nil if there is none.
	UnsavedNotice *TerminationNotice
	// SpotSince is when this node first saw a Spot interruption.
	SpotSince time.Time
	// StayedAt is the last time at which instance metadata showed that this instance is not
	// terminating.
	StayedAt time.Time
	// ReturnedSince is when the termination of this node's instance was last canceled. The group can
	// open a launch hook again after that, even if the agent completed the hook earlier.
	ReturnedSince time.Time
	// QueuedSince is when this node first needed the lock in order to leave the cluster.
	QueuedSince time.Time
	// NotServingSince is when the member of this terminating node stopped serving. ServingSince is
	// when the member last began to serve. A member that crashes repeatedly serves only for moments,
	// which do not reset NotServingSince.
	NotServingSince, ServingSince time.Time
	// StoppedForBackup reports whether this node has stopped its etcd to save its data, because the
	// group was scaled to zero while etcd had no quorum.
	StoppedForBackup bool
	// GivenUpSince is the value of ZeroSince when an operator gave up this node's data.
	GivenUpSince time.Time
	// Removal is the last request of quorumd remove that has found its node.
	Removal NodeRemoval
}

// NodeRemoval tells a node that a request has removed from one that never had a member.
type NodeRemoval struct {
	Request string
	Node    InstanceID
	// Since is when the agent has begun to handle the request.
	Since time.Time
}

// AdviceState is what package advice remembers about the connections between the members.
type AdviceState struct {
	// Links has the faults between the members, and since when they exist.
	Links LinkTracking
}

// TroubleState is what package trouble remembers about the vital signs.
type TroubleState struct {
	// TroubleSince is since when each node has shown the signs of a trouble that must last.
	TroubleSince map[NodeTrouble]time.Time
}

// NodeTrouble is one kind of trouble on one node.
type NodeTrouble struct {
	Kind string
	Node InstanceID
}

// ReportState is what package report remembers for the warnings.
type ReportState struct {
	// CapacitySince is when the number of voters began to differ from the desired capacity, or zero if
	// it does not differ.
	CapacitySince time.Time
	// SettingsSeen describes the members' settings while they differ, and SettingsSince is when it has last changed.
	SettingsSeen  string
	SettingsSince time.Time
	// Writes has the newest attempt of each [Write] on any node. For MemberTagWrite, it has this
	// node's own attempt.
	Writes [NumWrites]WriteAttempt
}

// StatusState is what package status remembers about its last summary.
type StatusState struct {
	// Cluster is the cluster's state in the summary, and since when it has had this state.
	Cluster ClusterTracking
}

// Release is a release of the operating system. OS is its name, or empty if the voters run
// different releases.
type Release struct {
	OS    string
	Since time.Time
}

// Progress is a learner's raft index, and the time of its last change.
type Progress struct {
	Index uint64
	Since time.Time
}

// LeaderTracking is the part of [State] about etcd's leader and the restart plan.
type LeaderTracking struct {
	// NoLeaderSince is when the reports of the agents first showed that there is no leader, and that
	// restarts could help. It is zero if the current reports do not show that.
	NoLeaderSince time.Time
	// LedSince is when this agent first saw that there is a leader, or zero if it sees none now.
	LedSince time.Time
	// LeaderlessSince is when etcd lost its leader, as far as this agent knows. Unlike NoLeaderSince,
	// it is set even if a restart could not help. It is zero if there is a leader, or if this node has
	// no voter.
	LeaderlessSince time.Time
	// UnresponsiveSince is when all ports of this node's etcd stopped responding, or zero if a port
	// responds.
	UnresponsiveSince time.Time
	RestartProgress
}

// RestartProgress is the part of [State] about the current restart plan.
type RestartProgress struct {
	// Plan is the plan's id.
	Plan string
	// Since is when this process of the agent began to take part in the plan. OverSince is when the
	// last member's turn to restart ended.
	Since, OverSince time.Time
	// Turn is the position in [RestartPlan.Order] of the member that restarts now, because the members
	// restart one after another. TurnSince is when its turn began, or zero if no turn has begun yet.
	// DoneSince is when that member reported that it has restarted.
	Turn                 int
	TurnSince, DoneSince time.Time
	// StoppedSince is when this node's etcd was stopped for the plan. AllStoppedSince is when all
	// members that take part were stopped.
	StoppedSince, AllStoppedSince time.Time
}

const (
	// TurnTime is the longest time that a restart plan waits for the restart of one member.
	TurnTime = 60 * time.Second
	// SettleTime is how long a plan waits for a leader after it has restarted a member.
	SettleTime = 5 * time.Second
)

// TurnEnds returns when the current turn ends. It returns the zero time if the turns have not
// begun, or are over. A turn lasts until shortly after the member has restarted, and at most a
// minute (TurnTime).
func (st *RestartProgress) TurnEnds(e *RestartAttempt) time.Time {
	switch {
	case st.TurnSince.IsZero() || st.Turn == len(e.Plan.Order):
		return time.Time{}
	case !st.DoneSince.IsZero():
		return st.DoneSince.Add(SettleTime)
	}
	return st.TurnSince.Add(TurnTime)
}

// PortTaken is the text of an [EtcdStart] whose client port was taken.
const PortTaken = "the client port was in use"

// StartCheck is the state of the check that follows each start of etcd by the agent. A unit can keep
// the agent's settings from etcd, which then runs as another member, or creates an empty cluster.
type StartCheck struct {
	// The field At is when the last start ended, or when this agent process first saw etcd's unit.
	At time.Time
	// Open reports whether the etcd of that start has neither shown its ids nor stopped yet.
	Open bool
	// OwnPort reports whether a response on the client port can only come from the etcd of that start.
	OwnPort bool
	// PortConfirmed reports whether this node's member has ever responded on the client port.
	PortConfirmed bool
	// Peers is [StartEtcd.Peers] of the last start, or empty if this agent process has not started etcd.
	Peers string
	// Unsaved is a wrong start that is not in the record yet, or nil if there is none.
	Unsaved *WrongStart
}
