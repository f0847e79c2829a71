package status

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/rules/diagnosis/advice"
	"github.com/quorumd/quorumd/agent/rules/know"
)

// This file has the situations in which no voter serves, although the quorum is not known to be lost.

// downFor returns the condition that no voter serves, for one of these reasons.
func downFor(reasons ...model.Reason) condition {
	return func(a *adviser) bool { return noneServes(a) && slices.Contains(reasons, whyDown(a)) }
}

// whyDown returns why the agents do not restart etcd, or else why it has no leader.
func whyDown(a *adviser) model.Reason {
	switch why := a.Election().Reason; why {
	case model.ForceElectionDisabled, model.ForceElectionCooldown, model.AttemptsExhausted:
		return why
	}
	return a.Diagnosis.Reason
}

func diagnosedCause(a *adviser) cause     { return a.because(whyDown(a), a.Diagnosis.Detail) }
func unknownLeaderCause(a *adviser) cause { return diagnosedCause(a).unknown() }

func explainDiagnosis(a *adviser) model.NextStep {
	return a.Advise(problem.Down.Step, model.Explain(whyDown(a)).Value())
}

func noResponseCause(a *adviser) cause {
	c := a.is(problem.NoVoterResponds)
	if !advice.AllProbed(a.Pass) {
		return c.unknown()
	}
	return c
}

func awaitNextCheck(a *adviser) model.NextStep {
	return a.awaitLeader(problem.NoVoterResponds, advice.ARestart, a.Advise(problem.FindLeaderError))
}

// defragsOnlyVoter reports whether this agent's own work is why no voter serves.
func defragsOnlyVoter(a *adviser) bool {
	work := a.View.InFlight
	return hasOneVoter(a) && work != nil && work.Action.Kind() == model.Defragment{}.Kind()
}

func ownDefragCause(a *adviser) cause { return a.is(problem.DefragsAlone) }

func awaitOwnDefrag(a *adviser) model.NextStep {
	return a.Wait(a.Advise(problem.DefragsAlone.Step), advice.ACopy, a.Advise(problem.FindLeaderError))
}

func awaitElection(a *adviser) model.NextStep {
	return a.awaitLeader(problem.Electing, advice.ARestart, a.Advise(problem.FindLeaderError))
}

func awaitRestarts(a *adviser) model.NextStep {
	return a.awaitLeader(problem.AgentsRestart, a.restartsWithin(), a.Advise(problem.FindLeaderError))
}

// awaitLeader gives all waits for a leader one condition, because the diagnosis changes while the members restart.
func (a *adviser) awaitLeader(p *problem.Problem, limit time.Duration, next model.NextStep) model.NextStep {
	return a.WaitFor("no leader", a.Advise(p.Step), limit, next)
}

// restartsWithin returns how long the agents need to notice that etcd has no leader, and for both rounds of restarts.
func (a *adviser) restartsWithin() time.Duration {
	c := a.Config.Force
	return c.After + c.Pause + 2*advice.ARestart
}

// restartsEtcd reports whether this agent takes part in a restart. A member that restarts cannot report its state.
func restartsEtcd(a *adviser) bool { return a.View.Record.Restart.Open() }

func restartCause(a *adviser) cause { return a.is(problem.RestartingEtcd, a.Diagnosis.Detail) }

func awaitSilentRestarts(a *adviser) model.NextStep {
	return a.awaitLeader(problem.RestartingEtcd, a.restartsWithin(), checkOtherMachines(a))
}

// continueWaitForSilentVoters lets the time of that wait run, and schedules its reads, while another step is shown.
func continueWaitForSilentVoters(a *adviser) {
	if restartsEtcd(a) {
		awaitSilentRestarts(a)
	} else {
		checkOtherMachines(a)
	}
}

func checkOtherMachines(a *adviser) model.NextStep {
	return cmp.Or(advice.UnknownVoterStep(a.Pass), a.Advise(problem.AgentsUnreachable.Step))
}

// mayBeCutOff reports whether the voters of which this node hears nothing can have a quorum of their own. The survivor of
// a lost quorum observes the same, so the state stays down, and only the words change.
func mayBeCutOff(a *adviser) bool {
	silent := 0
	for _, v := range a.unhealthy {
		responds := v.Member == a.Own || v.State != know.NoReport || advice.ProbedNow(a.Pass, a.View.Health[v.Member])
		isLost := a.IsTerminated(v.Instance) || a.emptyNode(v.Voter) != ""
		if !responds && !isLost {
			silent++
		}
	}
	return noneServes(a) && silent >= model.Quorum(a.count.voters)
}

func servesOtherNode(a *adviser) bool { return a.seenServingBy() != "" }

// seenServingBy returns another node whose agent finds that etcd serves, although this node reaches no
// member. It returns "" if there is none. Only a report from well after this node's last contact counts,
// because each agent needs some seconds to notice an outage.
func (a *adviser) seenServingBy() model.InstanceID {
	noticed := a.State.Cluster.MinoritySince.Add(a.Config.StaleAfter)
	for _, id := range slices.Sorted(maps.Keys(a.View.Peers)) {
		f := a.View.Peers[id]
		isOtherCluster := f.Value.Cluster != 0 && f.Value.Cluster != a.Record().Cluster
		seesQuorum := a.isColleague(f) && f.Value.Opinion.State.Serves() && !isOtherCluster
		if seesQuorum && f.At.After(noticed) && !a.View.Members.Known() {
			return id
		}
	}
	return ""
}

// cutOffCause explains that only this node fails to reach etcd. The state down would lead an operator
// to a restore, and so to a second cluster.
func cutOffCause(a *adviser) cause {
	return a.is(problem.CutOff, say.Node(a.seenServingBy())).unknown()
}

func checkThisNode(a *adviser) model.NextStep { return a.here(problem.CutOff.Step) }
