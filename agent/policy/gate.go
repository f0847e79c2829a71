package policy

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/defrag"
	"github.com/quorumd/quorumd/agent/policy/internal/election"
	"github.com/quorumd/quorumd/agent/policy/internal/fence"
	"github.com/quorumd/quorumd/agent/policy/internal/join"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
	"github.com/quorumd/quorumd/agent/policy/internal/recovery"
	"github.com/quorumd/quorumd/agent/policy/internal/verify"
	"github.com/quorumd/quorumd/agent/policy/internal/witness"
)

// gate removes the action from a verdict if the action must not run now. That is the case if
//   - another action still runs,
//   - this node's own list or fence forbids it (see listForbids),
//   - the cluster could lose this node's vote (see protectVoter),
//   - the agent has not yet observed the effects of the last action,
//   - the same action failed recently, or
//   - the action starts etcd, but etcd's volume was replaced, or a start with the same members was
//     less than 10 s ago (startAgain).
func gate(p *know.Pass, ver model.Verdict, recheck time.Time) (model.Verdict, time.Time) {
	noAction := func(r model.Reason) model.Verdict {
		ver.Detail = fmt.Sprintf("%s, %s: %s", ver.Reason, ver.Action.Kind(), ver.Detail)
		ver.Reason, ver.Action = r, nil
		return ver
	}
	if p.View.InFlight != nil {
		return noAction(model.Busy), recheck
	}
	if why := listForbids(p, ver.Action); why.Reason != "" {
		ver.Detail = strings.TrimPrefix(ver.Detail+"; "+why.Detail, "; ")
		return noAction(why.Reason), recheck
	}
	if why := protectVoter(p, ver); why != "" {
		ver.Detail = strings.TrimPrefix(ver.Detail+"; "+why, "; ")
		return noAction(model.StillVoter), recheck
	}
	if last := p.View.Last; last.Action != nil && !observedSince(p, unseenSources(p, last.Action), last.Ended) {
		// Usually, the agent reads the group and the tags only rarely, or not at all.
		ver.Tasks = append(ver.Tasks, model.PollFast{})
		if last.Action.ChangedSources().Has(model.SourceTagged) {
			ver.Tasks = append(ver.Tasks, model.WatchTagged{Every: 2 * time.Second})
		}
		if last.Action.ChangedSources().Has(model.SourceGroup) {
			ver.Tasks = append(ver.Tasks, model.WatchGroup{Every: 2 * time.Second})
		}
		return noAction(model.Refreshing), recheck
	}
	if at := p.RetryAt(ver.Action); p.Now.Before(at) {
		return noAction(model.BackOff), model.FirstOf(recheck, at)
	}
	if start, ok := ver.Action.(model.StartEtcd); ok {
		if p.VolumeReplaced() {
			return noAction(model.VolumeReplaced), recheck
		}
		// If etcd exits after a successful start, systemd restarts it. So the agent need not start it
		// again immediately, unless etcd needs other settings.
		if r, ok := p.View.Outcomes[start.Key()]; ok && p.View.Now.Before(r.Ended.Add(startAgain)) && !join.MembersChanged(p, start) {
			return noAction(model.BackOff), model.FirstOf(recheck, r.Ended.Add(startAgain))
		}
	}
	return ver, recheck
}

// startAgain is the pause between two starts of etcd by the agent. It is as long as RestartSec in
// the etcd units of quorumd and of Flatcar.
const startAgain = 10 * time.Second

// unseenSources returns the sources that the agent must observe again after an action, because the
// action might have changed them. It leaves out the lock if the last observation already shows the
// action's effect.
func unseenSources(p *know.Pass, a model.Action) model.Sources {
	s := a.ChangedSources()
	if p.View.Lock.Known() && model.ReflectsAction(a, p.View.Self, p.View.Lock.Value) {
		s &^= model.SetOf(model.SourceLock)
	}
	return s
}

// observedSince reports whether every source in the set was observed at t or later. It accepts a
// failed observation, because every concern handles unknown facts.
func observedSince(p *know.Pass, set model.Sources, t time.Time) bool {
	for s := range model.NumSources {
		if set.Has(s) && !p.View.Observed(s).Since(t) {
			return false
		}
	}
	return true
}

// protectVoter blocks actions by which the cluster could lose this node's vote. It returns why the
// action must not run, or "" if it can run. It checks all actions that stop or restart etcd,
// archive its data, or let AWS stop the machine. Such an action can run if this node's member
// certainly does not vote, if the node holds the lock, or if a majority has agreed to restart etcd.
func protectVoter(p *know.Pass, ver model.Verdict) string {
	if p.Config.Role == model.RoleWorker {
		_, reboots := ver.Action.(model.Reboot)
		if _, completes := ver.Action.(model.CompleteHook); reboots || completes {
			return p.WorkerVotes()
		}
		return ""
	}
	switch a := ver.Action.(type) {
	case model.StopEtcd:
		return stopForbidden(p, a, ver)
	case model.BuildSuccessor, model.ClaimData, model.RecordCluster:
		return needsRecovery(p)
	case model.ReplaceTag:
		// A node without data follows the chain of clusters only if no node of the group has a member.
		if !p.Record().Recovery.UnderWay() && recovery.ClusterMayExist(p).Reason == "" {
			return ""
		}
		if recovery.HasReturnedData(p) && a.New == p.View.Data.Value.Cluster {
			return "" // the backup store shows that this cluster is the newest one
		}
		if !fence.IsWrongTag(p, a.Old) && recovery.SuccessorOn(p) == "" {
			return needsRecovery(p)
		}
	case model.RestartEtcd:
		return needsAgreement(p, a)
	case model.Defragment:
		return defragForbidden(p, a)
	case model.StartEtcd:
		return startForbidden(p)
	case model.ArchiveData:
		return dataInUse(p)
	case model.Reboot:
		return needsLock(p, "")
	case model.CompleteHook:
		if s, _ := p.LifecycleState(); a.Result == model.Abandon || model.OpenTransition(s) != model.TransitionLaunching {
			return stillVotes(p, ver)
		}
	}
	return ""
}

// stopForbidden returns why etcd must not be stopped now, or "" if it can be stopped.
func stopForbidden(p *know.Pass, a model.StopEtcd, ver model.Verdict) string {
	switch {
	case a.Pause && p.CannotStartAgain() != "":
		return p.CannotStartAgain()
	case a.Pause:
		return needsPlan(p, election.OwnAttempt(p))
	case join.MayStopWrongEtcd(p), p.IsFencedOff(p.ID.Cluster):
		return ""
	case p.Record().Recovery.UnderWay():
		return "" // the agent starts a recovery only after a proof that the quorum is permanently lost
	}
	return stillVotes(p, ver)
}

// defragForbidden returns why this node's member must not be defragmented now, or "" if it can be
// defragmented.
func defragForbidden(p *know.Pass, a model.Defragment) string {
	if why := defrag.NoRoom(p); why != "" {
		return why
	}
	if a.Offline {
		return cmp.Or(needsLock(p, model.LockForDefrag), p.CannotStartAgain(), needsOtherVoters(p))
	}
	if p.NoSpace() {
		return defrag.TurnBlocker(p) // no node can acquire the lock now
	}
	return needsLock(p, model.LockForDefrag)
}

// needsOtherVoters returns why the cluster cannot spare this node's voter for a while. It returns ""
// if all other voters are healthy, and are a quorum.
func needsOtherVoters(p *know.Pass) string {
	total, others := p.CountVoters(p.Config.FreshWithin, func(m model.Member) bool { return m.ID != p.Own })
	if !p.ListIsFresh() || others < total-1 || others < model.Quorum(total) {
		return fmt.Sprintf("%d other voters are known to be healthy, in a cluster of %d", others, total)
	}
	return ""
}

// startForbidden returns why etcd must not be started now, or "" if it can be started.
func startForbidden(p *know.Pass) string {
	r := p.Record()
	if p.Unmounted() {
		return p.NotMounted()
	}
	if p.WrongStart() != nil {
		return p.WrongStartText()
	}
	if r.Recovery.UnderWay() && r.Cluster == r.Recovery.Lost {
		return fmt.Sprintf("this node's data is of cluster %s, which is being replaced by a new cluster", r.Cluster)
	}
	if p.GroupHasNewCluster() {
		return fmt.Sprintf("this node's data is of cluster %s, and the group now has cluster %s: to join cluster %[2]s, run: quorumd restore --join", r.Cluster, p.List.Cluster)
	}
	if u := p.View.Unit; !u.Known() || !u.Value.Down() && u.Value.Active != "deactivating" {
		return "etcd runs already, and this action would restart it"
	}
	return ""
}

// needsAgreement returns why etcd must not be restarted now, or "" if it can be restarted. To
// restart only its own unresponsive member, this node needs the lock. For any other restart, a
// majority must publish the restart plan.
func needsAgreement(p *know.Pass, a model.RestartEtcd) string {
	if why := p.CannotStartAgain(); why != "" {
		return why
	}
	if a.Plan == election.SingleRestart {
		if _, rebooted := election.SlotAfterReboot(p); rebooted {
			return ""
		}
		return needsLock(p, model.LockForRestart)
	}
	e := election.OwnAttempt(p)
	if e != nil && e.Plan.ID() != a.Plan {
		e = nil
	}
	return needsPlan(p, e)
}

// stillVotes returns why this node's member is possibly still a voter. It returns "" if the member
// is certainly no voter. It also returns "" for the last voter if the group is scaled to zero or
// deleted.
func stillVotes(p *know.Pass, ver model.Verdict) string {
	switch {
	case ver.Reason == model.ScalingToZero || ver.Reason == model.FinalBackup || ver.Reason == model.EndsWithoutBackup:
		return "" // the group is scaled to zero or deleted, so its last voter can stop
	case p.MemberUnclear != "":
		return p.MemberUnclear
	case p.Own != 0 && !p.WasRemoved(p.ID) && !p.NeverFounded() && !p.ClusterEnded():
		return fmt.Sprintf("no other member confirms that %s was removed", p.ID)
	}
	return ""
}

// dataInUse returns why the data directory must not be archived, for example because it possibly
// belongs to a voter. It returns "" if the directory can be archived.
func dataInUse(p *know.Pass) string {
	d := p.View.Data
	id := model.Identity{Member: d.Value.Member, Cluster: d.Value.Cluster}
	m, listed := p.List.Find(id.Member)
	copied := p.IsCopy() || listed && p.BelongsElsewhere(m)
	switch {
	case !d.Known() && !verify.GivesUpFiles(p):
		return "the data directory cannot be read"
	case !p.View.Unit.Known() || !p.View.Unit.Value.Stopped():
		return "etcd is not stopped"
	case p.Unmounted():
		return p.NotMounted()
	case verify.GivesUpFiles(p), recovery.ClusterReplaced(p), recovery.NewDataUnneeded(p):
		return ""
	}
	if why := witness.AttachedHere(p); why != "" {
		return why
	}
	if !d.Value.Empty && !copied && !p.WasRemoved(id) {
		return fmt.Sprintf("no other member confirms that %s was removed", id)
	}
	return ""
}

// needsRecovery returns why this node must not replace its cluster with a new cluster now. It
// returns "" if the node can replace the cluster.
func needsRecovery(p *know.Pass) string {
	if !p.Record().Recovery.UnderWay() || !p.View.Unit.Known() || !p.View.Unit.Value.Stopped() {
		return "etcd still runs, or there is no proof that the quorum is permanently lost"
	}
	return ""
}

// needsPlan returns why etcd must not be restarted for the plan e now, or "" if it can be
// restarted. This node must have begun its part in the plan, and a majority must publish the plan.
func needsPlan(p *know.Pass, e *model.RestartAttempt) string {
	if !e.Open() || e.Step != model.StepInProgress || !election.MajorityPublishes(p, &e.Plan) {
		return "no majority agrees to restart etcd"
	}
	return ""
}

// needsLock returns why this node must not begin a disruption now, or "" if it can begin. The node
// must hold the lock, and must have marked it as in progress. If the parameter r is set, the node
// must hold the lock for this reason.
func needsLock(p *know.Pass, r model.LockReason) string {
	if h, ok := p.OwnLock(); !ok || h.Phase != model.InProgress || r != "" && h.Reason != r {
		return "this node does not hold the lock for this action, or has not marked the lock as in progress"
	}
	return ""
}
