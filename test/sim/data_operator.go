package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
)

// followDataAdvice runs quorumd status on one node from time to time, and does what it says about a
// difference of the data, or about the alarm CORRUPT.
func (w *world) followDataAdvice() {
	if w.adviceOnly() {
		return
	}
	w.after(w.between(5*time.Minute, 15*time.Minute), w.followDataAdvice)
	c, m := w.current(), w.anyMachine()
	if c == nil || m == nil || m.agent == nil || m.cluster() != c {
		return
	}
	s := m.agent.summary
	if s.Reason != model.DataDiffers && s.Reason != model.CorruptAlarm {
		return
	}
	m.logf("advises: %s: %s", s.Do, s.Command)
	switch model.WithoutVariables(s.Command) {
	case model.RejoinCommand:
		w.machine(s.Node).rejoinOrReplace()
	case model.CmdReleaseLock.String():
		if holder := w.machine(s.Node); holder != nil {
			w.releaseOperatorLock(holder)
		}
	case model.VerifyCommand:
		m.requestVerify()
	case model.CmdDisarm.String():
		if c.leader != 0 {
			c.endCorruptAlarm()
		}
	case model.Explain(model.DataDiffers).String():
		w.chooseCopy(c, m.agent.verify.Findings)
	default:
		w.replaceBadDisk(s)
	}
}

// replaceBadDisk follows the advice for a node whose data has gone wrong twice. It returns false for other advice.
func (w *world) replaceBadDisk(s model.Summary) bool {
	m := w.machine(s.Node)
	switch {
	case m == nil || !w.advises(s, problem.ReplaceBadDisk):
		return false
	case w.static == nil:
		w.groupTerminates(m)
	default: // the simulated disk becomes good, and the node gets new data
		m.hashes.isBad = false
		m.requestRejoin(nil)
	}
	return true
}

// chooseCopy does the steps for a difference that no majority decides. The operator keeps the oldest copy,
// and replaces another one. If all copies are wrong, the operator gives up the cluster.
func (w *world) chooseCopy(c *cluster, found model.Findings) {
	voters := slices.DeleteFunc(c.holders(), func(m *machine) bool { _, e := m.voter(); return e == nil })
	disputed := slices.DeleteFunc(slices.Clone(voters), func(m *machine) bool { return found.Of(m.disk.data.member).State != model.DataDisputed })
	switch {
	case len(disputed) > 1:
		slices.MaxFunc(disputed, func(a, b *machine) int { return a.copy().Flaw - b.copy().Flaw }).rejoinOrReplace()
	case len(voters) == 0 || len(voters) < c.voters():
	case slices.ContainsFunc(voters, func(m *machine) bool { return found.Of(m.disk.data.member).State != model.DataWrong }):
	case w.static != nil:
		w.restoreOn(voters[0])
	default:
		w.giveUpCopies()
	}
}

// giveUpCopies replaces quorumd restore, which the simulator has only for the platform static. The operator then
// continues with a backup, as after the loss of all instances.
func (w *world) giveUpCopies() {
	w.logf("", "an operator terminates all instances, because no copy is known to be right")
	for _, m := range w.notTerminated() {
		m.terminate()
	}
}

// continueWithout restores the oldest copy that is left, and reports whether it has. It does nothing while the
// machine with the missing copy can return.
func (w *world) continueWithout(c *cluster, missing *machine) bool {
	left := slices.DeleteFunc(c.holders(), func(m *machine) bool { _, e := m.voter(); return e == nil || !m.on })
	if canReturn := missing != nil && missing.state == model.InstanceRunning; canReturn || len(left) == 0 {
		return false
	}
	w.restoreOn(slices.MinFunc(left, func(a, b *machine) int { return a.copy().Flaw - b.copy().Flaw }))
	return true
}

// rejoinOrReplace runs quorumd rejoin. If the node could not join again, the operator replaces its instance.
func (m *machine) rejoinOrReplace() {
	m.requestRejoin(func(why model.Reason) {
		if why == model.RequestRefused && m.name != "" {
			m.w.groupTerminates(m)
		}
	})
}

// requestRejoin runs quorumd rejoin on a machine. The machine and the function refused can be nil.
func (m *machine) requestRejoin(refused func(model.Reason)) {
	if m == nil || m.agent == nil {
		return
	}
	id, open := m.memberID(), m.w.data.rejoins
	open[id]++
	m.agent.submit(model.Request{Kind: model.RequestRejoin}, requestTimeout, func(ans model.AnswerRequest, ok bool) {
		if !ok || ans.OK {
			// A request waits for the lock as long as a leaving node does. A later removal is not the operator's.
			m.w.after(m.w.cfg.LockTimeout+time.Minute, func() { m.whenAwake(func() { open[id]-- }) })
			return
		}
		if open[id]--; refused != nil {
			refused(ans.Reason)
		}
	})
}

// requestVerify runs quorumd verify on a machine, which can be nil.
func (m *machine) requestVerify() {
	if m != nil && m.agent != nil {
		m.agent.submit(model.Request{Kind: model.RequestVerify}, requestTimeout, nil)
	}
}

// memberID returns the member in the machine's data, or else the saved one, because a new learner has no data yet.
func (m *machine) memberID() model.MemberID { return cmp.Or(m.disk.data.member, m.disk.record.Member) }
