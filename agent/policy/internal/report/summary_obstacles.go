package report

import (
	"fmt"
	"time"

	"github.com/quorumd/quorumd/agent/internal/waits"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// This file has the summary of a cluster whose voters are all healthy.

// summarizeMissing explains why the cluster has fewer voters than desired.
func (a *adviser) summarizeMissing(s *model.Summary, c model.Capacity) {
	s.Reason, s.Cause = model.VotersMissing, "a voter is missing"
	if n := s.Desired - s.Voters; n > 1 {
		s.Cause = fmt.Sprintf("%d voters are missing", n)
	}
	if c.Suspended != "" {
		s.Cause += fmt.Sprintf(", because the process Launch of group %s is suspended", c.Suspended)
		s.NextStep = model.Run("Let the group launch instances", model.CmdResumeLaunch.With(c.Suspended))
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
	s.NextStep = a.waitFor(condition, texts.AwaitVoter.With(), waits.JoinsWithin, model.Decide(texts.FindVoter.With(), model.Explain(model.VotersMissing)))
}

// summarizeComplete explains a lock that keeps the nodes of a healthy and complete cluster from rebooting, if there is one.
func (a *adviser) summarizeComplete(s *model.Summary) {
	for _, h := range a.View.Lock.Value.Holders {
		if age, long := heldLong(a.Pass, h); long && age > a.Config.Reboot.PauseBetween+waits.LockHeldLongAfter {
			s.Reason = model.WarnLockHeldLong
			s.Cause = fmt.Sprintf("%s has held the lock (%s) since %s UTC, so no other node reboots", h.Instance, h.Reason, h.Since.UTC().Format(time.DateTime))
			s.NextStep = a.releaseStep(h)
			return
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
