package sim

import (
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// newCall returns the call for an action that the agent begins now.
func (a *agent) newCall(act model.Action) *call {
	v := &a.View
	r := Responded{
		Since:     a.m.agentStarted,
		Unlinked:  a.unlinked(),
		Lock:      v.Lock.Err == "" && a.m.clock().Sub(v.Lock.At) <= a.w.cfg.FreshWithin,
		Group:     v.Group.Err == "" && !v.Group.At.IsZero(),
		Heartbeat: a.m.terminatingSince != 0 && a.heartbeatAt >= a.m.terminatingSince && v.Group.Ever(),
	}
	for id, f := range v.Peers {
		switch {
		case f.Err != "":
			r.Silent = append(r.Silent, id)
		case !f.At.IsZero():
			r.Agents = append(r.Agents, id)
		}
	}
	r.Silent = append(r.Silent, a.hiddenAgents()...)
	c := &call{act: act, began: a.w.now, clock: a.m.clock(), number: a.action, responded: r}
	c.drained, c.rejoinRequested = a.m.isDrained(), a.w.data.rejoins[a.m.memberID()] > 0
	c.removalRequested = a.isRequestedRemoval(act)
	c.refusedClients, c.onTrial = a.m.runsWith(refusesClients), a.m.isOnTrial()
	c.known, c.uncompared = a.knownFor(act), a.informed.comparedAt < a.m.terminatingSince && !c.refusedClients
	c.undecided = a.w.isDisputed(a.m.disk.data.member)
	_, c.inUse = a.m.disk.data.dbSize()
	h := &a.m.hashes
	if lock, acquires := act.(model.AcquireLock); acquires && (lock.Claim.Phase == model.Reserved || !a.m.holdsLock()) {
		h.reservedAt = a.w.now
	}
	own := a.m.cluster()
	c.slotUncompared = h.comparedAt < h.reservedAt && own != nil && own.voters() > 1
	if in := a.w.cluster(v.Members.Value.Cluster); in != nil {
		c.cluster, c.leader = in.id, in.leader
	}
	return c
}

// began describes the agent's machine at the moment when the agent begins an action.
func (a *agent) began(act model.Action) Began {
	e := Began{Instance: a.m.id, Action: act}
	if d := a.m.disk; d.record.Member != 0 && !d.files.moved {
		e.MemberOf = d.record.Instance
	}
	return e
}

// applied describes the agent's machine at the moment when a call takes effect.
func (a *agent) applied(c *call) Applied {
	m, d := a.m, a.m.disk.data
	e := Applied{
		Instance: m.id, Action: c.act, Began: c.began, Responded: c.responded,
		Wiped: d.empty() || d.restored, Data: d.member, DataCluster: d.cluster,
		NextFails: m.nextFails(), Etcd: m.version, Secret: a.w.etcds.secret, Restarts: m.etcd.restarts, WrongEtcd: m.wrong.runs,
		ClockAdvanced: m.skew - m.lowestSkew,
	}
	e.Known, e.Uncompared, e.RejoinRequested = c.known, c.uncompared, c.rejoinRequested
	e.RemovalRequested, e.RefusedClients = c.removalRequested, c.refusedClients
	e.Drained, e.UndoFailed = c.drained, c.drained && m.sys.undoFailed
	e.SlotUncompared, e.Undecided, e.Volume = c.slotUncompared, c.undecided, m.disk.volume
	e.OnTrial, e.Open = c.onTrial, m.isOpen()
	e.PausedFor = a.pausedFor(c)
	e.Fence, e.Via, e.StillListed = m.disk.files.fence, a.via, m.isListed()
	if i := m.group.find(m.id); i != nil {
		e.Launching = i.state == model.StatePendingWait
	}
	e.LosesData = m.losesData()
	switch act := c.act.(type) {
	case model.AcquireLock:
		e.Answers = a.requests[act.Answers]
	case model.MarkInProgress:
		e.Answers = a.requests[act.Answers]
	case model.ReleaseLock:
		e.Answers = a.requests[act.Answers]
	case model.RemoveMember:
		if o := a.w.machine(a.w.instanceOf(act.Member)); o != nil {
			e.Discarded = o.discarded(c.began)
		}
	case model.Defragment:
		// In this world, a defragmented database is at once full of data again. A late call must not pay for that.
		e.NoRoom = m.freeSpace() < c.inUse
	case model.StopEtcd:
		e.GivesUp = !act.Pause && m.disk.record.Recovery.Open()
	}
	return e
}

// instanceOf returns the instance of a member of any cluster, or "".
func (w *world) instanceOf(id model.MemberID) model.InstanceID {
	for _, c := range slices.Backward(w.clusters) {
		if e := c.find(id); e != nil {
			return c.instanceOf(e)
		}
	}
	return ""
}

// reportDeadline reports when EC2 can end the machine. Call it whenever that time changes.
func (m *machine) reportDeadline() {
	e := DeadlineIs{Instance: m.id, Announced: m.terminatingSince, Timeout: m.w.plan.terminateHook}
	switch i := m.group.find(m.id); {
	case m.state == model.InstanceShuttingDown:
		e.At = m.w.now
	case !m.spot.IsZero():
		e.At, e.Spot = m.spot.Sub(epoch), true
	case i != nil && i.state == model.StateTerminatingWait:
		h, _ := m.group.hook(model.TransitionTerminating)
		e.At, e.Limit = i.expiresAt, i.opened+h.Global
	case m.terminatingSince != 0: // the hook is about to open
		e.At = m.terminatingSince + e.Timeout
	}
	m.w.report(e)
}

// Responded lists the sources that had responded to an agent's process when it decided. The
// simulator's observers know this, so the policy cannot influence it.
type Responded struct {
	// Since is when the process started.
	Since time.Duration
	// Lock reports whether etcd had returned the lock within Config.FreshWithin.
	Lock bool
	// Group reports whether AWS had answered the last request for the group.
	Group bool
	// Heartbeat reports whether AWS had confirmed a heartbeat since the termination began.
	// It is false while the group is hidden from the agent, because the group has the hook's timeout.
	Heartbeat bool
	// Agents are the other agents that had answered the last request for their status.
	Agents []model.InstanceID
	// Silent are those for which that request had failed, or whose reports are hidden. An agent that was never asked is in neither list.
	Silent []model.InstanceID
	// Unlinked are the pairs of members in which the first one has reported that it does not reach the second.
	Unlinked [][2]model.MemberID
}
