package fakesystemd

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/units"
)

// settings contains the settings from Unit.Settings and drop-ins.
type settings struct {
	env         []string // "K=V"; if a name occurs twice, the last value applies
	conditions  []condition
	check       []string      // ExecCondition=, at most one
	stop        []command     // ExecStop=
	stopPost    []command     // ExecStopPost=
	stopTimeout time.Duration // TimeoutStopSec=; 0 means Unit.StopTimeout
	files       []string      // drop-in files, in order
}

// command is one program with its arguments.
type command struct {
	argv    []string
	mayFail bool // "-" before the path, so a failure is ignored
}

// condition is one ConditionPathExists=.
type condition struct {
	path   string
	negate bool // ConditionPathExists=!path
}

func (c condition) holds() bool {
	_, err := os.Stat(c.path)
	return (err == nil) != c.negate
}

// specifiers contains the values of specifiers such as %m.
type specifiers map[byte]string

// readSettings reads a unit's own settings and then its drop-ins. As in systemd, drop-ins are
// sorted by file name over all directories. If the directories dirs.System and dirs.Runtime contain
// drop-ins with the same file name, only the one in dirs.System is read.
func readSettings(dirs units.Dirs, unit Unit, spec specifiers) (settings, error) {
	byName := map[string]string{}
	for _, root := range []string{dirs.Runtime, dirs.System} {
		entries, err := os.ReadDir(filepath.Join(root, unit.Name+".d"))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return settings{}, err
		}
		for _, e := range entries {
			if strings.HasSuffix(e.Name(), ".conf") && !strings.HasPrefix(e.Name(), ".") {
				byName[e.Name()] = filepath.Join(root, unit.Name+".d", e.Name())
			}
		}
	}
	var names []string
	for name := range byName {
		names = append(names, name)
	}
	slices.Sort(names)
	var s settings
	if err := s.parse(unit.Settings, spec); err != nil {
		return settings{}, fmt.Errorf("%s: %w", unit.Name, err)
	}
	for _, name := range names {
		text, err := os.ReadFile(byName[name])
		if err != nil {
			return settings{}, err
		}
		if err := s.parse(string(text), spec); err != nil {
			return settings{}, fmt.Errorf("%s: %w", byName[name], err)
		}
		s.files = append(s.files, byName[name])
	}
	return s, nil
}

// parse adds the settings of one drop-in.
func (s *settings) parse(text string, spec specifiers) error {
	section := ""
	for i, line := range joinLines(text) {
		line = strings.TrimSpace(line)
		switch {
		case line == "" || line[0] == '#' || line[0] == ';':
			continue
		case line[0] == '[' && line[len(line)-1] == ']':
			section = line[1 : len(line)-1]
			continue
		}
		key, value, ok := strings.Cut(line, "=")
		if !ok {
			return fmt.Errorf("line %d is not an assignment: %q", i+1, line)
		}
		if err := s.set(section+"."+strings.TrimSpace(key), strings.TrimSpace(value), spec); err != nil {
			return fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	return nil
}

func (s *settings) set(key, value string, spec specifiers) error {
	switch key {
	case "Service.Environment":
		return s.addEnv(value, spec)
	case "Service.ExecCondition":
		return s.setCheck(value, spec)
	case "Service.ExecStop":
		return addCommand(&s.stop, value, spec)
	case "Service.ExecStopPost":
		return addCommand(&s.stopPost, value, spec)
	case "Service.TimeoutStopSec":
		d, err := time.ParseDuration(value)
		s.stopTimeout = d
		return err
	case "Unit.ConditionPathExists":
		if value == "" {
			s.conditions = nil
			return nil
		}
		path, negate := strings.CutPrefix(value, "!")
		path, err := expand(path, spec)
		if err != nil {
			return err
		}
		if !filepath.IsAbs(path) {
			return fmt.Errorf("condition with a relative path %q", path)
		}
		s.conditions = append(s.conditions, condition{path, negate})
		return nil
	case "Unit.Description", "Unit.Documentation", "Unit.Wants", "Unit.After", "Service.ExecStartPost":
		return nil // the emulator ignores these settings
	}
	return fmt.Errorf("unknown setting %s", key)
}

// setCheck sets the command of ExecCondition=. The emulator supports only one such command.
func (s *settings) setCheck(value string, spec specifiers) (err error) {
	if s.check != nil && value != "" {
		return errors.New("more than one ExecCondition=")
	}
	s.check, err = parseCommand(value, spec)
	return err
}

// addCommand appends a command to a list. An empty value empties the list.
func addCommand(list *[]command, value string, spec specifiers) error {
	if value == "" {
		*list = nil
		return nil
	}
	line, mayFail := strings.CutPrefix(value, "-")
	argv, err := parseCommand(line, spec)
	*list = append(*list, command{argv, mayFail})
	return err
}

// parseCommand splits a command into words, as systemd does. The prefix "+", which means root
// rights, has no effect, because all processes have the same user.
func parseCommand(value string, spec specifiers) ([]string, error) {
	argv, err := splitWords(strings.TrimPrefix(value, "+"))
	if err != nil {
		return nil, err
	}
	for i := range argv {
		if argv[i], err = expand(argv[i], spec); err != nil {
			return nil, err
		}
		argv[i] = strings.ReplaceAll(argv[i], "$$", "$") // variables are not supported
	}
	if len(argv) > 0 && !filepath.IsAbs(argv[0]) {
		return nil, fmt.Errorf("command with a relative path %q", argv[0])
	}
	return argv, nil
}

func (s *settings) addEnv(value string, spec specifiers) error {
	if value == "" {
		s.env = nil
		return nil
	}
	words, err := splitWords(value)
	if err != nil {
		return err
	}
	for _, w := range words {
		if w, err = expand(w, spec); err != nil {
			return err
		}
		if name, _, ok := strings.Cut(w, "="); !ok || name == "" {
			return fmt.Errorf("invalid environment assignment %q", w)
		}
		s.env = append(s.env, w)
	}
	return nil
}

// joinLines splits text into lines. If a line ends with a backslash, joinLines joins it with the
// next line, and skips comments between the two. The line numbers in errors count joined lines as
// one line.
func joinLines(text string) []string {
	var lines []string
	open := false
	for line := range strings.SplitSeq(text, "\n") {
		if t := strings.TrimLeft(line, " \t"); open && (strings.HasPrefix(t, "#") || strings.HasPrefix(t, ";")) {
			continue
		}
		body, more := line, strings.HasSuffix(line, `\`)
		if more {
			body = line[:len(line)-1] + " "
		}
		if open {
			lines[len(lines)-1] += body
		} else {
			lines = append(lines, body)
		}
		open = more
	}
	return lines
}

// splitWords splits a value into words, as systemd does for Environment=. Words can be quoted, and
// contain C escapes such as \n.
func splitWords(s string) ([]string, error) {
	var words []string
	var word []byte
	inWord, quote := false, byte(0)
	for i := 0; i < len(s); i++ {
		c := s[i]
		switch {
		case c == '\\':
			r, n, err := unescape(s[i+1:])
			if err != nil {
				return nil, err
			}
			word, inWord = append(word, r...), true
			i += n
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '"' || c == '\''):
			quote, inWord = c, true
		case quote == 0 && (c == ' ' || c == '\t' || c == '\n' || c == '\r'):
			if inWord {
				words, word, inWord = append(words, string(word)), nil, false
			}
		default:
			word, inWord = append(word, c), true
		}
	}
	if quote != 0 {
		return nil, fmt.Errorf("unbalanced quotes in %q", s)
	}
	if inWord {
		words = append(words, string(word))
	}
	return words, nil
}

// unescape decodes a C escape. s begins after the backslash. unescape also returns the length of
// the escape: 1 for "n", and 3 for "x41".
func unescape(s string) (string, int, error) {
	if s == "" {
		return "", 0, errors.New("backslash at the end")
	}
	simple := map[byte]string{'a': "\a", 'b': "\b", 'f': "\f", 'n': "\n", 'r': "\r", 't': "\t",
		'v': "\v", '\\': `\`, '"': `"`, '\'': `'`, 's': " "}
	if r, ok := simple[s[0]]; ok {
		return r, 1, nil
	}
	if s[0] == 'x' && len(s) >= 3 {
		var b byte
		if _, err := fmt.Sscanf(s[1:3], "%2x", &b); err == nil && b != 0 {
			return string([]byte{b}), 3, nil
		}
	}
	return "", 0, fmt.Errorf("unknown escape \\%s", s[:1])
}

// expand replaces % specifiers.
func expand(s string, spec specifiers) (string, error) {
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		if s[i] != '%' {
			b.WriteByte(s[i])
			continue
		}
		i++
		if i == len(s) {
			return "", fmt.Errorf("incomplete specifier at the end of %q", s)
		}
		v, ok := spec[s[i]]
		if s[i] == '%' {
			v, ok = "%", true
		}
		if !ok {
			return "", fmt.Errorf("unknown specifier %%%c in %q", s[i], s)
		}
		b.WriteString(v)
	}
	return b.String(), nil
}
