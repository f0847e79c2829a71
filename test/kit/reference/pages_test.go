package reference

import (
	"go/parser"
	"go/token"
	"os"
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

// headlines are the rows of docs/measurements.md that README.md shows.
var headlines = []string{
	"memory of an agent that the kernel cannot reclaim, highest of three nodes",
	"AWS calls per minute, whole cluster",
	"scale-in, from the notice in instance metadata to the completed hook",
	"longest write while the leader's node leaves",
	"longest write while the leader's etcd is killed",
}

// TestReferenceHeadlines compares the figures in README.md with docs/measurements.md, so that each
// figure has one source.
func TestReferenceHeadlines(t *testing.T) {
	page, err := os.ReadFile("../../../docs/measurements.md")
	if err != nil {
		t.Fatal(err)
	}
	table := Header("what", "median")
	for _, what := range headlines {
		rows := regexp.MustCompile(`(?m)^\| \w+ \| `+regexp.QuoteMeta(what)+` \| ([^|]+) \|`).FindAllSubmatch(page, -1)
		if len(rows) != 1 {
			t.Fatalf("docs/measurements.md has %d rows for the headline %q, want 1", len(rows), what)
		}
		table += Row(what, string(rows[0][1]))
	}
	Check(t, "../../../README.md", table)
}
