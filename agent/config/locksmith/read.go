package locksmith

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
)

// Settings are locksmithd's variables. A flag is saved as the variable that it overrides.
type Settings struct {
	unit, file, flag map[string]Setting
	// files are the files with variables that the unit reads, in this order.
	files []string
}

// Setting is a value and its position.
type Setting struct{ Value, From string }

// Get returns the value that locksmithd uses. An empty value counts as not set.
func (s Settings) Get(name string) (Setting, bool) {
	for _, layer := range []map[string]Setting{s.flag, s.file, s.unit} {
		if v, ok := layer[name]; ok && v.Value != "" {
			return v, true
		}
	}
	return Setting{}, false
}

// Missing returns a file that the unit reads in addition to update.conf, and whose name is not
// among the given files. It returns "" if there is no such file.
func (s Settings) Missing(given []string) string {
	for _, file := range s.files {
		base := filepath.Base(file)
		if base != "update.conf" && !slices.ContainsFunc(given, func(g string) bool { return filepath.Base(g) == base }) {
			return file
		}
	}
	return ""
}

// names returns the names of all variables that have a value.
func (s Settings) names() []string {
	var out []string
	for _, layer := range []map[string]Setting{s.flag, s.file, s.unit} {
		for name := range layer {
			if _, ok := s.Get(name); ok {
				out = append(out, name)
			}
		}
	}
	return out
}

// Read adds one file. A file with sections is a unit or a drop-in. Any other file has lines
// NAME=VALUE. A later file overrides an earlier file of the same kind.
func (s *Settings) Read(name, content string) error {
	if s.unit == nil {
		s.unit, s.file, s.flag = map[string]Setting{}, map[string]Setting{}, map[string]Setting{}
	}
	lines := logicalLines(content)
	isUnit := false
	for _, l := range lines {
		isUnit = isUnit || strings.HasPrefix(l.text, "[")
	}
	section := ""
	for _, l := range lines {
		at := fmt.Sprintf("%s:%d", name, l.number)
		if isUnit && strings.HasPrefix(l.text, "[") {
			section = l.text
			continue
		}
		key, value, ok := strings.Cut(l.text, "=")
		if !ok {
			return fmt.Errorf("%s: invalid line %q: must be NAME=VALUE", at, l.text)
		}
		key, value = strings.TrimSpace(key), strings.TrimSpace(value)
		if !isUnit {
			s.file[key] = Setting{unquote(value), at}
			continue
		}
		if section == "[Service]" {
			if err := s.service(at, key, value); err != nil {
				return err
			}
		}
	}
	return nil
}

// service reads one line of a unit's section [Service].
func (s *Settings) service(at, key, value string) error {
	words, err := split(value)
	if err != nil {
		return fmt.Errorf("%s: %w", at, err)
	}
	switch key {
	case "Environment":
		if len(words) == 0 {
			clear(s.unit)
		}
		for _, w := range words {
			if name, v, ok := strings.Cut(w, "="); ok {
				s.unit[name] = Setting{v, at}
			}
		}
	case "ExecStart":
		clear(s.flag)
		s.flags(at, words)
	case "EnvironmentFile":
		if len(words) == 0 {
			s.files = nil
		}
		for _, w := range words {
			s.files = append(s.files, strings.TrimPrefix(w, "-"))
		}
	}
	return nil
}

// flags reads the flags of a command line: -name=value, -name value, two dashes.
func (s *Settings) flags(at string, words []string) {
	for i := 1; i < len(words); i++ {
		name, isFlag := strings.CutPrefix(words[i], "-")
		if !isFlag {
			continue
		}
		name, value, given := strings.Cut(strings.TrimPrefix(name, "-"), "=")
		if name == "debug" || name == "version" {
			continue
		}
		if !given && i+1 < len(words) {
			i++
			value = words[i]
		}
		variable := "LOCKSMITHD_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
		if before, twice := s.flag[variable]; twice && name == "endpoint" {
			value = before.Value + "," + value
		}
		s.flag[variable] = Setting{value, at}
	}
}

type logicalLine struct {
	number int
	text   string
}

// logicalLines joins each line that ends with a backslash to the next one, and omits comments.
func logicalLines(content string) []logicalLine {
	var out []logicalLine
	continued := false
	for i, text := range strings.Split(content, "\n") {
		text = strings.TrimSpace(text)
		if !continued && (text == "" || text[0] == '#' || text[0] == ';') {
			continue
		}
		body, more := strings.CutSuffix(text, `\`)
		if continued {
			last := &out[len(out)-1]
			last.text = strings.TrimSpace(last.text + " " + body)
		} else {
			out = append(out, logicalLine{i + 1, body})
		}
		continued = more
	}
	return out
}

// unquote removes one pair of quotes.
func unquote(s string) string {
	if n := len(s); n >= 2 && (s[0] == '"' || s[0] == '\'') && s[n-1] == s[0] {
		return s[1 : n-1]
	}
	return s
}

// split returns the words of a line of a unit. A text in quotes is one word.
func split(s string) ([]string, error) {
	var out []string
	var word strings.Builder
	var quote rune
	in := false
	for _, r := range s {
		switch {
		case quote != 0 && r == quote:
			quote = 0
		case quote == 0 && (r == '"' || r == '\''):
			quote, in = r, true
		case quote == 0 && unicode.IsSpace(r):
			if in {
				out = append(out, word.String())
				word.Reset()
			}
			in = false
		default:
			word.WriteRune(r)
			in = true
		}
	}
	if quote != 0 {
		return nil, fmt.Errorf("a quote %c is not closed in %q", quote, s)
	}
	if in {
		out = append(out, word.String())
	}
	return out, nil
}
