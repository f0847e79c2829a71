package sim

import (
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/policy"
)

// check checks an action against the true state of the world, when the action takes effect.
func (e Applied) check(c *Checker, at time.Duration) {
	if c.allowsDisruption(e.Action) {
		c.decided(at, e.Began, e.Instance)
	}
	switch a := e.Action.(type) {
	case policy.StartEtcd:
		if e.Restarts {
			c.fail(at, StartedOnce, "%s starts etcd (%s) while systemd is restarting it", e.Instance, e.Reason)
		}
	case policy.RestartEtcd:
		c.restarted(at, e, a.Plan)
	case policy.StopEtcd:
		c.stopped(at, e, a)
	case policy.RemoveMember:
		c.removed(at, e, a)
	case policy.AddLearner:
		c.added(at, e)
	case policy.Promote:
		c.promoted(at, e, a)
	case policy.CompleteHook:
		c.completed(at, e, a)
	case policy.Defragment:
		c.defragmented(at, e)
	case policy.ReleaseLock:
		c.released(at, e, a)
	case policy.ArchiveData:
		if m, ok := c.memberOn(e); ok {
			c.fail(at, DataKept, "%s archived the data of its member %s (%s)", e.Instance, m.ID, e.Reason)
		}
	}
}

// allowsDisruption reports whether an action reboots the agent's node, or allows a client or an
// operator to disrupt the node.
func (c *Checker) allowsDisruption(a policy.Action) bool {
	switch a := a.(type) {
	case policy.Reboot:
		return true
	case policy.AcquireLock:
		return a.Claim.Reason == policy.LockForFleetLock && a.Claim.Phase == policy.InProgress && a.Answers != ""
	case policy.MarkInProgress:
		return a.Answers != "" && !c.operatorActs(a.Revision)
	}
	return false
}

// stopped checks that an agent stops the etcd of a voter only to force an election, to recover a
// lost quorum, or to make the final backup. The event GivesUp has more checks for the recovery.
func (c *Checker) stopped(at time.Duration, e Applied, a policy.StopEtcd) {
	if a.Pause {
		c.restarted(at, e, "")
	} else if e.Reason == policy.FinalBackup || e.Reason == policy.EndsWithoutBackup {
		c.groupEnds(at, e)
	} else if m, ok := c.memberOn(e); ok && !m.Learner && e.Reason != policy.Recovering {
		c.fail(at, VoterRuns, "%s stops the etcd of its voter %s (%s)", e.Instance, m.ID, e.Reason)
	}
}

// memberOn returns the member whose data is on the acting instance. It ignores the data of a
// cluster that was replaced.
func (c *Checker) memberOn(e Applied) (MemberIs, bool) {
	s, ok := c.clusters[e.DataCluster]
	if !ok || c.replaced[e.DataCluster] {
		return MemberIs{}, false
	}
	i := slices.IndexFunc(s.Members, func(m MemberIs) bool { return m.ID == e.Data && m.Instance == e.Instance })
	if i < 0 {
		return MemberIs{}, false
	}
	return s.Members[i], true
}

// removable reports whether a terminating node could have removed its member during the whole of
// the last two minutes. etcd refuses the removal if the cluster has no leader, or if too few of the
// other voters are healthy. Without a leader, a restarted agent cannot even find out that its
// member was already removed.
func (c *Checker) removable(at time.Duration, id policy.InstanceID) bool {
	since := at - 2*time.Minute
	for _, s := range c.clusters {
		i := slices.IndexFunc(s.Members, func(m MemberIs) bool { return m.Instance == id })
		if i < 0 && s.Leader == 0 && c.instance(id).member != 0 {
			return false
		}
		if i < 0 {
			continue
		}
		voters, rest := s.voters(), 0
		for _, m := range voters {
			if m.Instance != id && s.isUpSince(m.ID, since) {
				rest++
			}
		}
		if s.Leader == 0 || s.leaderChangedAt > since || !s.Members[i].Learner && rest < policy.Quorum(len(voters)-1) {
			return false
		}
	}
	return true
}

// clusterOf returns the cluster to which a member belongs, and the member's last reported state.
func (c *Checker) clusterOf(id policy.MemberID) (*clusterSeen, MemberIs, bool) {
	for _, s := range c.clusters {
		for _, m := range s.Members {
			if m.ID == id {
				return s, m, true
			}
		}
	}
	return nil, MemberIs{}, false
}

// noticeLag is the longest time that an agent needs to see that the termination of its instance was
// canceled.
const noticeLag = 4 * time.Second

// removed checks the removal of a member. The agent's observations can be as old as
// Config.FreshWithin. So removed ignores changes that happened within this time before the agent's
// decision.
func (c *Checker) removed(at time.Duration, e Applied, a policy.RemoveMember) {
	s, m, ok := c.clusterOf(a.Member)
	if !ok || m.Learner {
		return // the member was already removed, or is a learner
	}
	if c.lost && !c.instance(m.Instance).Terminated {
		c.fail(at, RemovalJustified, "%s removed member %s of %s after the quorum was lost (%s)", e.Instance, a.Member, m.Instance, e.Reason)
	}
	observed := e.Began - c.cfg.FreshWithin
	c.removalJustified(at, e, m, s.promoted[a.Member] > observed)
	c.removedWithQuorum(at, observed, e, s, m)
	c.removedUnderLock(at, observed, e, s, m)
}

// removalJustified checks that the instance of a removed voter was terminating or terminated, or
// that the voter had lost its data. wasLearner reports whether the member was still a learner when
// the agent decided.
func (c *Checker) removalJustified(at time.Duration, e Applied, m MemberIs, wasLearner bool) {
	owner := c.instance(m.Instance)
	// Allow the removal if the termination was canceled after the decision, or a few seconds before
	// it. Instance metadata shows the cancellation late.
	terminating := owner.Terminating || owner.canceledAt > 0 && owner.canceledAt > e.Began-noticeLag
	wiped := m.Instance == e.Instance && e.Wiped
	if !terminating && !owner.Terminated && !wiped && !wasLearner {
		c.fail(at, RemovalJustified, "%s removed %s of %s, which is neither leaving nor terminated (%s)", e.Instance, m.ID, m.Instance, e.Reason)
	}
}

// removedWithQuorum checks that the other voters are a healthy majority.
func (c *Checker) removedWithQuorum(at, observed time.Duration, e Applied, s *clusterSeen, m MemberIs) {
	voters := s.voters()
	total, rest := len(voters), 0
	for _, o := range voters {
		if o.ID != m.ID && !s.isDownSince(o.ID, observed) {
			rest++
		}
	}
	// Near its deadline, a node leaves without the lock, so two nodes can leave at the same time.
	// This agent possibly decided before it saw that the other node's voter was removed, so count
	// that voter as healthy.
	for _, earlier := range s.removed {
		if earlier.at > observed && (earlier.reason == policy.DeadlineExceeded || e.Reason == policy.DeadlineExceeded) {
			total, rest = total+1, rest+1
		}
	}
	if _, down := s.downSince[m.ID]; !down {
		s.removed = append(s.removed, removedSeen{at, e.Reason})
	}
	if rest < policy.Quorum(total-1) || total == 1 {
		c.fail(at, QuorumKept, "%s removed the voter %s (%s) although only %d of the other %d voters are healthy", e.Instance, m.ID, e.Reason, rest, total-1)
	}
}

// removedUnderLock checks that a healthy voter is removed only while its node holds the lock, with
// four exceptions:
//   - The request takes effect more than a minute late, for example because a suspended member has
//     received it. After a request without a response, a node keeps the lock only for a minute.
//   - The node has reached its deadline, so it does not wait for the lock.
//   - A NOSPACE alarm is active, so etcd accepts no changes of the lock.
//   - The member was a learner when the agent decided, and became a voter just before its removal.
//     No etcd transaction can combine a removal with a check of the member's role.
func (c *Checker) removedUnderLock(at, observed time.Duration, e Applied, s *clusterSeen, m MemberIs) {
	_, down := s.downSince[m.ID]
	healthy := !down && max(s.upSince[m.ID], s.leaderChangedAt) <= observed && !(m.Instance == e.Instance && e.Wiped) && s.promoted[m.ID] <= observed
	if !healthy || at-e.Began > time.Minute || e.Reason == policy.DeadlineExceeded || s.NoSpace || s.noSpaceEndedAt > observed {
		return
	}
	if e.Reason == policy.MemberTerminating {
		c.removedForOther(at, observed, e, s, m)
		return
	}
	if !s.inProgress(m.Instance) {
		c.fail(at, OneDisrupted, "%s removed the healthy voter %s (%s) without a lock in progress", e.Instance, m.ID, e.Reason)
	}
}

// removedForOther checks the removal of a voter by another node's agent. Agents do this if the
// voter's own agent does not respond. Nodes that hold the lock can go down at any moment, so they
// do not count as healthy.
func (c *Checker) removedForOther(at, observed time.Duration, e Applied, s *clusterSeen, m MemberIs) {
	voters, rest := s.voters(), 0
	for _, o := range voters {
		away := slices.ContainsFunc(s.Holders, func(h policy.Holder) bool {
			return h.Instance == o.Instance && h.Phase == policy.InProgress && s.lockedSince[h.Revision] <= observed
		})
		if o.ID != m.ID && !away {
			rest++
		}
	}
	if rest < policy.Quorum(len(voters)-1) {
		c.fail(at, OneDisrupted, "%s removed the healthy voter %s (%s) while other nodes hold the lock", e.Instance, m.ID, e.Reason)
	}
}

// versionLag is the longest time between an agent's read of the cluster version and the moment when
// etcd adds the agent's member.
const versionLag = time.Minute

func (c *Checker) added(at time.Duration, e Applied) {
	s := c.clusters[c.current]
	if s == nil || e.Secret || s.Version == (policy.Version{}) {
		return
	}
	why := policy.CheckVersion(e.Etcd, s.Version)
	if why == policy.EtcdTooOld && at-s.versionRaisedAt < versionLag && policy.CheckVersion(e.Etcd, s.previousVersion) == "" {
		return // the version was compatible until the cluster version rose
	}
	if why != "" {
		c.fail(at, VersionsCompatible, "%s runs etcd %s and adds its member to cluster %s, whose version is %s (%s)", e.Instance, e.Etcd, s.ID, s.Version, why)
	}
}

func (c *Checker) promoted(at time.Duration, e Applied, a policy.Promote) {
	s, m, ok := c.clusterOf(a.Member)
	if !ok || !m.Learner {
		return
	}
	if policy.CheckVersion(m.Version, s.Version) == policy.EtcdTooNew && s.Version != (policy.Version{}) {
		c.fail(at, VersionsCompatible, "member %s runs etcd %s and is promoted in cluster %s, whose version is %s", a.Member, m.Version, s.ID, s.Version)
	}
	// New entries arrive while the agent waits for the promotion, so allow four times PromoteGap.
	// If the promotion took effect late, the learner can have fallen behind much further, so do not
	// check it.
	inTime := at < e.Began+10*time.Second
	if inTime && m.Behind > 4*c.cfg.PromoteGap {
		c.fail(at, PromotedCaughtUp, "learner %s is promoted although it lacks %d entries of cluster %s", a.Member, m.Behind, s.ID)
	}
}

func (c *Checker) completed(at time.Duration, e Applied, a policy.CompleteHook) {
	switch {
	case e.Reason == policy.Joining:
		c.launched(at, e)
	case a.Result != policy.Continue:
	case e.Reason == policy.ScalingToZero:
		c.groupEnds(at, e)
	// A node that has lost its disk does not know its member, so it cannot remove the member.
	case e.Reason == policy.Left && e.Wiped:
	default:
		for _, s := range c.clusters {
			c.hasLeft(at, e, s)
		}
	}
}

// hasLeft checks that a node that completes its terminate hook has released the lock, and is no
// longer a voter.
func (c *Checker) hasLeft(at time.Duration, e Applied, s *clusterSeen) {
	for _, h := range s.Holders {
		// A request for the lock can take effect long after its timeout. Ignore a lock that was
		// acquired so late, because the coordinator removes it.
		if h.Instance == e.Instance && h.Reason == policy.LockForLeave && s.lockedSince[h.Revision] < e.Began-c.cfg.FreshWithin && e.Reason != policy.DeadlineExceeded {
			c.fail(at, HookAfterRelease, "%s completes its hook (%s) while it still holds the lock (%s)", e.Instance, e.Reason, h.Phase)
		}
	}
	for _, m := range s.voters() {
		// A voter without its data no longer serves, even if it is still in the member list.
		if m.Instance == e.Instance && !e.Wiped {
			c.fail(at, HookAfterRemoval, "%s completes its hook (%s) while member %s is still a voter", e.Instance, e.Reason, m.ID)
		}
	}
}

// groupEnds checks a node that ends its cluster: it stops etcd for the final backup, or completes
// its terminate hook without removing its member. Nodes do this if the group's desired capacity is
// 0.
func (c *Checker) groupEnds(at time.Duration, e Applied) {
	// The agent cannot know that the capacity has risen again since its last read of the group.
	unseen := c.group.revived > 0 && c.group.revived > e.Began-c.cfg.FreshWithin
	if zero := c.group.zero; !unseen && (zero < 0 || at-zero < c.cfg.ZeroWait) {
		c.fail(at, EndsWithGroup, "%s ends the cluster, but the desired capacity has been 0 for less than %s", e.Instance, c.cfg.ZeroWait)
	}
	for _, s := range c.clusters {
		voters := s.voters()
		votes := slices.ContainsFunc(voters, func(m MemberIs) bool { return m.Instance == e.Instance })
		if votes && len(voters) > 1 && s.Leader != 0 && s.leaderChangedAt < e.Began-c.cfg.FreshWithin {
			c.fail(at, HookAfterRemoval, "%s ends its cluster (%s) while it is one of %d voters that have a leader", e.Instance, e.Reason, len(voters))
		}
	}
}

func (c *Checker) launched(at time.Duration, e Applied) {
	observed, votes := e.Began-c.cfg.FreshWithin, false
	for _, s := range c.clusters {
		for _, m := range s.voters() {
			if m.Instance != e.Instance {
				continue
			}
			votes = true
			if !s.isDownSince(m.ID, observed) {
				return
			}
		}
	}
	if i := c.instance(e.Instance); !votes && i.Terminating && i.terminatingAt > e.Began-c.cfg.StaleAfter {
		// The agent decided before it read the termination notice. Its member has been removed since
		// then.
		return
	}
	if !votes && c.instance(e.Instance).removedAt > observed {
		return // the agent decided before it read that an operator had removed its member
	}
	c.fail(at, LaunchHealthy, "%s completes its launch hook although its member is not a healthy voter", e.Instance)
}
