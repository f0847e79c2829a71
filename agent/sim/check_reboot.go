package sim

import (
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/policy"
)

// The invariants of reboots.
const (
	// RebootUnderLock requires that a machine reboots only while its node holds the lock. The node
	// must have acquired the lock since its last boot. The lock must be in progress from the
	// request for the reboot until the machine is down. These rules apply to reboots by the agent
	// and by a FleetLock client.
	RebootUnderLock Invariant = "RebootUnderLock"
	// RebootKeepsQuorum requires that a machine reboots only while the other voters are a healthy
	// majority.
	RebootKeepsQuorum Invariant = "RebootKeepsQuorum"
	// RebootWhenComplete requires that no machine reboots while a member joins or leaves, or while
	// voters are missing.
	RebootWhenComplete Invariant = "RebootWhenComplete"
	// RebootNotLeading requires that no machine reboots while its member is the leader.
	RebootNotLeading Invariant = "RebootNotLeading"
	// OneRebooted requires that no machine reboots before the last rebooted machine is back.
	OneRebooted Invariant = "OneRebooted"
	// LockKept requires that the lock of a reboot is released only in one of these cases:
	//   - The machine has booted again, and its member is healthy.
	//   - The reboot is certain not to happen.
	//   - An operator releases the lock.
	//   - The instance is terminated.
	//   - The instance's member is removed.
	LockKept Invariant = "LockKept"
	// OneRebootPerNeed requires that an agent reboots its machine only once for the same cause, even
	// if that cause is reported again after the boot. An operator can request another reboot.
	OneRebootPerNeed Invariant = "OneRebootPerNeed"
	// RefusedReleasesSlot requires that a FleetLock client whose repeated request is refused loses
	// its slot within a minute.
	RefusedReleasesSlot Invariant = "RefusedReleasesSlot"
)

// GoesDown reports the two steps of an orderly reboot. First the machine begins to shut down
// (Begins is true). Later it is down (Begins is false). A power failure causes no such event.
type GoesDown struct {
	Instance policy.InstanceID
	Boot     string
	Begins   bool
}

// RebootAllowed reports that the agent allows a FleetLock client to reboot its machine.
type RebootAllowed struct {
	Instance policy.InstanceID
	Boot     string
}

// StaysUp reports that a FleetLock client is no longer allowed to reboot its machine. The client's
// last request for the lock was refused, or the client has sent steady-state.
type StaysUp struct{ Instance policy.InstanceID }

// RefusedKeepsSlot reports that a refused FleetLock client still has its slot of the lock, although
// the agent could release the slot. Since is the time of the refusal.
type RefusedKeepsSlot struct {
	Instance policy.InstanceID
	Since    time.Duration
}

// Booted reports that a machine is up with a new boot id.
type Booted struct {
	Instance policy.InstanceID
	Boot     string
}

// rebootSeen is what the checker knows about an instance's reboots.
type rebootSeen struct {
	boot      string
	rebooting bool // a reboot has begun or was allowed since the last boot
	// away reports whether the machine went down for a reboot and its member is not up again.
	away bool
	// freed is the id of the boot in which an operator released the machine's lock. Until the next
	// boot, the machine is allowed to reboot without the lock.
	freed string
}

func (e RebootAllowed) check(c *Checker, _ time.Duration) {
	c.instance(e.Instance).reboot.rebooting = true
}

func (e StaysUp) check(c *Checker, _ time.Duration) { c.instance(e.Instance).reboot.rebooting = false }

func (e RefusedKeepsSlot) check(c *Checker, at time.Duration) {
	if !c.instance(e.Instance).Terminating { // a leaving node still needs the slot
		c.fail(at, RefusedReleasesSlot, "the FleetLock client of %s was refused at %s and keeps its slot", e.Instance, e.Since)
	}
}

func (e Booted) check(c *Checker, _ time.Duration) {
	r := &c.instance(e.Instance).reboot
	r.boot, r.rebooting = e.Boot, false
}

func (e GoesDown) check(c *Checker, at time.Duration) {
	r := &c.instance(e.Instance).reboot
	r.rebooting = e.Begins
	in := c.clusterWith(e.Instance)
	if in == nil {
		// The instance is terminating, and its member left after the agent had decided to reboot.
		r.away = false
		return
	}
	if !e.Begins {
		defer func() { r.away = true }()
	}
	if r.freed == e.Boot {
		return
	}
	if !slices.ContainsFunc(in.Holders, func(h policy.Holder) bool {
		return h.Instance == e.Instance && h.Phase == policy.InProgress && h.Boot == e.Boot
	}) {
		c.fail(at, RebootUnderLock, "%s reboots (%s) without a lock in progress; the holders are %+v", e.Instance, e.Boot, in.Holders)
	}
	if e.Begins {
		return
	}
	for _, m := range in.Members {
		o := c.instance(m.Instance)
		if m.Instance != e.Instance && o.reboot.away && !o.Terminated && o.reboot.freed == "" {
			c.fail(at, OneRebooted, "%s reboots while %s is not back yet", e.Instance, m.Instance)
		}
	}
}

// clusterWith returns the current cluster that has a member on an instance, or nil.
func (c *Checker) clusterWith(id policy.InstanceID) *clusterSeen {
	for _, s := range c.clusters {
		if !c.replaced[s.ID] && s.has(id) {
			return s
		}
	}
	return nil
}

// decided checks an agent's decision to disrupt its node, for example by a reboot. It checks the
// invariants RebootKeepsQuorum, RebootWhenComplete and RebootNotLeading.
func (c *Checker) decided(at, began time.Duration, id policy.InstanceID) {
	observed := began - c.cfg.FreshWithin
	for _, s := range c.clusters {
		voters := s.voters()
		own := slices.IndexFunc(voters, func(m MemberIs) bool { return m.Instance == id })
		if own < 0 || c.replaced[s.ID] {
			continue
		}
		c.keepsQuorum(at, observed, id, s, voters)
		c.checkComplete(at, began, id, s, len(voters))
		if len(voters) > 1 && s.Leader == voters[own].ID && s.leaderChangedAt <= observed {
			c.fail(at, RebootNotLeading, "%s is allowed to reboot while it is the leader", id)
		}
	}
}

// keepsQuorum checks that the other voters are a healthy majority while a machine reboots. A member
// that went down after the agent's observations still counts as healthy.
func (c *Checker) keepsQuorum(at, observed time.Duration, id policy.InstanceID, s *clusterSeen, voters []MemberIs) {
	var rest []policy.InstanceID
	for _, m := range voters {
		if m.Instance != id && !s.isDownSince(m.ID, observed) {
			rest = append(rest, m.Instance)
		}
	}
	before := len(voters) // the number of voters that the agent observed
	for _, r := range s.removed {
		if r.at > observed {
			before++
		}
	}
	need := min(policy.Quorum(len(voters)), len(voters)-1)
	if n := c.mostConnected(rest, observed); n < need || before <= 2 && !c.cfg.Reboot.SmallClusters {
		c.fail(at, RebootKeepsQuorum, "%s is allowed to reboot although only %d of the other %d voters are healthy and connected", id, n, len(voters)-1)
	}
}

// operatorActs reports whether an operator already holds the slot with this revision, marked as in
// progress. If the operator repeats the request, the agent marks the slot again. That does not
// count as permission for another disruption.
func (c *Checker) operatorActs(revision int64) bool {
	for _, s := range c.clusters {
		for _, h := range s.Holders {
			if h.Revision == revision {
				return h.Reason == policy.LockForOperator && h.Phase == policy.InProgress
			}
		}
	}
	return false
}

// groupStale is the maximum age of the group's state that an agent uses in a decision.
const groupStale = 30 * time.Second

// groupSeen is what a Checker knows about the group.
type groupSeen struct {
	desired     int
	terminating map[policy.InstanceID]time.Duration // when each instance began to terminate
	// zero is when the desired capacity became 0. It is negative if the capacity is not 0.
	zero time.Duration
	// revived is when the desired capacity last rose after it had been 0 for Config.ZeroWait, or zero.
	revived time.Duration
}

func (e GroupIs) check(c *Checker, at time.Duration) {
	leaving := make(map[policy.InstanceID]time.Duration)
	for _, id := range e.Terminating {
		since, was := c.group.terminating[id]
		if !was {
			since = at
		}
		leaving[id] = since
	}
	zero, revived := c.group.zero, c.group.revived
	switch {
	case e.Desired > 0 && zero >= 0 && at-zero >= c.cfg.ZeroWait:
		zero, revived = -1, at
	case e.Desired > 0:
		zero = -1
	case zero < 0:
		zero = at
	}
	c.group = groupSeen{e.Desired, leaving, zero, revived}
	for _, s := range c.clusters {
		c.countVoters(at, s)
	}
}

// countVoters records when a cluster's number of voters falls below the desired capacity.
func (c *Checker) countVoters(at time.Duration, s *clusterSeen) {
	voters := 0
	for _, m := range s.Members {
		if !m.Learner {
			voters++
		}
	}
	switch few := voters < c.group.desired; {
	case !few:
		s.tooFewSince = -1
	case s.tooFewSince < 0:
		s.tooFewSince = at
	}
}

// checkComplete checks that no machine reboots while a member joins or leaves, or while voters are
// missing.
func (c *Checker) checkComplete(at, began time.Duration, id policy.InstanceID, s *clusterSeen, total int) {
	observed, shown := began-c.cfg.FreshWithin, began-groupStale
	for _, m := range s.Members {
		if m.Learner && s.addedAt[m.ID] <= observed {
			c.fail(at, RebootWhenComplete, "%s is allowed to reboot while %s (%s) joins", id, m.ID, m.Instance)
		}
		if since, leaves := c.group.terminating[m.Instance]; leaves && m.Instance != id && since <= shown {
			c.fail(at, RebootWhenComplete, "%s is allowed to reboot while %s (%s) leaves", id, m.ID, m.Instance)
		}
	}
	if s.tooFewSince >= 0 && s.tooFewSince <= shown {
		c.fail(at, RebootWhenComplete, "%s is allowed to reboot although the cluster has only %d of %d voters", id, total, c.group.desired)
	}
}

// mostConnected counts for each instance in the list how many instances of the list it reaches,
// including itself. It returns the highest count. An election succeeds only if one member reaches a
// majority. A link that was cut after the agent's observations still counts.
func (c *Checker) mostConnected(all []policy.InstanceID, observed time.Duration) int {
	most := 0
	for _, a := range all {
		n := 0
		for _, b := range all {
			if since, cut := c.cuts[[2]policy.InstanceID{a, b}]; !cut || since > observed {
				n++
			}
		}
		most = max(most, n)
	}
	return most
}

// has reports whether an instance has a member in the cluster.
func (s *clusterSeen) has(id policy.InstanceID) bool {
	return slices.ContainsFunc(s.Members, func(m MemberIs) bool { return m.Instance == id })
}

func (c *Checker) released(at time.Duration, e Applied, a policy.ReleaseLock) {
	for _, s := range c.clusters {
		for _, h := range s.Holders {
			if h.Revision == a.Revision && h.Phase == policy.InProgress && (h.Reason == policy.LockForReboot || h.Reason == policy.LockForFleetLock) {
				c.releasedAfterReboot(at, e, a, s, h)
			}
		}
	}
}

// releasedAfterReboot checks that the lock for a reboot is released only after the node is healthy
// again.
func (c *Checker) releasedAfterReboot(at time.Duration, e Applied, a policy.ReleaseLock, s *clusterSeen, h policy.Holder) {
	i := c.instance(h.Instance)
	switch {
	case e.Reason == policy.ReleasingLock && a.Answers != "": // requested by an operator
		i.reboot.freed = i.reboot.boot
		return
	case i.Terminated, !s.has(h.Instance):
		return // the holder's instance is terminated, or its member was removed
	case h.Instance != e.Instance:
		c.fail(at, LockKept, "%s removed the lock of %s, which is not terminated (%s)", e.Instance, h.Instance, e.Reason)
		return
	case h.Boot == i.reboot.boot && i.reboot.rebooting:
		c.fail(at, LockKept, "%s released its lock during its reboot (%s)", e.Instance, e.Reason)
		return
	}
	for _, m := range s.Members {
		if m.Instance == h.Instance && s.isDownSince(m.ID, e.Began-c.cfg.FreshWithin) && h.Boot != i.reboot.boot {
			c.fail(at, LockKept, "%s released its lock while its member is down (%s)", e.Instance, e.Reason)
		}
	}
}
