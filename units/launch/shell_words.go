package launch

import (
	"strconv"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// The parser's own package expand stops at the first word that it cannot expand. Here such a word
// must become a placeholder, so that the other arguments remain known.

// fieldList collects the arguments that result from the words of a command.
type fieldList struct {
	done []string
	last strings.Builder
	open bool // last is an argument, even if it is empty
}

func (f *fieldList) add(text string) {
	f.last.WriteString(text)
	f.open = true
}

func (f *fieldList) end() {
	if f.open {
		f.done = append(f.done, f.last.String())
	}
	f.last.Reset()
	f.open = false
}

// addSplit adds the value of a variable without quotes, in which spaces separate arguments.
func (f *fieldList) addSplit(text string) {
	for s := (&scanner{rest: text}); s.rest != ""; {
		if part := s.until(blanks + "\n"); part != "" {
			f.add(part)
		} else {
			s.take(1)
			f.end()
		}
	}
}

// fields returns the arguments of a command.
func (sh *shell) fields(words []*syntax.Word) []string {
	var f fieldList
	for _, w := range words {
		if source := sh.sourceOf(w); sh.params != nil && (source == `"$@"` || source == `"${@}"`) {
			sh.spend(64 * len(sh.params))
			f.done = append(f.done, sh.params[1:]...)
			continue
		}
		for _, part := range w.Parts {
			_, ownSeparators := sh.local["IFS"]
			switch _, isVariable := part.(*syntax.ParamExp); {
			case isVariable && ownSeparators:
				f.add(sh.unsupported(part))
			case isVariable:
				f.addSplit(sh.part(part, false))
			case expandsToPaths(part):
				f.add(sh.unsupported(w))
			default:
				f.add(sh.part(part, false))
			}
		}
		f.end()
	}
	return f.done
}

// expandsToPaths reports whether text without quotes has wildcards for files, or a list in braces.
func expandsToPaths(part syntax.WordPart) bool {
	lit, ok := part.(*syntax.Lit)
	return ok && (strings.HasPrefix(lit.Value, "/") && strings.ContainsAny(lit.Value, "*?[") || strings.Contains(lit.Value, "{") && strings.Contains(lit.Value, ","))
}

// word returns the value of a word that the shell does not split, such as that of an assignment.
func (sh *shell) word(w *syntax.Word) string {
	if w == nil {
		return ""
	}
	return sh.parts(w.Parts, false)
}

func (sh *shell) parts(parts []syntax.WordPart, quoted bool) string {
	var b strings.Builder
	for _, part := range parts {
		b.WriteString(sh.part(part, quoted))
	}
	return b.String()
}

func (sh *shell) part(part syntax.WordPart, quoted bool) string {
	switch part := part.(type) {
	case *syntax.Lit:
		if quoted || !strings.HasPrefix(part.Value, "~") {
			return showZeros.Replace(unescape(part.Value, quoted))
		}
	case *syntax.SglQuoted:
		if !part.Dollar {
			return showZeros.Replace(part.Value)
		}
	case *syntax.DblQuoted:
		if !part.Dollar {
			return sh.parts(part.Parts, true)
		}
	case *syntax.ParamExp:
		return sh.parameter(part)
	}
	return sh.unsupported(part)
}

// unescape removes backslashes. In double quotes, they escape only a few characters.
func unescape(text string, quoted bool) string {
	var b strings.Builder
	s := &scanner{rest: text}
	for b.WriteString(s.until(`\`)); s.rest != ""; b.WriteString(s.until(`\`)) {
		if s.take(1); s.rest == "" || quoted && !s.at("$`\"\\") {
			b.WriteByte('\\')
		}
		b.WriteString(s.take(1))
	}
	return b.String()
}

// parameter returns the value of $NAME, ${NAME} or ${NAME:-default}.
func (sh *shell) parameter(p *syntax.ParamExp) string {
	if p.Param == nil {
		return sh.unsupported(p)
	}
	name, source := p.Param.Value, sh.sourceOf(p)
	hasDefault := strings.HasPrefix(source, "${"+name+":-") && p.Exp != nil
	if !hasDefault && source != "$"+name && source != "${"+name+"}" {
		return sh.unsupported(p)
	}
	var text string
	switch n, err := strconv.ParseUint(name, 10, 16); {
	case validName(name):
		text = sh.lookup(sh.process, name)
	case sh.params == nil || err != nil && name != "@" && name != "*":
		return sh.unsupported(p)
	case err != nil:
		text = strings.Join(sh.params[1:], " ")
	case int(n) < len(sh.params):
		text = sh.params[n]
	}
	switch {
	case !sh.spend(len(text)):
		return sh.unknown(errTooComplex)
	case text != "" || !hasDefault:
		return text
	case strings.ContainsAny(source, `'"\`): // their meaning depends on the quotes around the variable
		return sh.unsupported(p)
	}
	return sh.word(p.Exp.Word)
}

// unsupported returns the placeholder for a part of the script, such as $(hostname). The message
// quotes only the first word, because the rest can contain a secret.
func (sh *shell) unsupported(n syntax.Node) string {
	source := sh.sourceOf(n)
	if first, _, cut := strings.Cut(source, " "); cut {
		source = first + " ..."
	}
	return sh.unknownf(sh.origin, "only the shell can work out the value of %q", short(source))
}

func (sh *shell) sourceOf(n syntax.Node) string {
	end := min(int(n.End().Offset()), len(sh.text))
	return sh.text[min(int(n.Pos().Offset()), end):end]
}
