package soakjudge

import (
	"fmt"
	"slices"
	"strings"
)

// Timeline returns the scenes and outages with all pages, tickets and warnings, in the order of their times.
func (r Record) Timeline() []string {
	type entry struct {
		Span
		text string
	}
	var all []entry
	for _, s := range r.Scenes {
		all = append(all, entry{s.Span, fmt.Sprintf("SCENE %s, %d writes lost", s.Name, s.Lost)})
	}
	for _, o := range r.Outages() {
		all = append(all, entry{o, "OUTAGE"})
	}
	for _, s := range r.Servers {
		add := func(kind string, series []Series) {
			for _, one := range series {
				all = append(all, entry{one.Span, fmt.Sprintf("%s at %s: %s %s", kind, s.Interval, one.Name, one.Node)})
			}
		}
		add("PAGE", s.Pages)
		add("ticket", s.Tickets)
		add("warning", s.Warnings)
	}
	for _, n := range r.Nodes {
		for _, l := range n.Journal {
			if l.IsWarning {
				all = append(all, entry{Span{l.Time, l.Time}, "journal of " + n.Name + ": " + l.Message})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b entry) int { return a.From.Compare(b.From) })
	lines := make([]string, len(all))
	for i, e := range all {
		lines[i] = fmt.Sprintf("%s %4.0fs %s", clock(e.From), e.length().Seconds(), strings.TrimSpace(e.text))
	}
	return lines
}
