package model

import (
	"strconv"
	"time"
)

// Change describes how the next start of etcd on this node differs from the earlier ones. Its texts name
// versions, variables and files, but no values, because the agent publishes them.
type Change struct {
	// Pending has the differences from the etcd that runs, such as "etcd 3.6.16" or "ETCD_SNAPSHOT_COUNT".
	Pending []string
	// Version is the version of etcd at its next start, or zero if it is unknown.
	Version Version
	// Unusable is why the next start cannot work, for example because the program does not run.
	Unusable string
	// Certificate is a file with which the member would stay out after the next start, or zero.
	Certificate Certificate
	// OldEntries reports whether the next start would replay entries of etcd 3.5 that Version cannot read.
	OldEntries bool
	// Quota is the quota of the next start, and ServedQuota is that of the etcd that has last served. Each is in
	// bytes, or 0 if it is unknown.
	Quota, ServedQuota int64
	// JoinQuota is the quota of a new member on this node, or 0 if it is unknown.
	JoinQuota int64

	// Unproven has the differences from the etcd that has last served, and Served is its version. NoFallback
	// is why the agent cannot start that etcd again, or empty if it can, or if nothing has changed.
	Unproven   []string
	Served     Version
	NoFallback string
	// Suspect has the differences of the last start from the etcd that has last served. So the member has never
	// served with them. Runs reports whether the process of that start runs.
	Suspect []string
	Runs    bool
	// Failure is how the change has failed. It is set only while etcd runs after a [FallBack], and the unit
	// still has that change.
	Failure string
	// NewConfig reports whether quorumd.yaml possibly has the correction of that failure, but the agent has not read it.
	NewConfig bool
	// RestartedFor is Holder.Since of the last [ApplyChange] after which systemd has started etcd.
	RestartedFor time.Time
	// TLS is not a part of Pending, because the unit gets a round only with its restart.
	TLS TLSState
}

// PendingCA is the entry of [Change.Pending] for CAs that etcd has not loaded.
const PendingCA = "the CA"

// CanFallBack reports whether the agent can start etcd without the change.
func (c Change) CanFallBack() bool { return len(c.Unproven) > 0 && c.NoFallback == "" }

// LacksRoom reports whether the change lowers the quota of the member h so far that its database has no room.
func (c Change) LacksRoom(h Health) bool {
	lowers := len(c.Pending) > 0 && c.Quota != 0 && (h.Quota == 0 || c.Quota < h.Quota)
	return lowers && !h.HasRoomIn(c.Quota)
}

// CannotHold reports whether a new member on this node would have no room for the database of the member h, because
// its quota is lower. It would then stop the writes of the whole cluster.
func (c Change) CannotHold(h Health) bool {
	if h.Quota == 0 {
		return c.JoinQuota != 0 && h.DBSize > c.JoinQuota
	}
	return c.JoinQuota != 0 && c.JoinQuota < h.Quota && !h.HasRoomIn(c.JoinQuota)
}

// ProvenAfter is how long etcd must serve until its program and settings count as working.
const ProvenAfter = 10 * time.Second

// FirstWithoutV2 is the first version of etcd that cannot apply the entries of 3.5 in its log. 3.7.3 panics at them,
// and 3.7.5 drops them.
var FirstWithoutV2 = Version{Major: 3, Minor: 7}

// RestartRequest is the request of quorumd restart for the member of one instance.
type RestartRequest struct {
	Instance InstanceID
	State    RequestState
	// Always is set if the member must also restart without a pending change.
	Always bool
	// Err is why the request has failed.
	Err string
	// Revision is etcd's revision when the request last changed.
	Revision int64
}

// RequestState is the state of a [RestartRequest].
type RequestState string

// The states, with the values that are stored in etcd.
const (
	RequestOpen      RequestState = "open"
	RequestRestarted RequestState = "restarted"
	RequestUnneeded  RequestState = "unneeded"
	// RequestFailed stops the open requests of all members.
	RequestFailed RequestState = "failed"
)

// RestartCommand applies the pending changes of all members.
const RestartCommand = "quorumd restart --all"

// CancelCommand withdraws the open requests of quorumd restart and quorumd defrag.
const CancelCommand = "quorumd cancel"

// RequestsLast is the time after which etcd deletes the requests of one quorumd restart. So a forgotten
// request does not apply a later change.
const RequestsLast = time.Hour

// ApplyChange restarts etcd with the program and the settings that its unit has now. Its [Result] is an
// [EtcdStart].
type ApplyChange struct {
	// Slot is Holder.Since of this node's slot of the lock.
	Slot time.Time
	// Corrects is set instead if the member does not work with its present start. That needs no lock.
	Corrects bool
	// Version is the version that the rules have checked. The action fails if the unit has another one.
	Version Version
	// Initial are the members for etcd's initial-cluster.
	Initial []InitialMember
	// TLS is the stage that the unit gets. With 0, it keeps its own.
	TLS TLSStage
}

func (ApplyChange) Kind() string { return "apply-change" }
func (a ApplyChange) Key() string {
	if a.Corrects {
		return a.Kind() + "/correction"
	}
	return a.Kind() + "/" + strconv.FormatInt(a.Slot.UnixMilli(), 10)
}
func (ApplyChange) ChangedSources() Sources {
	return SetOf(SourceUnit, SourceData, SourceLocalEtcd, SourceChange)
}
func (ApplyChange) VoteCost() VoteCost { return CanCostVote }

// FallBack starts etcd once with the program and the settings that have last served. The unit keeps its
// change, so each later start tries it again. The action refuses data that etcd has changed for a newer version.
type FallBack struct {
	// Hangs allows the action to stop an etcd that runs. Otherwise the unit must be between two failed starts.
	Hangs bool
	// Cause describes the failure for operators.
	Cause string
}

func (FallBack) Kind() string  { return "fall-back" }
func (a FallBack) Key() string { return a.Kind() }
func (FallBack) ChangedSources() Sources {
	return SetOf(SourceUnit, SourceData, SourceLocalEtcd, SourceChange)
}
func (FallBack) VoteCost() VoteCost { return CanCostVote }

// EndRestartRequest stores the result of this node's [RestartRequest], unless the request has another
// revision by now.
type EndRestartRequest struct{ Result RestartRequest }

func (EndRestartRequest) Kind() string            { return "end-restart-request" }
func (a EndRestartRequest) Key() string           { return a.Kind() }
func (EndRestartRequest) ChangedSources() Sources { return SetOf(SourceLock) }
func (EndRestartRequest) VoteCost() VoteCost      { return LeavesVotes }

// OutgrowLog adds entries to the raft log that change no data. etcd 3.6 has no request for a snapshot on
// disk, but writes one after a number of entries. From then on, a start no longer replays the entries of 3.5.
// The task has an outcome only when it has reached its limit.
type OutgrowLog struct{}

func (OutgrowLog) task() {}

// Key returns the key of the task's outcome.
func (OutgrowLog) Key() string { return "outgrow-log" }

// ChangeTracking is the part of [State] about changes of etcd.
type ChangeTracking struct {
	// RestartedSince is since when this node has waited for its member after the restart for a change.
	// ServingSince is since when that member has served with all its links.
	RestartedSince, ServingSince time.Time
	// Request is the revision of this node's open request, and RequestSeen is when the agent first saw it.
	Request     int64
	RequestSeen time.Time
	// HealthySince is since when this node's member has been healthy.
	HealthySince time.Time
	// FallBacks counts the actions [FallBack] since the member last served. FellBack is when the last one ended.
	FallBacks int
	FellBack  time.Time
	// StuckSince is since when the member has not served with a change, although a quorum of the voters runs.
	// FewRunSince is since when fewer have run during that time.
	StuckSince, FewRunSince time.Time
	// OutdatedSince is since when the member has needed a correction that its unit already has.
	OutdatedSince time.Time
	// Corrections counts the restarts for that since the member last served. Corrected is when the last one ended.
	Corrections int
	Corrected   time.Time
}

// StopWanted returns the last time at which someone has asked to stop etcd, or has prepared that. A script can change
// the unit milliseconds before, so only a later observation of [Change] can allow the stop. Each stop first acquires
// a slot, except a reboot under an operator's slot, which first saves its request.
func (v *View) StopWanted() time.Time {
	at := LastOf(v.LockRequested(), v.Outcomes[WriteRecord{}.Key()].Succeeded)
	at = LastOf(at, v.Outcomes[AcquireLock{}.Key()].Ended) // an attempt with an error can have taken effect
	return LastOf(at, v.Outcomes[ScriptsKey(ScriptsBefore)].Ended)
}

// LockRequested returns when the newest open request for the lock has arrived, or zero if there is none.
func (v *View) LockRequested() (at time.Time) {
	for _, r := range v.Requests {
		if r.Kind == LockAcquire || r.Kind == PreReboot {
			at = LastOf(at, r.Arrived)
		}
	}
	return at
}
