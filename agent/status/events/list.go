package events

import (
	"cmp"
	"slices"
	"time"
)

// KeptOfKind is how many events of each kind a list has. So no number of joins can push out a recovery.
// A higher number needs a new [Version], because earlier releases would keep deleting the surplus.
const KeptOfKind = 50

// These limits are in bytes. An operator's reason has at most 500.
const (
	maxWord   = 64
	maxNode   = 253
	maxDetail = 520
	maxResult = 1000
)

// List has events by their time, the oldest first. No function changes a list that it has got.
type List []Event

// With returns the list with other events. Two accounts of one event become one, with the better beginning and the
// better end. Each node chooses the same ones, so the nodes stop writing once they have read each other.
func (l List) With(others ...Event) List {
	all := slices.Clone(l)
	for _, e := range others {
		e = e.normal()
		for i := all.index(e); i >= 0; i = all.index(e) {
			e = merge(all[i], e)
			all = slices.Delete(all, i, i+1)
		}
		all = append(all, e)
	}
	slices.SortFunc(all, func(a, b Event) int { return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.ID, b.ID)) })
	return all.newestOfEachKind()
}

// Find returns the list's account of an event.
func (l List) Find(e Event) (Event, bool) {
	if i := l.index(e); i >= 0 {
		return l[i], true
	}
	return Event{}, false
}

func (l List) index(e Event) int {
	for i := range l {
		if l[i].ID == e.ID || l[i].Kind == e.Kind && overlap(&l[i], &e) {
			return i
		}
	}
	return -1
}

// overlap recognizes the events that have no common id, because each node sees them begin at another moment.
func overlap(a, b *Event) bool {
	isPeriod := a.Kind == Loss || a.Kind.IsWatched() && (a.Kind != Absence || a.Member == b.Member)
	return isPeriod && a.Time.Before(b.Ended) && b.Time.Before(a.Ended)
}

func (l List) newestOfEachKind() List {
	known, left := Kinds(), map[int]int{} // the kinds of later releases share one limit
	for _, e := range l {
		left[slices.Index(known, e.Kind)]++
	}
	return slices.DeleteFunc(l, func(e Event) bool {
		kind := slices.Index(known, e.Kind)
		left[kind]--
		return left[kind] >= KeptOfKind
	})
}

// normal returns the event as it is after it was stored and read, so that events can be compared with ==.
func (e Event) normal() Event {
	e.Time, e.Ended = Moment(e.Time), Moment(e.Ended)
	e.Kind, e.Cause, e.Boot = plain(e.Kind, maxWord), plain(cmp.Or(e.Cause, UnknownCause), maxWord), plain(e.Boot, maxWord)
	e.Node, e.Detail, e.Result = plain(e.Node, maxNode), plain(e.Detail, maxDetail), plain(e.Result, maxResult)
	e.Outcome = cmp.Or(e.Outcome, Running)
	return e
}

// Moment returns a time as an event has it.
func Moment(t time.Time) time.Time { return t.UTC().Truncate(time.Millisecond) }

func merge(a, b Event) Event {
	switch {
	case a.Settled && !b.Settled:
		return a
	case b.Settled && !a.Settled:
		return b
	}
	e := slices.MinFunc([]Event{a, b}, compareBeginnings)
	e.End = slices.MinFunc([]End{a.End, b.End}, compareEnds)
	return e
}

// compareBeginnings prefers a known cause, and then the earlier time. The other fields only end a tie.
func compareBeginnings(a, b Event) int {
	switch {
	case a.Cause != UnknownCause && b.Cause == UnknownCause:
		return -1
	case a.Cause == UnknownCause && b.Cause != UnknownCause:
		return 1
	}
	return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(b.Detail, a.Detail), cmp.Compare(b.Node, a.Node), cmp.Compare(b.Member, a.Member),
		cmp.Compare(a.Cause, b.Cause), cmp.Compare(b.Boot, a.Boot), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.ID, b.ID))
}

// outcomes begins with the one that overrules all others: what one node has seen succeed, has succeeded.
var outcomes = []Outcome{Done, Failed, Canceled, UnknownOutcome, Running}

// compareEnds prefers the better outcome, then the longer result, and then the earlier time.
func compareEnds(a, b End) int {
	return cmp.Or(cmp.Compare(slices.Index(outcomes, a.Outcome), slices.Index(outcomes, b.Outcome)),
		cmp.Compare(len(b.Result), len(a.Result)), a.Ended.Compare(b.Ended), cmp.Compare(a.Result, b.Result))
}
