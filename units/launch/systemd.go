package launch

import (
	"fmt"
	"strings"
	"unicode/utf8"
)

// This file has systemd's rules for environment files (systemd.exec) and for variables in commands
// (systemd.service). No library for Go implements them: the readers of ".env" files remove comments
// after a value and replace variables, and systemd does neither.

const (
	lineEnds = "\r\n"
	blanks   = " \t"
	spaces   = blanks + lineEnds
)

// systemdFile returns the variables of a file of EnvironmentFile=. If systemd rejects the file, it
// also returns an error.
func (r *reader) systemdFile(path, text string) (vars map[string]variable, err error) {
	if i := strings.IndexByte(text, 0); i >= 0 {
		return nil, fmt.Errorf("%s: the line has a zero byte, as text in UTF-16 does", place(path, 1+strings.Count(text[:i], "\n")))
	}
	vars = map[string]variable{}
	for _, a := range assignments(text, false) {
		v := variable{text: a.value, origin: place(path, a.line)}
		switch {
		case !validText(a.name) || !validText(a.value):
			err = fmt.Errorf("%s: the line is not valid UTF-8", v.origin)
			v.text = r.unknown(err)
		case !validName(a.name) && strings.Contains(a.name, "ETCD_"):
			r.notes = append(r.notes, fmt.Errorf("%s: systemd ignores this line, because the text before \"=\" is not only a name: remove words such as export, and a byte order mark", v.origin))
		case strings.HasPrefix(a.name, "ETCD_") && hasComment(a.value):
			r.notes = append(r.notes, fmt.Errorf("%s: systemd keeps a comment after a value as part of the value: move it to a line of its own", v.origin))
		}
		if validName(a.name) {
			vars[a.name] = v
		}
	}
	old := map[string]string{}
	for _, a := range assignments(text, true) {
		old[a.name] = a.value
	}
	for name, v := range vars {
		if text, set := old[name]; (!set || text != v.text) && r.doubt(v.text) == nil {
			v.text = r.unknownf(v.origin, "a comment before this line ends with a backslash, which continues the comment only before systemd 254: remove the backslash")
			vars[name] = v
		}
	}
	return vars, err
}

func hasComment(value string) bool {
	return strings.Contains(value, " #") || strings.Contains(value, "# ")
}

// assignment is a variable in an environment file, and the line on which it begins.
type assignment struct {
	name, value string
	line        int
}

// assignments splits an environment file. With longComments, a backslash continues a comment on the
// next line.
func assignments(text string, longComments bool) (all []assignment) {
	s := &scanner{rest: text, line: 1}
	for s.skip(spaces); s.rest != ""; s.skip(spaces) {
		if s.at("#;") {
			for s.until(lineEnds + `\`); s.at(`\`); s.until(lineEnds + `\`) {
				if s.take(1); longComments {
					s.take(1)
				}
			}
			continue
		}
		line, name := s.line, s.take(1)
		if name += s.until("=" + lineEnds); s.at("=") {
			s.take(1)
			all = append(all, assignment{strings.TrimRight(name, blanks), s.value(), line})
		}
	}
	return all
}

// scanner consumes a text, and counts its lines.
type scanner struct {
	rest string
	line int
}

func (s *scanner) at(chars string) bool {
	return s.rest != "" && strings.IndexByte(chars, s.rest[0]) >= 0
}

func (s *scanner) take(n int) string {
	text := s.rest[:min(n, len(s.rest))]
	s.rest, s.line = s.rest[len(text):], s.line+strings.Count(text, "\n")
	return text
}

func (s *scanner) skip(chars string) { s.take(len(s.rest) - len(strings.TrimLeft(s.rest, chars))) }

func (s *scanner) until(chars string) string {
	if i := strings.IndexAny(s.rest, chars); i >= 0 {
		return s.take(i)
	}
	return s.take(len(s.rest))
}

// value reads any number of quoted parts, and then the rest of the line. In that rest, quotes and
// "#" are normal characters.
func (s *scanner) value() string {
	var b strings.Builder
	for s.skip(blanks); s.at(`'"`); s.skip(blanks) {
		if s.take(1) == "'" {
			b.WriteString(s.until("'"))
		} else {
			s.doubleQuoted(&b)
		}
		s.take(1)
	}
	for {
		part := s.until(lineEnds + `\`)
		if !s.at(`\`) {
			return b.String() + strings.TrimRight(part, blanks)
		}
		s.take(1)
		b.WriteString(part + strings.Trim(s.take(1), lineEnds))
	}
}

func (s *scanner) doubleQuoted(b *strings.Builder) {
	for b.WriteString(s.until(`"\`)); s.at(`\`); b.WriteString(s.until(`"\`)) {
		s.take(1)
		switch c := s.take(1); c {
		case "\n", "":
		case `"`, `\`, "`", "$":
			b.WriteString(c)
		default:
			b.WriteString(`\` + c)
		}
	}
}

func validName(name string) bool {
	return name != "" && (name[0] < '0' || name[0] > '9') && !strings.ContainsFunc(name, func(c rune) bool {
		return c != '_' && (c < 'A' || c > 'Z') && (c < 'a' || c > 'z') && (c < '0' || c > '9')
	})
}

// validText reports whether systemd accepts a text as UTF-8. It also rejects noncharacters.
func validText(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, func(c rune) bool { return c >= 0xfdd0 && c <= 0xfdef || c&0xfffe == 0xfffe })
}

// expand replaces the variables in a command of the unit. $NAME counts only as a whole argument, and
// becomes any number of arguments. ${NAME} never splits an argument. A variable in the value of
// another variable is not replaced.
func (r *reader) expand(p process, c Command) []string {
	if c.Literal || len(c.Argv) == 0 {
		return c.Argv
	}
	argv := []string{c.Argv[0]}
	for _, arg := range c.Argv[1:] {
		if name, ok := strings.CutPrefix(arg, "$"); ok && !strings.HasPrefix(name, "{") && !strings.HasPrefix(name, "$") {
			argv = append(argv, splitValue(r.lookup(p, name))...)
		} else {
			argv = append(argv, r.expandBraces(p, arg))
		}
	}
	return argv
}

func (r *reader) expandBraces(p process, arg string) string {
	var b strings.Builder
	s := &scanner{rest: arg}
	for b.WriteString(s.until("$")); s.rest != ""; b.WriteString(s.until("$")) {
		switch start := s.take(2); start {
		case "$$":
			b.WriteByte('$')
		case "${":
			if name := s.until(":}"); s.at("}") {
				s.take(1)
				b.WriteString(r.lookup(p, name))
			} else { // systemd leaves forms such as ${NAME:-default} to a shell
				b.WriteString(start + name)
			}
		default:
			b.WriteString(start)
		}
	}
	return b.String()
}

// splitValue splits the value of $NAME at spaces. It removes quotes and backslashes.
func splitValue(text string) (words []string) {
	s := &scanner{rest: text}
	for s.skip(spaces); s.rest != ""; s.skip(spaces) {
		var word strings.Builder
		for quote := ""; s.rest != "" && (quote != "" || !s.at(spaces)); {
			switch c := s.take(1); {
			case c == `\`:
				word.WriteString(s.take(1))
			case c == quote:
				quote = ""
			case quote == "" && (c == `"` || c == "'"):
				quote = c
			default:
				word.WriteString(c)
			}
		}
		words = append(words, word.String())
	}
	return words
}
