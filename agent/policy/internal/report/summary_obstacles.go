package report

import (
	"fmt"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/internal/waits"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// This file has the advice about missing voters, and about what keeps the agents from their work.

// summarizeMissing explains why the cluster has fewer voters than desired.
func (a *adviser) summarizeMissing(s *model.Summary, c model.Capacity) {
	s.Reason, s.Cause = model.VotersMissing, "a voter is missing"
	if n := s.Desired - s.Voters; n > 1 {
		s.Cause = fmt.Sprintf("%d voters are missing", n)
	}
	if s.Voters >= s.Desired {
		s.Cause = "no new instance replaces the one that leaves"
	}
	if c.Suspended != "" {
		s.Cause, s.NextStep = s.Cause+", because "+suspendedText(c), resumeLaunch(c)
		return
	}
	texts := a.Config.Platform.Advice
	condition := fmt.Sprintf("only %d voters", s.Voters) // each new voter begins another wait
	for _, m := range a.List.Members {
		if !m.Learner {
			continue
		}
		node, name := a.List.Instance(m), "a learner"
		if node != "" {
			name = string(node)
		}
		s.Cause += ", " + name + " is joining"
		s.NextStep = a.waitFor(condition, "Wait until it has joined", waits.JoinsWithin+aCopy, stalled(name+" does not become a voter", node))
		return
	}
	s.NextStep = a.waitFor(condition, texts.AwaitVoter.With(), waits.JoinsWithin, a.findVoter())
}

func suspendedText(c model.Capacity) string {
	return "the process Launch of group " + c.Suspended + " is suspended"
}

func resumeLaunch(c model.Capacity) model.NextStep {
	return model.Run("Let the group launch instances", model.CmdResumeLaunch.With(c.Suspended))
}

// leavingFounder returns an instance whose open terminate hook delays the initial cluster, or "".
func leavingFounder(p *know.Pass) model.InstanceID {
	for _, i := range p.Founders() {
		if i.State == model.StateTerminatingWait {
			return i.ID
		}
	}
	return ""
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
			return stalled(string(i.ID)+" does not join", i.ID)
		}
	}
	return model.Decide(a.Config.Platform.Advice.FindVoter.With(), model.Explain(model.VotersMissing))
}

// startAgent returns the advice for a node whose agent does not respond.
func startAgent(node model.InstanceID) model.NextStep {
	name := string(node)
	return model.Decide("Check that "+name+" runs, and that its agent's port is open. If the agent is stopped, run on "+name, model.CmdStartUnit.With("quorumd")).On(node)
}

// blameObstacle names what the work of the agents can be waiting for: an agent that has not responded for longer
// than a reboot takes although its member serves, a lock that is held for long, or a group that does not
// replace a leaving node. It replaces only advice that names no remedy, or that needs the silent agent.
func (a *adviser) blameObstacle(s *model.Summary) {
	blame := func(why model.Reason, cause string, step model.NextStep) {
		hasNoRemedy := s.Kind == model.StepNothing || s.Command == showWaits.String() || s.Command == model.Explain(model.VotersMissing).String()
		needsThatAgent := why == model.AgentsUnreachable && s.Node == step.Node && s.Kind != model.StepWait
		if hasNoRemedy || needsThatAgent {
			s.Reason, s.Cause, s.NextStep = why, strings.TrimSuffix(cause+"; "+s.Cause, "; "), step
		}
	}
	for _, m := range a.List.Members {
		node, h := a.List.Instance(m), a.View.Health[m.ID]
		silent := a.View.Peers[node].Err != "" && probedNow(a.Pass, h) && h.Value.Serves
		if silent && a.lasts("no agent on "+string(node), know.RebootWithin) {
			blame(model.AgentsUnreachable, "the agent of "+string(node)+" does not respond", startAgent(node))
		}
	}
	if c := capacity(a.Pass); c.Suspended != "" && s.Healthy > 0 && hasLeavingMember(a.Pass) {
		blame(model.VotersMissing, suspendedText(c), resumeLaunch(c))
	}
	for _, h := range a.View.Lock.Value.Holders {
		if age, long := heldLong(a.Pass, h); long && s.Healthy > 0 && age > a.Config.Reboot.PauseBetween+waits.LockHeldLongAfter {
			blame(model.WarnLockHeldLong, fmt.Sprintf("%s has held the lock (%s) since %s UTC, so no other node reboots",
				h.Instance, h.Reason, h.Since.UTC().Format(time.DateTime)), a.releaseStep(h))
		}
	}
}

// heldLong returns how long a node has held the lock, and whether that is unusual. The age can be wrong,
// because it begins by the holder's clock. So no action depends on it.
func heldLong(p *know.Pass, h model.Holder) (time.Duration, bool) {
	age := p.Now.Sub(h.Since)
	return age, !h.Since.IsZero() && age > waits.LockHeldLongAfter
}

// releaseStep returns the advice for a slot of the lock that the agents do not release.
func (a *adviser) releaseStep(h model.Holder) model.NextStep {
	node := string(h.Instance)
	if h.Reason == model.LockForOperator && a.HasVoter(h.Instance) {
		return model.Decide("When the work on "+node+" is done, release the lock. Run on "+node, model.CmdReleaseLock.With()).On(h.Instance)
	}
	return model.Decide("Check that "+node+" is not about to go down. Then release its lock", model.CmdReleaseLock.With(node))
}
