package fakesystemd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/godbus/dbus/v5"
)

// rule is a D-Bus match rule. It maps a key, for example "interface", to the required value. A
// signal must have all required values.
type rule map[string]string

// parseRule parses a rule such as "type='signal',interface='a.b'". Values without quotes are also
// valid. A comma inside quotes belongs to the value.
func parseRule(s string) (rule, error) {
	r := rule{}
	for rest := strings.TrimSpace(s); rest != ""; {
		key, after, ok := strings.Cut(rest, "=")
		if !ok {
			return nil, fmt.Errorf("no value in %q", rest)
		}
		var value string
		if quoted, isQuoted := strings.CutPrefix(after, "'"); isQuoted {
			if value, rest, ok = strings.Cut(quoted, "'"); !ok {
				return nil, fmt.Errorf("missing closing quote in %q", s)
			}
			rest = strings.TrimPrefix(rest, ",")
		} else {
			value, rest, _ = strings.Cut(after, ",")
		}
		rest = strings.TrimSpace(rest)
		switch key = strings.TrimSpace(key); key {
		case "type", "sender", "interface", "member", "path", "path_namespace", "arg0":
			r[key] = value
		default:
			return nil, fmt.Errorf("unknown key %q", key)
		}
	}
	return r, nil
}

// matches reports whether a signal from systemd matches the rule.
func (r rule) matches(s signal) bool { return r.matchesFrom(s, systemdName, systemdID) }

// matchesFrom reports whether a signal matches the rule. names are the names of the signal's sender
// on the bus.
func (r rule) matchesFrom(s signal, names ...string) bool {
	for key, want := range r {
		var ok bool
		switch key {
		case "type":
			ok = want == "signal"
		case "sender":
			ok = slices.Contains(names, want)
		case "interface":
			ok = want == s.iface
		case "member":
			ok = want == s.member
		case "path":
			ok = dbus.ObjectPath(want) == s.path
		case "path_namespace":
			ok = want == "/" || string(s.path) == want || strings.HasPrefix(string(s.path), want+"/")
		case "arg0":
			arg, isString := "", false
			if len(s.body) > 0 {
				arg, isString = s.body[0].(string)
			}
			ok = isString && arg == want
		}
		if !ok {
			return false
		}
	}
	return true
}

func (r rule) equal(o rule) bool {
	if len(r) != len(o) {
		return false
	}
	for k, v := range r {
		if w, ok := o[k]; !ok || v != w {
			return false
		}
	}
	return true
}
