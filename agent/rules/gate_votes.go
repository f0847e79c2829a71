package rules

import (
	"cmp"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/rules/defrag"
	"github.com/quorumd/quorumd/agent/rules/election"
	"github.com/quorumd/quorumd/agent/rules/fence"
	"github.com/quorumd/quorumd/agent/rules/join"
	"github.com/quorumd/quorumd/agent/rules/know"
	"github.com/quorumd/quorumd/agent/rules/leave"
	"github.com/quorumd/quorumd/agent/rules/lock"
	"github.com/quorumd/quorumd/agent/rules/maintain"
	"github.com/quorumd/quorumd/agent/rules/recovery"
	"github.com/quorumd/quorumd/agent/rules/restart"
	"github.com/quorumd/quorumd/agent/rules/verify"
	"github.com/quorumd/quorumd/agent/rules/volume"
	"github.com/quorumd/quorumd/agent/rules/witness"
)

// This file decides when a voter may stop. A function that returns a text returns why it may not, or nothing if
// it may. A voter may stop only if the facts show one of these:
//
//   - It no longer votes: another member confirms its removal, or its cluster never began or has
//     ended (stillVotes).
//   - Its instance terminates with a group that was scaled to zero or deleted, and no voter that stays
//     needs it (endsWithGroup).
//   - This node holds a slot of the lock, and has marked it as in progress (needsLock). A node marks its
//     slot only while the other voters are healthy, see package lock. A reboot can use any slot. A
//     defragmentation and a restart need a slot of their own kind, but a hung etcd can also be restarted
//     under the slot that its node has kept during a reboot.
//   - It does not work with a change, and is part of no quorum, or the other voters keep one (restart.WhyKeepRunning).
//   - It is closed, but runs with plain text (restart.MustClose). This stop needs no lock, and can cost the quorum, as
//     the guard's refusal of that start would have.
//   - A majority of the agents publishes the plan to restart etcd (needsPlan).
//   - This node has saved a recovery. It does that only after a proof that the quorum is permanently lost,
//     see package recovery (stopForbidden).
//   - A restore has replaced its cluster, or the agent has just started it by mistake (stopForbidden).
//
// A voter may be removed only if a healthy majority remains (removalForbidden). Before a reboot, a
// defragmentation or a removal, a quorum of the remaining voters must also reach each other (needsLinks).
// The other rules protect a voter's data: from a start, from the archive, and from a new cluster.

// protectVoter returns why the cluster cannot spare the vote that an action can cost.
func protectVoter(p *know.Pass, a model.Action) say.Text {
	switch cost := a.VoteCost(); {
	case cost == model.LeavesVotes:
		return say.Text{}
	case cost != model.CanCostVote:
		return say.Detail("the action does not declare whether it can cost a vote, which is a fault of quorumd")
	case p.Config.Role == model.RoleWorker:
		return lock.WorkerVotes(p)
	}
	switch a := a.(type) {
	case model.StopEtcd:
		return stopForbidden(p, a)
	case model.CompleteHook:
		return completionForbidden(p, a)
	case model.RemoveMember:
		return removalForbidden(p, a)
	case model.RestartEtcd:
		return needsAgreement(p, a)
	case model.ApplyChange:
		return changeForbidden(p, a)
	case model.FallBack:
		return fallBackForbidden(p, a)
	case model.StartEtcd:
		return startForbidden(p)
	case model.Reboot:
		return cmp.Or(needsLock(p, anyLock), needsLinks(p))
	case model.Defragment:
		return defragForbidden(p, a)
	case model.ArchiveData:
		return dataInUse(p)
	case model.BuildSuccessor, model.ClaimData, model.RecordCluster:
		return needsRecovery(p)
	case model.BuildEmpty:
		return needsFounding(p)
	case model.ReplaceTag:
		return replacementForbidden(p, a)
	case model.ReadVolume, model.ReleaseVolume, model.DeleteVolume:
		return volumeInUse(p, a)
	}
	return say.Detail("no rule says when this action may cost a vote, which is a fault of quorumd")
}

// stopForbidden returns why etcd must not be stopped now.
func stopForbidden(p *know.Pass, a model.StopEtcd) say.Text {
	switch {
	case a.Pause && restart.MustClose(p):
		return say.Text{}
	case a.Pause && !p.CannotStartAgain().IsEmpty():
		return p.CannotStartAgain()
	case a.Pause:
		return needsPlan(p, election.OwnAttempt(p))
	case join.MayStopWrongEtcd(p), p.IsFencedOff(p.ID.Cluster):
		return say.Text{}
	case p.Record().Recovery.UnderWay():
		return say.Text{} // the agent starts a recovery only after a proof that the quorum is permanently lost
	}
	return stillVotes(p)
}

// completionForbidden returns why a hook must stay open. After each hook, AWS can stop the machine,
// unless the hook lets a launch continue.
func completionForbidden(p *know.Pass, a model.CompleteHook) say.Text {
	state, _ := p.LifecycleState()
	if a.Result != model.Abandon && model.OpenTransition(state) == model.TransitionLaunching {
		return say.Text{}
	}
	return stillVotes(p)
}

// removalForbidden returns why a member must not be removed. The removal of a learner fails if that
// member has become a voter.
func removalForbidden(p *know.Pass, a model.RemoveMember) say.Text {
	if a.Learner {
		return say.Text{}
	}
	if !p.MayRemove(a.Member) {
		return say.Detailf("no healthy majority is known to remain without member %s", a.Member)
	}
	if why, forbids := p.LinksForbidRemoval(a.Member); forbids && !endsSoon(p, a.Member) {
		return why.Text()
	}
	return needsOperator(p, a.Member)
}

// needsOperator returns why this node must not remove another node's voter. Where nothing proves that a machine
// is dead, that needs an operator's request, and the lock.
func needsOperator(p *know.Pass, id model.MemberID) say.Text {
	own, _ := p.OwnMember()
	switch m, _ := p.List.Find(id); {
	case p.Config.Platform.ProvesDeath || id == own.ID:
		return say.Text{}
	case !leave.IsRequested(p, id):
		return say.Detailf("no operator has taken the node of member %s from the list, and waits for its removal", id)
	case leave.NeedsNoSlot(p, m):
		return say.Text{}
	}
	return needsLock(p, model.LockForRemoval)
}

// endsSoon reports whether EC2 is about to end the instance of a member, so that waiting cannot keep
// its vote.
func endsSoon(p *know.Pass, id model.MemberID) bool {
	if id == p.Own {
		notice := cmp.Or(p.Record().Terminating, p.State.UnsavedNotice)
		return notice != nil && leave.DeadlinePassed(p, notice)
	}
	m, _ := p.List.Find(id)
	return p.IsAbandoned(p.List.Instance(m)) && maintain.HookExpiresSoon(p, p.List.Instance(m))
}

// replacementForbidden returns why the group's tag must not name another cluster. After that change,
// no member of the old cluster starts again.
func replacementForbidden(p *know.Pass, a model.ReplaceTag) say.Text {
	switch v, neverStarted := recovery.NeverStarted(p); {
	case neverStarted && a.Old == v.Builds && a.New == v.Cluster:
		return say.Text{}
	case !p.Record().Recovery.UnderWay() && recovery.GroupHasNoMember(p):
		return say.Text{} // no node of the group has a member, so a node without data follows the chain of clusters
	case recovery.HasReturnedData(p) && a.New == p.View.Data.Value.Cluster:
		return say.Text{} // the backup store shows that this cluster is the newest one
	case fence.IsWrongTag(p, a.Old), recovery.SuccessorOn(p) != "":
		return say.Text{} // the old cluster was already replaced, or is another group's
	}
	return needsRecovery(p)
}

// defragForbidden returns why this node's member must not be defragmented now, or nothing if it can be
// defragmented.
func defragForbidden(p *know.Pass, a model.Defragment) say.Text {
	if why := defrag.NoRoom(p); why != "" {
		return say.Detail(why)
	}
	if a.Offline {
		return cmp.Or(needsLock(p, model.LockForDefrag), p.CannotStartAgain(), needsOtherVoters(p), needsLinks(p))
	}
	if p.NoSpace() {
		return defrag.TurnBlocker(p) // etcd keeps running, and refuses the write of a lock, so the agents take turns
	}
	return cmp.Or(needsLock(p, model.LockForDefrag), needsLinks(p))
}

// changeForbidden returns why etcd must not be restarted for a change now.
func changeForbidden(p *know.Pass, a model.ApplyChange) say.Text {
	obstacle, _ := restart.Obstacle(p)
	if a.Corrects {
		return cmp.Or(p.CannotStartAgain(), obstacle.Text(), restart.WhyKeepRunning(p, p.Config.FreshWithin))
	}
	return cmp.Or(needsLock(p, model.LockForChange), p.CannotStartAgain(), obstacle.Text(), needsLinks(p))
}

// fallBackForbidden returns why etcd must not be started without its change now. A unit without a process has
// no vote to lose. An etcd that runs can vote although it does not serve.
func fallBackForbidden(p *know.Pass, a model.FallBack) say.Text {
	if a.Hangs {
		return cmp.Or(p.CannotStartAgain(), restart.WhyKeepRunning(p, p.Config.FreshWithin))
	}
	return cmp.Or(p.CannotStartAgain(), startForbidden(p))
}

// needsLinks returns why too few of the other voters reach each other to do without this node's voter.
func needsLinks(p *know.Pass) say.Text {
	why, _ := lock.LinksForbidStop(p, p.Own)
	return why.Text()
}

// needsOtherVoters returns why the cluster cannot spare this node's voter for a while. It returns nothing
// if all other voters are healthy, and are a quorum.
func needsOtherVoters(p *know.Pass) say.Text {
	total, others := p.CountVoters(p.Config.FreshWithin, func(m model.Member) bool { return m.ID != p.Own })
	if !p.ListIsFresh() || others < total-1 || others < model.Quorum(total) {
		return say.Detailf("%d other voters are known to be healthy, in a cluster of %d", others, total)
	}
	return say.Text{}
}

// startForbidden returns why etcd must not be started now, or nothing if it can be started.
func startForbidden(p *know.Pass) say.Text {
	r := p.Record()
	if p.Unmounted() {
		return say.Detail(p.NotMounted())
	}
	if p.WrongStart() != nil {
		return p.WrongStartText()
	}
	if r.Recovery.UnderWay() && r.Cluster == r.Recovery.Lost {
		return say.Detailf("{this node}'s data is of cluster %s, which is being replaced by a new cluster", r.Cluster)
	}
	if p.GroupHasNewCluster() {
		return say.Detailf("{this node}'s data is of cluster %s, and the group now has cluster %s: to join cluster %s, run: quorumd restore --join", r.Cluster, p.List.Cluster, p.List.Cluster)
	}
	u := p.View.Unit
	if isDownOrStopping := u.Value.Down() || u.Value.Active == "deactivating"; !u.Known() || !isDownOrStopping {
		return say.Detail("etcd runs already, and this action would restart it")
	}
	return say.Text{}
}

// needsAgreement returns why etcd must not be restarted now, or nothing if it can be restarted. To
// restart only its own unresponsive member, this node needs the lock. For any other restart, a
// majority must publish the restart plan.
func needsAgreement(p *know.Pass, a model.RestartEtcd) say.Text {
	if why := p.CannotStartAgain(); !why.IsEmpty() {
		return why
	}
	if a.Plan == election.SingleRestart {
		if _, rebooted := election.SlotAfterReboot(p); rebooted {
			return say.Text{}
		}
		return needsLock(p, model.LockForRestart)
	}
	e := election.OwnAttempt(p)
	if e != nil && e.Plan.ID() != a.Plan {
		e = nil
	}
	return needsPlan(p, e)
}

// stillVotes returns why this node's member is possibly a voter that a cluster still needs.
func stillVotes(p *know.Pass) say.Text {
	if !p.MemberUnclear.IsEmpty() {
		return p.MemberUnclear
	}
	if hasNoVote(p) || endsWithGroup(p) {
		return say.Text{}
	}
	return say.Detailf("no other member confirms that %s was removed", p.ID)
}

// hasNoVote reports whether this node certainly has no vote in a cluster that can serve.
func hasNoVote(p *know.Pass) bool {
	hasNoMember := p.Own == 0 // an unknown member is in p.MemberUnclear
	if hasNoMember || p.WasRemoved(p.ID) {
		return true
	}
	return leave.NeverFounded(p) || leave.ClusterEnded(p)
}

// endsWithGroup reports whether this node's voter ends with a group that was scaled to zero or
// deleted. Such a voter cannot be removed: it is the only one, or the quorum is gone.
func endsWithGroup(p *know.Pass) bool {
	if _, terminating := p.InstanceTerminating(); !terminating || !noOtherVoterNeedsIt(p) {
		return false
	}
	if hasLeftStopped(p) {
		return true
	}
	return leave.GroupHasEnded(p) && p.GroupIsFresh()
}

// noOtherVoterNeedsIt reports whether this node's member is the only voter, or the quorum is gone and
// all other voters end, too. While there is a quorum, each voter but the last must be removed.
func noOtherVoterNeedsIt(p *know.Pass) bool {
	if leave.IsOnlyVoter(p) {
		return true
	}
	if p.Now.Before(leave.QuorumGoneAt(p)) {
		return false
	}
	stays, _ := leave.StayingVoter(p)
	return stays == ""
}

// hasLeftStopped reports whether this node has stopped etcd and completed its terminate hook. An
// instance that returns to a warm pool then waits for another hook, even if the group has grown again.
func hasLeftStopped(p *know.Pass) bool {
	hook, _ := p.Hook(model.TransitionTerminating)
	notice := cmp.Or(p.Record().Terminating, p.State.UnsavedNotice)
	return notice != nil && p.HookCompleted(hook, notice.Since) && p.EtcdStopped()
}

// dataInUse returns why the data directory must not be archived, for example because it possibly
// belongs to a voter. It returns nothing if the directory can be archived.
func dataInUse(p *know.Pass) say.Text {
	d := p.View.Data
	id := model.Identity{Member: d.Value.Member, Cluster: d.Value.Cluster}
	m, listed := p.List.Find(id.Member)
	copied := p.IsCopy() || listed && p.BelongsElsewhere(m)
	switch {
	case !d.Known() && !verify.GivesUpFiles(p):
		return say.Detail("the data directory cannot be read")
	case !p.EtcdStopped():
		return say.Detail("etcd is not stopped")
	case p.Unmounted():
		return say.Detail(p.NotMounted())
	case verify.GivesUpFiles(p), recovery.ClusterReplaced(p), recovery.NewDataUnneeded(p), volume.HasUnusedCopy(p):
		return say.Text{}
	}
	if why := witness.AttachedHere(p); why != "" {
		return say.Detail(why)
	}
	if !d.Value.Empty && !copied && !p.WasRemoved(id) {
		return say.Detailf("no other member confirms that %s was removed", id)
	}
	return say.Text{}
}

// needsRecovery returns why this node must not replace its cluster with a new cluster now. It
// returns nothing if the node can replace the cluster.
func needsRecovery(p *know.Pass) say.Text {
	if !p.Record().Recovery.UnderWay() || !p.EtcdStopped() {
		return say.Detail("etcd still runs, or there is no proof that the quorum is permanently lost")
	}
	return say.Text{}
}

// needsPlan returns why etcd must not be restarted for the plan e now, or nothing if it can be
// restarted. This node must have begun its part in the plan, and a majority must publish the plan.
func needsPlan(p *know.Pass, e *model.RestartAttempt) say.Text {
	if !e.Open() || e.Step != model.StepInProgress || !election.MajorityPublishes(p, &e.Plan) {
		return say.Detail("no majority agrees to restart etcd")
	}
	return say.Text{}
}

// anyLock stands for a slot of the lock with any reason.
const anyLock model.LockReason = ""

// needsLock returns why this node must not begin a disruption now. The node must hold the lock for
// the reason r, and must have marked it as in progress.
func needsLock(p *know.Pass, r model.LockReason) say.Text {
	h, held := p.OwnLock()
	isForThis := r == anyLock || h.Reason == r
	if !held || !isForThis || h.Phase != model.InProgress {
		return say.Detailf("{this node} does not hold the lock for this action, or has not set it to in progress")
	}
	return say.Text{}
}
