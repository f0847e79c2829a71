package config

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

// Error is one error in the configuration.
type Error struct {
	// Origin is the position of the error.
	Origin Origin
	// Key is the invalid key, or empty if the error concerns the whole file.
	Key string
	// Problem describes what is wrong and what is valid.
	Problem string
	// Cause is the error that Problem quotes, such as [ErrRepeated], or nil.
	Cause error
}

// ErrRepeated is the cause of an [Error] about a key that is set twice.
var ErrRepeated = errors.New("is already set")

// newError formats the problem as [fmt.Errorf] does.
func newError(at Origin, key, format string, args ...any) Error {
	err := fmt.Errorf(format, args...)
	return Error{Origin: at, Key: key, Problem: err.Error(), Cause: errors.Unwrap(err)}
}

// These limits keep the messages about a wrong file on one screen.
const (
	maxErrors  = 20
	maxValue   = 120 // characters of a value or a key
	maxMessage = 600 // characters
)

// valueInMessage matches a quoted text or a word.
var valueInMessage = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|[^ "]+`)

// Error returns the message in one line. It cuts long values.
func (e Error) Error() string {
	message := valueInMessage.ReplaceAllStringFunc(e.Problem, func(value string) string { return cut(value, maxValue) })
	if e.Key != "" {
		message = cut(e.Key, maxValue) + ": " + message
	}
	return e.Origin.String() + ": " + cut(message, maxMessage)
}

// cut replaces the middle of s with three dots, if s has more than limit characters.
func cut(s string, limit int) string {
	const dots, tail = "...", 10
	if utf8.RuneCountInString(s) <= limit {
		return s
	}
	r := []rune(s)
	return string(r[:limit-len(dots)-tail]) + dots + string(r[len(r)-tail:])
}

// Errors contains all errors of a configuration. The errors in the file are first, sorted by line.
// Then follow the errors in the environment, and the errors in combinations of keys.
type Errors []Error

// Error returns one line for each of the first errors, and the number of the others.
func (e Errors) Error() string {
	var lines []string
	for _, one := range e[:min(len(e), maxErrors)] {
		lines = append(lines, one.Error())
	}
	if len(e) > maxErrors {
		lines = append(lines, fmt.Sprintf("and %d more", len(e)-maxErrors))
	}
	return strings.Join(lines, "\n")
}

// Origin is the position of a value. The zero Origin means that the value is the default.
type Origin struct {
	// File and Line are set if the value is in a file. Line is 0 if an error concerns the whole file.
	File string
	Line int
	// Env is set if the value comes from this variable.
	Env string
	// OldKey is set if the file uses the name that the key had in an earlier release.
	OldKey bool
}

// String returns "default", "FILE:LINE" or "env NAME".
func (o Origin) String() string {
	switch {
	case o.Env != "":
		return "env " + o.Env
	case o.File == "":
		return "default"
	case o.Line == 0:
		return o.File
	}
	return fmt.Sprintf("%s:%d", o.File, o.Line)
}

// Provenance contains the origin of each key's value.
type Provenance map[string]Origin

// Locate adds the line to each error in err that names only a file and a key. It returns err.
func (p Provenance) Locate(err error) error {
	var all Errors
	if errors.As(err, &all) {
		for i, e := range all {
			if at := p[e.Key]; e.Origin.Line == 0 && at.Line != 0 {
				all[i].Origin = at
			}
		}
	}
	return err
}
