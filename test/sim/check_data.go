package sim

import (
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// The invariants of members whose data differs. An agent knows a difference if two comparisons in a row
// have shown it to that agent, or to one whose report it has read (evidence.go).
const (
	// WrongCopyUnused requires that no agent adds its learner while it knows that the leader's data
	// differs. It also forbids a backup or a recovery from data that a majority is known to have outvoted.
	WrongCopyUnused Invariant = "WrongCopyUnused"
	// RepairJustified requires that a node that is not terminating removes its voter only for an operator,
	// or if the repair is automatic and a majority of all voters had other data in a comparison. A voter that
	// has received the leader's database since all voters last agreed counts for no majority.
	RepairJustified Invariant = "RepairJustified"
	// RightCopyKept requires that a node with time left does not remove its healthy voter if a voter that
	// it knows to be wrong would then leave the right data without a majority. In a dispute, an operator can ask for that.
	RightCopyKept Invariant = "RightCopyKept"
	// AccusedDiffers requires that an agent calls a member's data wrong only if a majority of all voters had
	// other data in a comparison, and disputed only if another voter had.
	AccusedDiffers Invariant = "AccusedDiffers"
	// AlarmEndsWhenEqual requires that the agents end the alarm CORRUPT only if all voters have had the same
	// data since it was raised.
	AlarmEndsWhenEqual Invariant = "AlarmEndsWhenEqual"
	// ComparedBeforeLeave requires that a terminating node with time left removes its healthy voter only
	// after a comparison that began during its termination, unless it repairs that voter.
	ComparedBeforeLeave Invariant = "ComparedBeforeLeave"
	// OneRepair requires that a node does not remove its healthy voter for a repair while the node of the
	// last repair is missing, and could join.
	OneRepair Invariant = "OneRepair"
	// WrongVoterRepaired requires that an automatic repair soon replaces the only wrong voter.
	WrongVoterRepaired Invariant = "WrongVoterRepaired"
	// CorruptAlarmEnded requires that the agents soon end the alarm CORRUPT if all voters have the same data.
	CorruptAlarmEnded Invariant = "CorruptAlarmEnded"
)

// dataSeen is what a Checker knows about the members' data.
type dataSeen struct {
	// differed has the voters whose data has differed from that of another voter in a comparison. The
	// value reports whether a majority of all voters has had the same other data.
	differed map[model.MemberID]bool
	// outnumberedAt is when such a majority last had other data than a member.
	outnumberedAt map[model.MemberID]time.Duration
	// repairs has the last repair of a wrong member on each disk.
	repairs map[diskOf]repair
	// leftAlone is the voter that an operator has made the only one, with the last removal of a voter.
	leftAlone model.MemberID
}

// Compared reports that an agent has received the result of a comparison of this many voters. Copies has
// the true data of those that have responded. Received has those of them whose data is not independent.
type Compared struct {
	Voters   int
	Copies   map[model.MemberID]Copy
	Received map[model.MemberID]bool
}

// Accused reports that an agent begins to publish that a member's data is wrong, or else disputed.
type Accused struct {
	Instance model.InstanceID
	Member   model.MemberID
	Wrong    bool
}

// DataUsed reports that an agent makes a backup or a new cluster from the data of its member.
type DataUsed struct {
	Instance model.InstanceID
	Member   model.MemberID
	For      string
	Known    evidence
}

func (e Compared) check(c *Checker, at time.Duration) {
	if c.data.outnumberedAt == nil {
		c.data.outnumberedAt = map[model.MemberID]time.Duration{}
	}
	independent := map[Copy]int{}
	for id, is := range e.Copies {
		if !e.Received[id] {
			independent[is]++
		}
	}
	for id, own := range e.Copies {
		for _, other := range e.Copies {
			if other == own {
				continue
			}
			if independent[other] >= majority(e.Voters) {
				c.data.outnumberedAt[id] = at
			}
			_, c.data.differed[id] = c.data.outnumberedAt[id]
		}
	}
}

func (e Accused) check(c *Checker, at time.Duration) {
	switch outvoted, differed := c.data.differed[e.Member]; {
	case !differed:
		c.fail(at, AccusedDiffers, "%s reports a difference of member %s, whose data was that of the others in each comparison", e.Instance, e.Member)
	case e.Wrong && !outvoted:
		c.fail(at, AccusedDiffers, "%s calls the data of member %s wrong, although no majority has had other data", e.Instance, e.Member)
	}
}

func (e DataUsed) check(c *Checker, at time.Duration) {
	if e.Known.outvoted(e.Member) {
		c.fail(at, WrongCopyUnused, "%s uses the data of member %s for %s, although it knows that a majority had other data", e.Instance, e.Member, e.For)
	} else if e.For == forNewCluster && e.Known.has(e.Member) {
		c.fail(at, DisputeNeedsChoice, "%s builds a new cluster from the data of member %s, although it knows that this is disputed", e.Instance, e.Member)
	}
}

// allEqual reports whether all voters have the same data.
func (e ClusterIs) allEqual() bool {
	first := slices.IndexFunc(e.Members, func(m MemberIs) bool { return !m.Learner })
	return !slices.ContainsFunc(e.Members, func(m MemberIs) bool { return !m.Learner && m.Copy != e.Members[first].Copy })
}

// wasCorrupt reports whether the alarm CORRUPT was active at some time in a window.
func (s *clusterSeen) wasCorrupt(w window) bool {
	return s.was(w, func(is ClusterIs) bool { return is.CorruptAlarm })
}

// addedNextToDifference checks from which leader a new learner gets its data.
func (c *Checker) addedNextToDifference(at time.Duration, e Applied) {
	s := c.clusters[e.Via]
	if s == nil || s.hadOtherLeader(c.fresh(at, e)) {
		return
	}
	// A dispute says nothing against the leader if an operator has given up the other copy.
	isChosen := len(s.voters()) == 1 && c.data.leftAlone == s.Leader
	if e.Known.outvoted(s.Leader) || e.Known.has(s.Leader) && !isChosen {
		c.fail(at, WrongCopyUnused, "%s adds its learner, although it knows that the data of the leader %s differs", e.Instance, s.Leader)
	}
}

// noteChoice notes whether an operator has chosen the last copy, by the removal of the voter m.
func (c *Checker) noteChoice(e Applied, s *clusterSeen, m MemberIs) {
	byOperator := e.RemovalRequested || e.RejoinRequested && m.Instance == e.Instance
	rest := slices.DeleteFunc(s.voters(), func(o MemberIs) bool { return o.ID == m.ID })
	if c.data.leftAlone = 0; byOperator && len(rest) == 1 {
		c.data.leftAlone = rest[0].ID
	}
}

// corruptAlarmEnded checks AlarmEndsWhenEqual, for the first alarm that the agent can have seen.
func (c *Checker) corruptAlarmEnded(at time.Duration, e Applied) {
	s := c.clusters[e.Via]
	if s == nil || !s.CorruptAlarm {
		return
	}
	w := c.fresh(at, e)
	for _, p := range slices.Backward(s.past) {
		if p.from < w.from && !p.is.CorruptAlarm {
			break
		}
		w.from = min(w.from, p.from)
	}
	if !s.was(w, func(is ClusterIs) bool { return is.CorruptAlarm && is.allEqual() }) {
		c.fail(at, AlarmEndsWhenEqual, "%s ends the alarm CORRUPT, although the voters' data has differed since it was raised", e.Instance)
	}
}

// repaired checks the removal of a voter by its own node, which is not terminating and has its data.
func (c *Checker) repaired(at time.Duration, e Applied, s *clusterSeen, m MemberIs) {
	c.repairedSafely(at, e, s, m)
	if !e.RejoinRequested && !(c.cfg.Verify.Repair && c.data.differed[m.ID]) {
		c.fail(at, RepairJustified, "%s removes its voter %s without an operator; automatic repair: %t, a majority has had other data: %t", e.Instance, m.ID, c.cfg.Verify.Repair, c.data.differed[m.ID])
	}
	w, last := c.fresh(at, e), s.repaired.Instance
	s.repaired = m
	if last == "" || last == e.Instance {
		return
	}
	if neverReturns := c.instance(last).Terminating || c.instance(last).Terminated; neverReturns {
		return
	}
	// No node can join during an alarm, or while no majority decides.
	rejoinsWithoutMajority := e.RejoinRequested && (e.Undecided || !s.was(w, c.hasMajority))
	cannotJoin := s.wasCorrupt(w) || rejoinsWithoutMajority
	complete := s.was(w, func(is ClusterIs) bool {
		_, back := is.voterOn(last)
		return back || c.desired.sometime(e.window(at, groupAge), func(p period[int]) bool { return len(is.voters()) >= p.is })
	})
	if !complete && !cannotJoin && !s.wasDown(e.window(at, c.cfg.StaleAfter), m.ID) {
		c.fail(at, OneRepair, "%s removes its voter %s for a repair, although %s has not joined again", e.Instance, m.ID, last)
	}
}

// noteRejoin ends the last repair if its node has a new voter.
func (s *clusterSeen) noteRejoin() {
	if m, votes := s.voterOn(s.repaired.Instance); votes && m.ID != s.repaired.ID {
		s.repaired = MemberIs{}
	}
}

// hasMajority reports whether a majority of all voters has the same data. A voter that a majority has
// outvoted before has no say.
func (c *Checker) hasMajority(e ClusterIs) bool {
	voters, count := e.voters(), map[Copy]int{}
	return slices.ContainsFunc(voters, func(m MemberIs) bool {
		if !c.data.differed[m.ID] {
			count[m.Copy]++
		}
		return count[m.Copy] >= majority(len(voters))
	})
}

// removedOwnCopy checks that a node with time left has compared the data before it removes its healthy voter,
// and that the cluster does not need that copy.
func (c *Checker) removedOwnCopy(at time.Duration, e Applied, s *clusterSeen, m MemberIs) {
	w := c.fresh(at, e)
	healthy := s.votedThroughout(w, m.ID) && !s.hadNoLeader(w) && !e.Wiped
	if m.Instance != e.Instance || c.nearDeadline(at, e) {
		return
	}
	if onItsOwn := !e.Wiped && !e.RejoinRequested; onItsOwn && s.disputesOnlyRightCopy(e.Known, m) {
		c.fail(at, LastRightCopyKept, "%s has time left, and removes its disputed voter %s, which has the last right copy of the data", e.Instance, m.ID)
	}
	if !healthy {
		return
	}
	isRepair := e.RejoinRequested || c.data.differed[m.ID] // it can have begun before the termination
	if e.Uncompared && c.cfg.Verify.Every != 0 && !isRepair {
		c.fail(at, ComparedBeforeLeave, "%s removes its healthy voter %s without a comparison since its termination began", e.Instance, m.ID)
	}
	keepsMajority := s.was(w, func(is ClusterIs) bool {
		rest := slices.DeleteFunc(is.voters(), func(o MemberIs) bool { return o.ID == m.ID })
		right := slices.DeleteFunc(slices.Clone(rest), func(o MemberIs) bool {
			return e.Known.outvoted(o.ID) || e.Known.has(o.ID) && o.Copy != m.Copy
		})
		return len(right) >= majority(len(rest))
	})
	// On a disputed member, quorumd rejoin is how an operator chooses another copy.
	givenUp := c.data.differed[m.ID] || e.RejoinRequested && e.Undecided
	if !keepsMajority && !givenUp && m.Copy == (Copy{}) {
		c.fail(at, RightCopyKept, "%s removes its voter %s, although the right data then has no majority, and it knows that", e.Instance, m.ID)
	}
}
