package model

import "time"

// DatabaseID identifies the file of etcd's database. etcd replaces that file when it receives the leader's
// database, and so does a defragmentation. It is empty if the file is unknown.
type DatabaseID string

// DataHistory is what a node saves about its data. It outlives the node's member.
type DataHistory struct {
	// Agreed is the database that this node had in the last comparison in which all voters agreed.
	Agreed DatabaseID
	// Repair is the last replacement of a member whose data was wrong, or zero.
	Repair Repair
}

// Repair is the replacement of a member whose data was wrong. The node saves it before it removes the member.
type Repair struct {
	Member MemberID
	At     time.Time
	// Earlier is the time of the repair before this one, or zero. It counts until Member is really replaced.
	Earlier time.Time
}

// Origin is what a node knows about where the data of its member comes from.
type Origin struct {
	// Known is false if the agent cannot read its data directory, or is of a release that does not report this.
	Known bool
	// Witness reports whether the member has kept its database since all voters last agreed. Otherwise its data
	// can be a copy of another member's, with all of its faults.
	Witness bool
	// Age is the time between the check of the database and this report.
	Age time.Duration
}

// Origin returns the origin of this node's data, for a report at the given time.
func (v *View) Origin(now time.Time) Origin {
	file := v.Data.Value.Database
	if !v.Data.Known() || file == "" {
		return Origin{}
	}
	return Origin{Known: true, Witness: v.Record.Instance == v.Self.Instance && v.Record.Data.Agreed == file, Age: max(0, now.Sub(v.Data.At))}
}
