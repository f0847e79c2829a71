package peer

import (
	"cmp"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
)

// Advice is what [Cluster] and [Fault] say about their advice, besides its words and its command.
type Advice struct {
	// Kind is "nothing", "wait", "run" or "decide".
	Kind string `json:"kind"`
	// Node is the node that the advice is about. It is missing if any node can run the command.
	Node string `json:"node,omitempty"`
	// Until is when a wait ends.
	Until time.Time `json:"until,omitzero"`
}

// Fault is a problem of the agent's own node that only an operator can end.
type Fault struct {
	// Blocks is "updates", "member" or "data".
	Blocks    string     `json:"blocks"`
	Reason    string     `json:"reason"`
	Cause     string     `json:"cause"`
	Do        string     `json:"do"`
	Command   string     `json:"command,omitempty"`
	Advice    Advice     `json:"advice"`
	Diagnosis *Diagnosis `json:"diagnosis,omitempty"`
}

// Diagnosis has the two texts of a [Cluster] or a [Fault], or that of a [Readiness], as data, with which quorumd
// shortens them, and shows them on another node. Other programs should read the texts.
type Diagnosis struct {
	Text say.Tree `json:"text,omitzero"`
	Do   say.Tree `json:"do,omitzero"`
}

// text returns the data of the first text, and do that of the advice. The parameter is the published text.
func (d *Diagnosis) text(want string) say.Text { return checked(cmp.Or(d, &Diagnosis{}).Text, want) }
func (d *Diagnosis) do(want string) say.Text   { return checked(cmp.Or(d, &Diagnosis{}).Do, want) }

// checked returns the data of a published text. A text can come without any, and data that gives another text, as
// from a release with other marks, counts as none.
func checked(tree say.Tree, want string) say.Text {
	if t := tree.Text(); t.String() == want {
		return t
	}
	return say.FromSentence(want)
}

// publish returns both texts within their limit, and their data if there is something to do, and both are whole.
func publish(text say.Text, step model.NextStep) (_, do string, _ *Diagnosis) {
	whole := text.String()
	if step.Do == "" || len(whole) > maxSummary || len(step.Do) > maxSummary {
		return limitTo(whole, maxSummary), limitTo(step.Do, maxSummary), nil
	}
	return whole, step.Do, &Diagnosis{text.Tree(), step.Words.Tree()}
}

func (c Cluster) line() say.Text { return c.Diagnosis.text(c.Text) }

// OnlyWarns reports whether a warning gives both lines, because nothing else is wrong.
func (c Cluster) OnlyWarns() bool { return c.Situation == problem.OnlyWarning }

// FirstLine returns the field Text with at most room characters.
func (c Cluster) FirstLine(room int) string { return c.line().Fit(room) }

// SecondLine returns the short form of the field Do.
func (c Cluster) SecondLine() string { return c.Diagnosis.do(c.Do).FitAdvice(model.AdviceLength) }

// ClusterFrom returns the two lines of this status, as another node must show them.
func (s Status) ClusterFrom(node string) Cluster {
	c := s.Cluster
	c.Local = false
	c.set(problem.ReportedBy.With(c.line().From(node), say.Node(node)), s.Step().From(model.InstanceID(node)))
	return c
}

var urgencyWords = [...]string{model.BlocksUpdates: "updates", model.BlocksMember: "member", model.BlocksData: "data"}

// SetStep sets the fields with the advice.
func (c *Cluster) SetStep(s model.NextStep) { c.set(c.line(), s) }

func (c *Cluster) set(line say.Text, s model.NextStep) {
	c.Text, c.Do, c.Diagnosis = publish(line, s)
	c.Command, c.Advice = limitTo(s.Command, maxSummary), fromStep(s)
}

// SetSituation sets the name of the situation, and the link to the section of the runbook with this anchor.
func (c *Cluster) SetSituation(name, anchor string) {
	if c.Situation, c.Runbook = name, ""; anchor != "" {
		c.Runbook = model.RunbookURL + "#" + anchor
	}
}

func fromStep(s model.NextStep) Advice {
	return Advice{Kind: s.Kind.String(), Node: string(s.Node), Until: s.Until}
}

func fromFault(f model.Fault) *Fault {
	if f.Urgency == model.NoFault {
		return nil
	}
	out := &Fault{Blocks: urgencyWords[f.Urgency], Reason: string(f.Reason), Command: limitTo(f.Step.Command, maxSummary), Advice: fromStep(f.Step)}
	out.Cause, out.Do, out.Diagnosis = publish(f.Words.Or(f.Cause), f.Step)
	return out
}

// Step returns the advice in this status, for an operator on another node.
func (s Status) Step() model.NextStep {
	return s.checkedStep(s.Cluster.Do, s.Cluster.Diagnosis, s.Cluster.Command, s.Cluster.Advice)
}

// checkedStep converts advice of this agent for another one. An operator will paste its command. So a command
// that is not a known one with plain arguments is not passed on. The operator must read it on this agent's node.
func (s Status) checkedStep(do string, d *Diagnosis, command string, a Advice) model.NextStep {
	self, node := model.InstanceID(s.Instance), model.InstanceID(a.Node)
	kind, _ := model.ParseCommand(command)
	switch {
	case do == "":
		return model.NextStep{}
	case a.Kind == "", command != "" && kind == model.NoCommand, node != "" && !node.ValidName():
		return model.Config{}.Advise(problem.ReadThere).On(self)
	}
	return model.NextStep{Kind: model.ParseStepKind(a.Kind), Do: do, Words: d.do(do), Command: command, Node: node, Until: a.Until}
}

func (s Status) opinion() model.Opinion {
	if s.Cluster.Do == "" {
		return model.Opinion{State: model.ClusterState(s.Cluster.State)}
	}
	return model.Opinion{State: model.ClusterState(s.Cluster.State), Text: s.Cluster.Text, Words: s.Cluster.line(), Step: s.Step()}
}

// fault returns the problem of this agent's node.
func (s Status) fault() model.Fault {
	f := s.Fault
	if f == nil {
		return model.Fault{}
	}
	out := model.Fault{Urgency: model.BlocksUpdates, Reason: model.Reason(f.Reason), Cause: f.Cause, Words: f.Diagnosis.text(f.Cause),
		Step: s.checkedStep(f.Do, f.Diagnosis, f.Command, f.Advice)}
	for u := model.BlocksUpdates; u <= model.BlocksData; u++ {
		if urgencyWords[u] == f.Blocks {
			out.Urgency = u
		}
	}
	return out
}
