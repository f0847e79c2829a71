package advice

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/internal/waits"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/fence"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
	"github.com/quorumd/quorumd/agent/policy/internal/recovery"
	"github.com/quorumd/quorumd/agent/policy/internal/witness"
	"github.com/quorumd/quorumd/agent/shell"
)

// This file finds the fault of this node that only an operator can end.

// OwnFault returns the most urgent fault of this node, or zero. The parameter s describes the cluster.
func (a *Adviser) OwnFault(s model.Summary) model.Fault {
	f := cmp.Or(a.dataFault(s), quotaFault(a.Pass), a.memberFault(s), changeFault(a.Pass), a.updateFault(s))
	if f.Urgency != model.NoFault {
		f.Step = f.Step.On(a.View.Self.Instance)
	}
	if seen := localTrouble(a.Pass); f.Urgency <= model.BlocksUpdates {
		return cmp.Or(seen, f)
	}
	return f
}

// dataFault returns what keeps this node's etcd from its data.
func (a *Adviser) dataFault(s model.Summary) model.Fault {
	if s.Healthy == 0 && a.Lasts("no voter is healthy", ARestart) {
		if why, copied := fence.CopiedTag(a.Pass, a.View.Data.Value.Cluster); copied {
			return explained(model.BlocksData, "no recovery begins", why)
		}
	}
	f, recovery := model.Fault{Urgency: model.BlocksData}, a.Election().Recovery
	switch start := a.View.Outcomes[model.StartEtcd{}.Key()]; {
	case a.WrongStart() != nil:
		f.Reason, f.Cause = model.WrongEtcd, a.WrongStartText()+", so the agent keeps it stopped"
		f.Step = model.Decide("Correct etcd's unit on this node, so that etcd gets quorumd's settings and data directory. Then allow the next start with the steps in", model.Explain(f.Reason))
	case a.Unmounted():
		mount := a.View.Data.Value.Unmounted
		f.Reason, f.Cause = model.AwaitMount, "etcd's data on this node is behind "+mount+", which is not mounted"
		f.Step = model.Decide("Mount "+mount+" on this node. If you have moved etcd's data on purpose, follow the steps in", model.Explain(f.Reason))
	case recovery.Fails && a.CanRecover():
		f.Reason, f.Cause, f.Step = model.QuorumLost, recovery.Text, a.RecoveryStep()
	case a.IsWrong(a.Own) && s.Healthy > 0 && staysOutOfService(a.Pass):
		f.Reason, f.Cause = model.DataDiffers, "the data of this node is wrong, and this node would not join again, because its target state is "+string(a.View.Lifecycle.Value)
		f.Step = model.Decide("Put this instance back in service in its group, or terminate this instance", model.Command{})
	case s.Healthy == 0 && a.hangsWithoutRestart():
		f.Reason, f.Cause = model.EtcdUnresponsive, "etcd on this node does not respond, and the agent does not restart it "+whyNoRestart(a.Pass)
		f.Step = model.Run("Run on this node", model.CmdRestartUnit.With(a.Config.EtcdUnitName()))
	case s.Healthy == 0 && withholdsData(a.Pass) && a.Lasts("the data is withheld", AMoment):
		f.Reason, f.Cause = model.QuorumLost, "this node has the data of another instance's member, and no node has a member with data"
		f.Step = a.RecoveryStep()
	case UnitFault(a.Pass).Urgency != model.NoFault: // its log says more than the next two cases
		return model.Fault{}
	case filesUnreadable(a.Pass) && !readsDamage(a.Pass):
		if !a.Lasts("the data cannot be read", AMoment) { // a busy systemd responds late
			return model.Fault{}
		}
		f.Reason, f.Cause = model.DataDirUnavailable, "the agent cannot read etcd's data on this node ("+a.View.Data.Err+")"
		f.Step = model.Decide("Correct this error. To read the agent's log, run on this node", agentJournal)
	case filesUnreadable(a.Pass):
		f.Reason, f.Cause = model.DataDirUnavailable, "the agent cannot read etcd's data on this node ("+a.View.Data.Err+")"
		f.Step = model.Decide("Correct this error. If etcd's files are damaged, archive them and join again. Run on this node", model.CmdRejoin.With())
		if !a.HasList {
			f.Step = model.Decide("Correct this error. "+giveUpFiles(a.Pass), model.Command{})
		}
	case startFails(a.Pass, start):
		f.Reason, f.Cause = model.StartingEtcd, "the agent cannot start etcd on this node ("+start.LastErr+")"
		f.Step = model.Decide("Correct this error, and the agent starts etcd. To read the agent's log, run on this node", agentJournal)
	default:
		return model.Fault{}
	}
	return f
}

// staysOutOfService reports whether this node is neither in service nor leaving, for example in standby.
func staysOutOfService(p *know.Pass) bool {
	target := p.View.Lifecycle
	return target.Ever() && target.Value != model.TargetInService && p.Record().Terminating == nil
}

// hangsWithoutRestart reports whether this node's etcd has hung for long, and the agent leaves it alone.
func (a *Adviser) hangsWithoutRestart() bool {
	return whyNoRestart(a.Pass) != "" && ownEtcdHangs(a.Pass) && a.Lasts("etcd hangs", ARestart)
}

// whyNoRestart returns why the agent leaves a hung etcd alone while no voter is healthy, or "" if it does not.
// A member does not respond during its own defragmentation, so that is no fault.
func whyNoRestart(p *know.Pass) string {
	switch reason := p.Diagnosis.Reason; {
	case p.Record().Terminating != nil:
		return "on a leaving node"
	case reason == model.CorruptAlarm, reason == model.NoSpaceAlarm && !p.State.Space.Report.Turn:
		return "during an alarm"
	case reason == model.QuorumLost: // the list of a hung member can be old, so the quorum is possibly not lost
		return "while the quorum seems lost"
	}
	return ""
}

// withholdsData reports whether a returned volume on this node possibly has the last data of the cluster, but takes
// part in no recovery, because recover.survivors is off.
func withholdsData(p *know.Pass) bool {
	staysOutOfRecovery := !p.CanRecover() && p.Config.Platform.SharedFence
	if !staysOutOfRecovery || p.HasList || !recovery.HasReturnedData(p) {
		return false
	}
	for range witness.Nodes(p, func(o model.Peer) bool { return o.HasData && o.Member != 0 }) {
		return false
	}
	ended, _ := witness.OwnerEnded(p)
	return ended || !p.IsCopy()
}

// hasSpareVoter reports whether this node has data of a voter that the other voters could remove.
func hasSpareVoter(p *know.Pass) bool {
	me, listed := p.List.Find(p.Own)
	votes := p.HasList && listed && !me.Learner
	return votes && !p.HasNoData() && !p.IsHealthy(me, p.Config.StaleAfter)
}

// filesUnreadable reports whether etcd on this node is down, and the agent cannot read its data directory.
func filesUnreadable(p *know.Pass) bool {
	hasNoQuorum := !p.HasList && p.View.Members.Err != "" && p.View.Record.Member != 0
	downWithError := p.View.Data.Err != "" && p.View.Unit.Known() && p.View.Unit.Value.Stopped()
	return downWithError && (hasSpareVoter(p) || hasNoQuorum)
}

// startFails reports whether the agent keeps failing to start etcd, for example because etcd's unit
// would ignore quorumd's settings.
func startFails(p *know.Pass, start model.Outcome) bool {
	return start.Failures >= know.LastingFailures && p.EtcdStopped() && p.Now.Sub(start.Ended) < time.Minute
}

// memberFault returns what keeps this node from being a healthy voter.
func (a *Adviser) memberFault(s model.Summary) model.Fault {
	question := a.Joining().Question
	if f := cmp.Or(archiveFault(a.Pass), a.etcdFault(), a.certificateFault(s)); f.Urgency != model.NoFault {
		return f
	}
	if question != nil && question.Local {
		return model.Fault{Urgency: model.BlocksMember, Reason: question.Reason, Cause: question.Cause, Step: question.NextStep}
	}
	if why, disagree := ListsDisagree(a.Pass); disagree && a.Lasts(string(why.Reason), AMoment) {
		return explained(model.BlocksMember, "this node changes no member", why)
	}
	switch ver := a.Verdicts[model.ConcernCluster]; ver.Reason {
	case model.TagConflict:
		if a.Lasts("cluster: "+string(ver.Reason), AMoment) { // AWS shows a corrected tag sooner
			return explained(model.BlocksMember, "members cannot be replaced", ver)
		}
	case model.LeaderTooOld, model.TerminatedMemberResponds:
		if a.Lasts("cluster: "+string(ver.Reason), waits.JoinsWithin) {
			return explained(model.BlocksMember, "members cannot be replaced", ver)
		}
	}
	return cmp.Or(a.leaveFault(s), a.joinFault(s))
}

// etcdFault returns why this node's etcd does not start, or does not serve with its settings. That can wait while
// the node has no member, and cannot add one because of the voters' data. It would hide the advice for that data.
func (a *Adviser) etcdFault() model.Fault {
	join := a.Joining().Reason
	if waitsForData := join == model.DataDiffers || join == model.CorruptAlarm; waitsForData && a.Record().Member == 0 {
		return model.Fault{}
	}
	return cmp.Or(failsWithChange(a.Pass), UnitFault(a.Pass), suspectFault(a.Pass))
}

// ListsDisagree returns a problem with the lists or the fences that more time does not solve.
func ListsDisagree(p *know.Pass) (model.Verdict, bool) {
	why, found := p.ListProblem()
	return why, found && why.Reason != model.HealthUnknown
}

// HasOldList reports whether this node has no member, and a node of its list has another list. That is the state of a
// node that was removed, so its list says nothing about who should be a voter.
func HasOldList(p *know.Pass) bool {
	_, isMember := p.List.Find(p.Own)
	return !isMember && slices.ContainsFunc(p.View.Group.Value.Instances, func(node model.GroupInstance) bool {
		theirs := p.View.Peers[node.ID].Value.ListHash
		return theirs != "" && theirs != p.View.Group.Value.ListHash
	})
}

// leaveFault returns the fault of a terminating node that keeps its hook open, because it has data of another
// cluster than the one that serves. Nothing can confirm that its member is removed.
func (a *Adviser) leaveFault(s model.Summary) model.Fault {
	ver := a.Leaving()
	hasOtherData := a.HasList && a.ID.Cluster != 0 && a.ID.Cluster != a.List.Cluster
	isStuck := ver.Reason == model.MembersUnavailable && hasOtherData && s.Healthy > 0
	if !isStuck || !a.Lasts("this node does not leave", waits.JoinsWithin) {
		return model.Fault{}
	}
	return model.Fault{Urgency: model.BlocksMember, Reason: ver.Reason, Cause: "this node does not leave, because it has data of the other cluster " + a.ID.Cluster.String(),
		Step: model.Decide("If that cluster no longer exists, and nobody needs its data, terminate this instance in EC2", model.Command{})}
}

// UnitFault returns the fault of a unit that keeps this node's etcd down. A failing download comes
// first, because etcd's unit then fails, too.
func UnitFault(p *know.Pass) model.Fault {
	switch u := p.View.Unit; {
	case !u.Known():
	case u.Value.Download.Failing && p.View.Data.Value.Empty:
		return model.Fault{Urgency: model.BlocksMember, Reason: model.WarnEtcdImageFailing, Cause: "this node cannot download etcd's image",
			Step: model.Decide("Check the image's name, and that this node reaches the registry. To read the error, run on this node", model.CmdJournal.With("quorumd-etcd-image"))}
	case u.Value.Failure != "":
		why, do := whyUnitFails(p)
		return model.Fault{Urgency: model.BlocksMember, Reason: model.WarnEtcdFailing, Cause: "etcd's unit keeps failing on this node (" + why + ")",
			Step: model.Decide(do+". To read etcd's log, run on this node", EtcdJournal(p))}
	}
	return model.Fault{}
}

// whyUnitFails returns what is known about the failures of etcd's unit, and what to do. It speaks of damaged
// files only if etcd has said so, or the agent cannot read them.
func whyUnitFails(p *know.Pass) (why, do string) {
	exit := p.View.Vitals.Value.Exits.Last
	exit.Status = p.View.Unit.Value.Failure
	why, do = ExitText(exit), "Correct the error, and etcd starts again"
	switch mayBeDamaged := exit.Cause == model.ExitDamagedFiles || readsDamage(p); {
	case mayBeDamaged && hasSpareVoter(p):
		return why, do + ". If etcd's files are damaged, run " + model.RejoinCommand + " on this node"
	case mayBeDamaged && !p.HasList && !p.HasNoData():
		return why, do + ". " + giveUpFiles(p)
	case p.View.Data.Value.LowSpace != "":
		return why + ", and " + p.View.Data.Value.LowSpace, "Free space on that disk, but delete none of etcd's files"
	case exit.Cause == model.ExitUnknown && proxyCause(p) != "":
		return why + ", and " + proxyCause(p), exemptPeers
	case exit.Cause == model.ExitUnknown && strings.HasPrefix(exit.Status, "exit status"):
		return why, "The cause is unknown to the agent. " + do
	}
	return why, do
}

// archiveFault returns the fault of a node that cannot join, because it cannot move its old data away.
func archiveFault(p *know.Pass) model.Fault {
	r := p.View.Outcomes[model.ArchiveData{}.Key()]
	if r.Failures < know.LastingFailures || p.Now.Sub(r.Ended) > time.Minute {
		return model.Fault{}
	}
	return model.Fault{Urgency: model.BlocksMember, Reason: model.WarnActionFailing, Cause: "the agent cannot archive etcd's data on this node (" + r.LastErr + ")",
		Step: model.Decide("Repair or replace that disk, and this node joins again. To read the agent's log, run on this node", agentJournal)}
}

// localTrouble returns a trouble of another node that only this node can see, so that the other nodes show it, too.
func localTrouble(p *know.Pass) model.Fault {
	for _, t := range p.Troubles {
		if t.Local && !slices.Contains(p.Config.AcceptedWarnings, string(t.Reason)) {
			return model.Fault{Urgency: model.BlocksUpdates, Reason: t.Reason, Cause: t.Cause, Step: t.Step}
		}
	}
	return model.Fault{}
}

// giveUpFiles returns the advice for damaged files if there is no quorum, which quorumd rejoin would need. Without
// its files, the voter counts as lost, and the advice leads to the data that is left.
func giveUpFiles(p *know.Pass) string {
	return GiveUpFiles("this node", p.View.Data.Value.Dir)
}

// GiveUpFiles returns that advice for any node. dir is its data directory, or "" if that is unknown.
func GiveUpFiles(node, dir string) string {
	files := "the directory member out of etcd's data directory"
	if dir != "" {
		files = shell.Quote(strings.TrimSuffix(dir, "/") + "/member")
	}
	return "If etcd's files on " + node + " are damaged, stop etcd, move " + files + " to a safe place, and run quorumd status again"
}

// joinFault returns why this node does not join a cluster whose voters are all healthy. Some reasons never
// end without an operator. Any other reason is a fault if it lasts, unless the node waits for another one.
func (a *Adviser) joinFault(s model.Summary) model.Fault {
	ver := a.Joining()
	switch ver.Reason {
	case model.EtcdTooOld, model.EtcdTooNew, model.CannotJoin, model.UnitNotFound, model.LowDiskSpace:
		if ver.Question != nil { // no cluster runs, and another node can be able to restore it
			return model.Fault{}
		}
	case model.EtcdVersionUnknown:
		if a.State.FailedVersion.Since.IsZero() && !a.failsToJoin(s, ver) {
			return model.Fault{}
		}
	case model.Healthy, model.Worker, model.Blocked, model.NotInService, model.MemberJoining, model.MemberTerminating, model.CatchingUp, model.DowngradeEnabled:
		return model.Fault{}
	default:
		if !a.failsToJoin(s, ver) {
			return model.Fault{}
		}
	}
	return explained(model.BlocksMember, "this node does not join", ver)
}

// failsToJoin reports whether this node has waited for one reason for longer than a join takes, although all
// voters are healthy.
func (a *Adviser) failsToJoin(s model.Summary, ver model.Verdict) bool {
	_, terminating := a.IsTerminating()
	allServe := s.Voters > 0 && s.Healthy == s.Voters
	couldJoin := !terminating && allServe && !a.HasVoter(a.View.Self.Instance)
	return couldJoin && a.Lasts("join: "+string(ver.Reason), waits.JoinsWithin)
}

// updateFault returns what keeps this node from rebooting, or from releasing the lock after its reboot. Some
// reasons never end without an operator. Any other one is a fault if it lasts although the cluster is healthy.
func (a *Adviser) updateFault(s model.Summary) model.Fault {
	ver := a.Verdicts[model.ConcernReboot]
	switch ver.Reason {
	case model.ScriptFailed, model.RebootDidNotHelp, model.RebootStalled, model.ClusterTooSmall:
	case model.RebootsPaused:
		if !a.View.Lock.Value.Pause.Until.IsZero() {
			return model.Fault{}
		}
		return model.Fault{Urgency: model.BlocksUpdates, Reason: ver.Reason, Cause: "this node must reboot, and " + ver.Detail,
			Step: model.Decide("When the cause of the pause is over, run", model.CmdResumeReboots.With())}
	case model.Idle, model.Blocked, model.InstanceTerminating, model.AwaitLock, model.VotersDisconnected, // there is nothing to do, or the cause is elsewhere
		model.RebootsDisabled, model.DateExcluded, model.AwaitWindow, model.UsersLoggedIn, model.PauseAfterReboot, model.LockHeldByOperator: // an operator wants this
		return model.Fault{}
	default:
		if s.State != model.ClusterOK || !a.Lasts("reboot: "+string(ver.Reason), waits.LockHeldLongAfter) {
			return model.Fault{}
		}
	}
	return explained(model.BlocksUpdates, "the maintenance of this node is blocked", ver)
}

// explained returns a fault with the verdict's remedy, or with the steps that quorumd explain has for its reason.
func explained(u model.Urgency, effect string, why model.Verdict) model.Fault {
	return model.Fault{Urgency: u, Reason: why.Reason, Cause: fmt.Sprintf("%s (%s)", effect, strings.TrimSuffix(string(why.Reason)+": "+why.Detail, ": ")),
		Step: cmp.Or(why.Remedy, model.Decide("Correct this, with the steps in", model.Explain(why.Reason)))}
}

// ownEtcdHangs reports whether this node's etcd runs, and responds on none of its ports. It needs no member list.
func ownEtcdHangs(p *know.Pass) bool {
	return p.Own != 0 && p.OwnState() == know.Unresponsive
}
