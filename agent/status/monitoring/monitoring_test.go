package monitoring

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/quorumd/quorumd/test/kit/long"
	"github.com/quorumd/quorumd/test/kit/promtool"
)

func TestAlerts(t *testing.T) {
	long.Test(t)
	tool := promtool.Find(t)
	// promtool reads these files, but go test does not know that. Open them here, so that go test does
	// not use a cached result after a change.
	for _, name := range []string{"alerts.yaml", "alerts_test.yaml", "alerts_week_test.yaml", "recorded_test.yaml"} {
		if _, err := os.ReadFile(name); err != nil {
			t.Fatal(err)
		}
	}
	for _, args := range [][]string{
		{"check", "rules", "alerts.yaml"},
		{"test", "rules", "alerts_test.yaml", "alerts_week_test.yaml", "recorded_test.yaml"},
	} {
		if out, err := exec.CommandContext(t.Context(), tool, args...).CombinedOutput(); err != nil {
			t.Errorf("promtool %v: %v\n%s", args, err, out)
		}
	}
}

// panel is a panel of the dashboard, with the fields that the tests use.
type panel struct {
	Title       string
	Type        string
	Targets     []struct{ Expr string }
	Options     struct{ ColorMode string }
	FieldConfig struct {
		Defaults struct{ Mappings []mapping }
	}
}

// mapping replaces values of a panel with a text and a color. If its type is value, Options has one
// result for each value. If its type is special, Options has a match and its result.
type mapping struct {
	Type    string
	Options json.RawMessage
}

type mapped struct{ Text, Color string }

// readPanels returns the panels of the dashboard by title. Their queries are for all clusters.
func readPanels(t *testing.T) map[string]panel {
	t.Helper()
	text, err := os.ReadFile("dashboard.json")
	if err != nil {
		t.Fatal(err)
	}
	var dashboard struct{ Panels []panel }
	if err := json.Unmarshal(text, &dashboard); err != nil {
		t.Fatal(err)
	}
	panels := map[string]panel{}
	for _, p := range dashboard.Panels {
		if _, ok := panels[p.Title]; ok {
			t.Errorf("two panels have the title %q", p.Title)
		}
		for i, target := range p.Targets {
			p.Targets[i].Expr = strings.NewReplacer("$job", "quorumd", "$cluster", ".*", "$__interval", "1m").Replace(target.Expr)
		}
		panels[p.Title] = p
	}
	return panels
}

// findPanel returns the panel with the given title.
func findPanel(t *testing.T, title string) panel {
	t.Helper()
	p, ok := readPanels(t)[title]
	if !ok || len(p.Targets) == 0 {
		t.Fatalf("the dashboard has no panel %q with a query", title)
	}
	return p
}

// TestDashboard checks that Prometheus can parse all queries of the dashboard. A test of package
// assemble checks that the metrics in these queries exist.
func TestDashboard(t *testing.T) {
	tool := promtool.Find(t)
	type rule struct {
		Record string `json:"record"`
		Expr   string `json:"expr"`
	}
	var rules []rule
	for _, p := range readPanels(t) {
		if len(p.Targets) == 0 {
			t.Errorf("panel %q has no query", p.Title)
		}
		for _, target := range p.Targets {
			rules = append(rules, rule{fmt.Sprintf("query:%d", len(rules)), target.Expr})
		}
	}
	runPromtool(t, tool, []string{"check", "rules"}, map[string]any{"groups": []any{map[string]any{"name": "dashboard", "rules": rules}}})
}

// runPromtool writes a file for promtool, and runs promtool with this file as the last argument.
func runPromtool(t *testing.T, tool string, args []string, content any) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "promtool.json") // JSON is valid YAML
	out, err := json.Marshal(content)
	if err == nil {
		err = os.WriteFile(file, out, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), tool, append(args, file)...).CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}

// TestMissingDataIsNotGreen checks that a panel without data does not look healthy. Without a
// mapping, Grafana writes "No data" on the color of the first threshold, which is usually green.
func TestMissingDataIsNotGreen(t *testing.T) {
	for _, p := range readPanels(t) {
		if p.Type != "stat" || p.Options.ColorMode != "background" {
			continue
		}
		var missing mapped
		for _, m := range p.FieldConfig.Defaults.Mappings {
			var special struct {
				Match  string
				Result mapped
			}
			if m.Type != "special" {
				continue
			}
			if err := json.Unmarshal(m.Options, &special); err != nil {
				t.Fatal(err)
			}
			if special.Match == "null+nan" {
				missing = special.Result
			}
		}
		if missing.Text == "" || missing.Color == "" || missing.Color == "green" {
			t.Errorf("panel %q shows missing data as %+v, want a text on a color that is not green", p.Title, missing)
		}
	}
}

// series is a time series in the notation of promtool.
type series struct {
	Series string `json:"series"`
	Values string `json:"values"`
}

// sample is an expected value of a query.
type sample struct {
	Labels string  `json:"labels"`
	Value  float64 `json:"value"`
}

// queryTest returns a test for promtool that checks the result of a query after ten minutes.
func queryTest(name, interval, expr string, input []series, want ...sample) map[string]any {
	return map[string]any{"name": name, "interval": interval, "input_series": input,
		"promql_expr_test": []any{map[string]any{"expr": expr, "eval_time": "10m", "exp_samples": want}}}
}

// TestDashboardState checks the state that the first panel shows during the recorded faults, and
// while agents do not respond.
func TestDashboardState(t *testing.T) {
	tool := promtool.Find(t)
	p := findPanel(t, "State of etcd")
	values := map[string]float64{} // by text
	for _, m := range p.FieldConfig.Defaults.Mappings {
		if m.Type != "value" {
			continue
		}
		var results map[string]mapped
		if err := json.Unmarshal(m.Options, &results); err != nil {
			t.Fatal(err)
		}
		for value, r := range results {
			n, err := strconv.ParseFloat(value, 64)
			if err != nil {
				t.Fatal(err)
			}
			values[r.Text] = n
		}
	}
	state := func(cluster, text string) sample {
		t.Helper()
		value, ok := values[text]
		if !ok {
			t.Fatalf("the panel has no mapping for the state %q", text)
		}
		return sample{cluster, value}
	}
	text, err := os.ReadFile("recorded_test.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var recorded struct {
		Tests []struct {
			Name, Interval string
			Input          []series `yaml:"input_series"`
		}
	}
	if err := yaml.Unmarshal(text, &recorded); err != nil {
		t.Fatal(err)
	}
	want := map[string]string{
		"the leader's instance is replaced":                               "ok",
		"a machine of three is lost, and the group launches no instances": "at risk",
		"a machine of five is lost, and the group launches no instances":  "degraded",
		"two machines of three lose power":                                "down",
		"a group without backups is scaled to zero":                       "at risk",
		"an agent hangs":                "ok",
		"the terminate hook is deleted": "ok",
	}
	var tests []any
	for _, r := range recorded.Tests {
		if want[r.Name] == "" {
			t.Errorf("this test does not know the recorded fault %q: add the state that the dashboard must show", r.Name)
			continue
		}
		tests = append(tests, queryTest(r.Name, r.Interval, p.Targets[0].Expr, r.Input, state("{}", want[r.Name])))
	}
	tests = append(tests, queryTest("clusters in different states", "1m", p.Targets[0].Expr, []series{
		{`up{job="quorumd",cluster="works",instance="a"}`, "1x20"},
		{`quorumd_cluster_state{job="quorumd",cluster="works",instance="a",state="ok"}`, "1x20"},
		{`quorumd_cluster_state{job="quorumd",cluster="works",instance="a",state="unknown"}`, "0x20"},
		{`up{job="quorumd",cluster="works",instance="b"}`, "1x20"},
		{`quorumd_cluster_state{job="quorumd",cluster="works",instance="b",state="ok"}`, "0x20"},
		{`quorumd_cluster_state{job="quorumd",cluster="works",instance="b",state="unknown"}`, "1x20"},
		{`up{job="quorumd",cluster="off",instance="c"}`, "0x20"},
		{`up{job="quorumd",cluster="unclear",instance="d"}`, "1x20"},
		{`quorumd_cluster_state{job="quorumd",cluster="unclear",instance="d",state="unknown"}`, "1x20"},
	}, state(`{cluster="off"}`, "unknown"), state(`{cluster="unclear"}`, "unknown"), state(`{cluster="works"}`, "ok")))
	runPromtool(t, tool, []string{"test", "rules"}, map[string]any{"rule_files": []string{}, "tests": tests})
}

// TestDashboardActions checks that the dashboard shows the first action of an agent. The counter of
// an action does not exist before the first action, so increase() would return 0.
func TestDashboardActions(t *testing.T) {
	const labels = `action="remove-member",reason="Leaving",result="ok"`
	runPromtool(t, promtool.Find(t), []string{"test", "rules"}, map[string]any{"rule_files": []string{}, "tests": []any{
		queryTest("first action", "15s", findPanel(t, "Actions").Targets[0].Expr, []series{
			{`quorumd_actions_total{job="quorumd",instance="new",` + labels + `}`, "_x38 1x20"},
			{`quorumd_actions_total{job="quorumd",instance="quiet",` + labels + `}`, "7x60"},
			{`quorumd_actions_total{job="quorumd",instance="restarted",` + labels + `}`, "7x38 0x20"},
		}, sample{`{action="remove-member",result="ok"}`, 1})}})
}
