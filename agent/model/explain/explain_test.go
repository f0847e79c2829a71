package explain

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/model/problem"
)

// words returns all names that need a description:
//
//   - the values of model's constants of type Reason
//   - the values of the constants in model and doctor whose names begin with Warn
//   - the names of the declared warnings
//   - the names of the alerts for Prometheus
func words(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob("../*.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("find the source files of package model: %v, error %v", files, err)
	}
	files = append(files, "../../status/doctor/doctor.go", "../../status/doctor/fleetlock.go", "../../status/doctor/scripts.go", "../../status/doctor/needrestart.go")
	var out []string
	for _, name := range files {
		f, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(f, func(n ast.Node) bool {
			spec, ok := n.(*ast.ValueSpec)
			if !ok || len(spec.Values) != 1 {
				return true
			}
			typ, _ := spec.Type.(*ast.Ident)
			lit, isLit := spec.Values[0].(*ast.BasicLit)
			if !isLit || lit.Kind != token.STRING {
				return true
			}
			if (typ != nil && typ.Name == "Reason") || (typ == nil && strings.HasPrefix(spec.Names[0].Name, "Warn")) {
				s, err := strconv.Unquote(lit.Value)
				if err != nil {
					t.Fatal(err)
				}
				out = append(out, s)
			}
			return true
		})
	}
	for _, p := range problem.All() {
		if p.Traits.Has(problem.Warns) {
			out = append(out, p.Name)
		}
	}
	rules, err := os.ReadFile("../../status/monitoring/alerts.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`- alert: (\w+)\n`).FindAllSubmatch(rules, -1) {
		out = append(out, string(m[1]))
	}
	slices.Sort(out)
	return slices.Compact(out)
}

func TestEveryReasonIsExplainedOnce(t *testing.T) {
	var have []string
	for _, e := range All() {
		have = append(have, e.Name)
		if e.Meaning == "" || !strings.HasSuffix(e.Meaning, ".") {
			t.Errorf("%s: the meaning %q is not a sentence", e.Name, e.Meaning)
		}
		if !slices.Contains(Topics(), e.Topic) {
			t.Errorf("%s: unknown topic %q", e.Name, e.Topic)
		}
	}
	slices.Sort(have)
	if diff := cmp.Diff(words(t), have); diff != "" {
		t.Errorf("names without an explanation (-), and explanations of unknown names (+):\n%s", diff)
	}
}

func TestEntriesAreInTheOrderOfTheirTopics(t *testing.T) {
	last := 0
	for _, e := range All() {
		at := slices.Index(Topics(), e.Topic)
		if at < last {
			t.Errorf("%s (%s) is after the entries of %s, want the order of Topics", e.Name, e.Topic, Topics()[last])
		}
		last = at
	}
}

func TestTheManualNamesEachAlert(t *testing.T) {
	page, err := os.ReadFile("../../../docs/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range All() {
		if e.Topic == Alerts && !strings.Contains(string(page), "\n| `"+e.Name+"` | ") {
			t.Errorf("the tables of alerts in docs/metrics.md lack %s", e.Name)
		}
	}
}

// TestEachSituationIsExplained checks each name that the status can print.
func TestEachSituationIsExplained(t *testing.T) {
	for _, p := range append(problem.All(), &problem.Problem{Name: problem.OnlyWarning, Runbook: "runbook"}) {
		if _, found := FindSituation(strings.ToLower(p.Name), problem.AWS); !found && p.Runbook != "" {
			t.Errorf("quorumd explain does not know %s", p.Name)
		}
	}
	if e, _ := FindSituation("VotersLostData", problem.Static); !strings.Contains(e.Do, "(docs/runbook.md#a-majority-is-lost-on-static)") {
		t.Errorf("got %q, want the section for static", e.Do)
	}
}
