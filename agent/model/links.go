package model

import "time"

// Links are the connections of one member to the peer ports of the others, as its etcd reports them.
type Links struct {
	Member MemberID
	// Reaches are the members to which etcd has an active connection, sorted by id.
	Reaches []MemberID
	// StoredHash is the revision of the member's last compaction, if the same metrics prove that etcd has stored
	// its hash. Otherwise it is 0.
	StoredHash int64
}

// LinkReport is another agent's report about the links of its member.
type LinkReport struct {
	Links
	// Age is the time between the observation and the report.
	Age time.Duration
}

// Link is a pair of voters. A has the lower id.
type Link struct{ A, B MemberID }

// LinkTracking is the part of [State] about faults between the members. Only reports depend on it.
type LinkTracking struct {
	// CutSince is since when each pair of healthy voters has had no connection.
	CutSince map[Link]time.Time
	// WrongURLSince is since when the peer URL of each member has not led to its node.
	WrongURLSince map[MemberID]time.Time
}
