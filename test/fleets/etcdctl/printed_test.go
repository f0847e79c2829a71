//go:build linux

// Package etcdctl finds each command of etcdctl that quorumd can print, and pastes it into a shell.
package etcdctl

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/model"
)

// inText matches a command up to the end of its line or its quotes.
var inText = regexp.MustCompile(`((?:\w+=\w+ )?quorumd )?etcdctl ((?:--\w+|alarm|auth|compaction|defrag|del|downgrade|endpoint|get|lease|ls|member|move-leader|put|role|snapshot|user|watch)\b[\w =/-]*)`)

// notForNodes are the files whose commands lack the word quorumd for a reason.
var notForNodes = []string{
	"agent/model/advised_command.go", "agent/model/commands.go", // the kinds, which printed adds
	"cmd/quorumd/maintain/certificate.go", // an example for an application's machine
}

// printed returns each command in the product's source with its place. VALUE stands for a computed argument.
func printed(t *testing.T) map[string]string {
	found := map[string]string{}
	for kind := range model.NumCommandKinds {
		if strings.HasPrefix(kind.String(), "etcdctl ") {
			found[kind.With().At("").String()] = "model.CommandKind"
		}
	}
	root := os.DirFS("../../..")
	for _, dir := range []string{"agent", "cmd/quorumd", "lifecycle", "units"} {
		must(t, fs.WalkDir(root, dir, func(path string, _ fs.DirEntry, err error) error {
			isProduct := strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go")
			if err != nil || !isProduct || slices.Contains(notForNodes, path) {
				return err
			}
			file, err := parser.ParseFile(token.NewFileSet(), "../../../"+path, nil, parser.SkipObjectResolution)
			must(t, err)
			for node := range ast.Preorder(file) {
				for _, line := range commandsIn(node) {
					found[line] = path
				}
			}
			return nil
		}))
	}
	return found
}

func commandsIn(node ast.Node) []string {
	call, ok := node.(*ast.CallExpr)
	if !ok || types.ExprString(call.Fun) != "model.Etcdctl" {
		return inText.FindAllString(literal(node), -1)
	}
	var args []string
	for _, arg := range call.Args[1:] {
		args = append(args, cmp.Or(literal(arg), "VALUE"))
	}
	return []string{model.Etcdctl("", args...).String()}
}

func literal(node ast.Node) (text string) {
	if lit, ok := node.(*ast.BasicLit); ok {
		text, _ = strconv.Unquote(lit.Value) // a number has no text
	}
	return text
}

func TestEachCommandHasStep(t *testing.T) {
	found := printed(t)
	for _, s := range slices.Concat(steps, stepsOf35) {
		if found[s.printed] == "" {
			t.Errorf("quorumd does not print %q", s.printed)
		}
	}
	for line, place := range found {
		if !slices.ContainsFunc(slices.Concat(steps, stepsOf35), func(s step) bool { return s.printed == line }) {
			t.Errorf("%s prints %q, which no step runs; begin it with quorumd, or use model.Etcdctl, and add it to the steps", place, line)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
