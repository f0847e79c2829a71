package agent

import (
	"time"

	"github.com/quorumd/quorumd/agent/internal/events"
	"github.com/quorumd/quorumd/agent/model"
)

// Event is an entry of the status page's timeline.
type Event struct {
	Time time.Time `json:"time"`
	Text string    `json:"text"`
	// State is set only for an outage.
	State model.ClusterState `json:"state,omitempty"`
}

// Timeline returns the cluster's events that this agent knows, the oldest first.
func (a *Agent) Timeline() []Event {
	state, _ := a.opts.Events.State()
	all := []Event{}
	for _, e := range state.Shown() {
		entry := Event{Time: e.Time, Text: e.Text()}
		if e.Kind == events.Outage {
			entry.State = model.ClusterDown
		}
		all = append(all, entry)
	}
	return all
}
