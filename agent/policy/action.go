package policy

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// Action is one step that the agent takes, for example to start etcd or to add a member. The agent
// runs at most one action at a time.
type Action interface {
	// Kind returns the action's name in logs and metrics, for example "start-etcd".
	Kind() string
	// Key returns the key of the action's result in View.Outcomes. A failed action delays only actions
	// with the same key.
	Key() string
	// changedSources returns the sources whose facts this action can change. The agent observes these
	// sources again before the next action.
	changedSources() Sources
}

// Sources is a set of values of the type [Source].
type Sources uint32

// SetOf returns the set of the given sources.
func SetOf(sources ...Source) (set Sources) {
	for _, s := range sources {
		set |= 1 << s
	}
	return set
}

// Has reports whether a source is in the set.
func (set Sources) Has(s Source) bool { return set&(1<<s) != 0 }

// WriteRecord saves this node's record to disk, with fsync.
type WriteRecord struct {
	// Why is the purpose of the write, such as "member added". The agent logs it.
	Why    string
	Record Record
	// If AllowEtcd is set, systemd can start etcd from now on. The agent sets AllowEtcd when it adopts
	// a member that existed before quorumd was installed.
	AllowEtcd bool
}

// WriteTag writes the cluster's id to the group's tag quorumd:cluster-id, or [NewClusterTag] if
// Cluster is 0. WriteTag fails if the tag has the id of another cluster.
type WriteTag struct {
	Cluster ClusterID
	// Detached lists the ids of detached instances, separated by spaces. In the tag, they follow the
	// cluster's id, see [Group.Detached]. If Cluster is 0, Detached has the [Permit].
	Detached string
}

// NewClusterTag is a special value of the tag quorumd:cluster-id. With a [Permit] after it, it allows
// a group to form a new, empty cluster. Later, the id of the new cluster replaces it. Without a
// permit, it allows that only next to another group with the same launch template or cluster name.
const NewClusterTag = "new"

// Key separates the write of a [Permit] from the write of a cluster's id. Otherwise a node that has
// just written the permit would wait for AWS to show an id that it has not written yet.
func (a WriteTag) Key() string {
	if a.Cluster == 0 && a.Detached != "" {
		return a.Kind() + "/permit"
	}
	return a.Kind()
}

// Value returns the tag's value.
func (a WriteTag) Value() string {
	if a.Cluster == 0 {
		return strings.TrimSpace(NewClusterTag + " " + a.Detached)
	}
	v := strings.TrimSpace(a.Cluster.String() + " " + a.Detached)
	if len(v) > maxTag { // keep the cluster's id, and as many instances as fit
		v = v[:strings.LastIndexByte(v[:maxTag+1], ' ')]
	}
	return v
}

// maxTag is AWS's limit for the value of a tag, in characters.
const maxTag = 256

// WriteName writes the IP addresses of voters to the DNS name that clients use for etcd. Addresses
// is a list such as "10.0.0.1,10.0.0.2". The Detail of the action's [Outcome] is the same list.
type WriteName struct{ Addresses string }

// WriteImage makes new instances start with the operating system release in the field OS. It writes
// the id of the image (AMI) that has this release to the SSM parameter that the launch template
// reads. It never replaces an image with an older one.
type WriteImage struct{ OS string }

// DeleteTag deletes the group's tag quorumd:cluster-id. It fails if the tag no longer has the value
// in the field Value.
type DeleteTag struct{ Value string }

// TagInstance writes the cluster's id to the tag quorumd:member of this EC2 instance. The tag shows
// that the instance can have a voter of that cluster.
type TagInstance struct{ Cluster ClusterID }

// ReplaceTag replaces the cluster's id in the tag quorumd:cluster-id of every group of the cluster.
// The action makes a single call to AWS, so no group is ever without the tag. In a group without
// the tag, new nodes could start an empty cluster.
type ReplaceTag struct{ Old, New ClusterID }

// ReadLogEnd reads the position of the last entry in the raft log of this node's stopped etcd. The
// Detail of the action's [Outcome] is that position, formatted by [LogEnd.String].
type ReadLogEnd struct {
	// Cluster is the cluster that lost its quorum. It is part of the action's Key, so a later recovery
	// does not use an old result.
	Cluster ClusterID
}

// BuildSuccessor builds the data of a new cluster, which replaces a lost cluster. It uses this
// node's data, and this node's member is the only member of the new cluster. The action archives
// the old data. It requires that etcd is stopped. After a crash, it can be repeated.
type BuildSuccessor struct {
	// Token is etcd's initial cluster token. etcd computes the ids of the new cluster and its member
	// from the token and from PeerURL, which is the member's peer URL.
	Token, PeerURL string
	// The field Why becomes part of the archive's name.
	Why string
	// End is the end of this node's log when the nodes compared their logs. The action fails if the
	// log is older now, for example because the volume was replaced.
	End LogEnd
	// Snapshot is the backup that replaces this node's data. If it is zero, the node keeps its data.
	Snapshot StoredSnapshot
}

// ClaimData reserves the data of a lost cluster in the backup store, so that two nodes never
// restore the same data. If the data is already reserved, ClaimData changes nothing. In both cases,
// the Detail of the action's [Outcome] is the [Successor] that has reserved the data.
type ClaimData struct {
	Lost      ClusterID
	Successor Successor
}

// RecordCluster records in the backup store that a new cluster is about to start, and that it is the
// successor of the lost one.
type RecordCluster struct {
	Lost      ClusterID
	Successor Successor
}

// SaveReport writes the report about a recovery to etcd, unless it is already there. Every agent of
// the new cluster then knows that this cluster has replaced the lost one.
type SaveReport struct {
	Lost ClusterID
	Text string
}

// FindBackup finds the newest backup of a lost cluster. The Detail of the action's [Outcome] is the
// backup, formatted by [FoundBackup.Text], or empty if there is none.
type FindBackup struct{ Cluster ClusterID }

// StartEtcd allows systemd to start etcd from now on, and starts etcd.
type StartEtcd struct {
	// New reports whether this is the first start of an initial cluster
	// (initial-cluster-state=new).
	New bool
	// Initial are the members for etcd's initial-cluster, including this node's member.
	Initial []InitialMember
	// Token is the initial cluster token, or empty if New is false.
	Token string
}

// InitialMember is one entry of etcd's initial-cluster.
type InitialMember struct {
	Name    string
	PeerURL string
}

// StopEtcd stops etcd, and prevents systemd from starting it again, even after a reboot. If Pause
// is set, systemd can still start etcd. So etcd runs again after a reboot, or when an operator
// starts it, even if the agent has failed.
type StopEtcd struct{ Pause bool }

// SaveSnapshot saves a snapshot of this node's etcd before etcd restarts for a [RestartPlan]. Plan
// is the plan's id.
type SaveSnapshot struct{ Plan string }

// RestartEtcd restarts etcd. systemd runs the stop and the start as one job, so etcd starts again
// even if the agent fails in between.
type RestartEtcd struct {
	// Plan is the id of the [RestartPlan], or singleRestart if the agent restarts only its own member.
	Plan string
	// Initial are the members for etcd's initial-cluster.
	Initial []InitialMember
}

// ArchiveData moves the content of the data directory to the archive. etcd must be stopped. The
// field Why becomes part of the archive's name.
type ArchiveData struct{ Why string }

// AddLearner adds this node to the cluster as a learner. It first writes to etcd which instance has
// this peer URL, because a new member has no name that shows its instance.
type AddLearner struct {
	Instance InstanceID
	PeerURL  string
}

// LinkInstance writes to etcd which instance a member belongs to. This is necessary if the member's
// name is not the instance id.
type LinkInstance struct {
	Member   MemberID
	Instance InstanceID
}

// Promote makes a learner a voter.
type Promote struct{ Member MemberID }

// RemoveMember removes a member. The agent sends the request to another member.
type RemoveMember struct {
	Member MemberID
	// Cluster is the cluster of the member. The agent sends the request only to members of this
	// cluster. A member of another cluster does not have this member in its list, so the agent would
	// wrongly consider the removal complete.
	Cluster  ClusterID
	Instance InstanceID // empty if unknown
	// Learner is true if the agent has decided to remove a learner. The action then fails if the
	// learner has become a voter since that decision.
	Learner bool
	Why     string
}

// MoveLeader transfers the leadership from this node's member to another voter.
type MoveLeader struct{ To MemberID }

// AcquireLock reserves a slot of the lock for this node. It fails if no slot is free, or if another
// node is ahead in the queue. If this node already holds a slot, AcquireLock changes that slot, for
// example its reason from LockForReboot to LockForLeave.
type AcquireLock struct {
	Claim LockClaim
	// Answers is the id of the request to accept when this action succeeds, or empty if no client or
	// operator waits.
	Answers string
}

// MarkInProgress marks this node's slot of the lock as in progress, before the node goes down. It
// fails if the slot no longer has this revision.
type MarkInProgress struct {
	Revision int64
	// Answers is the id of the request to accept when this action succeeds, or empty if no client or
	// operator waits.
	Answers string
}

// ReleaseLock releases a slot of the lock, if the slot still has this revision.
type ReleaseLock struct {
	Slot     int
	Instance InstanceID
	Revision int64
	// Answers is the id of the request to accept when this action succeeds, or empty if no client or
	// operator waits.
	Answers string
}

// SetSlots sets how many nodes can hold the lock of a workers' group at the same time.
type SetSlots struct {
	Slots int
	// Answers is the id of the operator's request, which the agent accepts when this action succeeds.
	Answers string
}

// Defragment removes the free space from the database file of this node's member.
type Defragment struct{ ClientURL string }

// EndNoSpace ends the NOSPACE alarms of all members. etcd raises the alarm again if a database is
// still too large.
type EndNoSpace struct{}

// Reboot reboots the machine through logind.
type Reboot struct{ Why string }

// CompleteHook completes a lifecycle hook of this instance.
type CompleteHook struct {
	Hook   string
	Result HookResult
}

// HookResult is the result of a completed hook.
type HookResult string

// The results that AWS defines.
const (
	Continue HookResult = "CONTINUE"
	Abandon  HookResult = "ABANDON"
)

// AnswerRequest sends the answer to a request of an operator or a FleetLock client.
type AnswerRequest struct {
	ID string
	OK bool
	// Reason is why the request is refused.
	Reason Reason
	// Undecided is true if the request timed out before the agent accepted or refused it.
	Undecided bool
	Answer    string
}

func (WriteRecord) Kind() string    { return "write-record" }
func (WriteTag) Kind() string       { return "write-tag" }
func (WriteName) Kind() string      { return "write-name" }
func (WriteImage) Kind() string     { return "write-image" }
func (DeleteTag) Kind() string      { return "delete-tag" }
func (TagInstance) Kind() string    { return "tag-instance" }
func (ReplaceTag) Kind() string     { return "replace-tag" }
func (ReadLogEnd) Kind() string     { return "read-log-end" }
func (BuildSuccessor) Kind() string { return "build-successor" }
func (ClaimData) Kind() string      { return "claim-data" }
func (RecordCluster) Kind() string  { return "record-cluster" }
func (FindBackup) Kind() string     { return "find-backup" }
func (SaveReport) Kind() string     { return "save-report" }
func (StartEtcd) Kind() string      { return "start-etcd" }
func (StopEtcd) Kind() string       { return "stop-etcd" }
func (ArchiveData) Kind() string    { return "archive-data" }
func (SaveSnapshot) Kind() string   { return "save-snapshot" }
func (RestartEtcd) Kind() string    { return "restart-etcd" }
func (AddLearner) Kind() string     { return "add-learner" }
func (LinkInstance) Kind() string   { return "link-instance" }
func (Promote) Kind() string        { return "promote" }
func (RemoveMember) Kind() string   { return "remove-member" }
func (MoveLeader) Kind() string     { return "move-leader" }
func (AcquireLock) Kind() string    { return "acquire-lock" }
func (MarkInProgress) Kind() string { return "mark-in-progress" }
func (ReleaseLock) Kind() string    { return "release-lock" }
func (SetSlots) Kind() string       { return "set-slots" }
func (Defragment) Kind() string     { return "defragment" }
func (EndNoSpace) Kind() string     { return "end-no-space" }
func (Reboot) Kind() string         { return "reboot" }
func (CompleteHook) Kind() string   { return "complete-hook" }
func (AnswerRequest) Kind() string  { return "answer-request" }

func (a WriteRecord) Key() string    { return a.Kind() }
func (a WriteName) Key() string      { return a.Kind() }
func (a WriteImage) Key() string     { return a.Kind() }
func (a DeleteTag) Key() string      { return a.Kind() }
func (a TagInstance) Key() string    { return a.Kind() + "/" + a.Cluster.String() }
func (a ReplaceTag) Key() string     { return a.Kind() + "/" + a.New.String() }
func (a ReadLogEnd) Key() string     { return a.Kind() + "/" + a.Cluster.String() }
func (a BuildSuccessor) Key() string { return a.Kind() + "/" + a.Token }
func (a ClaimData) Key() string      { return a.Kind() + "/" + a.Lost.String() }
func (a RecordCluster) Key() string  { return a.Kind() + "/" + a.Successor.Cluster.String() }
func (a FindBackup) Key() string     { return a.Kind() + "/" + a.Cluster.String() }
func (a SaveReport) Key() string     { return a.Kind() + "/" + a.Lost.String() }
func (a StartEtcd) Key() string      { return a.Kind() }
func (a StopEtcd) Key() string       { return a.Kind() }
func (a ArchiveData) Key() string    { return a.Kind() }
func (a SaveSnapshot) Key() string   { return a.Kind() + "/" + a.Plan }
func (a RestartEtcd) Key() string    { return a.Kind() + "/" + a.Plan }
func (a AddLearner) Key() string     { return a.Kind() }
func (a LinkInstance) Key() string   { return a.Kind() }
func (a Promote) Key() string        { return a.Kind() + "/" + a.Member.String() }
func (a RemoveMember) Key() string   { return a.Kind() + "/" + a.Member.String() }
func (a MoveLeader) Key() string     { return a.Kind() }
func (a AcquireLock) Key() string    { return a.Kind() }
func (a MarkInProgress) Key() string { return a.Kind() }
func (a ReleaseLock) Key() string    { return fmt.Sprintf("%s/%d", a.Kind(), a.Revision) }
func (a SetSlots) Key() string       { return a.Kind() }
func (a Defragment) Key() string     { return a.Kind() }
func (a EndNoSpace) Key() string     { return a.Kind() }
func (a Reboot) Key() string         { return a.Kind() }
func (a CompleteHook) Key() string   { return CompleteKey(a.Hook) }
func (a AnswerRequest) Key() string  { return a.Kind() + "/" + a.ID }

// OnlyFailures reports whether the agent keeps the outcome of an action only if the action failed.
// This applies to actions whose key is new each time, for example "release-lock/17". Their
// successful outcomes would only fill the memory.
func OnlyFailures(a Action) bool {
	switch a.(type) {
	case ReleaseLock, AnswerRequest:
		return true
	}
	return false
}

// Answer returns the answer that the agent sends to a client or operator when an action succeeds.
// It returns false if no request waits for the action.
func Answer(a Action) (AnswerRequest, bool) {
	ans := AnswerRequest{OK: true}
	switch a := a.(type) {
	case AnswerRequest:
		return a, true
	case AcquireLock:
		ans.ID, ans.Answer = a.Answers, "this node holds the lock"
	case MarkInProgress:
		ans.ID, ans.Answer = a.Answers, "this node holds the lock"
	case ReleaseLock:
		ans.ID, ans.Answer = a.Answers, "the lock of "+string(a.Instance)+" is released"
	case SetSlots:
		ans.ID, ans.Answer = a.Answers, fmt.Sprintf("the group has %d slots", a.Slots)
	}
	return ans, ans.ID != ""
}

// CompleteKey returns the key in View.Outcomes for the completion of a hook.
func CompleteKey(hook string) string { return "complete-hook/" + hook }

// HeartbeatKey returns the key in View.Outcomes for the heartbeats of a hook.
func HeartbeatKey(hook string) string { return "heartbeat/" + hook }

func (WriteRecord) changedSources() Sources    { return 0 }
func (WriteTag) changedSources() Sources       { return SetOf(SourceGroup) }
func (WriteName) changedSources() Sources      { return 0 }
func (WriteImage) changedSources() Sources     { return 0 }
func (DeleteTag) changedSources() Sources      { return SetOf(SourceGroup) }
func (TagInstance) changedSources() Sources    { return SetOf(SourceTagged) }
func (ReplaceTag) changedSources() Sources     { return SetOf(SourceGroup) }
func (ReadLogEnd) changedSources() Sources     { return 0 }
func (BuildSuccessor) changedSources() Sources { return SetOf(SourceData) }
func (ClaimData) changedSources() Sources      { return 0 }
func (RecordCluster) changedSources() Sources  { return 0 }
func (FindBackup) changedSources() Sources     { return 0 }
func (SaveReport) changedSources() Sources     { return SetOf(SourceMembers) }
func (StartEtcd) changedSources() Sources      { return SetOf(SourceUnit, SourceData) }
func (StopEtcd) changedSources() Sources       { return SetOf(SourceUnit, SourceData) }
func (ArchiveData) changedSources() Sources    { return SetOf(SourceData) }
func (SaveSnapshot) changedSources() Sources   { return 0 }
func (RestartEtcd) changedSources() Sources    { return SetOf(SourceUnit, SourceData, SourceLocalEtcd) }
func (AddLearner) changedSources() Sources     { return SetOf(SourceMembers) }
func (LinkInstance) changedSources() Sources   { return SetOf(SourceMembers) }
func (Promote) changedSources() Sources        { return SetOf(SourceMembers, SourceHealth) }
func (RemoveMember) changedSources() Sources   { return SetOf(SourceMembers, SourceHealth) }
func (MoveLeader) changedSources() Sources     { return SetOf(SourceHealth) }
func (MarkInProgress) changedSources() Sources { return SetOf(SourceLock) }
func (ReleaseLock) changedSources() Sources    { return SetOf(SourceLock) }
func (SetSlots) changedSources() Sources       { return SetOf(SourceLock) }
func (Defragment) changedSources() Sources     { return SetOf(SourceHealth, SourceLocalEtcd) }
func (EndNoSpace) changedSources() Sources     { return SetOf(SourceHealth) }
func (Reboot) changedSources() Sources         { return SetOf(SourceLogin) }
func (CompleteHook) changedSources() Sources   { return 0 }
func (AnswerRequest) changedSources() Sources  { return 0 }

// changedSources returns SourceLock. If the node reserves the lock, the result also has the sources
// of the members and their health. AcquireLock does not change these, but the agent must read them
// again before it marks the lock as in progress.
func (t AcquireLock) changedSources() Sources {
	if t.Claim.Phase == InProgress {
		return SetOf(SourceLock)
	}
	return SetOf(SourceLock, SourceMembers, SourceHealth)
}

// Affected returns the sources whose facts can change because of an action.
func Affected(a Action) Sources { return a.changedSources() }

// Task is work that takes longer than an action, such as heartbeats. The agent runs a task until a
// new [Decision] no longer lists it.
type Task interface{ task() }

// Heartbeat sends heartbeats that keep a lifecycle hook of this instance open. The field Every is
// the time between two heartbeats.
type Heartbeat struct {
	Hook  string
	Every time.Duration
}

// KeepQueued keeps this node's position in a queue for the lock. The lock has two queues, one for
// leaving nodes (Reason is LockForLeave) and one for all other nodes.
type KeepQueued struct {
	Reason LockReason
	// Client is the FleetLock client of this node that waits for the lock, or empty if none waits. A
	// node has only one position in a queue, even if it waits for a client and for its own reboot.
	// Client can then be set although Reason is LockForReboot.
	Client string
}

// Leaves reports whether the node waits in the queue of leaving nodes.
func (k KeepQueued) Leaves() bool { return k.Reason == LockForLeave }

// ErrInconclusive reports that a request to another agent failed because of certificates. The
// failure does not show whether that agent is healthy.
var ErrInconclusive = errors.New("inconclusive")

// When a [KeepQueued] task ends, the node normally loses its position in the queue. To keep the
// position, the agent cancels the task's context with one of these errors as the cause.
var (
	// ErrAgentStopping means that the agent exits. The position remains for a while, so that the agent
	// finds it again after a restart. A node in the queue of leaving nodes still loses its position.
	ErrAgentStopping = errors.New("the agent stops")
	// ErrStillQueued means that another [KeepQueued] task continues to use the position, for example
	// for another client.
	ErrStillQueued = errors.New("the position is still in use")
)

// RunScripts runs the operator's scripts before or after a reboot. It is a task, because an action
// would delay all other actions until the scripts end. The Detail of its [Outcome] is the value of
// Revision.
type RunScripts struct {
	When ScriptsWhen
	// Revision is the revision of the lock's slot that this node holds while the scripts run.
	Revision int64
}

// ScriptsWhen tells whether scripts run before or after a reboot.
type ScriptsWhen string

// Each value is also the name of the directory with the operator's scripts.
const (
	ScriptsBefore ScriptsWhen = "pre-reboot"
	ScriptsAfter  ScriptsWhen = "post-reboot"
)

// ScriptsKey returns the key in View.Outcomes for the scripts before or after a reboot.
func ScriptsKey(w ScriptsWhen) string { return "scripts/" + string(w) }

// WatchGroup regularly reads the group into View.Group. The field Every is the time between two
// reads.
type WatchGroup struct{ Every time.Duration }

// WatchInstances regularly reads the states of EC2 instances into View.Instances. The field Every
// is the time between two reads. IDs lists the instances, sorted and separated by commas.
type WatchInstances struct {
	Every time.Duration
	IDs   string
}

// WatchVersions regularly reads the version of this node's etcd into View.EtcdVersion, and the
// version of the cluster into View.ClusterVersion.
type WatchVersions struct{}

// WatchTagged regularly searches EC2 for the instances whose tag quorumd:member names this node's
// cluster, and writes them to View.Tagged. The field Every is the time between two reads.
type WatchTagged struct{ Every time.Duration }

// PollFastest makes the agent poll etcd and the other agents even more often than [PollFast] does.
// The agent needs this while the nodes restart etcd by a common plan, see [RestartPlan].
type PollFastest struct{}

// PollFast makes the agent poll etcd and the other agents more often than usual.
type PollFast struct{}

func (RunScripts) task()     {}
func (Heartbeat) task()      {}
func (KeepQueued) task()     {}
func (WatchGroup) task()     {}
func (WatchInstances) task() {}
func (WatchVersions) task()  {}
func (WatchTagged) task()    {}
func (PollFast) task()       {}
func (PollFastest) task()    {}
