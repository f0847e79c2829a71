package status

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/model/waits"
	"github.com/quorumd/quorumd/agent/rules/diagnosis/advice"
	"github.com/quorumd/quorumd/agent/rules/know"
	"github.com/quorumd/quorumd/agent/rules/verify"
)

// This file has the situations in which some voters are healthy, and others are not.

// firstVoter returns the condition that some voters serve, and that the step is about an unhealthy voter in this state.
func firstVoter(is func(*adviser, know.MemberReport) bool) condition {
	return func(a *adviser) bool {
		if !hasUnhealthyVoter(a) {
			return false
		}
		needsOperator := func(v know.MemberReport) bool {
			_, step := a.explainUnhealthy(v)
			return step.Kind != model.StepWait
		}
		return is(a, a.unhealthy[max(0, slices.IndexFunc(a.unhealthy, needsOperator))])
	}
}

func isTerminated(a *adviser, v know.MemberReport) bool { return a.State.Terminated[v.Instance] }

func holdsLock(a *adviser, v know.MemberReport) bool {
	_, holds := disruptionOf(a.Pass, v)
	return holds
}

func reportsState(state know.MemberState) func(*adviser, know.MemberReport) bool {
	return func(_ *adviser, v know.MemberReport) bool { return v.State == state }
}

// trackMinority records since when the healthy voters have been fewer than a quorum.
func trackMinority(p *know.Pass, c cause) {
	t := &p.State.Cluster
	t.MinoritySince = know.TrackSince(t.MinoritySince, p.Now, c.voters > 0 && c.serving < model.Quorum(c.voters))
}

// quorumUnproven reports whether the healthy voters are fewer than a quorum, and all their successful
// reads are older than that. Such a read does not prove that the quorum still exists.
func quorumUnproven(a *adviser) bool {
	since := a.State.Cluster.MinoritySince
	return !since.IsZero() && !slices.ContainsFunc(advice.Voters(a.Pass), func(v know.MemberReport) bool {
		at, serves := advice.LastServed(a.Pass, v)
		return serves && !at.Before(since)
	})
}

func unprovenCause(a *adviser) cause {
	return a.is(problem.QuorumUnproven, unhealthyCause(a).text).unknown()
}

func awaitProof(a *adviser) model.NextStep {
	return a.Wait(a.Advise(problem.QuorumUnproven.Step), advice.AMoment, unhealthyStep(a))
}

// cannotCheck reports whether this agent reaches no voter, although the other agents report no
// fault. Then the cause is on this node, for example an expired certificate.
func cannotCheck(a *adviser) bool {
	reached := func(v know.MemberReport) bool { return advice.ProbedNow(a.Pass, a.View.Health[v.Member]) }
	hasFault := func(v know.MemberReport) bool {
		return !v.VetoesRestart() && v.State != know.Inconclusive && !a.State.Terminated[v.Instance]
	}
	return !slices.ContainsFunc(advice.Voters(a.Pass), reached) && !slices.ContainsFunc(a.unhealthy, hasFault)
}

func cannotCheckCause(a *adviser) cause { return a.is(problem.CannotCheck).unknown() }

func unhealthyCause(a *adviser) cause {
	text, _ := a.explainVoters(a.unhealthy)
	return a.because(model.VotersUnhealthy, text).and(a.whyNotReplaced())
}

// whyNotReplaced names the suspended processes that would prevent the replacement of a voter whose machine is away.
func (a *adviser) whyNotReplaced() say.Text {
	if a.capacity.Suspended == 0 || cannotReplaceMember(a) { // that has a row of its own
		return say.Text{}
	}
	for _, v := range a.unhealthy {
		s := a.View.Group.Value.SuspensionFor(v.Instance)
		s.Processes &= a.capacity.Suspended // another agent can have read the group later
		if isAway := isTerminated(a, v) || v.State == know.NoReport && !holdsLock(a, v); isAway && s.Processes != 0 {
			return advice.Suspended(s)
		}
	}
	return say.Text{}
}

// unlessSuspended returns a wait that promises a replacement, or the plain one if a process is suspended.
func (a *adviser) unlessSuspended(promise, plain *problem.Step) *problem.Step {
	if a.capacity.Suspended != 0 {
		return plain
	}
	return promise
}

func unhealthyStep(a *adviser) model.NextStep {
	_, step := a.explainVoters(a.unhealthy)
	return step
}

// explainVoters names unhealthy voters. Its advice is about the first voter that needs an operator.
func (a *adviser) explainVoters(unhealthy []know.MemberReport) (_ say.Text, first model.NextStep) {
	var causes []say.Statement
	for _, v := range unhealthy {
		cause, step := a.explainUnhealthy(v)
		causes = append(causes, say.Statement{Node: string(v.Instance), Text: cause})
		if first.Kind == model.StepNothing || first.Kind == model.StepWait && step.Kind != model.StepWait {
			first = step
		}
	}
	return say.Join(say.Merge(causes)...), first
}

// explainUnhealthy returns why a voter is unhealthy, and what an operator should do.
func (a *adviser) explainUnhealthy(v know.MemberReport) (say.Text, model.NextStep) {
	node := say.Node(v.Name())
	if a.State.Terminated[v.Instance] {
		wait := a.Advise(a.unlessSuspended(problem.VoterTerminated.Step, problem.AwaitRemoval))
		return problem.VoterTerminated.Cause.With(node), a.WaitFor(v.Name()+" is terminated", wait, waits.JoinsWithin, a.Advise(problem.RemovalStalls, node))
	}
	found, step := a.explainEtcd(v)
	h, holds := disruptionOf(a.Pass, v)
	switch {
	case !holds:
		return found.Cause.With(node, say.Name(v.PeerURL)), step
	case h.Reason == model.LockForOperator:
		return problem.UnderOperatorsLock.With(found.Cause.With(node)), a.operatorStep(v, step)
	case a.Lasts(v.Name()+" holds the lock", downWithin(h)):
		return problem.HoldsLockAnd.With(node, say.Reason(h.Reason), found.Cause.With(say.Node(""))), step
	}
	return problem.VoterHoldsLock.Cause.With(node, say.Reason(h.Reason)), a.WaitFor(v.Name()+" holds the lock", a.Advise(problem.VoterHoldsLock.Step, node), downWithin(h), step)
}

// disruptionOf returns the slot of the lock with which a voter's node can be down now.
func disruptionOf(p *know.Pass, v know.MemberReport) (model.Holder, bool) {
	return know.First(p.View.Lock.Value.Holders, func(h model.Holder) bool { return h.Instance == v.Instance && h.Phase == model.InProgress })
}

// downWithin returns how long the member of a holder of the lock is usually down.
func downWithin(h model.Holder) time.Duration {
	if h.Reason == model.LockForDefrag {
		return advice.ACopy
	}
	return 2 * know.RebootWithin // a machine with much memory boots slowly
}

// operatorStep returns the advice for a voter whose node has an operator's lock. The agents do not restart
// its etcd, and do not release the lock.
func (a *adviser) operatorStep(v know.MemberReport, usual model.NextStep) model.NextStep {
	switch {
	case v.State == know.Unresponsive:
		return a.about(v, problem.RestartUnderLock)
	case v.State == know.Starting && !v.Report.Running:
		return a.about(v, problem.StartAfterWork)
	}
	return usual
}

// explainEtcd is like explainUnhealthy, but ignores the lock.
func (a *adviser) explainEtcd(v know.MemberReport) (*problem.Problem, model.NextStep) {
	if verify.IsHashing(a.Pass, v) {
		return problem.VoterHashes, a.awaitVoterState(v, problem.VoterHashes, advice.ARestart, problem.CheckHashing)
	}
	// An etcd that starts or stops also responds on no port for a moment.
	switch hangs := v.State == know.Unresponsive; {
	case v.State == know.NoReport:
		return a.explainNoReport(v)
	case hangs && !a.Config.Force.Enabled:
		return problem.VoterHangs, a.awaitVoterState(v, problem.VotersUnhealthy, advice.AMoment, problem.RestartWithoutKey)
	case hangs && a.RefusesWrites():
		return problem.VoterHangs, a.awaitVoterState(v, problem.VotersUnhealthy, advice.AMoment, problem.RestartDuringAlarm)
	case hangs:
		return problem.VoterHangs, a.awaitVoterState(v, problem.VoterHangs, advice.ARestart, problem.RestartHungEtcd)
	case v.State == know.Starting && ownerMustReplace(a, v):
		return problem.VoterWithoutData, a.about(v, problem.VoterWithoutData.Step)
	case v.State == know.Starting:
		return problem.VoterStarts, a.awaitVoterState(v, problem.VoterStarts, advice.ARestart, problem.FindStartError)
	case v.State == know.Leaderless:
		return problem.VoterWithoutLeader, a.about(v, problem.VoterWithoutLeader.Step)
	}
	return problem.VotersUnhealthy, a.awaitVoterState(v, problem.VotersUnhealthy, advice.AMoment, problem.UnknownCause)
}

// awaitVoterState gives all waits for a voter one condition, because an etcd that keeps failing changes its state.
func (a *adviser) awaitVoterState(v know.MemberReport, wait *problem.Problem, limit time.Duration, next *problem.Step) model.NextStep {
	return a.WaitFor(v.Name()+" is unhealthy", a.Advise(wait.Step, say.Node(v.Name())), limit, a.about(v, next))
}

// explainNoReport is like explainEtcd, for a voter whose agent reports nothing about its etcd.
// It suggests a termination only if the machine has been away for longer than a reboot takes. A
// shorter failure can also be an old observation of a node that is back already.
func (a *adviser) explainNoReport(v know.MemberReport) (*problem.Problem, model.NextStep) {
	switch {
	case v.AuthFailed:
		return problem.VoterWithoutTLS, a.about(v, problem.VoterWithoutTLS.Step)
	case v.Member == a.Own || a.View.Peers[v.Instance].Fresh(a.Now, a.Config.StaleAfter):
		return problem.OnlyAgentRuns, a.awaitVoterState(v, problem.OnlyAgentRuns, advice.ARestart, problem.FindOutWhy)
	}
	if m, listed := a.List.Find(v.Member); listed && v.Instance == "" && m.Name == "" {
		return problem.VoterNeverStarted, a.about(v, problem.VoterNeverStarted.Step, advice.Etcdctl(a.Pass, model.CmdRemoveMember.With(v.Member.String())))
	}
	_, holds := disruptionOf(a.Pass, v) // the release of the lock shows that the machine has just run
	condition := fmt.Sprint(v.Name(), " does not respond, holds the lock: ", holds)
	wait := a.Advise(a.unlessSuspended(problem.VoterSilent.Step, problem.AwaitReboot), say.Node(v.Name()))
	return problem.VoterSilent, a.WaitFor(condition, wait, know.RebootWithin, a.machineStep(v))
}

// machineStep returns the advice for a voter whose machine does not respond. A group replaces only its own instances,
// and no command ends one that EC2 has forgotten, or that runs in another region or account.
func (a *adviser) machineStep(v know.MemberReport) model.NextStep {
	i, found := a.View.Instances.Value[v.Instance]
	_, listed := a.View.Group.Value.Find(v.Instance)
	outside := found && !listed && i.Group == "" && i.State != model.InstanceUnknown
	switch {
	case v.Instance == "", outside && i.State == model.InstanceNotFound:
		return a.about(v, problem.FindMachine)
	case outside:
		return a.about(v, problem.CheckMachine, say.Command(model.TerminateCommand(v.Instance)))
	}
	return a.about(v, problem.CheckMachine, say.Command(model.ReplaceCommand(v.Instance)))
}
