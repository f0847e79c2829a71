package config

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// excludedDays is one entry of reboot.exclusions. Both dates are midnight in UTC.
type excludedDays struct {
	first, last time.Time
	zone        string
}

// exclusionForm matches FIRST..LAST TIME_ZONE. The last day and the time zone are optional.
var exclusionForm = regexp.MustCompile(`^(\d{4}-\d\d?-\d\d?)(?: ?(?:\.\.|/|–|-|to) ?(\d{4}-\d\d?-\d\d?))?(?: (\pL\S*))?$`)

var errExclusion = errors.New(`must be DAY or FIRST..LAST, with an optional time zone, such as "2026-12-24..2027-01-01 Europe/Berlin"`)

func readExclusion(s string) (e excludedDays, err error) {
	m := exclusionForm.FindStringSubmatch(strings.Join(strings.Fields(s), " "))
	if m == nil {
		return e, fmt.Errorf("invalid exclusion %q: %w", s, errExclusion)
	}
	if m[2] == "" {
		m[2] = m[1]
	}
	for i, day := range []*time.Time{&e.first, &e.last} {
		if *day, err = time.Parse("2006-1-2", m[1+i]); err != nil {
			return e, fmt.Errorf("invalid date %q: the calendar has no such day; the order is year, month, day", m[1+i])
		}
	}
	if e.last.Before(e.first) {
		return e, fmt.Errorf("invalid exclusion %q: the last day is before the first one", s)
	}
	if e.zone = defaultZone; m[3] != "" {
		e.zone, err = timeZone(m[3])
	}
	return e, err
}

// exclusion is the rule for an entry of reboot.exclusions.
func exclusion(s string) (string, error) {
	e, err := readExclusion(s)
	if err != nil {
		return "", err
	}
	days := e.first.Format(time.DateOnly)
	if e.last.After(e.first) {
		days += ".." + e.last.Format(time.DateOnly)
	}
	return days + " " + e.zone, nil
}

// policyExclusions converts the entries, which were checked when the configuration was read.
func policyExclusions(all []string) (out model.Exclusions) {
	for _, s := range all {
		if e, err := readExclusion(s); err == nil {
			out = append(out, model.ExcludeDays(e.first, e.last, Window{TimeZone: e.zone}.policy().Zone))
		}
	}
	return out
}

// ParseDuration reads a duration as the configuration does, for example "90m" or "3d".
func ParseDuration(s string) (time.Duration, error) { return parseDuration(s) }
