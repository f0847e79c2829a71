package soakjudge

import (
	"slices"
	"time"
)

// LossPage is the alert for a recovery that no operator has accepted yet.
const LossPage = "EtcdRecovered"

// Step is the resolution of each Series.
const Step = 3 * time.Second

// Lag returns how long a Prometheus needs to show a change: one discovery, one scrape and one evaluation.
func Lag(interval time.Duration) time.Duration { return time.Minute + 2*interval }

// paging returns the periods in which LossPage fired, or those in which any other page did.
func (s Server) paging(forLoss bool) (merged []Span) {
	for _, p := range slices.SortedFunc(slices.Values(s.Pages), func(a, b Series) int { return a.From.Compare(b.From) }) {
		last := len(merged) - 1
		switch {
		case (p.Name == LossPage) != forLoss:
		case last < 0 || !merged[last].extended(Step).has(p.From):
			merged = append(merged, p.Span)
		case p.To.After(merged[last].To):
			merged[last].To = p.To
		}
	}
	return merged
}

// requirePage checks that a new page begins within a span, and lasts until its reason has ended.
func (s Server) requirePage(v *violations, pages []Span, begins Span, until time.Time, reason string) {
	switch i := slices.IndexFunc(pages, func(p Span) bool { return begins.has(p.From) }); {
	case i < 0:
		v.add("missing page: at %s, none began until %s for %s", s.Interval, clock(begins.To), reason)
	case pages[i].To.Add(Step).Before(until):
		v.add("page ended early: at %s, it resolved at %s during %s", s.Interval, clock(pages[i].To), reason)
	}
}

func (r Record) judgeOutagePages(v *violations, s Server) {
	for _, o := range r.pausesOf(r.Writes, mustPage) {
		// The rules run only once in each interval. The client can need a moment to find the new members.
		s.requirePage(v, s.paging(false), Span{o.From, o.From.Add(mustPage + s.Interval)}, o.To.Add(-reconnect), "the outage from "+o.String())
	}
}

// reconnect is how much later than the agents the client may notice the end of an outage.
const reconnect = 10 * time.Second

// judgeLossPages requires a page for each recovery, because only the client knows whether it has lost writes.
func (r Record) judgeLossPages(v *violations, s Server) {
	for _, c := range r.Recoveries {
		s.requirePage(v, s.paging(true), c.Span, c.To, "the recovery in the scene "+r.SceneAt(c.From))
	}
}

func (r Record) judgeFalsePages(v *violations, s Server) {
	for _, p := range s.Pages {
		explains := func(reason Span) bool { return reason.extended(Lag(s.Interval)).contains(p.Span) }
		isRight := slices.ContainsFunc(r.Scenes, func(c Scene) bool { return explains(c.Incident) })
		if p.Name == LossPage {
			isRight = slices.ContainsFunc(r.Recoveries, func(c Recovery) bool { return explains(c.Span) })
		}
		if !isRight {
			v.add("false page: at %s, %s fired from %s, beginning in the scene %s", s.Interval, p.Name, p.Span, r.SceneAt(p.From))
		}
	}
}

func (r Record) judgeCrashes(v *violations, s Server) {
	for _, c := range s.Crashes {
		// The metric stays for an hour, also after a gap in the scrapes.
		if !slices.ContainsFunc(r.Scenes, func(s Scene) bool { return s.From.Before(c.From) && slices.Contains(s.Harmed, c.Node) }) {
			v.add("false crash: %s counts an exit with the cause %s in the scene %s", c.Node, c.Name, r.SceneAt(c.From))
		}
	}
}
