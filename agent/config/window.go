package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	_ "time/tzdata" // for systems without a time zone database

	"go.yaml.in/yaml/v3"

	"github.com/quorumd/quorumd/agent/policy"
)

// Window is a time span in which a reboot or a defragmentation can begin, see [policy.Window].
type Window struct {
	// Days are the weekdays on which the window opens, without duplicates, Monday first.
	Days []time.Weekday
	// Start is the local time at which the window opens, as the time since midnight, in whole minutes.
	Start time.Duration
	// Length is how long the window stays open, at most [policy.MaxWindow].
	Length time.Duration
	// TimeZone is the IANA name of the time zone for Days and Start, such as Europe/Berlin.
	TimeZone string
}

// defaultZone is the default time zone of a window. Cloud machines usually use UTC.
const defaultZone = "UTC"

func (w Window) policy() policy.Window {
	// The time zone was checked when the configuration was read. If it cannot be loaded now, use
	// UTC.
	zone, err := time.LoadLocation(w.TimeZone)
	if err != nil {
		zone = time.UTC
	}
	return policy.Window{Days: slices.Clone(w.Days), Start: w.Start, Length: w.Length, Zone: zone}
}

// String returns the window as it is written in an environment variable, such as "mon-fri 23:00 4h
// Europe/Berlin".
func (w Window) String() string {
	return strings.Join([]string{strings.Join(showDays(w.Days), ","), showClock(w.Start), shortDuration(w.Length), w.TimeZone}, " ")
}

// WindowYAML is a window as it is written in the configuration file.
type WindowYAML struct {
	Days     []string `yaml:"days,flow" json:"days"`
	Start    string   `yaml:"start" json:"start"`
	Length   string   `yaml:"length" json:"length"`
	TimeZone string   `yaml:"time_zone" json:"time_zone"`
}

// YAML returns the window as it is written in the configuration file.
func (w Window) YAML() WindowYAML {
	return WindowYAML{Days: showDays(w.Days), Start: showClock(w.Start), Length: shortDuration(w.Length), TimeZone: w.TimeZone}
}

func policyWindows(all []Window) (out policy.Windows) {
	for _, w := range all {
		out = append(out, w.policy())
	}
	return out
}

// windows is a list of windows.
type windows struct{ p *[]Window }

func (v windows) fromYAML(n *yaml.Node) error {
	out, err := entries(n, `a list such as [{days: [mon-fri], start: "23:00", length: 4h, time_zone: Europe/Berlin}]`, windowYAML)
	if err != nil {
		return err
	}
	*v.p = out
	return nil
}

// fromText parses windows of the form DAYS START LENGTH TIME_ZONE, separated by semicolons. DAYS
// and TIME_ZONE are optional.
func (v windows) fromText(s string) error {
	var out []Window
	for i, e := range strings.Split(s, ";") {
		if strings.TrimSpace(e) == "" {
			continue
		}
		w, err := windowText(strings.Fields(e))
		if err != nil {
			return fmt.Errorf("entry %d: %w", i+1, err)
		}
		out = append(out, w)
	}
	*v.p = out
	return nil
}

func (v windows) String() string {
	out := make([]string, len(*v.p))
	for i, w := range *v.p {
		out[i] = w.String()
	}
	return strings.Join(out, "; ")
}

func (v windows) plainValue() any {
	out := []WindowYAML{}
	for _, w := range *v.p {
		out = append(out, w.YAML())
	}
	return out
}

// windowYAML parses one entry of the list. Start and length are required.
func windowYAML(n *yaml.Node) (Window, error) {
	if n.Kind != yaml.MappingNode {
		return Window{}, fmt.Errorf("is %s: must have the keys days, start, length and time_zone", typeName(n))
	}
	var days []string
	var start string
	w := Window{TimeZone: defaultZone}
	keys := map[string]value{
		"days":      list{&days, anyText},
		"start":     text{&start, anyText},
		"length":    duration{&w.Length, time.Minute, policy.MaxWindow},
		"time_zone": text{&w.TimeZone, timeZone},
	}
	given := map[string]bool{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		k, val := n.Content[i].Value, n.Content[i+1]
		v, known := keys[k]
		switch {
		case !known:
			return Window{}, fmt.Errorf("%s: unknown key: must be days, start, length or time_zone%s", quoteKey(k), didYouMean(k, []string{"days", "start", "length", "time_zone"}))
		case given[k]:
			return Window{}, fmt.Errorf("%s: duplicate key", k)
		case val.Kind == yaml.AliasNode || val.Anchor != "":
			return Window{}, fmt.Errorf("%s: anchors and aliases are not supported: write the value", k)
		}
		given[k] = true
		if err := v.fromYAML(val); err != nil {
			return Window{}, fmt.Errorf("%s: %w", k, err)
		}
	}
	if !given["start"] || !given["length"] {
		return Window{}, errors.New("start and length are required, such as start: \"23:00\" and length: 4h")
	}
	if given["days"] && len(days) == 0 {
		return Window{}, errors.New("days: empty list: must be a list such as [mon-fri], or remove it for every day")
	}
	return w.setOpening(days, start)
}

// windowText parses one window from an environment variable, such as "mon-fri 23:00 4h". The caller
// has already split the text into words.
func windowText(words []string) (Window, error) {
	w := Window{TimeZone: defaultZone}
	var days []string
	if len(words) > 0 && !strings.Contains(words[0], ":") {
		days, words = strings.Split(words[0], ","), words[1:]
	}
	if len(words) < 2 || len(words) > 3 {
		return Window{}, errors.New("invalid window: must be DAYS START LENGTH TIME_ZONE, such as mon-fri 23:00 4h Europe/Berlin")
	}
	if err := (duration{&w.Length, time.Minute, policy.MaxWindow}).fromText(words[1]); err != nil {
		return Window{}, err
	}
	if len(words) == 3 {
		if err := (text{&w.TimeZone, timeZone}).fromText(words[2]); err != nil {
			return Window{}, err
		}
	}
	return w.setOpening(days, words[0])
}

// setOpening sets the days on which the window opens, and the time at which it opens. Without days,
// the window opens every day.
func (w Window) setOpening(days []string, start string) (Window, error) {
	var err error
	if w.Start, err = readClock(start); err != nil {
		return Window{}, fmt.Errorf("start: %w", err)
	}
	if len(days) == 0 {
		days = []string{"mon-sun"}
	}
	if w.Days, err = readDays(days); err != nil {
		return Window{}, fmt.Errorf("days: %w", err)
	}
	return w, nil
}

// week lists the days of the week, starting with Monday.
var week = []time.Weekday{time.Monday, time.Tuesday, time.Wednesday, time.Thursday, time.Friday, time.Saturday, time.Sunday}

func dayWord(d time.Weekday) string { return strings.ToLower(d.String()[:3]) }

// readDays parses days and spans of days, such as sat-mon.
func readDays(in []string) ([]time.Weekday, error) {
	index := func(s string) int {
		return slices.IndexFunc(week, func(d time.Weekday) bool { return dayWord(d) == s })
	}
	on := make([]bool, len(week))
	for _, s := range in {
		first, last, isSpan := strings.Cut(s, "-")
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

// readClock parses a time of day.
func readClock(s string) (time.Duration, error) {
	t, err := time.Parse("15:04", s)
	if err != nil {
		return 0, fmt.Errorf("invalid time %q: must be from \"00:00\" to \"23:59\"", s)
	}
	return time.Duration(t.Hour())*time.Hour + time.Duration(t.Minute())*time.Minute, nil
}

func showClock(d time.Duration) string {
	return fmt.Sprintf("%02d:%02d", int(d.Hours()), int(d.Minutes())%60)
}

// timeZone looks up a name in the system's time zone database, or else in the binary's copy. It
// rejects "Local", because the meaning of that name depends on the machine. It also rejects "",
// which Go treats as UTC.
func timeZone(s string) error {
	if _, err := time.LoadLocation(s); err != nil || s == "" || s == "Local" {
		return fmt.Errorf("invalid time zone %q: must be in the system's time zone database (tzdata), such as Europe/Berlin or UTC", s)
	}
	return nil
}
