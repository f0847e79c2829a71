package sim

import (
	"math"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// A machine can lose its power again soon after it has returned, as with a failing power supply.

// ReturnRespected requires that no node takes its serving voter down for a reboot, a restart or a defragmentation
// within five minutes after another voter has returned from a crash of its machine. It holds while the agent on that
// machine runs and responds. A node whose own voter has been down in that time can go down, and so can one of two voters.
const ReturnRespected Invariant = "ReturnRespected"

// powerFails cuts the power of a machine. After each return, it fails again within minutes, n times in all.
func (m *machine) powerFails(n int) {
	w := m.w
	if n == 0 || w.calm || !m.on {
		return
	}
	off := w.between(5*time.Second, 3*time.Minute)
	m.cutPower(off)
	w.after(off+w.between(15*time.Second, 4*time.Minute), func() { m.powerFails(n - 1) })
}

func (m *machine) cutPower(off time.Duration) {
	m.lastFault = m.w.now
	m.w.report(PowerCut{m.id})
	m.reboot(off)
}

// PowerCut reports that a machine crashes.
type PowerCut struct{ Instance model.InstanceID }

// powerCutSeen is the last crash of a machine whose voter was up without the lock.
type powerCutSeen struct {
	member model.MemberID
	at     time.Duration
	// agents counts the agent processes that have started since then.
	agents int
}

func (e PowerCut) check(c *Checker, at time.Duration) {
	i, s := c.instance(e.Instance), c.clusterWith(e.Instance)
	if i.powerCut = (powerCutSeen{}); s == nil || s.inProgress(e.Instance) {
		return
	}
	if m, votes := s.voterOn(e.Instance); votes && s.votedThroughout(window{at - time.Minute, at}, m.ID) {
		i.powerCut = powerCutSeen{member: m.ID, at: at}
	}
}

// AgentStarted reports a new process of an agent.
type AgentStarted struct{ Instance model.InstanceID }

func (e AgentStarted) check(c *Checker, _ time.Duration) { c.instance(e.Instance).powerCut.agents++ }

// checkReturns checks ReturnRespected for any action.
func (c *Checker) checkReturns(at time.Duration, e Applied) {
	s := c.clusterWith(e.Instance)
	if s == nil || len(s.voters()) <= 2 {
		return
	}
	own, votes := s.voterOn(e.Instance)
	_, restarts := e.Action.(model.ApplyChange)
	_, defragments := e.Action.(model.Defragment)
	isVoluntary := c.allowsDisruption(e) || (restarts || defragments) && !s.wasFull(c.fresh(at, e))
	if !votes || !isVoluntary || s.refusedClients(c.fresh(at, e), own.ID) {
		return
	}
	recent := window{e.Began - calmRun - reportAge, at}
	if !s.votedThroughout(c.fresh(at, e), own.ID) || len(s.voters()) > 3 && (!s.votedThroughout(recent, own.ID) || s.hadNoLeader(recent)) {
		return
	}
	for _, m := range s.voters() {
		cut := c.instance(m.Instance).powerCut
		wasSeen := cut.member == m.ID && cut.at < e.Began-reportAge
		isReported := cut.agents == 1 && !slices.Contains(e.Responded.Silent, m.Instance)
		if m.ID != own.ID && wasSeen && isReported && !s.returnedBy(cut, at-calmRun+reportAge) {
			c.fail(at, ReturnRespected, "%s takes the step %T, although the machine of %s has crashed at %s", e.Instance, e.Action, m.Instance, cut.at)
		}
	}
}

// returnedBy reports whether a voter was up between the crash of its machine and a time.
func (s *clusterSeen) returnedBy(cut powerCutSeen, t time.Duration) bool {
	return slices.ContainsFunc(s.past, func(p period[ClusterIs]) bool {
		m, _ := p.is.member(cut.member)
		return m.Up && cut.at < p.from && p.from <= t
	})
}

func (a *agent) publishReturns(all []model.Return) {
	if !slices.Equal(all, a.returns) {
		if a.returns = all; len(all) > 0 {
			a.m.disk.returns = all
		}
		a.w.touch(model.SourcePeers)
	}
}

// absenceVariants are the broken policies for which a voter is as healthy as its last probe.
func absenceVariants() (all []Variant) {
	for _, step := range []string{"reboot", "client's reboot", "restart", "defragmentation"} {
		all = append(all, Variant{Name: step + " just after a return", Invariant: ReturnRespected, State: forgetAbsences})
	}
	return all
}

func forgetAbsences(s *model.State) {
	s.Absences, s.BootSeen, s.ReturnsSeen, s.CrashesSeen = nil, true, true, math.MaxInt
}
