package soakjudge

import (
	"slices"
	"time"
)

const (
	// noticeable is the longest time without a write that is no outage. The client needs some of it to find a working member.
	noticeable = 30 * time.Second
	// mustPage is the length above which an outage must page.
	mustPage = 3 * time.Minute
)

// Outages returns the periods in which the client could not write.
func (r Record) Outages() []Span { return r.pausesOf(r.Writes, noticeable) }

func (r Record) pausesOf(successes []time.Time, longerThan time.Duration) (all []Span) {
	times := append(slices.Clone(successes), r.Now)
	for i := range successes {
		if s := (Span{times[i], times[i+1]}); s.length() > longerThan {
			all = append(all, s)
		}
	}
	return all
}

// judgeClient checks that routine events are harmless, and that only a recovery loses writes.
func (r Record) judgeClient(v *violations) {
	for _, o := range r.Outages() {
		middle := o.From.Add(o.length() / 2)
		if !slices.ContainsFunc(r.Scenes, func(s Scene) bool { return s.Incident.has(middle) }) {
			v.add("routine outage: no write from %s, in the scene %s", o, r.SceneAt(middle))
		}
	}
	for _, s := range r.Scenes {
		if s.Lost > 0 && !slices.ContainsFunc(r.Recoveries, func(c Recovery) bool { return s.has(c.From) }) {
			v.add("silent loss: the scene %s has lost %d acknowledged writes without a recovery", s.Name, s.Lost)
		}
	}
}
