package soakjudge

import (
	"slices"
	"time"
)

const (
	absence       = "absence"
	risk          = "risk"
	backupFailure = "backup-failure"
)

// voters is the size of the cluster.
const voters = 3

// isPeriod reports whether an event is compared with the client's record, and not with what the test has done.
func isPeriod(e Event) bool {
	return slices.Contains([]string{outage, absence, risk, backupFailure}, e.Kind)
}

func (r Record) spanOf(e Event) Span {
	if e.Ended.IsZero() {
		return Span{e.Time, r.Now}
	}
	return Span{e.Time, e.Ended}
}

// judgeAbsences compares the events with the client's reads through each member.
func (r Record) judgeAbsences(v *violations, events []Event) {
	for _, n := range r.Nodes {
		if len(n.Reads) == 0 && n.InService.length() > noticeable {
			v.add("missing record: the client has never read through %s", n.Name)
		}
		isAway := func(e Event) bool { return e.Kind == outage || e.Kind == absence && e.Node == n.Name }
		isGone := func(e Event) bool { return e.Node == n.Name && (e.Kind == "leave" || e.Kind == "removal") }
		for _, gap := range r.pausesOf(n.Reads, noticeable) {
			// Without its member, a node cannot be absent. A recovery replaces all members.
			for _, e := range events {
				if s := r.spanOf(e); gap.To.Equal(r.Now) && (isGone(e) || e.Kind == "recovery") && s.extended(noticeable).To.After(gap.From) {
					gap.To = s.To
				}
			}
			if rest := r.uncovered(gap, events, isAway); rest.length() > noticeable {
				v.add("missing event: the absence of %s from %s", n.Name, rest)
			}
			if rest := r.uncovered(gap, events, func(e Event) bool { return e.Kind == outage || e.Kind == risk }); rest.length() > noticeable {
				v.add("missing event: the risk without %s from %s", n.Name, rest)
			}
		}
		for _, e := range events {
			s := r.spanOf(e)
			if inner := (Span{s.From.Add(noticeable / 2), s.To.Add(-noticeable / 2)}); e.Kind == absence && e.Node == n.Name && slices.ContainsFunc(n.Reads, inner.has) {
				v.add("false event: %s, while the client has read through that member", e)
			}
		}
	}
	for _, e := range events {
		if e.Kind == backupFailure && !slices.ContainsFunc(r.Scenes, func(s Scene) bool { return s.has(r.spanOf(e).To) && !s.Incident.From.IsZero() }) {
			v.add("false event: %s in the scene %s", e, r.SceneAt(e.Time))
		}
		// Without an absence, only a missing voter is a risk.
		rest := r.uncovered(r.spanOf(e), events, func(e Event) bool { return e.Kind == outage || e.Kind == absence })
		if end := (Span{rest.To.Add(-noticeable), rest.To.Add(-noticeable / 2)}); e.Kind == risk && rest.length() > noticeable && r.readThrough(end) >= voters {
			v.add("false event: %s, while the client has read through all voters", e)
		}
	}
}

// readThrough returns the number of members that have served the client in a period.
func (r Record) readThrough(period Span) (members int) {
	for _, n := range r.Nodes {
		if slices.ContainsFunc(n.Reads, period.has) {
			members++
		}
	}
	return members
}

// uncovered returns the longest part of a period without one of the chosen events, which are sorted by their time.
func (r Record) uncovered(period Span, events []Event, chosen func(Event) bool) (longest Span) {
	from := period.From
	until := func(to time.Time) {
		if to.After(period.To) {
			to = period.To
		}
		if part := (Span{from, to}); part.length() > longest.length() {
			longest = part
		}
	}
	for _, e := range events {
		if s := r.spanOf(e); chosen(e) && s.To.After(from) {
			until(s.From)
			from = s.To
		}
	}
	until(period.To)
	return longest
}
