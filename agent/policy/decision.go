package policy

import "time"

// Concern is one part of the agent's work, such as joining or rebooting. In each call of [Next],
// every concern returns a [Verdict].
type Concern string

// The concerns, in the order in which Next evaluates them. If two concerns have an action, only the
// action of the earlier one runs.
const (
	ConcernRequest  Concern = "request"
	ConcernElection Concern = "election"
	ConcernLeave    Concern = "leave"
	ConcernCluster  Concern = "cluster"
	ConcernJoin     Concern = "join"
	ConcernReboot   Concern = "reboot"
)

// Concerns returns every concern in order.
func Concerns() []Concern {
	return []Concern{ConcernRequest, ConcernElection, ConcernLeave, ConcernCluster, ConcernJoin, ConcernReboot}
}

// Verdict is what one concern returns in one call of [Next].
type Verdict struct {
	Reason Reason
	// Detail names the member, hook or instance, for operators. No code compares it.
	Detail string
	Action Action
	// Blocks names concerns whose actions must not run now. Only concerns that Next evaluates later
	// can be blocked.
	Blocks []Concern
	// Recheck is when the agent must decide again even if no observation has changed, for example
	// because a time limit is over. It is zero if that is not necessary.
	Recheck time.Time
	Tasks   []Task
}

// Decision is what the agent must do now, and why. [Next] returns it.
type Decision struct {
	// Action is the action to run now, or nil if there is none.
	Action Action
	// Concern is the concern that returned the action, or empty if there is none.
	Concern Concern
	// Tasks are the tasks that must run, without duplicates.
	Tasks []Task
	// Verdicts has the result of each concern.
	Verdicts map[Concern]Verdict
	// Recheck is when the agent must decide again even if no observation has changed, for example
	// because a time limit is over. It is zero if that is not necessary.
	Recheck time.Time
	// Stale is the earliest time in Expires, or zero if there is none.
	Stale time.Time
	// Expires has, for each source, the time when its last observation becomes too old for this
	// decision.
	Expires [NumSources]time.Time
	// TooOld reports, for each source, whether its last observation was already too old for this
	// decision. The next observation can then change the decision, even if it shows the same value.
	TooOld [NumSources]bool
	// Coordinator reports whether this agent does the cluster maintenance.
	Coordinator bool
	// Warnings are for operators. No decision depends on them.
	Warnings []Warning
	// Writes are this agent's recent attempts of each [Write], for the warnings of the other agents.
	Writes []WriteReport
	// Recovered is the recovery that the warning Recovered describes, or nil if there is no such
	// warning.
	Recovered *Recovery
	// Summary is the state of the cluster, also for operators only.
	Summary Summary
}

// Source is where a fact comes from. Each source has its own observer.
type Source int

// The sources.
const (
	SourceGroup Source = iota
	SourceUnit
	SourceData
	SourceMembers
	SourceHealth // View.Health and View.LocalHealth
	SourceLock
	SourceTarget
	SourceSpot
	SourceInstances
	SourcePeers
	SourceRebootSignals
	SourceLogin
	SourceUnits
	SourceVersions
	SourceLocalEtcd
	SourceCertificates // for warnings only
	SourceTagged
	SourceStore
	SourceRegion
	SourceRebooters // for warnings only
	// NumSources is the number of sources.
	NumSources
)

var sourceNames = [NumSources]string{"group", "unit", "data", "members", "health", "lock", "target", "spot", "instances", "peers", "wants", "login", "down", "versions", "pulse", "certificates", "member-tags", "backup-store", "region", "rebooters"}

// String returns the source's name.
func (s Source) String() string { return sourceNames[s] }

// State is what [Next] must remember for its next call. The agent keeps it only in memory. After a
// restart without this state, the agent only waits longer.
type State struct {
	// Learners is the raft progress of each learner.
	Learners map[MemberID]Progress
	// NotFoundSince has the time when EC2 first reported an instance as unknown. The time is zero if
	// the instance runs in another region or account, see trackNotFound.
	NotFoundSince map[InstanceID]time.Time
	// Terminated are the instances that EC2 has reported as terminated.
	Terminated map[InstanceID]bool
	// TerminatingSince is when the group first showed each instance as terminating.
	TerminatingSince map[InstanceID]time.Time
	// ReplacedSince is since when each voter has failed while the group replaces its instance.
	ReplacedSince map[MemberID]time.Time
	// InRegion are the instances that the group has listed. They run in no other region or account.
	InRegion map[InstanceID]bool
	// KeepsVolume are the instances whose EBS volumes remain after their termination. EC2 shows this
	// only until the termination.
	KeepsVolume map[InstanceID]bool
	// VoterDownSince is when each voter stopped serving. It is only tracked for the clients' DNS name.
	VoterDownSince map[MemberID]time.Time
	// CoordinatorSince is when this agent became the coordinator, or zero if it is not the
	// coordinator.
	CoordinatorSince time.Time
	// DownSince is when the last process of etcd's unit on this node ended, or zero while a process
	// runs.
	DownSince time.Time
	// Start is the check of the etcd that the agent has started last.
	Start StartCheck
	// LaunchingSince is when this node began to join. It is zero if the node is a voter, or should not
	// be in service.
	LaunchingSince time.Time
	// ReturnedSince is when the termination of this node's instance was last canceled. The group can
	// open a launch hook again after that, even if the agent completed the hook earlier.
	ReturnedSince time.Time
	// LaunchAbandoned reports whether this node has stopped trying to join, so that the group replaces
	// its instance.
	LaunchAbandoned bool
	// FailingSince is when etcd first failed to run as this node's learner. It is reset when the
	// learner makes progress.
	FailingSince time.Time
	// FailedVersion is the etcd version of the learner that this node last removed, because that
	// version does not work in the cluster.
	FailedVersion FailedVersion
	// UnsavedNotice is the termination notice that is not saved to disk yet, or nil if there is none.
	UnsavedNotice *TerminationNotice
	// NotServingSince is when the member of this terminating node stopped serving. ServingSince is
	// when the member last began to serve. A member that crashes repeatedly serves only for moments,
	// which do not reset NotServingSince.
	NotServingSince, ServingSince time.Time
	// CapacitySince is when the number of voters began to differ from the desired capacity, or zero if
	// it does not differ.
	CapacitySince time.Time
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
	// NoTagSince is when the agent first read that the group has no tag quorumd:cluster-id, or zero if
	// the group has the tag.
	NoTagSince time.Time
	// StoppedForBackup reports whether this node has stopped its etcd to save its data, because the
	// group was scaled to zero while etcd had no quorum.
	StoppedForBackup bool
	// UntaggedSince is when the agent first saw that this instance lacks the tag quorumd:member. The
	// instance needs this tag before its member votes. UntaggedSince is zero if the instance has the
	// tag, or does not need it yet.
	UntaggedSince time.Time
	// ZeroSince is when the group's desired capacity became zero, or its deletion began. It is zero if
	// the group should have instances.
	ZeroSince time.Time
	// SpotSince is when this node first saw a Spot interruption.
	SpotSince time.Time
	// StayedAt is the last time at which instance metadata showed that this instance is not
	// terminating.
	StayedAt time.Time
	// QueuedSince is when this node first needed the lock in order to leave the cluster.
	QueuedSince time.Time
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
	// WaitingSince is when this node began to wait for the lock.
	WaitingSince time.Time
	// UsersSince is when logged-in users became the only reason to delay a reboot.
	UsersSince time.Time
	// ReservedRevision is the last known revision of this node's slot of the lock. ReservedSince is
	// when this node first saw the slot with this revision.
	ReservedRevision int64
	ReservedSince    time.Time
	// BlockedSince is when this node became unable to acquire or use the lock, for example because
	// another voter is unhealthy. After a time limit, the node releases its slot or leaves the queue.
	BlockedSince time.Time
	// ScriptsFor is the revision that this node's slot of the lock had when the agent last started
	// reboot scripts.
	ScriptsFor int64
	// HealthySince is when this node became healthy after its reboot. UnhealthySince is when this
	// node became unhealthy, or when its health became unknown.
	HealthySince, UnhealthySince time.Time
	// DefragRequestedAt is when an operator last requested a defragmentation.
	DefragRequestedAt time.Time
	// Release is the release of the operating system that all voters run, and since when all of them
	// have run it.
	Release Release
	// FullSize is the size in bytes that the largest database has had during the current NOSPACE
	// alarm. It is 0 if there is no alarm.
	FullSize int64
	// Leader tracks since when etcd has had no leader, and the progress of the restart plan.
	Leader LeaderTracking
	// Cluster is the cluster's state in the summary, and since when it has had this state.
	Cluster ClusterTracking
	// writes has the newest attempt of each [Write] on any node. For MemberTagWrite, it has this
	// node's own attempt.
	writes [numWrites]writeAttempt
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
