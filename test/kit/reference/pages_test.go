package reference

import (
	"go/parser"
	"go/token"
	"regexp"
	"strings"
	"testing"
)

// TestReferenceAssumptions compares the list in docs/design.md with the simulator's documentation.
func TestReferenceAssumptions(t *testing.T) {
	const source = "../../sim/doc.go"
	file, err := parser.ParseFile(token.NewFileSet(), source, nil, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(file.Doc.Text(), "\n# Assumptions\n")
	section, _, _ = strings.Cut(section, "\n# ")
	items := strings.Split(section, "\n  - ")[1:]
	if len(items) == 0 {
		t.Fatalf("%s has no list below the heading Assumptions", source)
	}
	placeInCode := regexp.MustCompile(` \(\w+\.\w+\)`)
	list := ""
	for _, item := range items {
		list += "* " + placeInCode.ReplaceAllString(strings.Join(strings.Fields(item), " "), "") + "\n"
	}
	Check(t, "../../../docs/design.md", list)
}
