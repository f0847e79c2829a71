package model

import (
	"fmt"
	"slices"
)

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
	// Node is set only for quorumd remove. The agent first saves it for [MemberList.Removals].
	Node InstanceID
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

// EndNoSpace ends the NOSPACE alarms of all members. etcd raises the alarm again if a database is
// still too large.
type EndNoSpace struct{}

func (AddLearner) Kind() string              { return "add-learner" }
func (LinkInstance) Kind() string            { return "link-instance" }
func (Promote) Kind() string                 { return "promote" }
func (RemoveMember) Kind() string            { return "remove-member" }
func (MoveLeader) Kind() string              { return "move-leader" }
func (AcquireLock) Kind() string             { return "acquire-lock" }
func (MarkInProgress) Kind() string          { return "mark-in-progress" }
func (ReleaseLock) Kind() string             { return "release-lock" }
func (SetSlots) Kind() string                { return "set-slots" }
func (EndNoSpace) Kind() string              { return "end-no-space" }
func (a AddLearner) Key() string             { return a.Kind() }
func (a LinkInstance) Key() string           { return a.Kind() }
func (a Promote) Key() string                { return a.Kind() + "/" + a.Member.String() }
func (a RemoveMember) Key() string           { return a.Kind() + "/" + a.Member.String() }
func (a MoveLeader) Key() string             { return a.Kind() }
func (a AcquireLock) Key() string            { return a.Kind() }
func (a MarkInProgress) Key() string         { return a.Kind() }
func (a ReleaseLock) Key() string            { return fmt.Sprintf("%s/%d", a.Kind(), a.Revision) }
func (a SetSlots) Key() string               { return a.Kind() }
func (a EndNoSpace) Key() string             { return a.Kind() }
func (AddLearner) ChangedSources() Sources   { return SetOf(SourceMembers) }
func (LinkInstance) ChangedSources() Sources { return SetOf(SourceMembers) }
func (Promote) ChangedSources() Sources      { return SetOf(SourceMembers, SourceHealth) }
func (RemoveMember) ChangedSources() Sources { return SetOf(SourceMembers, SourceHealth) }
func (MoveLeader) ChangedSources() Sources   { return SetOf(SourceHealth) }
func (ReleaseLock) ChangedSources() Sources  { return SetOf(SourceLock) }
func (SetSlots) ChangedSources() Sources     { return SetOf(SourceLock) }
func (EndNoSpace) ChangedSources() Sources   { return SetOf(SourceHealth) }

func (AddLearner) VoteCost() VoteCost     { return LeavesVotes }
func (LinkInstance) VoteCost() VoteCost   { return LeavesVotes }
func (Promote) VoteCost() VoteCost        { return LeavesVotes }
func (RemoveMember) VoteCost() VoteCost   { return CanCostVote }
func (MoveLeader) VoteCost() VoteCost     { return LeavesVotes }
func (AcquireLock) VoteCost() VoteCost    { return LeavesVotes }
func (MarkInProgress) VoteCost() VoteCost { return LeavesVotes }
func (ReleaseLock) VoteCost() VoteCost    { return LeavesVotes }
func (SetSlots) VoteCost() VoteCost       { return LeavesVotes }
func (EndNoSpace) VoteCost() VoteCost     { return LeavesVotes }

// ChangedSources returns the sources of the lock and of the members. A node whose instance ends soon
// removes its member without the lock, so the member list from before the mark can be out of date.
func (MarkInProgress) ChangedSources() Sources { return SetOf(SourceLock, SourceMembers) }

// ChangedSources returns SourceLock. If the node reserves the lock, the result also has the sources
// of the members and their health. AcquireLock does not change these, but the agent must read them
// again before it marks the lock as in progress.
func (t AcquireLock) ChangedSources() Sources {
	if t.Claim.Phase == InProgress {
		return SetOf(SourceLock)
	}
	return SetOf(SourceLock, SourceMembers, SourceHealth)
}

// ReflectsAction reports whether the observed lock already shows the effect of an action of this
// node.
func ReflectsAction(a Action, self Self, l Lock) bool {
	own := slices.IndexFunc(l.Holders, func(h Holder) bool { return h.Instance == self.Instance })
	switch a := a.(type) {
	case AcquireLock:
		if own < 0 {
			return false
		}
		h, t := l.Holders[own], a.Claim
		return h.Boot == self.Boot && h.Revision > t.Revision && h.Reason == t.Reason && h.Phase == t.Phase && h.Client == t.Client
	case MarkInProgress:
		return own >= 0 && l.Holders[own].Phase == InProgress && l.Holders[own].Revision > a.Revision
	case ReleaseLock:
		return l.Revision > a.Revision && !slices.ContainsFunc(l.Holders, func(h Holder) bool { return h.Slot == a.Slot && h.Revision <= a.Revision })
	}
	return false
}
