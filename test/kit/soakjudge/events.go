package soakjudge

import (
	"slices"
	"strings"
	"time"
)

const (
	outage = "outage"
	// Spread is how long an event may need to reach the journal of each agent, and the backup store.
	Spread = 30 * time.Second
)

func (i Injected) matches(e Event) bool {
	rounded := Span{i.From.Truncate(time.Second), i.To}
	return e.Kind == i.Kind && (i.Node == "" || e.Node == i.Node) && rounded.has(e.Time)
}

// judgeEvents checks that the list has each injected event once, and no other one.
func (r Record) judgeEvents(v *violations, events []Event) {
	rest := slices.DeleteFunc(slices.Clone(events), isPeriod)
	for _, want := range r.Injected {
		i := slices.IndexFunc(rest, want.matches)
		if i < 0 {
			if !want.Optional {
				v.add("missing event: %s in the scene %s", strings.TrimSpace(want.Kind+" "+want.Node), r.SceneAt(want.From))
			}
			continue
		}
		e := rest[i]
		rest = slices.Delete(rest, i, i+1)
		if want.Cause != "" && e.Cause != want.Cause || !strings.Contains(e.Detail, want.Detail) {
			v.add("wrong cause: %s has %q with the detail %q, want %q with %q", e, e.Cause, e.Detail, want.Cause, want.Detail)
		}
		if e.Outcome != "done" {
			v.add("wrong outcome: %s is %s, want done", e, e.Outcome)
		}
	}
	for _, e := range rest {
		v.add("false event: %s in the scene %s", e, r.SceneAt(e.Time))
	}
}

// judgeOutageEvents compares the reported outages and their lengths with the client's record.
func (r Record) judgeOutageEvents(v *violations, events []Event) {
	isSame := func(e Event, o Span) bool {
		return e.Kind == outage && e.Time.Sub(o.From).Abs() <= noticeable && e.Ended.Sub(o.To).Abs() <= noticeable
	}
	for _, o := range r.Outages() {
		if !slices.ContainsFunc(events, func(e Event) bool { return isSame(e, o) }) {
			v.add("missing event: the outage from %s", o)
		}
	}
	pauses := r.pausesOf(r.Writes, 2*time.Second) // the agents may also report a short outage
	for _, e := range events {
		if e.Kind != outage {
			continue
		}
		if i := slices.IndexFunc(pauses, func(o Span) bool { return isSame(e, o) }); i >= 0 {
			pauses = slices.Delete(pauses, i, i+1)
		} else {
			v.add("false event: %s until %s, which the client has not seen, or which is listed twice", e, clock(e.Ended))
		}
	}
}

// judgeJournals checks that each agent has logged the events of its time, and no event twice.
func (r Record) judgeJournals(v *violations, events []Event) {
	for _, n := range r.Nodes {
		logged := map[string]int{}
		for _, l := range n.Journal {
			logged[l.EventID]++
		}
		for _, e := range events {
			isDue := !e.Ended.IsZero() && n.InService.contains(Span{e.Time, e.Ended}.extended(Spread))
			if count := logged[e.ID]; count > 1 || count == 0 && isDue {
				v.add("wrong journal: %s has %d lines for %s, want 1", n.Name, count, e)
			}
		}
	}
}
