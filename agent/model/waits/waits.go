// Package waits has the times for which the rules wait before they act or warn, unless a key of the
// configuration sets that time.
//
// With the build tag shortwaits, each of them is a third as long. Tests with real agents use such a
// binary, so that they end sooner. Never run it in production.
//
// Three kinds of times do not belong here, because a busy machine would break them if they were shorter:
// the maximum age of an observation, the timeout of a request, and the time that etcd or systemd needs
// for a step, such as an election. They stand next to their rules.
package waits

import "time"

// The waits of all rules.
const (
	// LateLimit is how long an action that timed out can still take effect.
	LateLimit = time.Minute / speedUp
	// Coordinator is the default of model.Config.CoordinatorTimeout.
	Coordinator = time.Minute / speedUp
	// NotFoundAfter is the default of model.Config.NotFoundAfter.
	NotFoundAfter = time.Hour / speedUp
)

// The waits of nodes that join and leave.
const (
	// NoReplacementAfter is the default of model.Config.NoReplacementAfter.
	NoReplacementAfter = time.Minute / speedUp
	// Learner is the default of model.Config.LearnerTimeout.
	Learner = 10 * time.Minute / speedUp
	// FailsFor is how long etcd must fail as a learner before the node assumes that etcd's version is
	// the cause, and removes the learner. With quorumd's units, systemd starts etcd six times in this
	// time.
	FailsFor = time.Minute / speedUp
	// FailedVersionAgain is the pause before the node tries the same version again. The node cannot
	// see whether the cause still exists. For example, old log entries of 3.5 disappear after some
	// hundred writes. Each attempt adds a learner and archives its data, so attempts are rare.
	FailedVersionAgain = time.Hour / speedUp
	// YieldAfter is how long a learner whose etcd keeps failing stays while another node waits to join. It is longer
	// than FailsFor, so that the node can first find a wrong version.
	YieldAfter = 2 * time.Minute / speedUp
	// FirstJoinPause and LongestJoinPause limit the pause of a node whose learner was removed.
	FirstJoinPause   = time.Minute / speedUp
	LongestJoinPause = 30 * time.Minute / speedUp
	// ReplacedAfter is how long the voter of an instance that its group replaces must have failed before
	// the coordinator removes it. A restart of etcd takes less time.
	ReplacedAfter = 30 * time.Second / speedUp
	// DropVoterAfter is how long a voter's address stays in the clients' DNS name after the voter has
	// stopped serving. Most voters serve again sooner.
	DropVoterAfter = 30 * time.Second / speedUp
	// DNSSpread is how long Route 53 takes to copy a changed record to all its servers.
	DNSSpread = time.Minute / speedUp
	// MaxDNSWait limits how long a terminating instance keeps running after its node has left etcd.
	// The instance waits because clients can still have its address from an old DNS record. Only new
	// connections use the record, so a longer delay is not worth it.
	MaxDNSWait = 90 * time.Second / speedUp
)

// The waits of reboots and of other work under the lock.
const (
	// BlockedLimit is how long a node keeps the lock while it cannot continue, for example because AWS
	// does not respond.
	BlockedLimit = 3 * time.Minute / speedUp
	// Stable is how long an etcd must run without a break until its earlier crashes no longer count.
	Stable = 5 * time.Minute / speedUp
	// RefusedWait is the shortest time for which the agent keeps a FleetLock client's slot after it has
	// refused the client. If the client has already begun a reboot, logind reports the reboot within
	// this time.
	RefusedWait = 30 * time.Second / speedUp
	// ReservedKept is how long a slot stays reserved for a client that does not repeat its request.
	ReservedKept = 10 * time.Minute / speedUp
	// ScriptsAgain is how long the agent waits before it repeats a reboot script that failed.
	ScriptsAgain = 10 * time.Minute / speedUp
	// DrainAgain replaces ScriptsAgain for the scripts of pre-reboot.d, after they have failed too often in a row.
	DrainAgain = 24 * time.Hour / speedUp
	// SteadyWithin is how long the agent waits for a FleetLock client to release the lock
	// (steady-state) after the machine has rebooted and is healthy. After that time, the agent
	// releases the lock itself.
	SteadyWithin = 5 * time.Minute / speedUp
	// RelapseAfter applies to the pause after a reboot (RebootConfig.PauseBetween). The pause starts
	// again only if the node has been unhealthy for this long.
	RelapseAfter = 30 * time.Second / speedUp
	// ImageAgain is the pause between two WriteImage actions for the same release. The action must be
	// repeated, because the image of a release is sometimes published later than the release.
	ImageAgain = 24 * time.Hour / speedUp
	// CompactionLimit is how long a defragmentation waits for a compaction. Other nodes wait for the lock
	// during that time, and an early defragmentation only frees less space.
	CompactionLimit = 10 * time.Minute / speedUp
	// FallBackAgain is the pause after a fallback that has not helped. Its cause, such as a full disk, can end.
	FallBackAgain = 10 * time.Minute / speedUp
	// DefragAgain is the pause between two defragmentations of a member. If a defragmentation did not
	// free enough space, a second one soon after it would not help.
	DefragAgain = 24 * time.Hour / speedUp
)

// The waits of forced elections, recoveries and comparisons.
const (
	// ForcedGap is the shortest time between two plans that operators request.
	ForcedGap = time.Minute / speedUp
	// StoreWait is how long a survivor waits for the backup store. After that, it continues without the
	// store, so that an outage of S3 does not prolong the outage of etcd.
	StoreWait = 30 * time.Second / speedUp
	// FetchWithin is how long a recovery waits for the volumes of lost members before it asks an operator. A new
	// instance usually needs less time to boot.
	FetchWithin = 5 * time.Minute / speedUp
	// CompareAgain is the pause between two comparisons while something needs a result soon.
	CompareAgain = 30 * time.Second / speedUp
	// RepairAgain is how long a node warns after the repair of its data, and leaves another one to an operator.
	RepairAgain = 7 * 24 * time.Hour / speedUp
)

// The waits of a slow leader.
const (
	// MoveAgain is the pause between two moves of the leadership away from a slow member.
	MoveAgain = 10 * time.Minute / speedUp
	// MovesHelped is how long the cluster must have no slow leader until earlier moves no longer count. It is
	// a whole day, so that the load of each day does not cause new moves.
	MovesHelped = 24 * time.Hour / speedUp
)

// The waits before warnings and advice.
const (
	// JoinsWithin is how long operators are told to wait for a missing voter. A new instance usually
	// needs less time to boot and to join.
	JoinsWithin = 5 * time.Minute / speedUp
	// WriteWarnAfter is how far apart two failed attempts must be, without a success between them,
	// before the agents warn. Shorter failures are usual in AWS.
	WriteWarnAfter = time.Minute / speedUp
	// ComparisonsFailAfter is how long the comparisons of the data can miss a healthy voter without a warning.
	ComparisonsFailAfter = 10 * time.Minute / speedUp
	// VolumeLeftAfter is how long a volume can stay without a member and without a warning.
	VolumeLeftAfter = 24 * time.Hour / speedUp
	// LockHeldLongAfter is how long a node can hold the lock without a warning.
	LockHeldLongAfter = 30 * time.Minute / speedUp
	// SettingsDifferAfter is how long a rollout of new settings can pause without a warning.
	SettingsDifferAfter = time.Hour / speedUp
	// CapacityAfter is how long voters can be missing without a warning about the group's capacity.
	CapacityAfter = 15 * time.Minute / speedUp
)
