package backuprules

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

const (
	// CheckEvery is the interval at which the agent that uploads the log compares the store with its uploads.
	CheckEvery = time.Minute
	// recheckShare shortens that interval after a check that has missed a file.
	recheckShare = 6
	// restTurns is how many of these intervals pass between two checks of a range that gets no uploads.
	restTurns = 5
	// SnapshotCheckEvery is the interval at which the agent that makes the backups looks for its newest snapshot. It leaves
	// that to the checks of the log for LogCheckLasts after one of them has found this snapshot.
	SnapshotCheckEvery = 2 * CheckEvery
	LogCheckLasts      = (restTurns + 1) * CheckEvery
)

// Stock is what the names in the store show about a range.
type Stock struct {
	HasBase bool
	// Base is the name of the newest one, if it is known.
	Base string
	// Flawed describes the newest snapshot if it cannot be restored. The range then has no base.
	Flawed string
	// Newest has the holes between the newest base and the last upload. Older has those in the earlier part that
	// this check has read.
	Newest, Older []Hole
}

// Restorable reports whether the store can restore the last upload.
func (s Stock) Restorable() bool { return s.HasBase && len(s.Newest) == 0 }

// Lacks describes what is missing, or is empty.
func (s Stock) Lacks() string {
	switch {
	case s.Flawed != "":
		return s.Flawed
	case !s.HasBase:
		return "a snapshot with which a replay of the log can begin"
	case len(s.Newest) > 0:
		return s.Newest[0].String()
	case len(s.Older) > 0:
		return s.Older[0].String()
	}
	return ""
}

// Unusable describes what a store lacks whose newest snapshot has a flaw.
func Unusable(snapshot, flaw string) string {
	return fmt.Sprintf("a snapshot in the place of %s (%s)", snapshot, flaw)
}

// Watch is what an agent remembers from one check of a range to the next. It begins as zero.
type Watch struct {
	// Doubts reports whether the next check must look for the same files again.
	Doubts bool
}

// After returns the state after a check, and reports whether the store has lost a file. One check is no proof,
// because a store can list a new file late, and another agent can delete old ones during a list.
func (w Watch) After(s Stock) (_ Watch, lost bool) {
	lacks := s.Lacks() != ""
	return Watch{Doubts: lacks && !w.Doubts}, lacks && w.Doubts
}

// Pause returns the time until the next check, if every is the usual one.
func (w Watch) Pause(every time.Duration) time.Duration {
	if w.Doubts {
		return every / recheckShare
	}
	return every
}

// Rest lets an agent skip checks while it uploads nothing, so that an idle cluster makes few requests. It begins
// only after a check has found all files, and ends with the next upload. The zero value skips no check.
type Rest struct {
	end  uint64
	left int
}

// RestAfter returns the state after a check of the entries up to the index end.
func RestAfter(s Stock, end uint64) Rest {
	if s.Lacks() != "" {
		return Rest{}
	}
	return Rest{end: end, left: restTurns - 1}
}

// Turn reports whether the agent skips the check that is due. end is the index of the last uploaded entry.
func (r Rest) Turn(end uint64) (_ Rest, skip bool) {
	if r.left == 0 || end != r.end {
		return Rest{}, false
	}
	return Rest{end: end, left: r.left - 1}, true
}

// An agent uploads at most MaxRenewals snapshots in RenewalPeriod because a range lacks a base, or the newest one has a flaw.
const (
	MaxRenewals   = 3
	RenewalPeriod = 6 * time.Hour
)

// Renewals limits these snapshots. Otherwise a store that keeps losing files would get one after each check, or after
// each takeover. At the limit, a lost file causes no new range, and the next regular snapshot becomes the base. It
// begins as zero.
type Renewals struct {
	cluster model.ClusterID
	at      [MaxRenewals]time.Time // the oldest first
}

// Allow reports whether the agent may upload another one.
func (r Renewals) Allow(cluster model.ClusterID, now time.Time) bool {
	return cluster != r.cluster || r.at[0].IsZero() || now.Sub(r.at[0]) >= RenewalPeriod
}

// Stored returns the state after an upload.
func (r Renewals) Stored(cluster model.ClusterID, now time.Time) Renewals {
	next := Renewals{cluster: cluster}
	if cluster == r.cluster {
		copy(next.at[:], r.at[1:])
	}
	next.at[MaxRenewals-1] = now
	return next
}

// Hole is a part of a range that no segment has.
type Hole struct {
	// First and Last are the indexes of the missing entries.
	First, Last uint64
	// Before is the last point before the hole. After is the end of the segment that follows it, or of the range.
	Before, After model.LogPoint
}

// String returns the entries, and when they were written.
func (h Hole) String() string {
	return fmt.Sprintf("the entries %d to %d of the log, from between %s and %s", h.First, h.Last,
		h.Before.Time.UTC().Format(time.RFC3339), h.After.Time.UTC().Format(time.RFC3339))
}

// Chain finds the holes among the names of segments. The zero value begins with the first segment that it gets.
type Chain struct {
	// End is the last entry so far.
	End   model.LogPoint
	Holes []Hole
}

// Add returns the chain after a segment. The segments must come in the order of their last entries. A later one can
// close a hole, because two agents can upload the same entries, and end their segments at different ones.
func (c Chain) Add(first uint64, last model.LogPoint) Chain {
	if last.Index < c.End.Index {
		return c
	}
	c.Holes = slices.DeleteFunc(slices.Clone(c.Holes), func(h Hole) bool { return h.First >= first })
	if n := len(c.Holes); n > 0 {
		c.Holes[n-1].Last = min(c.Holes[n-1].Last, first-1)
	}
	if c.End.Index != 0 && first > c.End.Index+1 {
		c.Holes = append(c.Holes, Hole{c.End.Index + 1, first - 1, c.End, last})
	}
	c.End = last
	return c
}

// UpTo returns the holes that begin before a point that the chain must reach.
func (c Chain) UpTo(end model.LogPoint) []Hole {
	holes := slices.DeleteFunc(slices.Clone(c.Holes), func(h Hole) bool { return h.First > end.Index })
	if c.End.Index < end.Index {
		holes = append(holes, Hole{c.End.Index + 1, end.Index, c.End, end})
	}
	return holes
}
