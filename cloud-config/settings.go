package cloudconfig

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/quorumd/quorumd/agent/config"
)

// setting is a key of quorumd.yaml with its value.
type setting struct{ key, value string }

func (s setting) line() string { return s.key + ": " + s.value + "\n" }

func isSet(from config.Provenance, key string) bool { return from[key] != config.Origin{} }

// addTo adds the setting to a quorumd.yaml, and keeps all other lines. If the result would be invalid, it returns the
// file as it is.
func (s setting) addTo(configuration []byte) []byte {
	text, _ := addAll(configuration, s)
	return text
}

// addAll is like addTo for settings that are possibly only valid together. It reports whether it has added them.
func addAll(configuration []byte, settings ...setting) ([]byte, bool) {
	appended, inserted := slices.Clone(configuration), configuration
	if len(appended) > 0 && !bytes.HasSuffix(appended, []byte("\n")) {
		appended = append(appended, '\n')
	}
	for _, s := range settings {
		appended, inserted = append(appended, s.line()...), s.beforeFirstKey(inserted)
	}
	for _, text := range [][]byte{appended, inserted} {
		r, err := config.ParseResult(ConfigFile, text, nil)
		if err == nil && !slices.ContainsFunc(settings, func(s setting) bool { return !s.isSetOnce(r) }) {
			return text, true
		}
	}
	return configuration, false
}

// isSetOnce is false if the setting overrides a line of the operator.
func (s setting) isSetOnce(r config.Result) bool {
	return isSet(r.From, s.key) && !slices.ContainsFunc(r.Mistakes, func(e config.Error) bool { return e.Key == s.key && errors.Is(e.Cause, config.ErrRepeated) })
}

// beforeFirstKey inserts the setting into a file that takes no further line: JSON, or YAML that is indented or has an
// end marker. It returns nil if it finds no place.
func (s setting) beforeFirstKey(configuration []byte) []byte {
	var doc yaml.Node
	text := bytes.TrimPrefix(configuration, []byte("\ufeff"))
	if yaml.Unmarshal(text, &doc) != nil || len(doc.Content) == 0 {
		return nil
	}
	root, lines := doc.Content[0], slices.Collect(bytes.Lines(text))
	if root.Line > len(lines) || root.Column > len(lines[root.Line-1]) {
		return nil
	}
	at := len(slices.Concat(lines[:root.Line-1]...)) + root.Column - 1
	if root.Style&yaml.FlowStyle == 0 {
		return slices.Concat(text[:at], fmt.Appendf(nil, "%s%*s", s.line(), root.Column-1, ""), text[at:])
	}
	if strings.Contains(s.value, "/") {
		s.value = strconv.Quote(s.value)
	}
	return slices.Concat(text[:at+1], fmt.Appendf(nil, "%q: %s, ", s.key, s.value), text[at+1:])
}
