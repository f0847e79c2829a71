package model

import (
	"slices"
	"time"
)

// MaxWindow is the longest time for which a window can be open.
const MaxWindow = 7 * 24 * time.Hour

// Window is a time on certain days of the week. A disruption, such as a reboot, can begin only
// while a window is open.
//
// The window opens when the local clock first shows Start or later on one of the days. If the clock
// skips Start because summer time begins, the window opens when the clock jumps. If the clock shows
// Start twice because summer time ends, the window opens only the first time. Changes of the local
// clock do not affect how long the window stays open.
type Window struct {
	// Days are the days on which the window opens. Without days, it never opens.
	Days []time.Weekday
	// Start is the local time of day at which the window opens, as whole seconds since midnight.
	Start time.Duration
	// Length is how long the window stays open, at most [MaxWindow]. The window can close on a later
	// day.
	Length time.Duration
	// Zone is the time zone of Start. Nil means UTC.
	Zone *time.Location
}

// Windows is a list of windows. A disruption can begin while at least one of them is open. If the
// list is empty, a disruption can begin at any time.
type Windows []Window

// searchLimit is how far in the future [Windows.At] searches for the next change.
const searchLimit = 2 * MaxWindow

// At reports whether a window is open at the time t, and when this changes. The returned time is
// zero if this never changes. If the windows stay open for longer than 14 days (searchLimit), the
// returned time is t plus 14 days.
func (w Windows) At(t time.Time) (open bool, next time.Time) {
	if len(w) == 0 {
		return true, time.Time{}
	}
	spans := w.spansAfter(t)
	for _, s := range spans {
		switch {
		case open && !s.from.After(next): // this span begins before the last one ends
			next = LastOf(next, s.to)
		case open:
			return open, next
		case s.from.After(t):
			return false, s.from
		case s.to.After(t):
			open, next = true, s.to
		}
	}
	if limit := t.Add(searchLimit); next.After(limit) {
		next = limit
	}
	return open, next
}

// span is one period in which a window is open.
type span struct{ from, to time.Time }

// spansAfter returns the spans that end after the time t, and begin within about 14 days
// (searchLimit). The earliest one comes first.
func (w Windows) spansAfter(t time.Time) []span {
	const day = 24 * time.Hour
	// Check one more day in each direction because of the zone's offset, and another one because the
	// clock of a zone can skip a day.
	const first, last = -int(MaxWindow/day) - 2, int(searchLimit/day) + 2
	var out []span
	for _, one := range w {
		if one.Length <= 0 {
			continue
		}
		zone := one.Zone
		if zone == nil {
			zone = time.UTC
		}
		y, m, d := t.In(zone).Date()
		for i := first; i <= last; i++ {
			// localTime is the date and time that the zone's clock shows, stored as UTC. In UTC, no time is
			// skipped.
			localTime := time.Date(y, m, d+i, 0, 0, 0, 0, time.UTC)
			if !slices.Contains(one.Days, localTime.Weekday()) {
				continue
			}
			from := firstShown(zone, localTime.Add(one.Start))
			if to := from.Add(one.Length); to.After(t) {
				out = append(out, span{from, to})
			}
		}
	}
	slices.SortStableFunc(out, func(a, b span) int { return a.from.Compare(b.from) })
	return out
}

// firstShown returns when the clock of a zone first shows the date and time in localTime, or a
// later time. It does not use time.Date, whose result is not defined for a time that the clock
// skips or shows twice.
func firstShown(zone *time.Location, localTime time.Time) time.Time {
	// Start a day earlier. In every time zone, the clock then still shows a time before localTime.
	at := localTime.Add(-24 * time.Hour).In(zone)
	for {
		_, offset := at.Zone()
		shown := localTime.Add(-time.Duration(offset) * time.Second)
		_, end := at.ZoneBounds()
		switch {
		case !shown.After(at):
			return at // at this time, the clock jumps over localTime
		case end.IsZero() || shown.Before(end):
			return shown.In(zone)
		}
		at = end.In(zone)
	}
}
