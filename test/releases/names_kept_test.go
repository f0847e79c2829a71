//go:build linux

package releases

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/checkout"
)

var (
	// stateField matches the fields of model.State, which are promoted since ad2f8617. The releases disagree
	// about its keyed literals, so only the selectors of the earlier ones keep working.
	stateField = regexp.MustCompile(`^(agent/(?:model|policy)\.State\.\w+) field `)
	// perSource matches the arrays whose length is model.NumSources, which grows with each new source.
	perSource   = regexp.MustCompile(`^agent/\w+\.(Decision\.(Expires|TooOld)|Work\.Every|Core\.FirstIntervals) `)
	arrayLength = regexp.MustCompile(`\[\d+\]`)
)

// keepsWithExceptions is like keeps, but allows the two named exceptions.
func (n goNames) keepsWithExceptions(line string) bool {
	if perSource.MatchString(line) {
		line = arrayLength.ReplaceAllString(line, fmt.Sprintf("[%d]", model.NumSources))
	}
	return n.keeps(stateField.ReplaceAllString(line, "$1 promoted "))
}

// endedNames returns the names of a release that 1964a0de no longer had, or had with another type. Nothing
// guarded the names until then, so only the releases before it have such a list.
func endedNames(t *testing.T, release string) []string {
	if !slices.Contains([]string{"59c8699", "375d826c", "636d9e95"}, release) {
		return nil
	}
	return strings.Fields(string(must(os.ReadFile(filepath.Join("testdata", release, "names-ended.txt")))(t)))
}

// TestGoNames checks that each exported Go name of a release still exists, and has the same type.
func TestGoNames(t *testing.T) {
	b := build{source: must(checkout.Root())(t)}
	if *against != "" {
		b = buildCommit(t, *against)
	}
	present := b.goNames(t)
	for _, release := range released(t) {
		ended := endedNames(t, release)
		for line := range strings.Lines(string(must(os.ReadFile(filepath.Join("testdata", release, "names.txt")))(t))) {
			line = strings.TrimSpace(line)
			name, _, _ := strings.Cut(line, " ")
			if !present.keepsWithExceptions(line) && !slices.Contains(ended, name) {
				t.Errorf("%s has exported %q, but the name is now %q", release, line, present.lines[name])
			}
		}
	}
}

// TestGoNamesCompare checks which changes of a package count as breaking.
func TestGoNamesCompare(t *testing.T) {
	names := func(source string) goNames {
		files := token.NewFileSet()
		f := must(parser.ParseFile(files, "p.go", "package p; "+source, 0))(t)
		return namesOf(must(new(types.Config).Check(module+"agent/p", files, []*ast.File{f}, nil))(t))
	}
	for _, c := range []struct{ was, now, broken string }{
		{"func F(a int) {}", "func F(b int) {}; func G() {}", ""},
		{"func F() {}", "", "F"},
		{"func F(int) {}", "func F(int64) {}", "F"},
		{"func F([]int) {}", "func F(...int) {}", "F"},
		{"func F() {}", "func F() error { return nil }", "F"},
		{"func F[T any](T) {}", "func F[U any](U) {}", ""},
		{"func F[T any](T) {}", "func F[T comparable](T) {}", "F"},
		{"func F(int) {}", "var F = func(int) {}", ""},
		{"type T[A any] []A; func F(T[int]) {}", "type U[A any] []A; type T[A any] = U[A]; func F(U[int]) {}", ""},
		{"const C = 1", "var C = 1", "C"},
		{"type T int", "type T string", "T"},
		{"type T struct{ A int }", "type T struct{ B, A int }", ""},
		{"type T struct{ A, B int }", "type T struct{ A int }", "T.B"},
		{"type T struct{ A int }", "type T struct{ E }; type E struct{ A int }", "T.A"},
		{"type T struct{ *e }; type e struct{ A int }", "type T struct{ A int }", ""},
		{"type T struct{ *e }; type e struct{ A int }", "type T struct{}", "T.A"},
		{"type T int; func (*T) M() {}", "type T int; func (T) M() {}", ""},
		{"type T int; func (T) M() {}", "type T int; func (*T) M() {}", "T.M"},
		{"type I interface{ M() }", "type I interface{ M(); N() }", "I"},
		{"type I interface{ M(); m() }", "type I interface{ M(); N(); m() }", ""},
		{"type T int; func F(map[T][]*T) {}", "type U int; type T = U; func F(map[U][]*U) {}", ""},
		{"type T int; func F(T) {}", "type U int; type T int; func F(U) {}", "F"},
	} {
		var broken []string
		now := names(c.now)
		for name, line := range names(c.was).lines {
			if !now.keeps(line) {
				broken = append(broken, strings.TrimPrefix(name, "agent/p."))
			}
		}
		if got := strings.Join(broken, " "); got != c.broken {
			t.Errorf("the change from %q to %q breaks %q, want %q", c.was, c.now, got, c.broken)
		}
	}
}
