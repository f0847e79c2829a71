package model

import (
	"time"

	"github.com/quorumd/quorumd/agent/model/say"
)

// Concern is one part of the agent's work, such as joining or rebooting. In each call of rules.Next,
// every concern returns a [Verdict].
type Concern string

// The concerns, in the order in which rules.Next evaluates them. If two concerns have an action,
// only the action of the earlier one runs.
const (
	ConcernRequest  Concern = "request"
	ConcernElection Concern = "election"
	ConcernLeave    Concern = "leave"
	ConcernCluster  Concern = "cluster"
	ConcernJoin     Concern = "join"
	ConcernVerify   Concern = "verify"
	ConcernReboot   Concern = "reboot"
)

// Concerns returns every concern in order.
func Concerns() []Concern {
	return []Concern{ConcernRequest, ConcernElection, ConcernLeave, ConcernCluster, ConcernJoin, ConcernVerify, ConcernReboot}
}

// Verdict is what one concern returns in one call of rules.Next.
type Verdict struct {
	Reason Reason
	// Detail names the member, hook or instance, for operators. No code compares it.
	Detail string
	Words  say.Text // Detail as data; use Saying and Text
	Action Action
	// Blocks names concerns whose actions must not run now. Only concerns that rules.Next evaluates
	// later can be blocked.
	Blocks []Concern
	// Recheck is when the agent must decide again even if no observation has changed, for example
	// because a time limit is over. It is zero if that is not necessary.
	Recheck time.Time
	Tasks   []Task

	// The other fields are for the summary. No rule reads them.

	// Question is what an operator must decide before this node can get a member, or nil.
	Question *Summary
	// Remedy is what ends this verdict if it lasts, or zero if quorumd explain has the steps.
	Remedy NextStep
	// Backup is the backup that quorumd recover would restore, or nil.
	Backup *StoredSnapshot
	// Recovery is the step of a recovery of a lost quorum, or zero.
	Recovery RecoveryStep
}

// Saying returns the verdict with a detail that can speak of its own node, also where another node shows it.
func (v Verdict) Saying(detail say.Text) Verdict {
	v.Detail, v.Words = detail.String(), detail
	return v
}

// Sayingf is like Saying, with the parameters of [say.Detailf].
func (v Verdict) Sayingf(format string, values ...any) Verdict {
	return v.Saying(say.Detailf(format, values...))
}

// Text returns Detail as data. It has no marks if Detail was set directly.
func (v Verdict) Text() say.Text {
	if v.Words.String() == v.Detail {
		return v.Words
	}
	return say.Detail(v.Detail)
}

// RecoveryStep describes the current step of a recovery of a lost quorum, or why the recovery waits.
type RecoveryStep struct {
	Text  string
	Words say.Text // Text as data
	// Fails reports whether the step probably does not succeed without an operator.
	Fails bool
	// Undecided reports whether only an operator can decide how to continue.
	Undecided bool
	// AsksAt is when the agents stop waiting for volumes without an operator, or zero if they wait for none.
	AsksAt time.Time
}

// Decision is what the agent must do now, and why. rules.Next returns it.
type Decision struct {
	// Action is the action to run now, or nil if there is none.
	Action Action
	// Concern is the concern that returned the action, or empty if there is none.
	Concern Concern
	// Interrupt is why the running action must end early, or empty. Only an offline [Defragment] can be
	// interrupted.
	Interrupt string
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
	// Returns are the voters that this agent has seen return from an unplanned absence in the last minutes.
	Returns []Return
	// Warnings are for operators. No decision depends on them.
	Warnings []Warning
	// QuietWarnings are the warnings that only quorumd doctor shows, because they are dormant or accepted.
	QuietWarnings []Warning
	// Writes are this agent's recent attempts of each [Write], for the warnings of the other agents.
	Writes []WriteReport
	// BackupRole is this agent's part in the backups. NewestBackup is for operators only.
	BackupRole   BackupRole
	NewestBackup KnownBackup
	// LogRole is this agent's part in the uploads of the log, or empty without backup.log.
	LogRole BackupRole
	// SavedUntil is the time up to which the store is known to have all writes, in the log or in a snapshot.
	// It is zero if that is unknown, and without backup.log.
	SavedUntil time.Time
	// SavedLocally reports whether the store of any agent is on the disk of its machine, and so ends with it.
	SavedLocally bool
	// RestoreTest is the last test of this node's store that any agent knows, or nil.
	RestoreTest *RestoreTest
	// Repaired is when this node last replaced its member because of wrong data, or zero.
	Repaired time.Time
	// Recovered is this node's own recovery while the warning Recovered describes it, or nil.
	Recovered *Recovery
	// Recoveries are all recoveries that this node knows, with the newest first.
	Recoveries []KnownRecovery
	// Space is this agent's report for the other agents during a NOSPACE alarm. Spaces has the state of
	// each member's database, and is nil without the alarm.
	Space  SpaceReport
	Spaces []MemberSpace
	// Verify is this agent's report about the voters' data, for the other agents. Compared is the newest
	// comparison of any agent, or zero.
	Verify   VerifyReport
	Compared ComparisonReport
	// Evidence is what these comparisons mean for the backups. It is zero without backups.
	Evidence Evidence
	// Copies has a report for each disputed voter.
	Copies []CopyReport
	// Readiness is this node's report for the founder of a new cluster, on the platform static.
	Readiness Readiness
	// NoRestart is why a request to restart this node's member would fail, or empty.
	NoRestart string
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
	SourceVersions // also View.JoinObstacles
	SourceLocalEtcd
	SourceCertificates
	SourceTagged
	SourceStore
	SourceRegion
	SourceRebooters // for warnings only
	SourceLinks
	SourceLostState // for warnings only
	SourceVitals
	SourceChange
	SourceGateway  // for warnings only
	SourceManifest // for advice only
	SourceVolumes
	// NumSources is the number of sources.
	NumSources
)

var sourceNames = [NumSources]string{"group", "unit", "data", "members", "health", "lock", "target", "spot", "instances", "peers", "wants", "login", "down", "versions", "pulse", "certificates", "member-tags", "backup-store", "region", "rebooters", "links", "lost-state", "change", "vitals", "gateway", "manifest", "volumes"}

// String returns the source's name.
func (s Source) String() string { return sourceNames[s] }
