package sim

import (
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// This file has the operator who turns TLS on and off during the faults, and who completes the change after them.

func (w *world) scheduleTLS() {
	rng := newStream(w.opt.Seed, forChanges, 0)
	for at := 30 * time.Minute; at < w.opt.Length; at += rng.between(10*time.Second, 30*time.Minute) {
		w.at(at, func() {
			if w.current() != nil {
				w.causeOneOf(tlsFaults)
			}
		})
	}
	w.at(w.opt.Length+time.Second, w.completeTLS)
}

var tlsFaults = []fault{
	{"TLS: the next step of the manual", 8, false, func(w *world, _ *machine) { w.continueTLS() }},
	{"TLS: the next step, and another fault", 6, false, func(w *world, _ *machine) {
		w.continueTLS()
		w.after(w.between(0, 3*time.Minute), w.causeFault)
	}},
	{"TLS: the next step is canceled", 2, false, func(w *world, _ *machine) {
		w.continueTLS()
		w.duringFaults(w.between(0, 3*time.Minute), w.current().cancelRestarts)
	}},
	{"TLS: the next step is undone", 2, false, func(w *world, _ *machine) {
		w.continueTLS()
		w.duringFaults(w.between(0, 3*time.Minute), func() {
			w.distributeTLS(pick(w, model.TLSNone, model.TLSPeers), w.notTerminated()...)
			w.runRestart()
		})
	}},
	{"TLS: etcd fails in the next step", 1, false, func(w *world, _ *machine) {
		w.tls.flaw = pick(w, exitsAtStart, neverServes, rejectsPeers)
		w.continueTLS()
		w.after(3*time.Minute, func() { w.tls.flaw = works })
	}},
	{"TLS: one machine gets any value", 1, false, func(w *world, m *machine) {
		m.configureTLS(pick(w, model.TLSNone, model.TLSPeers, model.TLSOnly))
		w.runRestart()
	}},
	{"TLS: a phase is skipped", 1, false, func(w *world, _ *machine) {
		w.distributeTLS(model.TLSOnly, w.notTerminated()...)
		w.runRestart()
	}},
	{"TLS: only new machines get the next step", 2, false, func(w *world, _ *machine) { w.distributeTLS(w.nextGoal()) }},
}

// distributeTLS misses the machines that are off.
func (w *world) distributeTLS(goal model.TLSStage, all ...*machine) {
	w.tls.goal = goal
	for _, m := range all {
		m.configureTLS(goal)
	}
}

func (m *machine) configureTLS(goal model.TLSStage) {
	if !m.on || m.tls.configured == goal {
		return
	}
	m.w.logf(m.id, "gets the TLS goal %d", goal)
	m.tls.closed = false
	if m.tls.configured, m.lastFault = goal, m.w.now; m.agent != nil {
		m.restartAgent(m.delays.between(time.Second, 5*time.Second))
	}
}

// rightGoal corrects a skipped phase, as the refusal advises.
func (w *world) rightGoal() model.TLSStage {
	hasPlainPeer := slices.ContainsFunc(w.current().members, func(e *member) bool { return !model.IsHTTPS(e.url) })
	listensPlain := slices.ContainsFunc(w.current().holders(), func(m *machine) bool { return m.change.running.tls < model.TLSPeers })
	if w.tls.goal == 0 || w.tls.goal == model.TLSOnly && (hasPlainPeer || listensPlain) {
		return model.TLSPeers
	}
	return w.tls.goal
}

// nextGoal begins another change when the last one is complete.
func (w *world) nextGoal() model.TLSStage {
	switch {
	case len(w.notAtGoal()) > 0:
		return w.rightGoal()
	case w.tls.goal == model.TLSPeers:
		return pick(w, model.TLSOnly, model.TLSOnly, model.TLSNone)
	}
	return model.TLSPeers
}

func (w *world) notAtGoal() []*machine {
	return slices.DeleteFunc(w.current().holders(), func(m *machine) bool {
		return m.change.running.tls == w.tls.goal && m.change.next == m.change.running
	})
}

func (w *world) continueTLS() {
	w.distributeTLS(w.nextGoal(), w.notTerminated()...)
	w.editOwnUnit()
	w.runRestart()
}

// editOwnUnit gives one adopted member the settings of its next round, and undoes an edit that was not applied.
func (w *world) editOwnUnit() {
	all := w.notAtGoal()
	if len(w.holders()) > 0 {
		return
	}
	distance := func(m *machine) int { d := int(w.tls.goal - m.change.running.tls); return max(d, -d) }
	edited := false
	for _, m := range all {
		if !m.disk.record.Adopted || !m.etcd.running {
			continue
		}
		stage := m.change.running.tls
		if isLast := !slices.ContainsFunc(all, func(o *machine) bool { return distance(o) > distance(m) }); isLast && !edited {
			stage, edited = stage.Toward(w.tls.goal), true
		}
		w.install(startAt(stage, works), m)
	}
}

// completeTLS repeats the manual's steps until all members have the operator's last goal.
func (w *world) completeTLS() {
	c := w.current()
	if w.tls.flaw = works; c == nil || w.tls.goal == 0 {
		return
	}
	w.distributeTLS(w.rightGoal(), w.notTerminated()...)
	if isBusy := c.hasRequest(model.RequestOpen) && !c.hasRequest(model.RequestFailed); !isBusy && len(w.notAtGoal()) > 0 && w.mayRestart() {
		w.editOwnUnit()
		w.after(30*time.Second, c.requestRestarts)
	}
	w.after(time.Minute, w.completeTLS)
}

// mayRestart reports whether the operator has allowed the restarts of a cluster of this size.
func (w *world) mayRestart() bool { return w.current().voters() > 2 || w.cfg.Reboot.SmallClusters }
