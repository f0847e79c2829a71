package status

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/internal/waits"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/advice"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
	"github.com/quorumd/quorumd/agent/policy/internal/verify"
)

// This file has the situations in which some voters are healthy, and others are not.

// unknownCause is the advice if no sign explains why a voter fails.
const unknownCause = "The cause is unknown to the agents"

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
		at, serves := lastServed(a.Pass, v)
		return serves && !at.Before(since)
	})
}

func unprovenCause(a *adviser) cause {
	return a.because(model.VotersUnhealthy, "too few voters are healthy, so etcd is probably down: "+unhealthyCause(a).text).unknown()
}

func awaitProof(a *adviser) model.NextStep {
	return a.Wait("Wait, and "+a.Config.Platform.Advice.Refrain.With()+": the agent checks the voters again", advice.AMoment, unhealthyStep(a))
}

// cannotCheck reports whether this agent reaches no voter, although the other agents report no
// fault. Then the cause is on this node, for example an expired certificate.
func cannotCheck(a *adviser) bool {
	reached := func(v know.MemberReport) bool { return probedNow(a.Pass, a.View.Health[v.Member]) }
	hasFault := func(v know.MemberReport) bool {
		return !v.VetoesRestart() && v.State != know.Inconclusive && !a.State.Terminated[v.Instance]
	}
	return !slices.ContainsFunc(advice.Voters(a.Pass), reached) && !slices.ContainsFunc(a.unhealthy, hasFault)
}

func cannotCheckCause(a *adviser) cause {
	return a.because(model.VotersUnhealthy, "this node cannot check the members of etcd").unknown()
}

func unhealthyCause(a *adviser) cause {
	text, _ := a.explainVoters(a.unhealthy)
	return a.because(model.VotersUnhealthy, text)
}

func unhealthyStep(a *adviser) model.NextStep {
	_, step := a.explainVoters(a.unhealthy)
	return step
}

// explainVoters names unhealthy voters. Its advice is about the first voter that needs an operator.
func (a *adviser) explainVoters(unhealthy []know.MemberReport) (text string, first model.NextStep) {
	var causes []model.Statement
	for _, v := range unhealthy {
		cause, step := a.explainUnhealthy(v)
		causes = append(causes, model.Statement{Node: v.Instance, Text: v.Name() + " " + cause})
		if first.Kind == model.StepNothing || first.Kind == model.StepWait && step.Kind != model.StepWait {
			first = step
		}
	}
	return model.SayOnce(causes, "; "), first
}

// explainUnhealthy returns why a voter is unhealthy, and what an operator should do.
func (a *adviser) explainUnhealthy(v know.MemberReport) (string, model.NextStep) {
	if a.State.Terminated[v.Instance] {
		return "is terminated", a.WaitFor(v.Name()+" is terminated", "Wait. The agents remove the dead member, and the group replaces the instance",
			waits.JoinsWithin, advice.Stalled("the agents do not remove the member of "+v.Name(), ""))
	}
	cause, step := a.explainEtcd(v)
	h, holds := disruptionOf(a.Pass, v)
	switch {
	case !holds:
		return cause, step
	case h.Reason == model.LockForOperator:
		return cause + " while an operator holds its lock", a.operatorStep(v, step)
	case a.Lasts(v.Name()+" holds the lock", downWithin(h)):
		return fmt.Sprintf("holds the lock (%s), and %s", h.Reason, cause), step
	}
	return fmt.Sprintf("holds the lock (%s)", h.Reason), a.WaitFor(v.Name()+" holds the lock", "Wait until "+v.Name()+" has released the lock", downWithin(h), step)
}

// disruptionOf returns the slot of the lock with which a voter's node can be down now.
func disruptionOf(p *know.Pass, v know.MemberReport) (model.Holder, bool) {
	for _, h := range p.View.Lock.Value.Holders {
		if h.Instance == v.Instance && h.Phase == model.InProgress {
			return h, true
		}
	}
	return model.Holder{}, false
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
	name, unit := v.Name(), a.Config.EtcdUnitName()
	switch {
	case v.State == know.Unresponsive:
		return model.Run("The agent does not restart etcd under an operator's lock. Run on "+name, model.CmdRestartUnit.With(unit)).On(v.Instance)
	case v.State == know.Starting && !v.Report.Running:
		return model.Decide("When the work on "+name+" is done, start etcd. Run on "+name, model.CmdStartUnit.With(unit)).On(v.Instance)
	}
	return usual
}

// explainEtcd is like explainUnhealthy, but ignores the lock.
func (a *adviser) explainEtcd(v know.MemberReport) (string, model.NextStep) {
	name := v.Name()
	look := func(do string) model.NextStep {
		return model.Decide(do+". To read etcd's log, run on "+name, advice.EtcdJournal(a.Pass)).On(v.Instance)
	}
	// All waits for a voter share one condition, because an etcd that keeps failing changes its state.
	wait := func(do string, next model.NextStep) model.NextStep {
		return a.WaitFor(name+" is unhealthy", do, advice.ARestart, next)
	}
	if verify.IsHashing(a.Pass, v) {
		return "hashes its data for a comparison", wait("Wait until the comparison has ended", look("Check the disk and the memory of "+name))
	}
	switch v.State {
	case know.NoReport:
		return a.explainNoReport(v)
	case know.Unresponsive:
		const cause = "has an etcd that does not respond"
		if why := a.whyNoRestart(); why != "" { // an etcd that starts or stops also responds on no port for a moment
			restart := model.Run("The agent does not restart etcd, because "+why+". Run on "+name, model.CmdRestartUnit.With(a.Config.EtcdUnitName()))
			return cause, a.WaitFor(name+" is unhealthy", "Wait, because the agent checks "+name+" again", advice.AMoment, restart.On(v.Instance))
		}
		return cause, wait("Wait, because the agent on "+name+" restarts etcd",
			model.Decide("Restart etcd. If it hangs again, read its log. Run on "+name, model.CmdRestartUnit.With(a.Config.EtcdUnitName())).On(v.Instance))
	case know.Starting:
		if a.Config.Platform.HasOwner {
			return "has an etcd that is starting or stopped", wait("Wait until etcd's owner starts etcd on "+name+", unless you have stopped it there",
				look("Check that etcd's owner is told to run it. With kubeadm, etcd.yaml must be in /etc/kubernetes/manifests"))
		}
		return "has an etcd that is starting or stopped", wait("Wait until etcd on "+name+" has started", look("Find out why etcd does not start"))
	case know.Leaderless:
		return "has an etcd without a leader", look(unknownCause)
	}
	return "has an etcd that does not respond to this node", a.WaitFor(name+" is unhealthy", "Wait, because the agent checks "+name+" again", advice.AMoment,
		look(unknownCause))
}

// whyNoRestart returns why an agent leaves an etcd alone that does not respond, or "" if it restarts it.
func (a *adviser) whyNoRestart() string {
	switch {
	case !a.Config.Force.Enabled:
		return "force_election.enabled is false"
	case a.RefusesWrites():
		return "the lock cannot be written during an alarm"
	}
	return ""
}

// explainNoReport is like explainUnhealthy, for a voter whose agent reports nothing about its etcd.
// It suggests a termination only if the machine has been away for longer than a reboot takes. A
// shorter failure can also be an old observation of a node that is back already.
func (a *adviser) explainNoReport(v know.MemberReport) (string, model.NextStep) {
	name := v.Name()
	switch {
	case v.AuthFailed:
		return "has an agent with which no TLS connection is possible",
			model.Decide("Check the certificates and the clocks of this node and of "+name+". Run on both", model.CmdDoctor.With()).On(v.Instance)
	case v.Member == a.Own || a.View.Peers[v.Instance].Fresh(a.Now, a.Config.StaleAfter):
		return "runs, but its etcd does not respond", a.WaitFor(name+" is unhealthy", a.Config.Platform.Advice.AwaitStart.With(name), advice.ARestart,
			model.Decide("Find out why. Run on "+name, model.CmdDoctor.With()).On(v.Instance))
	}
	if m, listed := a.List.Find(v.Member); listed && v.Instance == "" && m.Name == "" {
		return "has never started", a.machineStep(v)
	}
	_, holds := disruptionOf(a.Pass, v) // the release of the lock shows that the machine has just run
	return "does not respond", a.WaitFor(fmt.Sprint(name, " does not respond, holds the lock: ", holds), a.Config.Platform.Advice.MayReboot.With(name), know.RebootWithin, a.machineStep(v))
}

// machineStep returns the advice for a voter whose machine does not respond.
func (a *adviser) machineStep(v know.MemberReport) model.NextStep {
	do, command := a.Config.Platform.Advice.Unresponsive.With(v.Name()), model.Explain(model.MemberUnhealthy)
	switch {
	case v.Instance == "":
		do = "Check that the machine of " + v.Name() + " runs. If it has none, remove the member, with the steps in"
	case a.Config.Platform.Hooks:
		command = model.CmdReplaceInstance.With(string(v.Instance))
	}
	return model.Decide(do, command).On(v.Instance)
}
