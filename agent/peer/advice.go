package peer

import (
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// Advice is what [Cluster] and [Fault] say about their advice, besides its words and its command.
type Advice struct {
	// Kind is "nothing", "wait", "run" or "decide". Earlier releases leave it out.
	Kind string `json:"kind"`
	// Node is the node that the advice is about. It is missing if any node can run the command.
	Node string `json:"node,omitempty"`
	// Until is when a wait ends.
	Until time.Time `json:"until,omitzero"`
}

// Fault is a problem of the agent's own node that only an operator can end.
type Fault struct {
	// Blocks is "updates", "member" or "data".
	Blocks  string `json:"blocks"`
	Reason  string `json:"reason"`
	Cause   string `json:"cause"`
	Do      string `json:"do"`
	Command string `json:"command,omitempty"`
	Advice  Advice `json:"advice"`
}

var urgencyWords = [...]string{model.BlocksUpdates: "updates", model.BlocksMember: "member", model.BlocksData: "data"}

// SetStep sets the fields with the advice.
func (c *Cluster) SetStep(s model.NextStep) {
	c.Do, c.Command, c.Advice = limitTo(s.Do, maxSummary), limitTo(s.Command, maxSummary), fromStep(s)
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
	return &Fault{Blocks: urgencyWords[f.Urgency], Reason: string(f.Reason), Cause: limitTo(f.Cause, maxSummary),
		Do: limitTo(f.Step.Do, maxSummary), Command: limitTo(f.Step.Command, maxSummary), Advice: fromStep(f.Step)}
}

// Step returns the advice in this status, for an operator on another node.
func (s Status) Step() model.NextStep {
	return s.checkedStep(s.Cluster.Do, s.Cluster.Command, s.Cluster.Advice)
}

// checkedStep converts advice of this agent for another one. An operator will paste its command. So a command
// that is not a known one with plain arguments is not passed on. The operator must read it on this agent's node.
func (s Status) checkedStep(do, command string, a Advice) model.NextStep {
	self, node := model.InstanceID(s.Instance), model.InstanceID(a.Node)
	kind, _ := model.ParseCommand(command)
	switch {
	case do == "":
		return model.NextStep{}
	case a.Kind == "", command != "" && kind == model.NoCommand, node != "" && !node.ValidName():
		return model.Decide("Run on this node", model.CmdStatus.With()).On(self)
	}
	return model.NextStep{Kind: model.ParseStepKind(a.Kind), Do: do, Command: command, Node: node, Until: a.Until}
}

func (s Status) opinion() model.Opinion {
	if s.Cluster.Do == "" {
		return model.Opinion{State: model.ClusterState(s.Cluster.State)}
	}
	return model.Opinion{State: model.ClusterState(s.Cluster.State), Text: s.Cluster.Text, Step: s.Step()}
}

// fault returns the problem of this agent's node.
func (s Status) fault() model.Fault {
	f := s.Fault
	if f == nil {
		return model.Fault{}
	}
	out := model.Fault{Urgency: model.BlocksUpdates, Reason: model.Reason(f.Reason), Cause: f.Cause, Step: s.checkedStep(f.Do, f.Command, f.Advice)}
	for u := model.BlocksUpdates; u <= model.BlocksData; u++ {
		if urgencyWords[u] == f.Blocks {
			out.Urgency = u
		}
	}
	return out
}
