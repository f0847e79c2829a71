package report

import (
	"cmp"
	"fmt"
	"maps"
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

// This file finds the fault of this node that only an operator can end, and chooses among the faults of all
// nodes. Without these reports, the other agents would see only that a voter is missing, and advise to wait.

// putFaultFirst replaces the advice of a summary if a node has a fault that is more urgent. All nodes
// choose the same fault: the most urgent one, then one with its own command, and then that of the first node by
// name. It reports whether there was one.
func (a *adviser) putFaultFirst(s *model.Summary) bool {
	self := a.View.Self.Instance
	faults := map[model.InstanceID]model.Fault{}
	if s.Fault.Urgency != model.NoFault {
		faults[self] = s.Fault
	}
	for id, f := range a.View.Peers {
		if f.Value.Fault.Urgency != model.NoFault && a.isColleague(f) {
			faults[id] = f.Value.Fault
		}
	}
	if len(faults) == 0 {
		return false
	}
	nodes := slices.SortedFunc(maps.Keys(faults), func(x, y model.InstanceID) int {
		return cmp.Or(cmp.Compare(faults[y].Urgency, faults[x].Urgency), onlyExplains(faults[x])-onlyExplains(faults[y]), cmp.Compare(x, y))
	})
	node := nodes[0]
	f := faults[node]
	needsAgent := s.Command == model.CmdStartUnit.With("quorumd").String() && f.Urgency < model.BlocksData && onlyExplains(f) == 1
	if f.Urgency < urgencyToReplace(*s) || needsAgent { // the fault can be a consequence of the silent agent
		return false
	}
	if node != self {
		f.Cause, f.Step = string(node)+" reports: "+model.Naming(node, f.Cause), f.Step.From(node)
	}
	if len(nodes) > 1 {
		f.Cause += fmt.Sprintf(" (an operator is also needed on %s)", strings.ReplaceAll(model.JoinIDs(nodes[1:]), " ", ", "))
	}
	if s.Cause != "" && s.Cause != faults[self].Cause {
		f.Cause += "; " + s.Cause
	}
	s.Reason, s.Cause, s.NextStep, s.Local = f.Reason, f.Cause, f.Step, node == self
	return true
}

// isColleague reports whether a report is recent, and not from an agent with another cluster's name.
func (a *adviser) isColleague(f model.Fact[model.Peer]) bool {
	return f.Fresh(a.Now, a.Config.StaleAfter) && (f.Value.ClusterName == "" || f.Value.ClusterName == a.View.Self.ClusterName)
}

// urgencyToReplace returns how urgent a fault must be to replace the advice of a summary.
func urgencyToReplace(s model.Summary) model.Urgency {
	switch s.Reason {
	case "", model.WarnLockHeldLong: // the holder's fault is the cause of the long wait
		return model.BlocksUpdates
	case model.QuorumLost:
		return model.BlocksData
	case model.CorruptAlarm, model.WarnNoSpaceAlarm:
		if s.Command != showWaits.String() { // otherwise the alarm's end can be waiting for that node
			return model.BlocksData
		}
	}
	return model.BlocksMember
}

// ownFault returns the most urgent fault of this node, or zero. The parameter s describes the cluster.
func (a *adviser) ownFault(s model.Summary) model.Fault {
	f := cmp.Or(a.dataFault(s), a.memberFault(s), a.updateFault(s))
	if f.Urgency != model.NoFault {
		f.Step = f.Step.On(a.View.Self.Instance)
	}
	return f
}

// dataFault returns what keeps this node's etcd from its data.
func (a *adviser) dataFault(s model.Summary) model.Fault {
	if s.Healthy == 0 && a.lasts("no voter is healthy", aRestart) {
		if why, copied := fence.CopiedTag(a.Pass, a.View.Data.Value.Cluster); copied {
			return explained(model.BlocksData, "no recovery begins", why)
		}
	}
	f, recovery := model.Fault{Urgency: model.BlocksData}, a.verdicts[model.ConcernElection].Recovery
	switch start := a.View.Outcomes[model.StartEtcd{}.Key()]; {
	case a.WrongStart() != nil:
		f.Reason, f.Cause = model.WrongEtcd, a.WrongStartText()+", so the agent keeps it stopped"
		f.Step = model.Decide("Correct etcd's unit on this node, so that etcd gets quorumd's settings and data directory. Then allow the next start with the steps in", model.Explain(f.Reason))
	case a.Unmounted():
		mount := a.View.Data.Value.Unmounted
		f.Reason, f.Cause = model.AwaitMount, "etcd's data on this node is behind "+mount+", which is not mounted"
		f.Step = model.Decide("Mount "+mount+" on this node. If you have moved etcd's data on purpose, follow the steps in", model.Explain(f.Reason))
	case recovery.Fails && a.CanRecover():
		f.Reason, f.Cause, f.Step = model.QuorumLost, recovery.Text, a.recoveryStep(recovery)
	case a.IsWrong(a.Own) && s.Healthy > 0 && a.View.Lifecycle.Ever() && a.View.Lifecycle.Value != model.TargetInService && a.Record().Terminating == nil:
		f.Reason, f.Cause = model.DataDiffers, "the data of this node is wrong, and this node would not join again, because its target state is "+string(a.View.Lifecycle.Value)
		f.Step = model.Decide("Put this instance back in service in its group, or terminate this instance", model.Command{})
	case s.Healthy == 0 && whyNoRestart(a.Pass) != "" && a.OwnEtcdHangs() && a.lasts("etcd hangs", aRestart):
		f.Reason, f.Cause = model.EtcdUnresponsive, "etcd on this node does not respond, and the agent does not restart it "+whyNoRestart(a.Pass)
		f.Step = model.Run("Run on this node", model.CmdRestartUnit.With(a.Config.EtcdUnitName()))
	case s.Healthy == 0 && withholdsData(a.Pass) && a.lasts("the data is withheld", aMoment):
		f.Reason, f.Cause = model.QuorumLost, "this node has the data of another instance's member, and no node has a member with data"
		f.Step = a.recoveryStep(recovery)
	case unitFault(a.Pass).Urgency != model.NoFault: // its log says more than the next two cases
		return model.Fault{}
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
	if p.CanRecover() || !p.Config.Platform.SharedFence || p.HasList || !recovery.HasReturnedData(p) {
		return false
	}
	for range witness.Nodes(p, func(o model.Peer) bool { return o.HasData && o.Member != 0 }) {
		return false
	}
	ended, _ := witness.OwnerEnded(p)
	return ended || !p.IsCopy()
}

// startFails reports whether the agent keeps failing to start etcd, for example because etcd's unit
// would ignore quorumd's settings.
func startFails(p *know.Pass, start model.Outcome) bool {
	return start.Failures >= know.LastingFailures && p.EtcdStopped() && p.Now.Sub(start.Ended) < time.Minute
}

// memberFault returns what keeps this node from being a healthy voter.
func (a *adviser) memberFault(s model.Summary) model.Fault {
	question := a.verdicts[model.ConcernJoin].Question
	if f := cmp.Or(unitFault(a.Pass), certificateFault(a.Pass, s, question)); f.Urgency != model.NoFault {
		return f
	}
	if question != nil && question.Local {
		return model.Fault{Urgency: model.BlocksMember, Reason: question.Reason, Cause: question.Cause, Step: question.NextStep}
	}
	if why, disagree := listsDisagree(a.Pass); disagree && a.lasts(string(why.Reason), aMoment) {
		return explained(model.BlocksMember, "this node changes no member", why)
	}
	switch ver := a.verdicts[model.ConcernCluster]; ver.Reason {
	case model.TagConflict:
		if a.lasts("cluster: "+string(ver.Reason), aMoment) { // AWS shows a corrected tag sooner
			return explained(model.BlocksMember, "members cannot be replaced", ver)
		}
	case model.LeaderTooOld, model.TerminatedMemberResponds:
		if a.lasts("cluster: "+string(ver.Reason), waits.JoinsWithin) {
			return explained(model.BlocksMember, "members cannot be replaced", ver)
		}
	}
	return cmp.Or(a.leaveFault(s), a.joinFault(s))
}

// leaveFault returns the fault of a terminating node that keeps its hook open, because it has data of another
// cluster than the one that serves. Nothing can confirm that its member is removed.
func (a *adviser) leaveFault(s model.Summary) model.Fault {
	ver := a.verdicts[model.ConcernLeave]
	hasOtherData := a.HasList && a.ID.Cluster != 0 && a.ID.Cluster != a.List.Cluster
	if ver.Reason != model.MembersUnavailable || !hasOtherData || s.Healthy == 0 || !a.lasts("this node does not leave", waits.JoinsWithin) {
		return model.Fault{}
	}
	return model.Fault{Urgency: model.BlocksMember, Reason: ver.Reason, Cause: "this node does not leave, because it has data of the other cluster " + a.ID.Cluster.String(),
		Step: model.Decide("If that cluster no longer exists, and nobody needs its data, terminate this instance in EC2", model.Command{})}
}

// unitFault returns the fault of a unit that keeps this node's etcd down. A failing download comes
// first, because etcd's unit then fails, too.
func unitFault(p *know.Pass) model.Fault {
	switch u := p.View.Unit; {
	case !u.Known():
	case u.Value.Download.Failing && p.View.Data.Value.Empty:
		return model.Fault{Urgency: model.BlocksMember, Reason: model.WarnEtcdImageFailing, Cause: "this node cannot download etcd's image",
			Step: model.Decide("Check the image's name, and that this node reaches the registry. To read the error, run on this node", model.CmdJournal.With("quorumd-etcd-image"))}
	case u.Value.Failure != "":
		do := "Correct the error, and etcd starts again. "
		if hasSpareVoter(p) {
			do += "If etcd's files are damaged, run " + model.RejoinCommand + " on this node. "
		} else if !p.HasList && !p.HasNoData() {
			do += giveUpFiles(p) + ". "
		}
		return model.Fault{Urgency: model.BlocksMember, Reason: model.WarnEtcdFailing, Cause: "etcd's unit keeps failing on this node (" + u.Value.Failure + ")",
			Step: model.Decide(do+"To read etcd's log, run on this node", etcdJournal(p))}
	}
	return model.Fault{}
}

// giveUpFiles returns the advice for damaged files if there is no quorum, which quorumd rejoin would need. Without
// its files, the voter counts as lost, and the advice leads to the data that is left.
func giveUpFiles(p *know.Pass) string {
	files := "the directory member out of etcd's data directory"
	if dir := p.View.Data.Value.Dir; dir != "" {
		files = shell.Quote(strings.TrimSuffix(dir, "/") + "/member")
	}
	return "If etcd's files on this node are damaged, stop etcd, move " + files + " to a safe place, and run quorumd status again"
}

// joinFault returns why this node does not join a cluster whose voters are all healthy. Some reasons never
// end without an operator. Any other reason is a fault if it lasts, unless the node waits for another one.
func (a *adviser) joinFault(s model.Summary) model.Fault {
	ver := a.verdicts[model.ConcernJoin]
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
func (a *adviser) failsToJoin(s model.Summary, ver model.Verdict) bool {
	_, terminating := a.IsTerminating()
	couldJoin := !terminating && s.Voters > 0 && s.Healthy == s.Voters && !a.HasVoter(a.View.Self.Instance)
	return couldJoin && a.lasts("join: "+string(ver.Reason), waits.JoinsWithin)
}

// updateFault returns what keeps this node from rebooting, or from releasing the lock after its reboot. Some
// reasons never end without an operator. Any other one is a fault if it lasts although the cluster is healthy.
func (a *adviser) updateFault(s model.Summary) model.Fault {
	ver := a.verdicts[model.ConcernReboot]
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
		if s.State != model.ClusterOK || !a.lasts("reboot: "+string(ver.Reason), waits.LockHeldLongAfter) {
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

// onlyExplains returns 1 for a fault whose advice is only to read quorumd explain, and 0 for any other.
func onlyExplains(f model.Fault) int {
	if f.Step.Command == model.Explain(f.Reason).String() {
		return 1
	}
	return 0
}
