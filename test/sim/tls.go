package sim

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/quorumd/quorumd/agent/model"
)

// With Options.TLS, the cluster begins without TLS, and an operator turns it on and off (tls_operator.go). The stage
// of a member is a part of its [start], so the fallback applies to it. Client URLs keep their scheme.

// tlsWorld is the world's part.
type tlsWorld struct {
	// goal is the operator's etcd.tls, which new machines get.
	goal model.TLSStage
	// flaw is how etcd fails if it moves toward TLS, for example because it cannot read its key.
	flaw flaw
	// restarts counts the restarts that have changed a stage.
	restarts int
}

// tlsNode is a machine's part.
type tlsNode struct {
	// configured is in quorumd.yaml, and goal is what the agent has read.
	configured, goal model.TLSStage
	// isStrict reports whether the agent refuses plain text.
	isStrict bool
	// closed is set from when the member has served with TLS only, until the operator gives the machine another goal.
	closed bool
}

func startAt(stage model.TLSStage, f flaw) start {
	return start{name: fmt.Sprint("the TLS stage ", stage), tls: stage, flaw: f}
}

// launchWithoutTLS gives a new machine the operator's present configuration.
func (m *machine) launchWithoutTLS() {
	m.tls.configured, m.urls[0] = m.w.tls.goal, model.WithScheme("http", m.urls[0])
	m.setStage(model.TLSNone)
}

func (m *machine) setStage(stage model.TLSStage) {
	s := startAt(stage, works)
	m.tls.closed = m.tls.closed && stage == model.TLSOnly
	m.change.first, m.change.next, m.change.running, m.change.served = s, s, s, s
}

// readTLS does what a starting agent does with etcd.tls.
func (m *machine) readTLS() {
	t := &m.tls
	t.goal, m.urls[0] = t.configured, model.WithScheme(t.configured.PeerScheme(), m.urls[0])
	t.isStrict = t.goal == model.TLSOnly && (m.disk.record.Member == 0 || m.change.next.tls >= model.TLSPeers)
}

// startNewMember chooses the stage of a member that the machine's unit has not run yet.
func (m *machine) startNewMember(act model.StartEtcd) {
	i := slices.IndexFunc(act.Initial, func(i model.InitialMember) bool { return i.Name == string(m.id) })
	isNew := m.disk.data.empty() || m.disk.initial == nil && !m.disk.record.Adopted
	switch {
	case !m.w.opt.TLS || !isNew || i < 0:
	case m.tls.goal == 0:
		m.setStage(model.TLSNone)
	default:
		m.setStage(m.tls.goal.ForNewMember(act.Initial[i].PeerURL, act.Initial))
	}
}

// noteClosed follows a start that has served.
func (m *machine) noteClosed() {
	c, t := &m.change, &m.tls
	t.closed = t.closed || min(c.running.tls, c.next.tls, t.goal, t.configured) == model.TLSOnly
}

// isOpen reports whether a closed member runs with plain text. No unit of the simulator has a guard that prevents that.
func (m *machine) isOpen() bool {
	return m.tls.closed && m.etcd.running && m.change.running.tls != model.TLSOnly
}

// closeUnit does what the agent's start of a closed member does. It returns false if that start is refused.
func (m *machine) closeUnit() bool {
	if m.tls.closed && !m.disk.record.Adopted && m.change.next.tls != model.TLSOnly {
		m.change.next = startAt(model.TLSOnly, works)
	}
	return !m.tls.closed || m.change.next.tls == model.TLSOnly
}

// takeStage writes the stage of a restart into the unit.
func (m *machine) takeStage(stage model.TLSStage) {
	c := &m.change
	if stage > c.running.tls {
		c.next = startAt(stage, m.w.tls.flaw)
	} else if stage != 0 {
		c.next = startAt(stage, works)
	}
	if stage != 0 && c.next.tls != c.running.tls {
		m.w.tls.restarts++
	}
}

// speaksWithEtcd reports whether the machine's agent and another machine's client port have a protocol in common.
func (m *machine) speaksWithEtcd(o *machine) bool {
	stage := o.change.running.tls
	return !(m.tls.goal == 0 && stage == model.TLSOnly) && !(m.tls.isStrict && stage == model.TLSNone)
}

// speaksWithAgent is the same for two agents.
func (m *machine) speaksWithAgent(o *machine) bool {
	return !(m.tls.isStrict && o.tls.goal == 0) && !(o.tls.isStrict && m.tls.goal == 0)
}

// listensAsListed reports whether a member's peer URL has the scheme that its etcd on this machine speaks.
func (m *machine) listensAsListed(e *member) bool {
	return !m.w.opt.TLS || model.IsHTTPS(e.url) == (m.change.running.tls >= model.TLSPeers)
}

// tlsState is what new connections show to the machine's agent.
func (m *machine) tlsState() (t model.TLSState) {
	if m.tls.goal == 0 {
		return t
	}
	t = model.TLSState{Goal: m.tls.goal, Next: m.change.next.tls, Manual: m.disk.record.Adopted}
	if t.Closed, t.Open = m.tls.closed, m.isOpen(); t.Closed && t.Next != model.TLSOnly {
		t.PlainStart, t.Rewrites = model.WithScheme("http", m.urls[0]), !t.Manual
	}
	if !m.etcd.running {
		return t
	}
	c, stage := m.cluster(), m.change.running.tls
	if t.PeerScheme = stage.PeerScheme(); c.serves(m) {
		t.Runs = stage
	}
	for _, e := range c.members {
		o := c.host(e.id)
		if o == nil || o == m || e.learner {
			continue
		}
		hasCertificate := o.agent != nil && o.tls.goal != 0
		if hasCertificate && m.reaches(o) && o.talksToPeers() && o.listensAsListed(e) {
			t.Reaches = append(t.Reaches, e.url)
		}
	}
	return t
}

// changeReport returns what the agent publishes about its change. Only the rounds of TLS depend on that.
func (a *agent) changeReport() *model.Change {
	if !a.w.opt.TLS || !a.View.Change.Known() {
		return nil
	}
	return &model.Change{Pending: a.View.Change.Value.Pending, TLS: a.View.Change.Value.TLS}
}

// isSamePeer ignores the schemes of two peer URLs.
func (w *world) isSamePeer(a, b string) bool {
	return a == b || w.opt.TLS && model.WithScheme("http", a) == model.WithScheme("http", b)
}

func (c *cluster) updatePeerURL(m *machine, act model.UpdatePeerURL) error {
	e := c.find(act.Member)
	if e == nil || e.learner {
		return errRefused
	}
	m.checkPeerURLStaysClosed(act.Scheme)
	e.url, c.links[e.id] = model.WithScheme(act.Scheme, e.url), cmp.Or(c.links[e.id], m.id)
	c.changed()
	c.w.touchEtcd()
	return nil
}

func (c *cluster) requestRound(act model.RequestRound) error {
	if c.refusesWrites() {
		return errRefused
	}
	if c.round != act.Round && !c.hasRequest(model.RequestFailed) {
		c.requestRestarts()
	}
	c.round = act.Round
	return nil
}
