package model

import "time"

// LeaderMoves counts how often the agents have moved the leadership away from a slow member. It is stored
// next to the lock of the members, so one limit holds for all agents, also after their restarts. The zero
// value means that there has been no such move.
type LeaderMoves struct {
	// Count is the number of moves since the cluster last had a whole day without a slow leader.
	Count int
	// Revision is etcd's revision at the last move.
	Revision int64
}

// MaxLeaderMoves is the value of [LeaderMoves.Count] at which a slow member keeps the leadership. Each move
// renews all leases, and a member can be slow only because it leads.
const MaxLeaderMoves = 3

// MoveTracking is the part of [State] that limits the moves. All times are by this node's own clock.
type MoveTracking struct {
	// Revision is the last known value of [LeaderMoves.Revision], and Since is when this agent first saw it.
	Revision int64
	Since    time.Time
	// CalmSince is since when this agent has seen neither a move nor a slow leader, or zero if the leader is slow.
	CalmSince time.Time
	// Helped reports whether that time has once lasted a day since the last move.
	Helped bool
}

// RelieveLeader counts a move in etcd, and then transfers the leadership from this node's slow member. It
// fails if another move was counted, or a node has acquired the lock, or the pause has changed, since the
// agent read the lock.
type RelieveLeader struct {
	// ClientURL is the URL of this node's member.
	ClientURL string
	To        MemberID
	// Count is the new value of [LeaderMoves.Count].
	Count int
	// LockRevision is etcd's revision when the agent read the lock.
	LockRevision int64
}

func (RelieveLeader) Kind() string            { return "relieve-leader" }
func (a RelieveLeader) Key() string           { return a.Kind() }
func (RelieveLeader) ChangedSources() Sources { return SetOf(SourceHealth, SourceLock) }
func (RelieveLeader) VoteCost() VoteCost      { return LeavesVotes }
