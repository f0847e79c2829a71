package launch

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"strings"

	"mvdan.cc/sh/v3/syntax"
)

// shell follows a script without running any of its commands.
type shell struct {
	*reader
	process                 // env also has the variables that are not exported
	local   map[string]bool // the variables that are not exported
	// exportAll is the option -a.
	exportAll bool
	// params are $0, $1 and so on. They are nil if they are unknown.
	params []string
	file   string // the sourced file, or "" in the script of the unit
	text   string
}

// shellCommand follows "sh -c SCRIPT". It reports false for other arguments, such as a file.
func (r *reader) shellCommand(p process, args []string) bool {
	options := ""
	for ; len(args) > 0 && strings.HasPrefix(args[0], "-"); args = args[1:] {
		if strings.HasPrefix(args[0], "--") {
			continue
		}
		if options += args[0]; strings.HasSuffix(args[0], "o") && len(args) > 1 {
			args = args[1:] // as in: -o pipefail
		}
	}
	if !strings.Contains(options, "c") || len(args) == 0 {
		return false
	}
	sh := &shell{reader: r, process: r.fork(p), local: map[string]bool{}, exportAll: strings.Contains(options, "a"), params: args[1:]}
	if len(sh.params) == 0 {
		sh.params = []string{"sh"}
	}
	if err := sh.script("", args[0]); err != nil {
		sh.unseen, sh.wrapped = err, true
		r.offer(start{process: sh.process, program: "sh"})
	}
	return true
}

// The parser drops zero bytes, so the script gets another character for those of placeholders.
var (
	hideZeros = strings.NewReplacer("\x00", "\uf8ff")
	showZeros = strings.NewReplacer("\uf8ff", "\x00")
)

// script follows the commands in a text.
func (sh *shell) script(file, text string) error {
	sh.depth++
	defer func(file, text, origin string) { sh.file, sh.text, sh.origin = file, text, origin; sh.depth-- }(sh.file, sh.text, sh.origin)
	if len(text) > MaxScriptSize {
		return fmt.Errorf("%s: the script is too large: must have at most %d bytes", sh.origin, MaxScriptSize)
	}
	if !sh.spend(16 * len(text)) {
		return errTooComplex
	}
	sh.file, sh.text = file, hideZeros.Replace(text)
	parsed, err := syntax.NewParser().Parse(strings.NewReader(sh.text), file)
	switch {
	case err != nil && file == "":
		return fmt.Errorf("%s: cannot parse the script: %w", sh.origin, err)
	case err != nil:
		return err // begins with the file and the line
	}
	for _, s := range parsed.Stmts {
		sh.statement(s)
	}
	return nil
}

func (sh *shell) statement(s *syntax.Stmt) {
	if s.Cmd == nil || !sh.spend(64) {
		return
	}
	if sh.file != "" {
		sh.origin = place(sh.file, int(s.Pos().Line()))
	}
	switch c := s.Cmd.(type) {
	case *syntax.CallExpr:
		sh.call(c)
	case *syntax.DeclClause:
		sh.declare(c)
	case *syntax.Block:
		for _, inner := range c.Stmts {
			sh.statement(inner)
		}
	case *syntax.BinaryCmd:
		sh.binary(c)
	default:
		sh.compound(c)
	}
	for _, to := range s.Redirs {
		sh.earlier = append(sh.earlier, []string{">", sh.word(to.Word)})
	}
}

func (sh *shell) binary(c *syntax.BinaryCmd) {
	switch c.Op {
	case syntax.AndStmt: // each command of a chain runs only after all commands before it
		rest := []*syntax.Stmt{c.Y}
		first := c.X
		for left, ok := first.Cmd.(*syntax.BinaryCmd); ok && left.Op == syntax.AndStmt; left, ok = first.Cmd.(*syntax.BinaryCmd) {
			first, rest = left.X, append(rest, left.Y)
		}
		sh.statement(first)
		sh.maybe(func() {
			for i := range rest {
				sh.statement(rest[len(rest)-1-i])
			}
		})
	case syntax.OrStmt:
		sh.statement(c.X)
		sh.branch(c.Y)
	default: // a pipe
		sh.maybe(func() { sh.statement(c.X) })
		found := sh.found
		if sh.maybe(func() { sh.statement(c.Y) }); len(found) > 0 && sh.found[0].rank == anyProgram {
			sh.found = found // a filter such as tee
		}
	}
}

// compound follows conditions, loops, functions and subshells. Each of their commands may run.
func (sh *shell) compound(c syntax.Command) {
	syntax.Walk(c, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.WordIter:
			sh.set(n.Name.Value, sh.unknownf(sh.origin, "a loop sets %s", short(n.Name.Value)))
		case *syntax.Word:
			return false
		case *syntax.Stmt:
			sh.branch(n)
			return false
		}
		return true
	})
}

func (sh *shell) branch(s *syntax.Stmt) {
	sh.branches++
	sh.maybe(func() { sh.statement(s) })
	sh.branches--
}

// maybe follows commands that do not always run. What they change is unknown afterwards.
func (sh *shell) maybe(follow func()) {
	before, local, exportAll := sh.fork(sh.process), maps.Clone(sh.local), sh.exportAll
	follow()
	if !sh.spend(0) {
		return
	}
	for name, v := range before.env {
		if _, set := sh.env[name]; !set {
			sh.env[name], sh.local[name] = variable{text: v.text + "?", origin: sh.origin}, local[name]
		}
	}
	for name, v := range sh.env {
		if old, set := before.env[name]; !set || old.text != v.text || local[name] != sh.local[name] {
			v.text = sh.unknownf(v.origin, "the value of %s depends on a condition in the script", short(name))
			sh.env[name] = v
		}
	}
	if sh.dir != before.dir {
		sh.dir = ""
	}
	if sh.exportAll != exportAll {
		sh.unseen = fmt.Errorf("%s: \"set -a\" depends on a condition in the script", sh.origin)
		sh.exportAll = false
	}
}

func (sh *shell) set(name, text string) {
	if _, exists := sh.env[name]; sh.exportAll || !exists {
		sh.local[name] = !sh.exportAll
	}
	sh.env[name] = variable{text: text, origin: sh.origin}
}

// assigned returns the new value of a variable.
func (sh *shell) assigned(a *syntax.Assign) string {
	switch {
	case a.Array != nil || a.Index != nil:
		return sh.unsupported(a)
	case a.Append:
		return sh.lookup(sh.process, a.Name.Value) + sh.word(a.Value)
	}
	return sh.word(a.Value)
}

func (sh *shell) declare(c *syntax.DeclClause) {
	export := c.Variant.Value == "export"
	for _, a := range c.Args {
		if a.Name == nil { // an option, a quoted assignment, or as in: export $(cat file)
			word := sh.word(a.Value)
			if name, text, ok := strings.Cut(word, "="); ok && validName(name) {
				sh.set(name, text)
				sh.local[name] = sh.local[name] && !export
			} else if export = export || word == "-x"; word != "-x" {
				sh.unseen = sh.doubt(sh.unsupported(a))
			}
			continue
		}
		if !a.Naked {
			sh.set(a.Name.Value, sh.assigned(a))
		}
		if _, exists := sh.env[a.Name.Value]; export && !exists {
			sh.set(a.Name.Value, sh.lookup(sh.process, a.Name.Value))
		}
		sh.local[a.Name.Value] = sh.local[a.Name.Value] && !export
	}
}

func (sh *shell) call(c *syntax.CallExpr) {
	argv := sh.fields(c.Args)
	for len(argv) > 0 && (argv[0] == "exec" || argv[0] == "command") {
		argv = argv[1:]
	}
	if len(argv) == 0 {
		for _, a := range c.Assigns {
			sh.set(a.Name.Value, sh.assigned(a))
		}
		return
	}
	if sh.builtin(argv[0], argv[1:]) {
		return
	}
	// The assignments before a command apply only to it, and each can use the ones before it.
	child := *sh
	child.process, child.local, child.exportAll = sh.fork(sh.process), maps.Clone(sh.local), true
	for _, a := range c.Assigns {
		child.set(a.Name.Value, child.assigned(a))
	}
	maps.DeleteFunc(child.env, func(name string, _ variable) bool { return child.local[name] })
	sh.run(child.process, argv)
	sh.earlier = append(sh.earlier, argv)
}

// builtin follows a command that changes the shell itself. It reports false for other commands.
func (sh *shell) builtin(name string, args []string) bool {
	switch name {
	case ".", "source":
		if len(args) > 0 {
			sh.source(args[0])
		}
	case "eval":
		sh.unseen = cmp.Or(sh.script("", strings.Join(args, " ")), sh.doubt(strings.Join(args, " ")), sh.unseen)
	case "cd":
		if sh.dir = ""; len(args) == 1 && filepath.IsAbs(args[0]) {
			sh.dir = args[0]
		}
	case "set":
		sh.setOptions(args)
	case "shift":
		sh.params = nil
	case "unset":
		for _, name := range args {
			delete(sh.env, name)
			delete(sh.local, name)
		}
	case "read":
		for _, name := range args {
			sh.set(name, sh.unknownf(sh.origin, "the script reads %s when the unit starts", short(name)))
		}
	default:
		return false
	}
	return true
}

func (sh *shell) setOptions(args []string) {
	for i, arg := range args {
		switch option := strings.HasPrefix(arg, "-") || strings.HasPrefix(arg, "+"); {
		case i > 0 && strings.HasSuffix(args[i-1], "o") && !option:
			if arg == "allexport" {
				sh.exportAll = args[i-1][0] == '-'
			}
		case arg == "--" || !option:
			sh.params = nil
			return
		case strings.Contains(arg, "a"):
			sh.exportAll = arg[0] == '-'
		}
	}
}

func (sh *shell) source(name string) {
	path, err := sh.onHost(sh.process, name)
	var text string
	if err == nil {
		text, err = sh.readFile(path, MaxScriptSize)
	}
	if err == nil {
		err = sh.script(path, text)
	}
	// A script usually tests whether an optional file exists, and runs "." in a branch.
	if err != nil && (sh.branches == 0 || !errors.Is(err, fs.ErrNotExist)) {
		sh.unseen = err
	}
}
