package status

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/internal/waits"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/advice"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// This file has the situations of a cluster that lacks voters, or that no node can join.

func isDowngrading(a *adviser) bool             { return a.downgrade != nil }
func downgradeCause(a *adviser) cause           { return a.because(model.DowngradeEnabled, a.downgrade.Cause) }
func cancelDowngrade(a *adviser) model.NextStep { return a.downgrade.NextStep }

func lacksVoter(a *adviser) bool {
	return a.count.voters < a.capacity.Desired || cannotReplaceMember(a)
}

// cannotReplaceMember reports whether a member leaves, and the group launches no instance.
func cannotReplaceMember(a *adviser) bool {
	return a.capacity.Suspended != "" && hasLeavingMember(a.Pass)
}

// hasLeavingMember reports whether the agent of a member has saved a termination notice.
func hasLeavingMember(p *know.Pass) bool {
	return slices.ContainsFunc(p.List.Members, func(m model.Member) bool {
		return p.View.Peers[p.List.Instance(m)].Value.Terminating || m.ID == p.Own && p.Record().Terminating != nil
	})
}

func missingCause(a *adviser) cause {
	c := a.because(model.VotersMissing, "a voter is missing")
	if n := a.capacity.Desired - c.voters; n > 1 {
		c.text = fmt.Sprintf("%d voters are missing", n)
	} else if n < 1 {
		c.text = "no new instance replaces the one that leaves"
	}
	if a.capacity.Suspended != "" {
		return c.and(", because " + suspendedText(a))
	}
	if name, _ := a.learner(); name != "" {
		return c.and(", " + name + " is joining")
	}
	return c
}

func missingStep(a *adviser) model.NextStep { return a.awaitVoter(a.count.voters) }

// awaitVoter returns the advice for a cluster that has only this number of voters.
func (a *adviser) awaitVoter(voters int) model.NextStep {
	if a.capacity.Suspended != "" {
		return resumeLaunch(a)
	}
	condition := fmt.Sprintf("only %d voters", voters) // each new voter begins another wait
	if name, node := a.learner(); name != "" {
		return a.WaitFor(condition, "Wait until it has joined", waits.JoinsWithin+advice.ACopy, advice.Stalled(name+" does not become a voter", node))
	}
	text := a.Config.Platform.Advice.AwaitVoter.With()
	if voters == 1 { // each restore begins so, and its steps have stopped the other agents
		text = "Wait until the other nodes join. Their agents must run, and after a restore they can need '" + know.JoinCommand + "'"
	}
	return a.WaitFor(condition, text, waits.JoinsWithin, a.findVoter())
}

// learner returns the first learner, and its node if that is known. The name is empty if there is no learner.
func (a *adviser) learner() (name string, node model.InstanceID) {
	for _, m := range a.List.Members {
		if m.Learner {
			node = a.List.Instance(m)
			return cmp.Or(string(node), "a learner"), node
		}
	}
	return "", ""
}

func suspendedText(a *adviser) string {
	return "the process Launch of group " + a.capacity.Suspended + " is suspended"
}

func resumeLaunch(a *adviser) model.NextStep {
	return model.Run("Let the group launch instances", model.CmdResumeLaunch.With(a.capacity.Suspended))
}

// findVoter returns the advice for a voter that is overdue. It names a node without a member, if there is one.
func (a *adviser) findVoter() model.NextStep {
	for _, i := range a.View.Group.Value.Instances {
		isExpected := i.State == model.StateInService || model.OpenTransition(i.State) == model.TransitionLaunching
		switch {
		case !isExpected || a.List.HasInstance(i.ID):
		case a.View.Peers[i.ID].Err != "":
			return startAgent(i.ID)
		default:
			return advice.Stalled(string(i.ID)+" does not join", i.ID)
		}
	}
	return model.Decide(a.Config.Platform.Advice.FindVoter.With(), model.Explain(model.VotersMissing))
}

// findNewNodes returns the tasks that look up the nodes without a member, so that this agent reads their faults.
// A healthy replacement joins sooner, and then costs no request.
func (a *adviser) findNewNodes(c cause) []model.Task {
	needsNode := c.voters < a.capacity.Desired || hasLeavingMember(a.Pass)
	looksForNodes := c.serving > 0 && a.Config.Role != model.RoleWorker
	if !needsNode || !looksForNodes || !a.Lasts("a new node is needed", time.Minute) {
		return nil
	}
	return append(a.WatchOthers(time.Minute), model.WatchGroup{Every: time.Minute})
}
