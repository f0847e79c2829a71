package sim

import (
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// The invariants for the optional moves of the leadership. A move is optional if the leader's disk has been
// slow, and neither the lock, a termination, an alarm nor a difference of the data explains the move.
const (
	// MovesRare requires that ten minutes pass between two optional moves in a cluster, and a day after three of them.
	MovesRare Invariant = "MovesRare"
	// MoveJustified requires for an optional move that the leader was slow for about a minute, that the new leader
	// and a majority were fast, and that no node holds the lock.
	MoveJustified Invariant = "MoveJustified"
)

const (
	moveGap      = 10 * time.Minute
	movesInARow  = 3
	movesRestFor = 24 * time.Hour
	// signsAge covers the minute of samples, and the age of a report about them.
	signsAge = 90 * time.Second
	// slowMinute is a minute without the time between two samples.
	slowMinute = 55 * time.Second
)

// DiskIs reports whether the syncs of an instance are slow.
type DiskIs struct {
	Instance model.InstanceID
	Slow     bool
}

func (e DiskIs) check(c *Checker, at time.Duration) {
	if h := &c.instance(e.Instance).slow; e.Slow != h.now() {
		h.set(at, e.Slow)
	}
}

// LeaderMoves reports that a request of an agent moves the leadership of a cluster now.
type LeaderMoves struct {
	Cluster  model.ClusterID
	From, To model.InstanceID
	// Began is when the agent decided that.
	Began time.Duration
	// Differed reports whether the data of any member has gone wrong in this run.
	Differed bool
	// Counted reports whether the request has also written the count of the moves. Such a move is always optional.
	Counted bool
	// RemovalRequested reports whether quorumd remove waits at that agent for the member of From.
	RemovalRequested bool
}

func (e LeaderMoves) check(c *Checker, at time.Duration) {
	s, signs := c.clusters[e.Cluster], window{e.Began - signsAge, at}
	if s == nil || !e.Counted && !c.isOptional(e, s, signs) {
		return
	}
	if n := len(s.moves); n > 0 {
		switch gap := at - s.moves[n-1]; {
		case gap >= movesRestFor:
			s.moves = nil
		case gap < moveGap || n >= movesInARow:
			c.fail(at, MovesRare, "the leadership moves from %s to %s, after moves at %v", e.From, e.To, s.moves)
		}
	}
	s.moves = append(s.moves, at)
	fast := slices.DeleteFunc(s.voters(), func(m MemberIs) bool {
		return m.Instance == e.From || !c.instance(m.Instance).slow.sometime(signs, isFalse)
	})
	switch {
	case c.slowSpan(e.From, window{signs.from - slowMinute, at}) < slowMinute:
		c.fail(at, MoveJustified, "the leadership moves from %s, which was not slow for a minute", e.From)
	case len(fast) < majority(len(s.voters())) || !c.instance(e.To).slow.sometime(signs, isFalse):
		c.fail(at, MoveJustified, "the leadership moves from %s to %s, although only %d voters are fast", e.From, e.To, len(fast))
	case len(s.Holders) > 0:
		c.fail(at, MoveJustified, "the leadership moves from %s while %s holds the lock", e.From, s.Holders[0].Instance)
	}
}

func (c *Checker) isOptional(e LeaderMoves, s *clusterSeen, w window) bool {
	from := c.instance(e.From)
	needed := s.was(w, func(is ClusterIs) bool {
		return is.NoSpace || is.CorruptAlarm || slices.ContainsFunc(is.Holders, func(h model.Holder) bool { return h.Instance == e.From })
	})
	// An agent can still act on a termination that was canceled.
	explained := needed || e.Differed || e.RemovalRequested || from.terminating.sometime(window{0, w.until}, isTrue)
	return !explained && from.slow.sometime(w, isTrue)
}

// slowSpan returns the time from the first to the last moment of a window at which a disk was slow.
func (c *Checker) slowSpan(id model.InstanceID, w window) time.Duration {
	first, last := w.until, w.from
	c.instance(id).slow.sometime(w, func(p period[bool]) bool {
		if p.is {
			first, last = min(first, max(p.from, w.from)), max(last, p.until)
		}
		return false
	})
	return last - first
}
