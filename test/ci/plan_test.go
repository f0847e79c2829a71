//go:build linux

package main

import (
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
)

// commands returns the commands that make would run for a plan, without running them.
func commands(t *testing.T, p plan) string {
	t.Helper()
	var all strings.Builder
	for _, part := range slices.Concat(p.phases...) {
		cmd := exec.CommandContext(t.Context(), "make", append([]string{"-n", "-C", "../..", part.name}, part.vars...)...)
		cmd.Env = (&runner{plan: p}).env()
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("make -n %s: %v\n%s", part.name, err, out)
		}
		all.Write(out)
	}
	return all.String()
}

// TestPlans checks the plans against the real Makefile.
func TestPlans(t *testing.T) {
	const sim = `./agent/sim -run "^Test(Seeds|Recovery|Restore|Static)$" -count=1 -timeout 90m `
	for _, c := range []struct {
		plan      plan
		want, not []string
	}{
		{gatePlan(3), []string{sim + "-seeds 100 -from 0 -static-seeds 4", " ./agent/sim ./", " vet ./...", "staticcheck -tags e2e,faults,power,packages,systems,terraform ./..."}, []string{"test/fuzz"}},
		{sweepPlan(4, -1, sweepSeeds), []string{sim + "-seeds 2000 -from 10400000 -static-seeds 2000", "test/fuzz", "./test/faults", "./test/e2e"}, nil},
		{sweepPlan(4, 0, 5), []string{sim + "-seeds 5 -from 0"}, nil},
	} {
		got := commands(t, c.plan)
		for _, text := range slices.Concat(c.want, c.not) {
			if want := slices.Contains(c.want, text); strings.Contains(got, text) != want {
				t.Errorf("the commands of the %s contain %q: %t, want %t\n%s", c.plan, text, !want, want, got)
			}
		}
	}
}

// TestAllModulesAreChecked checks that vet and staticcheck read each module that has Go files.
func TestAllModulesAreChecked(t *testing.T) {
	files, err := exec.CommandContext(t.Context(), "git", "-C", "../..", "ls-files").Output()
	if err != nil {
		t.Skipf("git cannot list the files: %v", err)
	}
	all := strings.Split(string(files), "\n")
	for _, name := range []string{"vet", "staticcheck"} {
		got := commands(t, plan{phases: [][]part{{{name: name}}}})
		for _, file := range all {
			dir, isModule := strings.CutSuffix(file, "/go.mod")
			hasCode := func(f string) bool { return strings.HasPrefix(f, dir+"/") && path.Ext(f) == ".go" }
			if isModule && slices.ContainsFunc(all, hasCode) && !strings.Contains(got, dir) {
				t.Errorf("make %s omits the module %s: add it to MODULES in the Makefile", name, dir)
			}
		}
	}
}

func TestOptions(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Mkdir(".ci", 0o755); err != nil {
		t.Fatal(err)
	}
	gate := options{seeds: sweepSeeds, from: -1}
	sweep := options{sweep: true, seeds: sweepSeeds, from: -1}
	for _, c := range []struct {
		file, rotation string
		options        options
		want           string // the beginning of the run's name with the next step, or of the error
	}{
		{"4\n", "", gate, "gate of round 4: ."},
		{"4\n", "", sweep, "sweep of round 5: Raise the round, in a commit of its own: echo 5 >.ci/round."},
		{"4\n", "412", gate, "gate of round 412"},
		{"4\n", "412", sweep, "sweep of round 412"},
		{"4\n", "", options{sweep: true, seeds: 1, only: "sim,fuzz"}, "sweep of round 5: ."},
		{"", "", gate, `.ci/round: invalid round ""`},
		{"-1\n", "", sweep, `.ci/round: invalid round "-1"`},
		{"4\n", "x", gate, `ROTATION: invalid round "x"`},
		{"4\n", "", options{seeds: 5, from: -1}, "-seeds and -from need -sweep"},
		{"4\n", "", options{sweep: true}, "invalid number of seeds 0"},
		{"4\n", "", options{sweep: true, seeds: 1, from: -2}, "invalid first seed -2"},
		{"4\n", "", options{seeds: sweepSeeds, from: -1, only: "fuzz"}, `unknown part "fuzz"`},
	} {
		t.Setenv("ROTATION", c.rotation)
		if err := os.WriteFile(roundFile, []byte(c.file), 0o644); err != nil {
			t.Fatal(err)
		}
		p, err := c.options.plan()
		got := p.String() + ": " + p.nextStep(true) + "."
		if err != nil {
			got = err.Error()
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
