package agent

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// Event is an entry of the status page's timeline.
type Event struct {
	Time time.Time `json:"time"`
	Text string    `json:"text"`
	// State is the new state of the cluster, or empty if the state has not changed.
	State model.ClusterState `json:"state,omitempty"`
}

// keptEvents is the maximum number of events in the timeline. The replacement of one node causes
// about ten events.
const keptEvents = 200

// history has the events that this agent has observed in the cluster since it started.
type history struct {
	mu     sync.Mutex
	events []Event
	// lastView is what the agent observed at the last decision. lastState is the newest state of the
	// cluster in the timeline.
	lastView  view
	lastState model.ClusterState
}

// stateShownAfter is how long a state of the cluster must last before the timeline shows it. When a
// member has just joined or left, the agent can observe a wrong state for a moment.
const stateShownAfter = 2 * time.Second

// view is the part of the observations that the timeline describes.
type view struct {
	members model.MemberList
	leader  model.MemberID
	holders []model.Holder
	pause   model.Pause // zero unless it is active
}

// Timeline returns the events that this agent has observed in the cluster since it started, the
// oldest first.
func (a *Agent) Timeline() []Event {
	a.history.mu.Lock()
	defer a.history.mu.Unlock()
	return slices.Clone(a.history.events)
}

// addChanges adds an event for each change since the last decision.
func (t *history) addChanges(p *Pass) {
	now := view{members: p.View.Members.Value, leader: leaderOf(p.View), holders: p.View.Lock.Value.Holders, pause: p.View.Lock.Value.Pause.At(p.View.Now)}
	if now.leader == 0 {
		now.leader = t.lastView.leader // the leader is unknown at this moment, so keep the last known leader
	}
	var found []Event
	add := func(format string, args ...any) {
		found = append(found, Event{Time: p.At, Text: fmt.Sprintf(format, args...)})
	}
	// Do not compare the first member list, or the lists of two clusters. All members would seem to be
	// new.
	switch old := t.lastView.members.Cluster; {
	case old == 0 || !p.View.Members.Ever():
	case old != now.members.Cluster:
		add("cluster %s replaces cluster %s", now.members.Cluster, old)
	default:
		now.compareMembers(t.lastView, add)
	}
	now.compareHolders(t.lastView, add)
	now.comparePause(t.lastView, add)
	if s := p.Decision.Summary; s.State != t.lastState && p.At.Sub(s.Since) >= stateShownAfter {
		found = append(found, Event{Time: s.Since, Text: s.Text(), State: s.State})
		t.lastState = s.State
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastView = now
	if len(found) == 0 {
		return
	}
	t.events = append(t.events, found...)
	t.events = slices.Clone(t.events[max(0, len(t.events)-keptEvents):])
}

// leaderOf returns the leader that the healthy member with the highest raft term reports, or 0 if
// the leader is unknown.
func leaderOf(v model.View) (leader model.MemberID) {
	var term uint64
	for _, h := range v.Health {
		if h.Known() && h.Value.Serves && h.Value.Term >= term {
			leader, term = h.Value.Leader, h.Value.Term
		}
	}
	return leader
}

// name returns the id of a member's instance. If the instance is unknown, it returns the id of the
// member.
func (v view) name(id model.MemberID) string {
	if m, ok := v.members.Find(id); ok && v.members.Instance(m) != "" {
		return string(v.members.Instance(m))
	}
	return "member " + id.String()
}

func (v view) compareMembers(before view, add func(string, ...any)) {
	for _, m := range v.members.Members {
		was, known := before.members.Find(m.ID)
		switch {
		case m.Learner && !known:
			add("%s joins as a learner", v.name(m.ID))
		case !m.Learner && (!known || was.Learner):
			add("%s is a voter", v.name(m.ID))
		}
	}
	for _, m := range before.members.Members {
		if _, ok := v.members.Find(m.ID); !ok {
			add("%s has left the cluster", before.name(m.ID))
		}
	}
	if v.leader != before.leader {
		add("%s is the leader", v.name(v.leader))
	}
}

func (v view) compareHolders(before view, add func(string, ...any)) {
	holds := func(all []model.Holder, h model.Holder) bool {
		return slices.ContainsFunc(all, func(o model.Holder) bool { return o.Instance == h.Instance && o.Reason == h.Reason })
	}
	for _, h := range v.holders {
		if !holds(before.holders, h) {
			add("%s holds the lock (%s)", h.Instance, h.Reason)
		}
	}
	for _, h := range before.holders {
		if !holds(v.holders, h) {
			add("%s has released the lock", h.Instance)
		}
	}
}

func (v view) comparePause(before view, add func(string, ...any)) {
	switch v.pause.Revision {
	case before.pause.Revision:
	case 0:
		add("the pause of reboots has ended")
	default:
		add("reboots are paused %s", v.pause)
	}
}
