package backuprules

import (
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// Range is what the rules know about a part of a cluster's log without a gap. The zero value is no range.
type Range struct {
	// Began is by the clock of the node that began the range. Replaced is when the next range began, or zero.
	Began, Replaced time.Time
	// First is the index of the oldest entry that is left.
	First uint64
	// End is the last entry, and Mark the last mark. Both are zero before the first segment.
	End, Mark model.LogPoint
	// Ended reports whether the store has recorded a break after the range.
	Ended bool
}

// Covers reports whether a snapshot of this time was made during the range.
func (r Range) Covers(taken time.Time) bool {
	beforeNext := r.Replaced.IsZero() || taken.Before(r.Replaced)
	return !taken.Before(r.Began) && (beforeNext || !taken.After(r.End.Time))
}

// IsBase reports whether a replay of the range can begin with a snapshot.
func (r Range) IsBase(b Backup) bool {
	stopped := b.Final || b.Term != 0 // a stopped member can have entries that were never committed
	if stopped || b.Marked {
		return false
	}
	reachesLog := b.Index != 0 && b.Index+1 >= r.First
	return reachesLog && r.Covers(b.Time)
}

// Extends reports whether the range has a mark after a snapshot, and a later one than the best range so far.
func (r Range) Extends(b Backup, best Range) bool {
	// The clock of the snapshot's node can have been behind. The replay then begins with another one.
	within := r.Covers(b.Time) || r.Replaced.IsZero() && b.Index >= r.First
	return within && b.Lacks(r.Mark) && r.Mark.Index > best.Mark.Index
}

// Cause is why an agent begins a new range.
type Cause string

// The causes.
const (
	// NoCause means that the agent stays with the newest range.
	NoCause Cause = ""
	NoRange Cause = "the store has no log of this cluster"
	// FutureRange is a cause because no snapshot of this node could become a base of that range.
	FutureRange Cause = "the stored log begins in the future, so a clock is or was wrong"
	// OtherHistory means that the data of the cluster went back.
	OtherHistory Cause = "the stored log is from another history of the cluster"
	LastingGap   Cause = "no member has the next entry"
	// FilesLost means that two checks in a row have missed a base or a segment, see [Watch].
	FilesLost Cause = "the store has lost a file of the range"
)

// AtStart returns why an agent that begins to upload does not even try to continue the newest range.
func AtStart(newest Range, now time.Time) Cause {
	switch {
	case newest == Range{}:
		return NoRange
	case newest.Ended:
		return OtherHistory
	case newest.Began.After(now):
		return FutureRange
	}
	return NoCause
}

// Failure is why an agent could not continue a range.
type Failure int

const (
	// Temporary is each error that says nothing about the range, such as a timeout.
	Temporary Failure = iota
	// EntryMissing means that this node's member lacks the entry with which the range continues.
	EntryMissing
	// EntryDiffers means that the range ends with an entry that is not from the member's history.
	EntryDiffers
)

// GapWait is the time in which each other node notices that an upload of the log fails, and takes over.
const GapWait = 15 * time.Second

// GapWaitOf returns how long a node waits for the others to close a gap. They cannot if the store is its own.
func GapWaitOf(v *model.View, shared time.Duration) time.Duration {
	if v.HasOwnStore() {
		return 0
	}
	return shared
}

// Gap is what an agent remembers about the end of a range that it cannot continue. It begins as zero.
type Gap struct {
	end   string
	since time.Time
}

// AfterFailure returns what to remember after a failure, and why a new range begins. end identifies the last entry
// of the range. If it changes, another node has continued the range, so the wait starts again.
func (g Gap) AfterFailure(f Failure, end string, now time.Time, wait time.Duration) (Gap, Cause) {
	switch {
	case f == EntryDiffers:
		return g, OtherHistory
	case f != EntryMissing:
		return g, NoCause
	case end != g.end:
		return Gap{end, now}, NoCause
	case now.Sub(g.since) >= wait:
		return g, LastingGap
	}
	return g, NoCause
}

// UploadsLog reports whether a member with this data may be the source of the log. All members have the same entries,
// so a dispute does not matter. A wrong member leaves the log to the majority, because its marks can be wrong.
func UploadsLog(data model.DataState) bool { return data != model.DataWrong }
