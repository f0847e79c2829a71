package config

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
	_ "time/tzdata" // for systems without a time zone database
)

// week lists the days of the week, starting with Monday.
var week = []time.Weekday{time.Monday, time.Tuesday, time.Wednesday, time.Thursday, time.Friday, time.Saturday, time.Sunday}

func dayWord(d time.Weekday) string { return strings.ToLower(d.String()[:3]) }

// namedSpans are the words for several days.
var namedSpans = map[string]string{"daily": "mon-sun", "weekdays": "mon-fri", "weekend": "sat-sun", "weekends": "sat-sun"}

// spanSigns replaces systemd's sign for a span, and the dash of word processors.
var spanSigns = strings.NewReplacer("..", "-", "–", "-")

// readDays parses days and spans of days, such as sat-mon. A day is its English name, or at least
// the first two letters of it.
func readDays(in []string) ([]time.Weekday, error) {
	index := func(s string) int {
		s = fold(s)
		return slices.IndexFunc(week, func(d time.Weekday) bool { return len(s) >= 2 && strings.HasPrefix(fold(d.String()), s) })
	}
	on := make([]bool, len(week))
	for _, s := range in {
		first, last, isSpan := strings.Cut(cmp.Or(namedSpans[fold(s)], spanSigns.Replace(s)), "-")
		if !isSpan {
			last = first
		}
		from, to := index(first), index(last)
		if from < 0 || to < 0 {
			return nil, fmt.Errorf("invalid day %q: must be mon, tue, wed, thu, fri, sat, sun, or a span such as mon-fri", s)
		}
		for i := from; ; i = (i + 1) % len(week) {
			on[i] = true
			if i == to {
				break
			}
		}
	}
	var out []time.Weekday
	for i, d := range week {
		if on[i] {
			out = append(out, d)
		}
	}
	return out, nil
}

// showDays returns the shortest list of days and spans, such as mon-fri. The given days must be in
// the order from Monday to Sunday.
func showDays(days []time.Weekday) []string {
	var out []string
	for i := 0; i < len(days); {
		j := i
		for j+1 < len(days) && days[j+1] == (days[j]+1)%7 {
			j++
		}
		switch first, last := dayWord(days[i]), dayWord(days[j]); {
		case j-i >= 2:
			out = append(out, first+"-"+last)
		case j > i:
			out = append(out, first, last)
		default:
			out = append(out, first)
		}
		i = j + 1
	}
	return out
}

// readClock parses a time of day in whole minutes, such as 23:00, 23:00:00 or 11 pm.
func readClock(s string) (time.Duration, error) {
	for _, layout := range []string{"15:04", "15:04:05", "3:04pm", "3pm"} {
		if t, err := time.Parse(layout, strings.ReplaceAll(fold(s), " ", "")); err == nil && t.Second() == 0 {
			return time.Duration(t.Hour())*time.Hour + time.Duration(t.Minute())*time.Minute, nil
		}
	}
	return 0, fmt.Errorf("invalid time %q: must be from \"00:00\" to \"23:59\"", s)
}

func showClock(d time.Duration) string {
	return fmt.Sprintf("%02d:%02d", int(d.Hours()), int(d.Minutes())%60)
}

// timeZone looks up a name in the system's time zone database, or else in the binary's copy. It
// rejects "Local", because the meaning of that name depends on the machine. It also rejects "",
// which Go treats as UTC.
func timeZone(s string) (string, error) {
	area, place, _ := strings.Cut(s, "/")
	// The names of the database differ in style: UTC, Europe/Berlin, Etc/UTC, US/Eastern.
	for _, name := range []string{s, strings.ToUpper(s), capitalized(s), capitalized(area) + "/" + strings.ToUpper(place), strings.ToUpper(area) + "/" + capitalized(place)} {
		if _, err := time.LoadLocation(name); err == nil && name != "" && name != "Local" {
			return name, nil
		}
	}
	return "", fmt.Errorf("invalid time zone %q: must be written as in the time zone database (tzdata), such as Europe/Berlin or UTC", s)
}

var letters = regexp.MustCompile(`[a-z]+`)

// capitalized returns s with a capital only at the beginning of each word.
func capitalized(s string) string {
	return letters.ReplaceAllStringFunc(strings.ToLower(s), func(word string) string { return strings.ToUpper(word[:1]) + word[1:] })
}
