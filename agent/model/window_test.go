package model

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/quorumd/quorumd/test/kit/long"
)

func zoneOf(t *testing.T, name string) *time.Location {
	t.Helper()
	l, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

var (
	workdays = []time.Weekday{time.Monday, time.Tuesday, time.Wednesday, time.Thursday, time.Friday}
	everyDay = append([]time.Weekday{time.Sunday, time.Saturday}, workdays...)
)

// instant parses a time in RFC 3339, with its offset.
func instant(t *testing.T, s string) time.Time {
	t.Helper()
	v, err := time.Parse(time.RFC3339, s)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// ofDay returns a time of day as the duration since midnight.
func ofDay(h, m int) time.Duration {
	return time.Duration(h)*time.Hour + time.Duration(m)*time.Minute
}

func TestWindows(t *testing.T) {
	berlin, newYork := zoneOf(t, "Europe/Berlin"), zoneOf(t, "America/New_York")
	lordHowe, casablanca := zoneOf(t, "Australia/Lord_Howe"), zoneOf(t, "Africa/Casablanca")
	night := Windows{{Days: workdays, Start: ofDay(23, 0), Length: 4 * time.Hour, Zone: berlin}}
	skipped := Windows{{Days: everyDay, Start: ofDay(2, 30), Length: time.Hour, Zone: berlin}}
	tests := []struct {
		name   string
		w      Windows
		t      string
		open   bool
		change string // when the result changes next; empty: never
	}{
		{"without windows: always open", nil, "2026-11-25T12:00:00Z", true, ""},
		{"without days: never open", Windows{{Start: ofDay(1, 0), Length: time.Hour}}, "2026-11-25T12:00:00Z", false, ""},
		{"without a length: never open", Windows{{Days: everyDay}}, "2026-11-25T12:00:00Z", false, ""},
		{"before the window", night, "2026-11-25T22:59:59+01:00", false, "2026-11-25T23:00:00+01:00"},
		{"at the start of the window", night, "2026-11-25T23:00:00+01:00", true, "2026-11-26T03:00:00+01:00"},
		{"after midnight", night, "2026-11-26T02:59:59+01:00", true, "2026-11-26T03:00:00+01:00"},
		{"at the end of the window", night, "2026-11-26T03:00:00+01:00", false, "2026-11-26T23:00:00+01:00"},
		{"Friday's window ends on Saturday", night, "2026-11-28T01:00:00+01:00", true, "2026-11-28T03:00:00+01:00"},
		{"closed at the weekend", night, "2026-11-28T03:00:00+01:00", false, "2026-11-30T23:00:00+01:00"},
		{"without a time zone: UTC", Windows{{Days: []time.Weekday{time.Sunday}, Start: ofDay(0, 0), Length: time.Minute}}, "2026-11-29T00:00:59Z", true, "2026-11-29T00:01:00Z"},
		{"two adjacent windows", Windows{
			{Days: []time.Weekday{time.Monday}, Start: ofDay(22, 0), Length: 2 * time.Hour},
			{Days: []time.Weekday{time.Tuesday}, Start: ofDay(0, 0), Length: time.Hour},
		}, "2026-11-23T22:30:00Z", true, "2026-11-24T01:00:00Z"},
		{"a window within another one", Windows{
			{Days: []time.Weekday{time.Monday}, Start: ofDay(10, 0), Length: 8 * time.Hour},
			{Days: []time.Weekday{time.Monday}, Start: ofDay(12, 0), Length: time.Hour},
		}, "2026-11-23T12:30:00Z", true, "2026-11-23T18:00:00Z"},
		{"a window of a whole week", Windows{{Days: everyDay[:1], Start: ofDay(5, 0), Length: MaxWindow}}, "2026-11-23T12:00:00Z", true, "2026-12-07T12:00:00Z"},

		// Berlin skips 02:00 to 03:00 on 2026-03-29, and shows it twice on 2026-10-25.
		{"the clock skips the start", skipped, "2026-03-29T01:59:59+01:00", false, "2026-03-29T03:00:00+02:00"},
		{"the length counts from the jump", skipped, "2026-03-29T03:59:59+02:00", true, "2026-03-29T04:00:00+02:00"},
		{"the start occurs twice: opens the first time", skipped, "2026-10-25T02:30:00+02:00", true, "2026-10-25T02:30:00+01:00"},
		{"the start occurs twice: does not open again", skipped, "2026-10-25T02:30:00+01:00", false, "2026-10-26T02:30:00+01:00"},
		{"four hours when the clock goes forward", Windows{{Days: everyDay, Start: ofDay(23, 0), Length: 4 * time.Hour, Zone: berlin}}, "2026-03-29T03:59:00+02:00", true, "2026-03-29T04:00:00+02:00"},
		{"four hours when the clock goes back", Windows{{Days: everyDay, Start: ofDay(23, 0), Length: 4 * time.Hour, Zone: berlin}}, "2026-10-25T01:59:00+02:00", true, "2026-10-25T02:00:00+01:00"},
		// New York changes its clock at 02:00 on 2026-03-08 and on 2026-11-01.
		{"New York, the clock skips the start", Windows{{Days: everyDay, Start: ofDay(2, 15), Length: time.Hour, Zone: newYork}}, "2026-03-08T01:59:59-05:00", false, "2026-03-08T03:00:00-04:00"},
		{"New York, the start occurs twice", Windows{{Days: everyDay, Start: ofDay(1, 30), Length: 30 * time.Minute, Zone: newYork}}, "2026-11-01T01:30:00-05:00", false, "2026-11-02T01:30:00-05:00"},
		// On Lord Howe Island, the clock changes by half an hour: 02:00 becomes 02:30 on 2026-10-04, and
		// 02:00 becomes 01:30 on 2026-04-05.
		{"Lord Howe, the clock skips the start", Windows{{Days: everyDay, Start: ofDay(2, 15), Length: time.Hour, Zone: lordHowe}}, "2026-10-04T01:59:59+10:30", false, "2026-10-04T02:30:00+11:00"},
		{"Lord Howe, the start occurs twice", Windows{{Days: everyDay, Start: ofDay(1, 45), Length: 30 * time.Minute, Zone: lordHowe}}, "2026-04-05T01:45:00+11:00", true, "2026-04-05T01:45:00+10:30"},
		// Casablanca has winter time in Ramadan only: 03:00 becomes 02:00 on 2026-02-15, and 02:00
		// becomes 03:00 on 2026-03-22.
		{"Casablanca, the start occurs twice", Windows{{Days: everyDay, Start: ofDay(2, 30), Length: time.Hour, Zone: casablanca}}, "2026-02-15T02:30:00Z", false, "2026-02-16T02:30:00Z"},
		{"Casablanca, the clock skips the start", Windows{{Days: everyDay, Start: ofDay(2, 30), Length: time.Hour, Zone: casablanca}}, "2026-03-22T01:59:59Z", false, "2026-03-22T03:00:00+01:00"},
		// Apia moved to the other side of the date line, so its clock skipped Friday, 2011-12-30.
		{"Apia, the clock skips the whole day", Windows{{Days: []time.Weekday{time.Friday}, Start: ofDay(12, 0), Length: time.Hour, Zone: zoneOf(t, "Pacific/Apia")}}, "2011-12-29T23:59:59-10:00", false, "2011-12-31T00:00:00+14:00"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			open, next := tt.w.At(instant(t, tt.t))
			var want time.Time
			if tt.change != "" {
				want = instant(t, tt.change)
			}
			if open != tt.open || !next.Equal(want) {
				t.Errorf("At(%s) = %v, %v; want %v, %v", tt.t, open, next, tt.open, want)
			}
		})
	}
}

// walker is a simple model of Windows. It checks the local clock of each window once a minute.
type walker struct {
	w    Windows
	last []string    // the local time at the last call, for each window
	shut []time.Time // when the window closes, for each window
}

// newWalker returns a model that knows every window that can still be open at the time t. For this,
// the model starts more than a week earlier.
func newWalker(w Windows, t time.Time) *walker {
	k := &walker{w: w, last: make([]string, len(w)), shut: make([]time.Time, len(w))}
	for m := t.Add(-MaxWindow - 48*time.Hour); m.Before(t); m = m.Add(time.Minute) {
		k.isOpen(m)
	}
	return k
}

// isOpen advances the model to the time t, and reports whether a window is open at that time.
func (k *walker) isOpen(t time.Time) bool {
	const digits = "2006-01-02 15:04"
	open := false
	for i, w := range k.w {
		zone := time.UTC
		if w.Zone != nil {
			zone = w.Zone
		}
		shown := t.In(zone).Format(digits)
		if k.last[i] == "" {
			k.last[i] = shown
		}
		// Check every local minute that the clock has shown or skipped since the last call.
		from, err := time.Parse(digits, k.last[i])
		if err != nil {
			panic(err)
		}
		for from.Format(digits) < shown {
			from = from.Add(time.Minute)
			k.last[i] = from.Format(digits)
			start := fmt.Sprintf("%02d:%02d", int(w.Start.Hours()), int(w.Start.Minutes())%60)
			if slices.Contains(w.Days, from.Weekday()) && from.Format("15:04") == start {
				k.shut[i] = t.Add(w.Length)
			}
		}
		open = open || t.Before(k.shut[i])
	}
	return open
}

// TestWindowsAgainstModel compares random windows with the model (walker), minute by minute, around
// clock changes and at other times.
func TestWindowsAgainstModel(t *testing.T) {
	zones := []*time.Location{nil}
	for _, name := range []string{"Europe/Berlin", "America/New_York", "Australia/Lord_Howe", "Africa/Casablanca", "Asia/Kolkata", "America/Sao_Paulo", "Pacific/Apia", "America/Havana"} {
		zones = append(zones, zoneOf(t, name))
	}
	// On most of these days, the clock of one of the zones changes.
	days := []string{"2026-03-29", "2026-10-25", "2026-03-08", "2026-11-01", "2026-10-04", "2026-04-05", "2026-02-15", "2026-03-22", "2011-12-30", "2018-11-04", "2018-02-18", "2026-06-10"}
	for seed := range long.Repeats(t, 60) {
		r := rand.New(rand.NewPCG(seed, 7))
		var w Windows
		for range 1 + r.IntN(3) {
			w = append(w, randomWindow(r, zones))
		}
		begin := instant(t, days[r.IntN(len(days))]+"T00:00:00Z").Add(time.Duration(r.IntN(2880)-1440) * time.Minute)
		compareWithWalker(t, seed, w, begin)
	}
}

func randomWindow(r *rand.Rand, zones []*time.Location) Window {
	w := Window{Start: ofDay(r.IntN(24), r.IntN(60)), Length: time.Duration(1+r.IntN(600)) * time.Minute, Zone: zones[r.IntN(len(zones))]}
	if r.IntN(2) == 0 {
		w.Start = ofDay(r.IntN(4), 15*r.IntN(4)) // clocks change in these hours
	}
	if r.IntN(5) == 0 {
		w.Length = time.Duration(1+r.IntN(int(MaxWindow/time.Minute))) * time.Minute
	}
	for _, d := range everyDay {
		if r.IntN(2) == 0 {
			w.Days = append(w.Days, d)
		}
	}
	return w
}

// compareWithWalker compares the method At with the model for each minute of three days. It also
// checks the time that At returns for the next change. The result of At must not change before that
// time, and must change at that time.
func compareWithWalker(t *testing.T, seed uint64, w Windows, begin time.Time) {
	t.Helper()
	k := newWalker(w, begin)
	var last struct { // the last result of At
		open  bool
		until time.Time
		known bool
	}
	for m := begin; m.Before(begin.Add(72 * time.Hour)); m = m.Add(time.Minute) {
		want := k.isOpen(m)
		got, next := w.At(m)
		if got != want {
			t.Fatalf("seed %d: At(%s) reports open %t, want %t as in the model; windows %+v", seed, m.Format(time.RFC3339), got, want, w)
		}
		if !next.IsZero() && !next.After(m) {
			t.Fatalf("seed %d: At(%s) returned %s as the next change, want a later time", seed, m.Format(time.RFC3339), next.Format(time.RFC3339))
		}
		switch early := last.known && (last.until.IsZero() || m.Before(last.until)); {
		case early && (want != last.open || !next.Equal(last.until) && !next.Equal(m.Add(searchLimit))):
			t.Fatalf("seed %d: At(%s) returned open %t until %s, but the previous call returned open %t until %s; windows %+v", seed, m.Format(time.RFC3339),
				want, next.Format(time.RFC3339), last.open, last.until.Format(time.RFC3339), w)
		case last.known && !early && m.Equal(last.until) && want == last.open && !m.Equal(begin.Add(searchLimit)):
			t.Fatalf("seed %d: At returned %s as the next change, but nothing changed at that time; windows %+v", seed, m.Format(time.RFC3339), w)
		}
		last.open, last.until, last.known = got, next, true
	}
}

// TestWindowsAreNotChanged checks that At does not change the days of a window.
func TestWindowsAreNotChanged(t *testing.T) {
	w := Windows{{Days: []time.Weekday{time.Saturday, time.Monday}, Start: ofDay(1, 0), Length: time.Hour}}
	days := slices.Clone(w[0].Days)
	w.At(instant(t, "2026-11-25T12:00:00Z"))
	if !slices.Equal(days, w[0].Days) {
		t.Errorf("after At, the window has the days %v, want %v as before", w[0].Days, days)
	}
}

func BenchmarkWindows(b *testing.B) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		b.Fatal(err)
	}
	w := Windows{{Days: workdays, Start: ofDay(23, 0), Length: 4 * time.Hour, Zone: berlin}}
	t := time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)
	for b.Loop() {
		w.At(t)
	}
}
