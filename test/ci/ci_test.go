//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// project creates a Go module with a Makefile and a test, and makes its directory the working
// directory. The subtests fail as often as setFailures says. project returns the path for the
// history file.
func project(t *testing.T) (history string) {
	t.Helper()
	dir := t.TempDir()
	t.Chdir(dir)
	for name, text := range map[string]string{
		"go.mod": "module example\n\ngo 1.26\n",
		"Makefile": `
tests: example.test
	@go tool test2json -p example ./example.test -test.v=test2json $(if $(RUN),-test.run "$$RUN")
example.test:
	@go test -c -o $@
logged: log tests
log:
	@echo "$(SIZE) $$ROTATION $$SEED" >>calls
omits:
	@echo other; echo "SKIPPED: a check" >&2
compiled:
	@$(TEST) ./...
broken:
	@echo no such thing; exit 3
`,
		"a_test.go": `package example

import (
	"os"
	"testing"
)

func TestKinds(t *testing.T) {
	for _, kind := range []string{"late", "not judged", "wrong", "plain"} {
		t.Run("is "+kind, func(t *testing.T) {
			left, _ := os.ReadFile(kind)
			if len(left) == 0 {
				return
			}
			if err := os.WriteFile(kind, left[1:], 0o644); err != nil {
				t.Fatal(err)
			}
			if kind == "plain" {
				t.Fatal("a write is lost")
			}
			t.Fatalf("result: %s\nsomething", kind)
		})
	}
}
`,
	} {
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, "state", "ci.json")
}

// setFailures sets how many more times each test fails.
func setFailures(t *testing.T, fails map[string]int) {
	t.Helper()
	for kind, n := range fails {
		if err := os.WriteFile(kind, []byte(strings.Repeat("x", n)), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// tests is a gate that runs the tests of project.
var tests = plan{phases: [][]part{{{name: "tests"}}}}

func TestCheck(t *testing.T) {
	history := project(t)
	for _, c := range []struct {
		fails map[string]int
		ok    bool
		left  map[string]int // how many more times each test would fail after the run
	}{
		{ok: true},
		{fails: map[string]int{"late": 1}, ok: true},
		{fails: map[string]int{"late": 3}, left: map[string]int{"late": 1}},
		{fails: map[string]int{"not judged": 3}, ok: true},
		{fails: map[string]int{"not judged": 5}, left: map[string]int{"not judged": 1}},
		{fails: map[string]int{"late": 1, "not judged": 1}, ok: true},
		{fails: map[string]int{"plain": 2}, left: map[string]int{"plain": 1}},
		{fails: map[string]int{"wrong": 2, "late": 2}, left: map[string]int{"wrong": 1, "late": 1}},
	} {
		t.Run(fmt.Sprint(c.fails), func(t *testing.T) {
			setFailures(t, map[string]int{"late": 0, "not judged": 0, "wrong": 0, "plain": 0})
			setFailures(t, c.fails)
			if err := os.RemoveAll(history); err != nil {
				t.Fatal(err)
			}
			ok, err := check(t.Context(), history, tests)
			if err != nil {
				t.Fatal(err)
			}
			if ok != c.ok {
				t.Errorf("check returned %t, want %t", ok, c.ok)
			}
			for kind := range c.fails {
				left, err := os.ReadFile(kind)
				if err != nil {
					t.Fatal(err)
				}
				if len(left) != c.left[kind] {
					t.Errorf("the test %q would fail %d more times, want %d", kind, len(left), c.left[kind])
				}
			}
		})
	}
}

// TestCheckOtherFailures checks that the run fails if make or the compiler fails. After a failure
// of make, the next phase must not start.
func TestCheckOtherFailures(t *testing.T) {
	history := project(t)
	ok, err := check(t.Context(), history, plan{phases: [][]part{{{name: "broken"}}, {{name: "tests"}}}})
	if err != nil {
		t.Fatal(err)
	}
	if ok {
		t.Error("the run passed although make failed")
	}
	if _, err := os.Stat(filepath.Join(tests.logs(), "tests.log")); err == nil {
		t.Error("the next phase started although make failed")
	}
	if err := os.WriteFile("b_test.go", []byte("package example\n\nvar _ = missing\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	ok, err = check(t.Context(), history, plan{phases: [][]part{{{name: "compiled"}}}})
	if err != nil {
		t.Fatal(err)
	}
	if ok {
		t.Error("the run passed although the compiler failed")
	}
}

// TestCheckReadsHistory checks that only a sweep fails if one test was repeated in three of the last
// ten runs, and that the repetitions of gates count.
func TestCheckReadsHistory(t *testing.T) {
	history := project(t)
	for i, c := range []struct {
		sweep bool
		late  int
		ok    bool
	}{{false, 1, true}, {true, 1, true}, {true, 1, false}, {false, 1, true}, {true, 0, true}} {
		setFailures(t, map[string]int{"late": c.late})
		ok, err := check(t.Context(), history, plan{sweep: c.sweep, phases: tests.phases})
		if err != nil || ok != c.ok {
			t.Errorf("run %d, %+v: check returned %t, %v", i, c, ok, err)
		}
	}
}

// TestCheckWithBrokenHistory checks that a broken history file stops a sweep, but not the gate.
func TestCheckWithBrokenHistory(t *testing.T) {
	project(t)
	if err := os.WriteFile("ci.json", []byte("{"), 0o644); err != nil {
		t.Fatal(err)
	}
	if ok, err := check(t.Context(), "ci.json", tests); !ok || err != nil {
		t.Errorf("the gate returned %t, %v, want true and no error", ok, err)
	}
	if _, err := check(t.Context(), "ci.json", plan{sweep: true}); err == nil {
		t.Error("the sweep returned no error")
	}
}

// TestSweepContinues checks that a sweep runs all phases after a failure.
func TestSweepContinues(t *testing.T) {
	p := plan{sweep: true, phases: [][]part{{{name: "broken"}}, {{name: "tests"}}}}
	if ok, err := check(t.Context(), project(t), p); ok || err != nil {
		t.Errorf("check returned %t, %v, want false and no error", ok, err)
	}
	if _, err := os.Stat(filepath.Join(p.logs(), "tests.log")); err != nil {
		t.Errorf("the next phase did not start: %v", err)
	}
}

// TestOmittedChecks checks that the run notices a check that a script has skipped.
func TestOmittedChecks(t *testing.T) {
	project(t)
	out, _ := part{name: "omits"}.run(t.Context(), nil, (&runner{}).env(), "omits.log")
	if len(out.failures) > 0 || len(out.omitted) != 1 || out.omitted[0] != "SKIPPED: a check" {
		t.Errorf("got the failures %v and the omitted checks %q, want only the omitted check", out.failures, out.omitted)
	}
}

// TestOnlyThePlanSelects checks that a part and its repetition get the variables of the plan, and
// that the caller's environment selects no tests and no seeds.
func TestOnlyThePlanSelects(t *testing.T) {
	history := project(t)
	t.Setenv("RUN", "TestNothing")
	t.Setenv("SEED", "x")
	setFailures(t, map[string]int{"late": 1})
	ok, err := check(t.Context(), history, plan{round: 7, phases: [][]part{{{name: "logged", vars: []string{"SIZE=60"}}}}})
	if !ok || err != nil {
		t.Errorf("check returned %t, %v, want true and no error", ok, err)
	}
	got, err := os.ReadFile("calls")
	if want := "60 7 \n60 7 \n"; err != nil || string(got) != want {
		t.Errorf("make got the variables %q (error: %v), want %q", got, err, want)
	}
}

func TestReasonsToFail(t *testing.T) {
	if why := (history{}).reasonsToFail(run{Repeated: []string{"a", "b", "c", "d"}}); len(why) != 1 {
		t.Errorf("reasons to fail: got %q, want one, because tests of four fleets were repeated", why)
	}
	if why := (history{}).reasonsToFail(run{Repeated: []string{"p T/a/1", "p T/a/2", "p T/a/3", "p T/b/1", "p U"}}); len(why) != 0 {
		t.Errorf("reasons to fail: got %q, want none, because tests of only three fleets were repeated", why)
	}
	long := history{{Repeated: []string{"a"}}, {Repeated: []string{"a"}}}
	for range historySize - 2 {
		long = append(long, run{})
	}
	if why := long.reasonsToFail(run{Repeated: []string{"a"}}); len(why) != 0 {
		t.Errorf("reasons to fail: got %q, want none, because the test was repeated in only two of the last ten runs", why)
	}
}

func TestWasPaused(t *testing.T) {
	at := func(ms int) time.Time { return time.UnixMilli(int64(ms)) }
	l := load{samples: []sample{{at: at(100), late: 200 * time.Millisecond}, {at: at(5000), late: 4800 * time.Millisecond}, {at: at(5100)}}}
	for _, c := range []struct {
		from, to int
		want     bool
	}{{0, 1000, false}, {0, 4900, true}, {2000, 6000, true}, {5050, 6000, false}} {
		if got := l.wasPaused(at(c.from), at(c.to)); got != c.want {
			t.Errorf("wasPaused from %d to %d ms returned %t, want %t", c.from, c.to, got, c.want)
		}
	}
}
