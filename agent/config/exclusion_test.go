package config

import (
	"strings"
	"testing"
	"time"
)

func TestExclusionTexts(t *testing.T) {
	for written, want := range map[string]string{
		"2026-12-24":                          "2026-12-24 UTC",
		"2027-1-6 europe/berlin":              "2027-01-06 Europe/Berlin",
		"2026-12-24..2027-01-01":              "2026-12-24..2027-01-01 UTC",
		"2026-12-24 - 2027-01-01  US/Eastern": "2026-12-24..2027-01-01 US/Eastern",
		"2026-12-24 to 2026-12-24":            "2026-12-24 UTC",
		"2026-12-24/2026-12-26":               "2026-12-24..2026-12-26 UTC",
		"24.12.2026":                          "error: must be DAY or",
		"2026-12-24 08:00":                    "error: must be DAY or",
		"2026-12-24 2026-12-26":               "error: must be DAY or",
		"2026-24-12":                          "error: no such day",
		"2027-02-29":                          "error: no such day",
		"2026-12-24..2026-01-01":              "error: the last day is before the first one",
		"2026-12-24 Berlin":                   "error: invalid time zone",
	} {
		got, err := exclusion(written)
		if problem, fails := strings.CutPrefix(want, "error: "); fails && (err == nil || !strings.Contains(err.Error(), problem)) || !fails && got != want {
			t.Errorf("%q: got %q and the error %v, want %s", written, got, err, want)
		}
	}
}

// TestExclusionTimes checks the limits of exclusions that follow each other. Summer time begins in
// Berlin on 28 March 2027.
func TestExclusionTimes(t *testing.T) {
	all := policyExclusions([]string{"2027-03-28 Europe/Berlin", "2027-03-26..2027-03-27 Europe/Berlin", "2027-05-01 UTC"})
	for _, c := range []struct {
		at       string
		excluded bool
		next     string
	}{
		{"2027-03-25 22:59:59", false, "2027-03-25 23:00:00"},
		{"2027-03-25 23:00:00", true, "2027-03-28 22:00:00"},
		{"2027-03-28 22:00:00", false, "2027-05-01 00:00:00"},
		{"2027-05-01 23:59:59", true, "2027-05-02 00:00:00"},
		{"2027-05-02 00:00:00", false, "0001-01-01 00:00:00"},
	} {
		at, err := time.Parse(time.DateTime, c.at)
		if err != nil {
			t.Fatal(err)
		}
		if excluded, next := all.At(at); excluded != c.excluded || next.UTC().Format(time.DateTime) != c.next {
			t.Errorf("at %s: got %t until %s, want %t until %s", c.at, excluded, next.UTC(), c.excluded, c.next)
		}
	}
}
