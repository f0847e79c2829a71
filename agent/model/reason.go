package model

// Reason is why a concern acts or waits. Logs, metrics and `quorumd status` show it. Package
// explain describes each reason for operators.
type Reason string

// Reasons of every concern.
const (
	Idle       Reason = "Idle"
	Refreshing Reason = "Refreshing"
	BackOff    Reason = "BackOff"
	Busy       Reason = "Busy"
	Blocked    Reason = "Blocked"

	MemberUnclear Reason = "MemberUnclear"
	StillVoter    Reason = "StillVoter"
)

// Reasons of leaving.
const (
	MetadataUnavailable Reason = "MetadataUnavailable"
	Leaving             Reason = "Leaving"
	TerminationCanceled Reason = "TerminationCanceled"
	MembersUnavailable  Reason = "MembersUnavailable"
	ScalingToZero       Reason = "ScalingToZero"
	LastVoter           Reason = "LastVoter"
	FinalBackup         Reason = "FinalBackup"
	EndsWithoutBackup   Reason = "EndsWithoutBackup"
	HealthUnknown       Reason = "HealthUnknown"
	AwaitReplacement    Reason = "AwaitReplacement"
	AwaitLock           Reason = "AwaitLock"
	LockUnavailable     Reason = "LockUnavailable"
	WouldLoseQuorum     Reason = "WouldLoseQuorum"
	AcquiringLock       Reason = "AcquiringLock"
	MovingLeader        Reason = "MovingLeader"
	ReleasingLock       Reason = "ReleasingLock"
	AwaitNameExpiry     Reason = "AwaitNameExpiry"
	AwaitHook           Reason = "AwaitHook"
	Left                Reason = "Left"
	DeadlineExceeded    Reason = "DeadlineExceeded"
)

// Reasons of the cluster maintenance.
const (
	NotCoordinator           Reason = "NotCoordinator"
	WritingName              Reason = "WritingName"
	WritingImage             Reason = "WritingImage"
	WritingTag               Reason = "WritingTag"
	TagConflict              Reason = "TagConflict"
	RemovingDeadMember       Reason = "RemovingDeadMember"
	TerminatedMemberResponds Reason = "TerminatedMemberResponds"
	RemovingStaleLock        Reason = "RemovingStaleLock"
	PromotingLearner         Reason = "PromotingLearner"
	CatchingUp               Reason = "CatchingUp"
	MemberTerminating        Reason = "MemberTerminating"
	LearnerStuck             Reason = "LearnerStuck"
	VotersUnhealthy          Reason = "VotersUnhealthy"
	LeaderTooOld             Reason = "LeaderTooOld"
)

// Reasons of joining, also for the initial cluster.
const (
	NotInService       Reason = "NotInService"
	NewNode            Reason = "NewNode"
	ClonedDisk         Reason = "ClonedDisk"
	ForeignData        Reason = "ForeignData"
	UnexpectedEtcd     Reason = "UnexpectedEtcd"
	WrongEtcd          Reason = "WrongEtcd"
	DataDirUnavailable Reason = "DataDirUnavailable"
	SystemdUnavailable Reason = "SystemdUnavailable"
	UnitNotFound       Reason = "UnitNotFound"
	AdoptingMember     Reason = "AdoptingMember"
	MemberRemoved      Reason = "MemberRemoved"
	StartingEtcd       Reason = "StartingEtcd"
	GroupUnavailable   Reason = "GroupUnavailable"
	NotInGroup         Reason = "NotInGroup"
	ClusterMissing     Reason = "ClusterMissing"
	SecondGroup        Reason = "SecondGroup"
	WitnessUnavailable Reason = "WitnessUnavailable"
	StoreConflict      Reason = "StoreConflict"
	OtherCluster       Reason = "OtherCluster"
	AwaitCapacity      Reason = "AwaitCapacity"
	AgentsUnreachable  Reason = "AgentsUnreachable"
	ExistingData       Reason = "ExistingData"
	Bootstrapping      Reason = "Bootstrapping"
	AwaitAgreement     Reason = "AwaitAgreement"
	DataLost           Reason = "DataLost"
	PeerURLInUse       Reason = "PeerURLInUse"
	AwaitMount         Reason = "AwaitMount"
	VolumeReplaced     Reason = "VolumeReplaced"
	LowDiskSpace       Reason = "LowDiskSpace"
	MemberJoining      Reason = "MemberJoining"
	EtcdTooOld         Reason = "EtcdTooOld"
	EtcdTooNew         Reason = "EtcdTooNew"
	EtcdVersionUnknown Reason = "EtcdVersionUnknown"
	AwaitEtcdImage     Reason = "AwaitEtcdImage"
	TaggingInstance    Reason = "TaggingInstance"
	Joining            Reason = "Joining"
	AbandoningLaunch   Reason = "AbandoningLaunch"
	MemberUnhealthy    Reason = "MemberUnhealthy"
	Healthy            Reason = "Healthy"
	Worker             Reason = "Worker"
	WeightedCapacity   Reason = "WeightedCapacity"
)

// Reasons of the comparison of the voters' data. The agent also warns with DataDiffers.
const (
	ComparingData Reason = "ComparingData"
	DataDiffers   Reason = "DataDiffers"
	Rejoining     Reason = "Rejoining"
)

// Reasons of the platform static. The agent also warns with ListUnavailable, ListDiffers and
// ClusterReplaced.
const (
	ListUnavailable    Reason = "ListUnavailable"
	ListDiffers        Reason = "ListDiffers"
	WritingFence       Reason = "WritingFence"
	ClusterUnconfirmed Reason = "ClusterUnconfirmed"
	ClusterReplaced    Reason = "ClusterReplaced"
)

// Reasons of requests (from operators and FleetLock clients).
const (
	RequestAccepted  Reason = "RequestAccepted"
	RequestRefused   Reason = "RequestRefused"
	WrongGroup       Reason = "WrongGroup"
	LockHeldByClient Reason = "LockHeldByClient"
	LockChanged      Reason = "LockChanged"
)

// Reasons of rebooting.
const (
	RebootsDisabled         Reason = "RebootsDisabled"
	RebootDidNotHelp        Reason = "RebootDidNotHelp"
	RebootSourceUnavailable Reason = "RebootSourceUnavailable"
	InstanceTerminating     Reason = "InstanceTerminating"
	RebootsPaused           Reason = "RebootsPaused"
	DateExcluded            Reason = "DateExcluded"
	AwaitWindow             Reason = "AwaitWindow"
	UsersLoggedIn           Reason = "UsersLoggedIn"
	LogindUnavailable       Reason = "LogindUnavailable"
	Inhibited               Reason = "Inhibited"
	NotVoter                Reason = "NotVoter"
	NoSpaceAlarm            Reason = "NoSpaceAlarm"
	VotersMissing           Reason = "VotersMissing"
	AwaitLeader             Reason = "AwaitLeader"
	ClusterTooSmall         Reason = "ClusterTooSmall"
	PreRebootScripts        Reason = "PreRebootScripts"
	ScriptFailed            Reason = "ScriptFailed"
	Rebooting               Reason = "Rebooting"
	RebootStalled           Reason = "RebootStalled"
	AwaitHealthy            Reason = "AwaitHealthy"
	PostRebootScripts       Reason = "PostRebootScripts"
	PauseAfterReboot        Reason = "PauseAfterReboot"
	AwaitSteadyState        Reason = "AwaitSteadyState"
	RebootDone              Reason = "RebootDone"
	AwaitCompaction         Reason = "AwaitCompaction"
	Defragmenting           Reason = "Defragmenting"
	NoRoomToDefragment      Reason = "NoRoomToDefragment"
	LockHeldByOperator      Reason = "LockHeldByOperator"
	LockReserved            Reason = "LockReserved"
)

// Reasons of elections.
const (
	HasLeader                Reason = "HasLeader"
	Electing                 Reason = "Electing"
	NoLeader                 Reason = "NoLeader"
	QuorumLost               Reason = "QuorumLost"
	Recovering               Reason = "Recovering"
	CorruptAlarm             Reason = "CorruptAlarm"
	LeaderUnknown            Reason = "LeaderUnknown"
	LeaderStalled            Reason = "LeaderStalled"
	EtcdUnresponsive         Reason = "EtcdUnresponsive"
	ForceElectionDisabled    Reason = "ForceElectionDisabled"
	ForceElectionCooldown    Reason = "ForceElectionCooldown"
	AttemptsExhausted        Reason = "AttemptsExhausted"
	AwaitReboot              Reason = "AwaitReboot"
	ProposingRestart         Reason = "ProposingRestart"
	AwaitTurn                Reason = "AwaitTurn"
	RestartingEtcd           Reason = "RestartingEtcd"
	LeaderElected            Reason = "LeaderElected"
	ForceElectionFailed      Reason = "ForceElectionFailed"
	ForceElectionInterrupted Reason = "ForceElectionInterrupted"
)
