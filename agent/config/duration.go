package config

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// duration is a duration from min to max.
type duration struct {
	p        *time.Duration
	min, max time.Duration
}

func (v duration) fromYAML(n *yaml.Node) error {
	if err := scalar(n, "a duration"); err != nil {
		return err
	}
	return v.fromText(n.Value)
}

func (v duration) fromText(s string) error {
	s = strings.TrimSpace(s)
	d, err := parseDuration(s)
	limits := "from " + shortDuration(v.min) + " to " + shortDuration(v.max)
	switch {
	case err == nil && v.allows(d):
		*v.p = d
		return nil
	case err == nil:
		return fmt.Errorf("invalid duration %s: must be %s", s, limits)
	case errors.Is(err, errCapitalM):
		if minutes := v.allowedOf(strings.ToLower(s)); minutes != "" {
			return fmt.Errorf("invalid duration %q: %w, so for minutes write %s", s, err, minutes)
		}
	case isNumber(s):
		if choices := v.allowedOf(s+"s", s+"m", s+"h", s+"d"); choices != "" {
			return fmt.Errorf("invalid duration %q: the unit is missing, so write %s", s, choices)
		}
	}
	return fmt.Errorf("invalid duration %q: must be a number with the unit ms, s, m, h, d, w or y, %s", s, limits)
}

func (v duration) allows(d time.Duration) bool { return v.min <= d && d <= v.max }

// allowedOf joins those of the candidates that are valid, so that an advice works when it is followed.
func (v duration) allowedOf(candidates ...string) string {
	var valid []string
	for _, c := range candidates {
		if d, err := parseDuration(c); err == nil && v.allows(d) {
			valid = append(valid, strings.Join(strings.Fields(c), ""))
		}
	}
	return strings.Join(valid, " or ")
}

func (v duration) String() string  { return shortDuration(*v.p) }
func (v duration) plainValue() any { return shortDuration(*v.p) }

// durationOrOff is a duration that can also be 0.
type durationOrOff struct{ duration }

func (v durationOrOff) fromYAML(n *yaml.Node) error {
	if err := scalar(n, "a duration"); err != nil {
		return err
	}
	return v.fromText(n.Value)
}

func (v durationOrOff) fromText(s string) error {
	if d, err := parseDuration(s); err == nil && d == 0 || meansOff(s) {
		*v.p = 0
		return nil
	}
	if err := v.duration.fromText(s); err != nil {
		return fmt.Errorf("%w, or 0 to turn it off", err)
	}
	return nil
}

// seconds adds the unit to a number. It is only for a TTL, which DNS always counts in seconds.
func seconds(s string) string {
	if s = strings.TrimSpace(s); isNumber(s) {
		return s + "s"
	}
	return s
}

func isNumber(s string) bool { return s != "" && strings.Trim(s, "0123456789.") == "" }

// durationUnits has the units with their short and long names. A long name can also end in s.
var durationUnits = []struct {
	length time.Duration
	names  *regexp.Regexp
}{
	{time.Millisecond, regexp.MustCompile(`^(ms|(msec|millisecond)s?)$`)},
	{time.Second, regexp.MustCompile(`^(s|(sec|second)s?)$`)},
	{time.Minute, regexp.MustCompile(`^(m|(min|minute)s?)$`)},
	{time.Hour, regexp.MustCompile(`^(h|(hr|hour)s?)$`)},
	{24 * time.Hour, regexp.MustCompile(`^(d|days?)$`)},
	{7 * 24 * time.Hour, regexp.MustCompile(`^(w|(wk|week)s?)$`)},
	{365 * 24 * time.Hour, regexp.MustCompile(`^(y|(yr|year)s?)$`)},
}

var (
	durationTerm = regexp.MustCompile(`^ ?([0-9]*\.?[0-9]+) ?([a-zA-Z]+)`)
	// errCapitalM prevents a guess, because systemd reads 1M as a month.
	errCapitalM   = errors.New("a capital M can mean minutes or months")
	errNoDuration = errors.New("not a duration")
)

// parseDuration reads Go's notation, and also that of systemd, such as "1d 12h" or "15 min".
func parseDuration(s string) (time.Duration, error) {
	s = strings.Join(strings.Fields(s), " ")
	if d, err := time.ParseDuration(s); err == nil {
		return d, nil
	}
	var sum float64
	for previous, rest := time.Duration(0), s; ; {
		term := durationTerm.FindStringSubmatch(rest)
		if term == nil {
			return 0, errNoDuration
		}
		if term[2] == "M" && previous != time.Hour {
			return 0, errCapitalM
		}
		unit := unitLength(term[2])
		n, err := strconv.ParseFloat(term[1], 64)
		if unit == 0 || err != nil {
			return 0, errNoDuration
		}
		sum += n * float64(unit)
		if previous, rest = unit, rest[len(term[0]):]; rest == "" {
			return time.Duration(min(sum, 1<<62)).Round(time.Millisecond), nil // the limit prevents an overflow
		}
	}
}

// unitLength returns 0 for an unknown unit.
func unitLength(name string) time.Duration {
	for _, u := range durationUnits {
		if u.names.MatchString(strings.ToLower(name)) {
			return u.length
		}
	}
	return 0
}

// shortDuration returns Go's notation without zero parts: 10m instead of 10m0s.
func shortDuration(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = s[:len(s)-2]
	}
	if strings.HasSuffix(s, "h0m") {
		s = s[:len(s)-2]
	}
	return s
}
