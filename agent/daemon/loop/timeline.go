package loop

import (
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/status/events"
)

// Event is an entry of the status page's timeline.
type Event struct {
	Time time.Time `json:"time"`
	Text string    `json:"text"`
	// The present state has no Kind, and a running event has not Ended.
	Kind    events.Kind    `json:"kind,omitempty"`
	Node    string         `json:"node,omitempty"`
	Ended   time.Time      `json:"ended,omitzero"`
	Outcome events.Outcome `json:"outcome,omitempty"`
	// State is set only for an outage, a risk, and for the present state of the cluster.
	State model.ClusterState `json:"state,omitempty"`
}

// Timeline returns the cluster's events that this agent knows, the oldest first. One more entry says since when the
// cluster is in its present state. A public timeline lacks what an operator has typed, and each error.
func (a *Agent) Timeline(public bool) []Event {
	state, _ := a.opts.Events.State()
	all := []Event{}
	for _, e := range state.Shown() {
		if public {
			e.Detail, e.Result = "", ""
		}
		entry := Event{Time: e.Time, Text: e.Text(), Kind: e.Kind, Node: e.Subject(), Ended: e.Ended, Outcome: e.Outcome}
		switch e.Kind {
		case events.Outage:
			entry.State = model.ClusterDown
		case events.Risk:
			entry.State = model.ClusterAtRisk
		}
		all = append(all, entry)
	}
	if p := a.Published(); p != nil {
		s := p.Decision.Summary
		line := s.Line()
		if public {
			line = line.Public()
		}
		all = append(all, Event{Time: s.Since, Text: line.String(), State: s.State})
	}
	slices.SortStableFunc(all, func(a, b Event) int { return a.Time.Compare(b.Time) })
	return all
}
