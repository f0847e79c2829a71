package model

import "time"

// LoadKind is one thing that clients ask of a member.
type LoadKind int

// The kinds of load. Each one can cause later ones: the end of a lease deletes keys, and a watch sends bytes.
const (
	// LoadLeases counts the leases that begin or end, and LoadWrites the puts and deletions. Each member
	// applies all of them. The other kinds count only the member's own clients.
	LoadLeases LoadKind = iota
	LoadWatches
	LoadLogins
	LoadWrites
	LoadBytesWritten
	LoadBytesRead
	LoadReads

	// NumLoadKinds is not a kind.
	NumLoadKinds
)

var loadNames = [NumLoadKinds]string{"leases_per_second", "watches", "logins_per_second", "writes_per_second",
	"written_bytes_per_second", "read_bytes_per_second", "reads_per_second"}

// String returns the name that the kind has in the status and in the metrics.
func (k LoadKind) String() string { return loadNames[k] }

// Loads has a value for each kind: the number of open watches, and otherwise a rate for each second.
type Loads [NumLoadKinds]float64

// SlowRequest is the time from which a typical request is slow, besides two round trips to the other nodes. A write
// takes about twice as long as the agent's read, and etcd's own log calls it slow from 100 ms on.
const SlowRequest = 50 * time.Millisecond

// ClientSigns show what clients ask of a member, and how long they wait. They have no names of keys or clients,
// because the agent publishes them without authentication.
type ClientSigns struct {
	// Delay is the median of the samples of the last half minute. Each sample is the time of the agent's own
	// linearizable read, or the mean time to apply a write if that is longer.
	Delay Sign[time.Duration]
	// SlowFor is how long the samples have been slow; see [SlowRequest].
	SlowFor time.Duration
	// Now is the load of the last 15 seconds. Usual is that of the last hour in which the member was not slow.
	Now, Usual Sign[Loads]
	Refusals   Refusals
	Deletion   Deletion
}

// RefusalKind is a fault of a request for which etcd refuses it.
type RefusalKind int

// The kinds of refusals. etcd counts only gRPC's codes, so it does not tell a request without a login from one that is too large.
const (
	RefusedInvalid RefusalKind = iota
	RefusedCompacted
	RefusedDenied
	RefusedLease

	// NumRefusalKinds is not a kind.
	NumRefusalKinds
)

var refusalNames = [NumRefusalKinds]string{"invalid", "compacted", "denied", "lease-ended"}

// String returns the name that the kind has in the status and in the metrics.
func (k RefusalKind) String() string { return refusalNames[k] }

// Refusals is the longest present row of refused requests. It is zero without one.
type Refusals struct {
	Kind RefusalKind
	For  time.Duration
	// Revisions is how many revisions the member has since its last compaction.
	Revisions int64
}

// Deletion is how many of all keys a few requests have deleted within the last half hour. It is zero unless that
// was at least half of them, and when they are back.
type Deletion struct {
	Keys, Of int64
	Ago      time.Duration
}

// Growth describes how fast a member's database file approaches its quota.
type Growth struct {
	// Rate is in bytes for each second. It counts only growth beyond the largest earlier size, so the saw-tooth
	// of compactions and defragmentations has none.
	Rate float64
	// Left is the time until the file reaches the quota at that rate. It is 0 if the file is full, or needs more than a year.
	Left time.Duration
	// Fills reports whether the file has used half of the room that it had within the last day, and still grows.
	Fills bool
	By    Filling
}

// Filling is what a database mostly consists of. It is an estimate from etcd's counters.
type Filling string

// The kinds of filling.
const (
	FillingUnknown Filling = ""
	FillingLive    Filling = "live"
	FillingHistory Filling = "history"
)
