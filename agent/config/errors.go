package config

import (
	"fmt"
	"strings"
)

// Error is one error in the configuration.
type Error struct {
	// Origin is the position of the error.
	Origin Origin
	// Key is the invalid key, or empty if the error concerns the whole file.
	Key string
	// Problem describes what is wrong and what is valid.
	Problem string
}

// Error returns the message in one line.
func (e Error) Error() string {
	parts := []string{e.Origin.String()}
	if e.Key != "" {
		parts = append(parts, e.Key)
	}
	return strings.Join(append(parts, e.Problem), ": ")
}

// Errors contains all errors of a configuration. The errors in the file are first, sorted by line.
// Then follow the errors in the environment, and the errors in combinations of keys.
type Errors []Error

func (e Errors) Error() string {
	lines := make([]string, len(e))
	for i, one := range e {
		lines[i] = one.Error()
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

// didYouMean returns a suggestion after a typo, such as "; did you mean etcd.data_dir?". It returns
// "" if no candidate is similar.
func didYouMean(s string, candidates []string) string {
	// Look for the same name in another section.
	if last := s[strings.LastIndexByte(s, '.')+1:]; len(last) > 2 {
		for _, c := range candidates {
			if strings.HasSuffix(c, "."+last) {
				return fmt.Sprintf("; did you mean %s?", c)
			}
		}
	}
	best, bestAt := "", min(len(s)/3+1, 3)
	for _, c := range candidates {
		if d := distance(s, c); d <= bestAt && (best == "" || d < bestAt) {
			best, bestAt = c, d
		}
	}
	if best == "" {
		return ""
	}
	return fmt.Sprintf("; did you mean %s?", best)
}

// distance returns how many bytes must be inserted, deleted or replaced to turn a into b. To save
// time, it returns 100 if one of the strings is longer than 100 bytes.
func distance(a, b string) int {
	const long = 100
	if len(a) > long || len(b) > long {
		return long
	}
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			cost := 1
			if a[i] == b[j] {
				cost = 0
			}
			next := min(diagonal+cost, row[j]+1, row[j+1]+1)
			diagonal, row[j+1] = row[j+1], next
		}
	}
	return row[len(b)]
}
