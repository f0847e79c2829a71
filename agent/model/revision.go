package model

import "time"

// RevisionBump is how far a new cluster begins above the old data if the clock is behind. etcd's
// documentation recommends this value. It is enough even if the old data lacks all writes of one
// week, at 1,600 writes per second.
const RevisionBump = 1_000_000_000

// revisionEpoch and revisionTick convert a time to a revision. 100,000 revisions per second are more
// than etcd can write. Until 2056, the result has at most 14 digits, which even Lua prints exactly.
// A release must never change these values so that a time gets a lower revision.
const (
	revisionEpoch = 1_735_689_600 // 2025-01-01 UTC, in Unix seconds
	revisionTick  = 10 * time.Microsecond
)

// revisionAt returns the revision that belongs to a time, or 0 for a time before revisionEpoch.
func revisionAt(t time.Time) int64 {
	return int64(max(t.Sub(time.Unix(revisionEpoch, 0)), 0) / revisionTick)
}

// FirstRevision returns the revision at which a restored or recovered cluster begins. highest is the
// highest revision that any earlier cluster is known to have had.
//
// Clients can have seen higher revisions, even in a cluster of which no disk and no backup is left.
// So the revision comes from the clock, which runs faster than any cluster writes. If this clock is
// behind, or an earlier one was ahead, the revision continues far above the known one.
func FirstRevision(highest int64, now time.Time) int64 {
	if clock := revisionAt(now); clock > highest {
		return clock
	}
	return highest + RevisionBump
}

// maxRevision is far above each real revision. Only damaged data has a higher one.
const maxRevision = 1 << 62

// HigherRevision returns the higher of a known revision and one that was found in a file. It ignores
// an impossible revision, which would overflow in the new cluster.
func HigherRevision(known, found int64) int64 {
	if found > maxRevision {
		return known
	}
	return max(known, found)
}

// HighestRevision returns a revision for [FirstRevision]. It covers all clusters of the store,
// because a chain can be broken, and a revision that is too high does no harm. The time of a cluster's
// start stands in for a revision that an earlier release has not recorded.
func (h History) HighestRevision() (highest int64) {
	for _, c := range h {
		highest = HigherRevision(max(highest, revisionAt(c.Started)), c.Revision)
	}
	return highest
}
