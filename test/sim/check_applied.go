package sim

import (
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// check checks an action against the true state of the world, when the action takes effect.
func (e Applied) check(c *Checker, at time.Duration) {
	if c.repairsChange(at, e) {
		c.repairedChange(at, e)
		return
	}
	if c.static != nil && !c.cfg.Platform.HasOwner {
		c.checkStatic(at, e)
	}
	c.noteOperator(e)
	c.checkCrashLoops(at, e)
	c.checkReturns(at, e)
	if c.allowsDisruption(e) {
		c.decided(at, e)
		c.checkPause(at, e)
		c.checkNextStart(at, e)
		c.comparedBeforeStop(at, e)
		if e.Answers != model.LockAcquire {
			c.instance(e.Instance).reboot.locked = true
		}
	}
	switch a := e.Action.(type) {
	case model.StartEtcd:
		if e.Restarts {
			c.fail(at, StartedOnce, "%s starts etcd while systemd is restarting it", e.Instance)
		}
	case model.RestartEtcd:
		c.restarted(at, e)
	case model.ApplyChange, model.FallBack:
		c.changed(at, e)
	case model.StopEtcd:
		c.stopped(at, e, a)
	case model.RemoveMember:
		c.removed(at, e, a)
	case model.AddLearner:
		c.added(at, e)
		c.addedNextToDifference(at, e)
	case model.Promote:
		c.promoted(at, e, a)
	case model.CompleteHook:
		c.completed(at, e, a)
	case model.Defragment:
		c.defragmented(at, e)
		c.defragmentedOffline(at, e, a)
		if a.Offline {
			c.comparedBeforeStop(at, e)
		}
	case model.EndNoSpace:
		c.alarmEnded(at, e)
	case model.EndCorruptAlarm:
		c.corruptAlarmEnded(at, e)
	case model.ReleaseLock:
		c.released(at, e, a)
		c.releasedDrained(at, e, a)
	case model.ArchiveData:
		if m, ok := c.memberOn(e); ok {
			c.fail(at, DataKept, "%s archived the data of its member %s", e.Instance, m.ID)
		}
	}
}

// fresh returns the window of an action for the facts that the agent reads from etcd.
func (c *Checker) fresh(at time.Duration, e Applied) window { return e.window(at, c.cfg.FreshWithin) }

// allowsDisruption reports whether an action reboots the agent's node, or allows a client or an
// operator to disrupt the node. If an operator repeats a request, the agent marks the slot again.
// That does not count as permission for another disruption.
func (c *Checker) allowsDisruption(e Applied) bool {
	if s := c.clusterWith(e.Instance); s != nil && e.Answers == model.LockAcquire && s.inProgress(e.Instance) {
		return false
	}
	asked := e.Answers == model.PreReboot || e.Answers == model.LockAcquire
	switch a := e.Action.(type) {
	case model.Reboot:
		return true
	case model.AcquireLock:
		return a.Claim.Phase == model.InProgress && asked
	case model.MarkInProgress:
		return asked
	}
	return false
}

// stopped checks that an agent stops the etcd of a voter only to force an election, to recover a
// lost quorum, to make the final backup, or to end the plain text of a closed member.
func (c *Checker) stopped(at time.Duration, e Applied, a model.StopEtcd) {
	m, ok := c.memberOn(e)
	switch {
	case a.Pause && e.Open:
	case a.Pause:
		c.restartedTogether(at, e)
	case !ok || m.Learner || e.WrongEtcd:
	case e.GivesUp:
		// The event GivesUp checks the clusters in which other voters still have their data.
		if s := c.clusters[e.DataCluster]; len(s.voters()) == 1 && !e.Wiped && !s.hadNoLeader(c.fresh(at, e)) {
			c.fail(at, LossProven, "%s gives up cluster %s although its only voter serves", e.Instance, s.ID)
		}
	default:
		c.endsCluster(at, e, c.clusters[e.DataCluster], VoterRuns, "stops the etcd of its voter "+m.ID.String())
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

// clusterOf returns the cluster to which a member belongs, and the member's last reported state.
func (c *Checker) clusterOf(id model.MemberID) (*clusterSeen, MemberIs, bool) {
	for _, s := range c.clusters {
		for _, m := range s.Members {
			if m.ID == id {
				return s, m, true
			}
		}
	}
	return nil, MemberIs{}, false
}

// tooOld and tooNew report whether etcd cannot run with this version in a cluster. A member needs
// the cluster's minor version, or the next one.
func tooOld(etcd, cluster model.Version) bool { return etcd.Minor < cluster.Minor }

func tooNew(etcd, cluster model.Version) bool { return etcd.Minor > cluster.Minor+1 }

func (c *Checker) added(at time.Duration, e Applied) {
	s := c.clusters[c.current]
	if s == nil || e.Secret || s.Version == (model.Version{}) {
		return
	}
	if !s.was(e.window(at, versionAge), func(is ClusterIs) bool { return !tooOld(e.Etcd, is.Version) && !tooNew(e.Etcd, is.Version) }) {
		c.fail(at, VersionsCompatible, "%s runs etcd %s and adds its member to cluster %s, whose version is %s", e.Instance, e.Etcd, s.ID, s.Version)
	}
}

func (c *Checker) promoted(at time.Duration, e Applied, a model.Promote) {
	s, m, ok := c.clusterOf(a.Member)
	if !ok || !m.Learner {
		return
	}
	if tooNew(m.Version, s.Version) && s.Version != (model.Version{}) {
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
