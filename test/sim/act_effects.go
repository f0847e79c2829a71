package sim

import (
	"github.com/quorumd/quorumd/agent/model"
)

// This file has what each action changes in the world. act.go decides when that happens.

// effect changes the world as the action would, and returns the error of the action.
func (a *agent) effect(c *call) error {
	m, w, act := a.m, a.w, c.act
	applied := func() { w.report(a.applied(c)) }
	switch act := act.(type) {
	case model.TagInstance, model.ReplaceTag, model.ClaimData, model.FindBackup, model.RecordCluster: // applied by effectRecovery
	case model.KeepVolume, model.ReleaseVolume, model.AttachVolume, model.ReadVolume, model.DetachVolume, model.DeleteVolume: // likewise
	case model.Defragment:
		if !m.etcd.running {
			return errNoConnection
		}
		applied()
		w.defragment(m)
	case model.ApplyChange:
		repairs := w.check.repairsChange(w.now, a.applied(c))
		applied()
		m.applyChange(act, repairs)
	case model.WriteTag, model.DeleteTag, model.CompleteHook:
		if !a.aws() {
			return errAWS
		}
		if hook, ok := act.(model.CompleteHook); ok && !m.group.hookWaits(m, hook) {
			return nil // the hook was completed or has expired, which the AWS client treats as success
		}
		applied()
		a.effectAWS(act)
	default:
		if isLocal(act) {
			return m.effectLocal(act, applied)
		}
		return a.effectEtcd(c, applied)
	}
	return nil
}

// effectLocal applies an action that the agent performs on its own machine, such as starting etcd.
// effectRecovery applies the steps of a recovery.
func (m *machine) effectLocal(act model.Action, applied func()) error {
	switch act := act.(type) {
	case model.WriteRecord:
		m.noteRecord(act.Record)
		foreign := m.hasForeignRecord() // the permit names its machine
		m.disk.record, m.disk.allowed = act.Record, m.disk.allowed && !foreign || act.AllowEtcd
		is := PlanIs{Instance: m.id}
		if e := act.Record.Restart; e.Open() {
			is.Plan = e.Plan.ID()
		}
		m.w.report(is)
		m.w.touch(model.SourcePeers)
	case model.WriteFence:
		m.writeFence(act.Fence)
	case model.BuildEmpty:
		return m.buildEmpty(act)
	case model.SaveSnapshot:
		if m.delays.chance(m.w.faultRate(0.2)) {
			return errRefused
		}
		return m.saveElectionSnapshot()
	case model.StartEtcd:
		applied()
		m.w.backups.withdrawFinal(m.disk.data.cluster)
		if m.startNewMember(act); !m.closeUnit() {
			return errRefused
		}
		m.disk.allowed, m.disk.initial = true, act.Initial
		if m.etcd.unit.Stopped() || m.etcd.unit.Down() {
			m.wrong.starting = m.ignoresSettings()
			m.startUnit(act.New, act.Token)
		}
	case model.RestartEtcd:
		applied()
		m.disk.allowed = true
		m.restartUnit()
		m.wrong.starting = m.ignoresSettings()
	case model.FallBack:
		return m.fallBack(act, applied)
	case model.StopEtcd:
		applied()
		if !act.Pause && m.disk.record.Recovery.Open() {
			m.reportGivingUp()
		}
		if m.wrong.runs {
			m.wrong.stops++
		}
		if !act.Pause {
			m.setCrashes(0)
		}
		m.disk.allowed = false
		m.stopUnit()
		// On the platform static, a node whose member was removed can wait for an operator for days.
		if act.Pause || m.w.static == nil {
			m.reportIfStillStopped()
		}
	case model.ArchiveData:
		if !m.etcd.unit.Stopped() {
			return errRunning
		}
		if c := m.cluster(); c != nil && c.predecessor != nil { // a new cluster that has never started
			m.archive()
			m.w.deleteCluster(c)
		}
		applied()
		m.archive()
		m.touchLocal()
		m.w.touch(model.SourcePeers)
	case model.Reboot:
		applied()
		return m.requestReboot()
	case model.AnswerRequest: // finish gives the answer to the client
	}
	return nil
}

// noteRecord notes the moments at which a node commits to an initial cluster, or agrees to a recovery.
func (m *machine) noteRecord(next model.Record) {
	was := m.disk.record
	if next.Proposal != nil && next.Proposal.Committed && was.Member == 0 {
		m.w.reportIfNothingLeft()
	}
	agreed := func(r *model.Recovery) bool { return r != nil && r.Agreed && r.Done.IsZero() }
	if agreed(next.Recovery) && !agreed(was.Recovery) {
		m.agreedAt, m.agreedWith = m.w.now, nil
		if m.agent != nil {
			m.agreedWith = m.agent.View.Group.Value.Fleet()
		}
	}
}

func (a *agent) effectAWS(act model.Action) {
	g := a.m.group
	switch act := act.(type) {
	case model.WriteTag:
		if act.Cluster == 0 {
			g.setTag(tagValue{permit: model.ParsePermit(act.Detached)})
		} else {
			g.setTag(tagValue{id: act.Cluster.String(), detached: act.Detached})
		}
		g.noteTag()
	case model.DeleteTag:
		if a.w.tagged(act.Value) && act.Value != originalID.String() {
			a.reportFreshStart()
		}
		for _, g := range a.w.groups {
			if g.tag == act.Value {
				g.tag = ""
				g.changed()
			}
		}
	case model.CompleteHook:
		if g.find(a.m.id).state == model.StateTerminatingWait {
			a.m.reportVoterEnds()
		}
		g.complete(a.m, act)
	}
}

// effectEtcd applies a request to etcd.
func (a *agent) effectEtcd(call *call, applied func()) error {
	act := call.act
	removed := model.MemberID(0) // the member to remove, which cannot process its own removal
	if r, ok := act.(model.RemoveMember); ok {
		removed = r.Member
	}
	_, c := a.server(removed)
	if c == nil {
		return errNoServer
	}
	if !a.alive && call.cluster != 0 && call.cluster != c.id { // an ended agent opens no connection to another cluster
		return errNoServer
	}
	a.via = c.id
	if c.corrupt.active && changesKey(act) {
		return errCorrupt
	}
	switch act := act.(type) {
	case model.AddLearner:
		if err := c.add(act.Instance, act.PeerURL); err != nil {
			return err
		}
		applied()
	case model.LinkInstance:
		c.links[act.Member] = act.Instance
		c.changed()
	case model.Promote:
		if err := c.promotable(act.Member); err != nil {
			return err
		}
		c.report()
		applied()
		c.promote(act.Member)
	case model.RemoveMember:
		if err := c.removable(act.Member); err != nil {
			return err
		}
		applied()
		c.remove(act.Member)
	case model.SaveReport:
		if c.id == act.Lost { // the client checks that
			return errNoServer
		}
		c.saveReport(act)
	case model.EndRestartRequest:
		c.endRestartRequest(act.Result)
	case model.UpdatePeerURL:
		return c.updatePeerURL(a.m, act)
	case model.RequestRound:
		return c.requestRound(act)
	case model.EndDefragRequest:
		return c.endDefragRequest(a.m.id, act.Err)
	case model.EndNoSpace:
		applied()
		c.endNoSpace()
	case model.EndCorruptAlarm:
		applied()
		c.endCorruptAlarm()
	case model.WritePause:
		return c.writePause(a.m, act)
	case model.DeletePause:
		return c.deletePause(act.Revision)
	case model.MoveLeader:
		return a.moveLeader(c, call, call.leader, act.To)
	case model.RelieveLeader:
		if err := c.countMove(act); err != nil {
			return err
		}
		return a.moveLeader(c, call, a.m.memberID(), act.To)
	case model.AcquireLock:
		return c.acquire(a, act, applied)
	case model.MarkInProgress:
		return c.markInProgress(a.m, a.View.Self.Boot, act.Revision, applied)
	case model.ReleaseLock:
		return c.release(act.Revision, applied)
	case model.WriteName, model.WriteImage, model.SetSlots: // no simulated rule depends on their effects
	}
	return nil
}

// moveLeader transfers the leadership to a member. Any agent can send that request to the leader from.
func (a *agent) moveLeader(c *cluster, call *call, from, id model.MemberID) error {
	to := c.find(id)
	if c.leader == id {
		return nil
	}
	if c.leader != from || !c.leaderReachable(a.m) {
		return errLeader
	}
	if canTakeOver := to != nil && c.electable(to, c.side) && c.host(from).linked(c.host(id)); !canTakeOver {
		return errLeader
	}
	_, counted := call.act.(model.RelieveLeader)
	a.w.report(LeaderMoves{Cluster: c.id, From: c.host(from).id, To: c.host(id).id, Began: call.began, Differed: a.w.data.flaws > 0, Counted: counted,
		RemovalRequested: a.awaitsRemovalOf(from)})
	c.saveIndex()
	c.moveTo(id)
	a.logf("leadership moves to %s", to.name)
	c.settle()
	return nil
}
