package config

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// value is a typed field of a Config. Its errors describe what is wrong and what is valid, but do
// not name the key. After an error, the field is unchanged.
type value interface {
	// fromYAML sets the value from a YAML node of the file. The node must have the right type.
	fromYAML(n *yaml.Node) error
	// fromText sets the value from an environment variable.
	fromText(s string) error
	// String returns the value for a table.
	String() string
	// plainValue returns the value for YAML and JSON.
	plainValue() any
}

// rule checks a string, and returns its one form that the rest of the program knows. For example,
// it turns the unit etcd into etcd.service. Its error says what is valid.
type rule func(string) (string, error)

// text is a string that follows a rule.
type text struct {
	p    *string
	rule rule
}

// fromYAML takes a number as it is written. It takes true or false only if the rule gives the word
// a meaning, because "launch_hook: false" is not meant as the name of a hook.
func (v text) fromYAML(n *yaml.Node) error {
	if err := scalar(n, "a string"); err != nil {
		return err
	}
	if s, err := v.rule(n.Value); n.ShortTag() == "!!bool" && err == nil && strings.EqualFold(s, n.Value) {
		return fmt.Errorf("%s is a boolean: must be a string, or remove the key to use the default", n.Value)
	}
	return v.fromText(n.Value)
}

// fromText removes surrounding spaces only if the value is invalid with them, because releases have
// kept them in names and paths.
func (v text) fromText(s string) error {
	out, err := v.read(s)
	if err != nil {
		out, err = v.read(strings.TrimSpace(s))
	}
	if err == nil {
		*v.p = out
	}
	return err
}

func (v text) read(s string) (string, error) {
	if strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r == 0x7f }) {
		return "", fmt.Errorf("invalid value %q: must not contain control characters", s)
	}
	return v.rule(s)
}

func (v text) String() string  { return *v.p }
func (v text) plainValue() any { return *v.p }

// number is an integer from min to max.
type number struct {
	p        *int
	min, max int
}

func (v number) fromYAML(n *yaml.Node) error {
	if err := scalar(n, "a number"); err != nil {
		return err
	}
	return v.fromText(n.Value)
}

func (v number) fromText(s string) error {
	i, err := strconv.Atoi(strings.TrimSpace(s))
	switch {
	case errors.Is(err, strconv.ErrRange) || err == nil && (i < v.min || i > v.max):
		return fmt.Errorf("invalid value %s: must be from %d to %d", strings.TrimSpace(s), v.min, v.max)
	case err != nil:
		return fmt.Errorf("invalid value %q: must be an integer from %d to %d", s, v.min, v.max)
	}
	*v.p = i
	return nil
}

func (v number) String() string  { return strconv.Itoa(*v.p) }
func (v number) plainValue() any { return *v.p }

// flag is a boolean.
type flag struct{ p *bool }

func (v flag) fromYAML(n *yaml.Node) error {
	if err := scalar(n, "true or false"); err != nil {
		return err
	}
	return v.fromText(n.Value)
}

func (v flag) fromText(s string) error {
	switch {
	case meansOn(s):
		*v.p = true
	case meansOff(s):
		*v.p = false
	default:
		return fmt.Errorf("invalid value %q: must be true or false", s)
	}
	return nil
}

func (v flag) String() string  { return strconv.FormatBool(*v.p) }
func (v flag) plainValue() any { return *v.p }

func meansOn(s string) bool {
	return slices.Contains([]string{"true", "yes", "y", "on", "enabled", "1"}, fold(s))
}

func meansOff(s string) bool {
	return slices.Contains([]string{"false", "no", "n", "off", "disabled", "none", "never", "0"}, fold(s))
}

// fold returns a word without surrounding spaces and in lower case.
func fold(s string) string { return strings.ToLower(strings.TrimSpace(s)) }

// spelled is a value for which one key knows further spellings, such as 50% for 50. The function
// usual returns the spelling that the inner value reads.
type spelled struct {
	value
	usual func(string) string
}

func (v spelled) fromYAML(n *yaml.Node) error {
	changed := *n
	changed.Value = v.usual(n.Value)
	return v.value.fromYAML(&changed)
}

func (v spelled) fromText(s string) error { return v.value.fromText(v.usual(s)) }

// percent removes a percent sign.
func percent(s string) string { return strings.TrimSuffix(strings.TrimSpace(s), "%") }

// list is a set of strings that follow a rule. It keeps their order.
type list struct {
	p    *[]string
	rule rule
}

func (v list) fromYAML(n *yaml.Node) error {
	if single(n) {
		return v.fromText(n.Value)
	}
	out, err := entries(n, "a list", textEntry(v.rule))
	if err == nil {
		v.set(out)
	}
	return err
}

// single reports whether n is one value. In the place of a list, it is read like a variable.
func single(n *yaml.Node) bool { return scalar(n, "") == nil }

// entries reads a YAML list. It calls the function read for each entry. The parameter want is for
// the error message if n is not a list, for example "a list".
func entries[T any](n *yaml.Node, want string, read func(*yaml.Node) (T, error)) ([]T, error) {
	if n.ShortTag() == "!!null" {
		return nil, errors.New("has no value: remove the key to use the default, or for an empty list write []")
	}
	if n.Kind != yaml.SequenceNode {
		return nil, fmt.Errorf("is %s: must be %s", typeName(n), want)
	}
	var out []T
	for i, e := range n.Content {
		one, err := read(e)
		if err != nil {
			return nil, fmt.Errorf("entry %d (line %d): %w", i+1, e.Line, err)
		}
		out = append(out, one)
	}
	return out, nil
}

// textEntry returns a function that reads and checks one string of a list, for the parameter read
// of the function entries.
func textEntry(r rule) func(*yaml.Node) (string, error) {
	return func(n *yaml.Node) (s string, err error) {
		err = text{&s, r}.fromYAML(n)
		return s, err
	}
}

func (v list) fromText(s string) error {
	var out []string
	for i, e := range strings.Split(s, ",") {
		if e = strings.TrimSpace(e); e == "" {
			continue
		}
		if err := (text{&e, v.rule}).fromText(e); err != nil {
			return fmt.Errorf("entry %d: %w", i+1, err)
		}
		out = append(out, e)
	}
	v.set(out)
	return nil
}

// set drops empty entries and repetitions, because two spellings can result in the same entry.
func (v list) set(all []string) {
	*v.p = nil
	seen := map[string]bool{"": true}
	for _, s := range all {
		if !seen[s] {
			*v.p, seen[s] = append(*v.p, s), true
		}
	}
}

func (v list) String() string  { return strings.Join(*v.p, ",") }
func (v list) plainValue() any { return append([]string{}, *v.p...) }

// scalar returns an error if n is empty, a list or a section. The parameter want is for the error
// message, for example "a number".
func scalar(n *yaml.Node, want string) error {
	switch {
	case n.Kind != yaml.ScalarNode:
		return fmt.Errorf("is %s: must be %s", typeName(n), want)
	case n.ShortTag() == "!!null":
		return fmt.Errorf("has no value: must be %s, or remove the key to use the default", want)
	case !slices.Contains([]string{"!!str", "!!int", "!!float", "!!bool", "!!timestamp"}, n.ShortTag()):
		return fmt.Errorf("has the tag %q, which is not supported: must be %s", n.ShortTag(), want)
	}
	return nil
}

// typeName returns a node's type in plain words.
func typeName(n *yaml.Node) string {
	switch n.Kind {
	case yaml.MappingNode:
		return "a section"
	case yaml.SequenceNode:
		return "a list"
	case yaml.AliasNode:
		return "an alias"
	}
	switch n.ShortTag() {
	case "!!str":
		return "a string"
	case "!!int", "!!float":
		return "a number"
	case "!!bool":
		return "a boolean"
	case "!!null":
		return "empty"
	case "!!timestamp":
		return "a date"
	}
	return "of another type"
}
