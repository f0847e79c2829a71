package status

import (
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/rules/diagnosis/advice"
	"github.com/quorumd/quorumd/agent/rules/know"
)

// Summarize returns the state of the cluster, its cause, and what an operator should do. It also returns the
// situation that says so, and the tasks that observe what the advice needs. The warnings are those that the
// operator has not accepted.
func Summarize(p *know.Pass, verdicts map[model.Concern]model.Verdict, warnings []model.Warning) (model.Summary, Situation, []model.Task) {
	a := newAdviser(p, verdicts)
	own := a.ownView() // also lets the time of its waits run while another row comes first
	a.fault = a.OwnFault(model.Summary{State: own.state, Voters: own.voters, Healthy: own.serving, Reason: own.reason})
	a.faults = a.faultsByUrgency()
	m, row := a.withWarnings(*a.firstFrom(0), warnings)
	s := model.Summary{
		State: m.state, Since: trackState(p, m.state), MayFail: m.mayFail,
		Voters: m.voters, Healthy: max(0, m.serving-m.crashing), Desired: a.capacity.Desired,
		Local: m.local, Fault: a.fault, MayBeCutOff: m.state == model.ClusterDown && mayBeCutOff(a),
	}.Because(m.reason, m.text, m.step)
	if m.step.Kind != model.StepNothing {
		s.Situation, s.Runbook = row.Name, row.RunbookOn(p.Config.Platform.Words)
	}
	if backup := a.Joining().Backup; backup != nil {
		s.Backup = *backup
	}
	tasks := append(a.findNewNodes(m.cause), a.watchKeptInstances()...)
	p.State.Cluster.Spans = a.NextSpans()
	return s, row, tasks
}

// adviser finds the situation of one decision. It has what several rows need.
type adviser struct {
	advice.Adviser

	table   []Situation
	matches []*match // for each row, the first match from there on, or nil until it is needed

	count     cause // the state that follows from the numbers of voters alone
	unhealthy []know.MemberReport
	unstable  []advice.UnstableVoter
	capacity  model.Capacity
	full      string            // see fullMember
	downgrade model.NextStep    // zero unless one is enabled
	link      *advice.LinkFault // see linkFails
	fault     model.Fault       // of this node
	faults    []nodeFault       // of all nodes

	// The conditions of these rows find what their causes and steps name.
	silent  model.InstanceID   // see silentAgentBlocks
	opinion nodeOpinion        // see otherNodeKnowsMore
	holder  model.Holder       // see lockBlocks
	kept    []model.InstanceID // see keptInstancesBlock
}

func newAdviser(p *know.Pass, verdicts map[model.Concern]model.Verdict) *adviser {
	a := &adviser{Adviser: advice.Adviser{Pass: p, Verdicts: verdicts}, table: situations, matches: make([]*match, len(situations))}
	c := &a.count
	for _, v := range advice.Voters(p) {
		c.voters++
		if _, serves := advice.LastServed(p, v); serves {
			c.serving++
		} else {
			a.unhealthy = append(a.unhealthy, v)
		}
	}
	trackMinority(p, *c)
	a.capacity, a.full, a.unstable = capacity(p), fullMember(p), advice.UnstableVoters(p)
	c.state, c.mayFail = model.StateOf(c.voters, c.serving, a.capacity.Desired)
	if awaitsFirstProbe(a) {
		*c = c.unknown()
	}
	a.downgrade, _ = p.Downgrade()
	return a
}

// cause is the content of the first line.
type cause struct {
	state model.ClusterState
	// A voter that serves between two crashes counts in serving and in crashing, and is not shown as healthy.
	voters, serving, crashing, mayFail int
	reason                             model.Reason
	text                               say.Text
	local                              bool // see [model.Summary.Local]
}

// is returns the cause of a problem, with the state that follows from the numbers of voters.
func (a *adviser) is(p *problem.Problem, values ...say.Text) cause {
	return a.because(model.Reason(p.Reason), p.Cause.With(values...))
}

// because is like is, for the reason and the text of a verdict or of another problem.
func (a *adviser) because(why model.Reason, text say.Text) cause { return a.count.because(why, text) }

// about returns a step about a voter, and on one about a node.
func (a *adviser) about(v know.MemberReport, s *problem.Step, values ...say.Text) model.NextStep {
	return a.Advise(s, append([]say.Text{say.Node(v.Name())}, values...)...).On(v.Instance)
}

func (a *adviser) on(node model.InstanceID, s *problem.Step, values ...say.Text) model.NextStep {
	return a.about(know.MemberReport{Voter: model.Voter{Instance: node}}, s, values...)
}

// here returns a step for this node.
func (a *adviser) here(s *problem.Step, values ...say.Text) model.NextStep {
	return a.on(a.View.Self.Instance, s, values...)
}

func (c cause) because(why model.Reason, text say.Text) cause {
	c.reason, c.text = why, text
	return c
}

// and appends further causes, which can be empty.
func (c cause) and(more ...say.Text) cause {
	return c.because(c.reason, say.Join(c.text, say.Join(more...)))
}

// after puts another cause in front of the text, which can be empty.
func (c cause) after(first cause) cause { return c.because(first.reason, say.Join(first.text, c.text)) }

func (c cause) down() cause {
	c.state, c.mayFail = model.ClusterDown, 0
	return c
}

func (c cause) unknown() cause {
	c.state, c.mayFail = model.ClusterUnknown, 0
	return c
}

// match is what a row says in this decision.
type match struct {
	row int
	cause
	step model.NextStep
}

// firstFrom returns the first match in a row or below it. The last row always matches.
func (a *adviser) firstFrom(first int) *match {
	for row := first; a.matches[first] == nil; row++ {
		switch s := &a.table[row]; {
		case a.matches[row] != nil:
			a.matches[first] = a.matches[row]
		case !s.when(a):
		case s.step == nil:
			a.matches[first] = &match{row, s.cause(a), a.Advise(s.Step)}
		default:
			a.matches[first] = &match{row, s.cause(a), s.step(a)}
		}
	}
	return a.matches[first]
}

// below returns the first match below a row.
func (a *adviser) below(row int) match { return *a.firstFrom(row + 1) }

func rowOf(p *problem.Problem) int {
	return slices.IndexFunc(situations, func(s Situation) bool { return s.Problem == p })
}

// condition reports whether a situation exists.
type condition func(*adviser) bool

// both asks the second condition only if the first one is true.
func both(first, second condition) condition {
	return func(a *adviser) bool { return first(a) && second(a) }
}

func always(*adviser) bool     { return true }
func noCause(a *adviser) cause { return a.count }

// trackState returns when the cluster entered a state. Each new voter makes the state unknown until its first
// probe, so such a moment does not end the state before it.
func trackState(p *know.Pass, state model.ClusterState) time.Time {
	t := &p.State.Cluster
	t.UnknownSince = know.TrackSince(t.UnknownSince, p.Now, state == model.ClusterUnknown)
	if state == model.ClusterUnknown {
		if p.Now.Sub(t.UnknownSince) > p.Config.StaleAfter {
			t.State = state
		}
		return t.UnknownSince
	}
	if t.State != state {
		t.State, t.Since = state, p.Now
	}
	return t.Since
}
