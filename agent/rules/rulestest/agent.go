package rulestest

import (
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules"
)

// Agent makes the decisions of the agent on i-1, one after the other.
type Agent struct {
	Config   model.Config
	View     model.View
	State    model.State
	Decision model.Decision
	Revision int64
}

// NewAgent returns an agent in a cluster whose voters have all kept their databases since they last agreed.
func NewAgent(v model.View) *Agent {
	if !v.Data.Value.Empty {
		v.Data.Value.Database, v.Record.Data.Agreed = "first", "first"
	}
	for _, m := range v.Members.Value.Members {
		if id := v.Members.Value.Instance(m); id != v.Self.Instance {
			o := v.Peers[id].Value
			o.Instance, o.Member, o.Origin = id, m.ID, model.Origin{Known: true, Witness: true}
			v.Peers[id] = model.Observed(o, v.Now)
		}
	}
	return &Agent{Config: model.DefaultConfig(), View: v, Revision: 10}
}

// Decide makes a decision. It first lets the agent save its record.
func (a *Agent) Decide() model.Decision {
	a.State, a.Decision = rules.Next(a.Config, a.State, a.View)
	if w, saves := a.Decision.Action.(model.WriteRecord); saves {
		a.View.Record = w.Record
		return a.Decide()
	}
	return a.Decision
}

// Compare delivers a comparison at the current revision, with one letter for each voter. Equal letters are
// equal hashes. "-" is a voter that does not respond, and "c" one with another compact revision. For further voters, the letters repeat.
func (a *Agent) Compare(hashes string) model.Decision { return a.CompareSince(a.View.Now, hashes) }

// CompareSince is like Compare, for a comparison that began earlier.
func (a *Agent) CompareSince(began time.Time, hashes string) model.Decision {
	c := model.Comparison{Cluster: 9, Began: began, Ended: a.View.Comparison.Ended.Add(1), Index: 100, Revision: a.Revision}
	c.Ended = model.LastOf(c.Ended, a.View.Now)
	for i, id := range a.View.Members.Value.Voters() {
		letter := hashes[i%len(hashes)]
		h := model.MemberHash{Member: id, First: a.Revision, Last: a.Revision, Hashed: true, Hash: uint32(letter)}
		switch letter {
		case '-':
			h = model.MemberHash{Member: id, Err: "refused"}
		case 'c':
			h.Compacted = 5
		}
		c.Hashes = append(c.Hashes, h)
	}
	a.View.Comparison = c
	return a.Decide()
}

// Confirm delivers the same result twice, with a write in between.
func (a *Agent) Confirm(hashes string) model.Decision {
	a.Compare(hashes)
	a.Revision++
	return a.Compare(hashes)
}

// ChangeHealth changes the health of all members.
func (a *Agent) ChangeHealth(change func(*model.Health)) {
	for id, h := range a.View.Health {
		change(&h.Value)
		a.View.Health[id] = h
	}
}
