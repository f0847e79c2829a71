package sim

import (
	"maps"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// The invariants of turning TLS on and off.
const (
	// StagesFit requires that no restart takes a member to a stage that another voter, or its agent, cannot work with.
	StagesFit Invariant = "StagesFit"
	// RoundsEnd requires that each member of a healthy cluster has the operator's goal in the end, under the right peer URL.
	RoundsEnd Invariant = "RoundsEnd"
	// StaysClosed requires that a member that has served with TLS only gets no plain peer URL, and that its agent ends each
	// run with plain text within closesWithin, whatever the quorum needs. Only the operator's new goal ends that.
	StaysClosed Invariant = "StaysClosed"
)

const closesWithin = 30 * time.Second

// checkStaysClosed follows a start of etcd.
func (m *machine) checkStaysClosed() {
	if !m.isOpen() {
		return
	}
	gen, began := m.etcd.gen, m.w.now
	m.w.after(closesWithin, func() {
		switch {
		case m.etcd.gen != gen || !m.isOpen():
		case m.agent == nil || m.agentStarted > began || m.suspendedUntil > began:
			m.checkStaysClosed()
		default:
			m.w.check.fail(m.w.now, StaysClosed, "%s has served with TLS only, and has run at the TLS stage %d for %s", m.id, m.change.running.tls, closesWithin)
		}
	})
}

func (m *machine) checkPeerURLStaysClosed(scheme string) {
	if m.tls.closed && scheme != "https" {
		m.w.check.fail(m.w.now, StaysClosed, "%s has served with TLS only, and changes its peer URL to %s", m.id, scheme)
	}
}

func (m *machine) checkStagesFit() {
	c, stage := m.cluster(), m.change.next.tls
	if stage == m.change.running.tls {
		return
	}
	for _, e := range c.members {
		o := c.host(e.id)
		if o == nil || o == m || e.learner {
			continue
		}
		other := o.change.running.tls
		lacksCertificates := min(stage, other) == model.TLSNone && max(stage, other) >= model.TLSPeers
		closesTooEarly := stage == model.TLSOnly && (other < model.TLSPeers || o.tls.goal == 0)
		if lacksCertificates || closesTooEarly || !o.listensAsListed(e) {
			m.w.check.fail(m.w.now, StagesFit, "%s restarts at the TLS stage %d, while %s has the stage %d and the URL %s", m.id, stage, o.id, other, e.url)
		}
	}
}

func (w *world) judgeTLS() {
	c := w.current()
	hasEnded := c == nil || w.lossReason() != "" || w.group.desired == 0
	if w.tls.goal == 0 || hasEnded || !w.mayRestart() {
		return
	}
	for _, m := range c.holders() {
		if m.terminatingSince != 0 { // a last voter that waits for its replacement restarts for no change
			continue
		}
		if e := c.find(m.disk.data.member); m.change.running.tls != w.tls.goal || !m.listensAsListed(e) {
			w.check.fail(w.now, RoundsEnd, "%s has the TLS stage %d and the URL %s, want the stage %d", m.id, m.change.running.tls, e.url, w.tls.goal)
		}
	}
}

func tlsVariants() []Variant {
	return []Variant{
		{Name: "round ignores the other members", Invariant: StagesFit, TLS: true, View: copyOwnStage},
		{Name: "peer URL is never updated", Invariant: RoundsEnd, TLS: true, View: func(_ model.Config, v *model.View) { v.Change.Value.TLS.PeerScheme = "" }},
		{Name: "open member runs on while its vote is needed", Invariant: StaysClosed, TLS: true, View: hideOpenIfNeeded},
		{Name: "peer URL follows an open member", Invariant: StaysClosed, TLS: true, View: forgetClosed},
	}
}

func hideOpenIfNeeded(_ model.Config, v *model.View) {
	for id, h := range v.Health {
		if id != v.Record.Member && !h.Value.Serves || h.Err != "" {
			v.Change.Value.TLS.Open = false
		}
	}
}

// forgetClosed takes the old unit for the operator's goal.
func forgetClosed(_ model.Config, v *model.View) {
	if t := &v.Change.Value.TLS; t.Open {
		*t = model.TLSState{Goal: t.Next, Runs: t.Runs, Next: t.Next, PeerScheme: t.PeerScheme}
	}
}

// copyOwnStage lets each other member seem to be as far as this node's.
func copyOwnStage(_ model.Config, v *model.View) {
	v.Peers = maps.Clone(v.Peers)
	for id, f := range v.Peers {
		if f.Value.Change != nil {
			c := *f.Value.Change
			c.TLS.Runs, c.TLS.Next = v.Change.Value.TLS.Runs, v.Change.Value.TLS.Runs
			f.Value.Change = &c
			v.Peers[id] = f
		}
	}
}
