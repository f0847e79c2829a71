//go:build linux

package main

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/test/kit/long"
	"github.com/quorumd/quorumd/test/kit/result"
)

// project creates a Go module with a Makefile and a test, and makes its directory the working
// directory. The subtests fail as often as setFailures says.
func project(t *testing.T) {
	t.Helper()
	long.Test(t) // it compiles a program
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"go.mod": "module example\n\ngo 1.27\n",
		"Makefile": `
tests: example.test
	@go tool test2json -p example ./example.test -test.v=test2json $(if $(RUN),-test.run "$$RUN")
example.test:
	@go test -c -o $@
logged: log tests
log:
	@echo "$(SIZE) $$SEED" >>calls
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

func TestProgram(t *testing.T) {
	if os.Getenv("PROGRAM") == "missing" {
		t.Skip("the program is not installed")
	}
}

func TestLapse(t *testing.T) {
	if os.Remove("lapse") == nil {
		t.Fatal("result: lapse 1970-01-01T00:00:10Z/1970-01-01T00:00:20Z 1970-01-01T00:00:30Z/1970-01-01T00:00:40Z\nsomething")
	}
}

func TestKinds(t *testing.T) {
	t.Output().Write([]byte("a host is up\n"))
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
var tests = plan{name: gate, phases: [][]part{{{name: "tests"}}}}

// passes runs a plan. It returns whether the run has passed, and its output.
func passes(t *testing.T, p plan) (ok bool, output string) {
	t.Helper()
	var out strings.Builder
	ok, err := execute(t.Context(), p, &out)
	if err != nil {
		t.Fatal(err)
	}
	return ok, out.String()
}

// TestRepetitions checks which kinds of failures are repeated, and how often.
func TestRepetitions(t *testing.T) {
	project(t)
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
		{fails: map[string]int{"wrong": 2, "late": 2}, left: map[string]int{"wrong": 1}},
	} {
		t.Run(fmt.Sprint(c.fails), func(t *testing.T) {
			setFailures(t, map[string]int{"late": 0, "not judged": 0, "wrong": 0, "plain": 0})
			setFailures(t, c.fails)
			if ok, out := passes(t, tests); ok != c.ok {
				t.Errorf("the run passed: %t, want %t\n%s", ok, c.ok, out)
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

// TestLapseNeedsOverload has a test with two lapses, from second 10 to 20, and from 30 to 40. Its second try would pass.
func TestLapseNeedsOverload(t *testing.T) {
	project(t)
	if err := os.MkdirAll(tests.logs(), 0o755); err != nil {
		t.Fatal(err)
	}
	busy, overload, stopped := sample{queue: 4}, sample{queue: 15}, sample{late: 3 * time.Second}
	for _, c := range []struct {
		name    string
		samples map[int64]sample // by second
		ok      bool
	}{
		{"no measurement", nil, false},
		{"busy processors", map[int64]sample{15: busy, 35: busy}, false},
		{"an overload at other times", map[int64]sample{5: overload, 15: busy, 25: overload, 35: busy, 45: overload}, false},
		{"an overload during one lapse", map[int64]sample{15: busy, 35: overload}, false},
		{"a short peak", map[int64]sample{15: overload, 16: busy, 17: busy, 35: overload}, false},
		{"an overload during both", map[int64]sample{15: overload, 35: overload}, true},
		{"a standstill during both", map[int64]sample{15: stopped, 41: stopped}, true},
	} {
		setFailures(t, map[string]int{"lapse": 1})
		var out strings.Builder
		r := &runner{plan: tests, out: &out}
		for second := range int64(50) {
			if s, measured := c.samples[second]; measured {
				s.at = time.Unix(second, 0)
				r.load.samples = append(r.load.samples, s)
			}
		}
		r.runAll(t.Context())
		if ok := r.report(); ok != c.ok || strings.Contains(out.String(), "repeating") != c.ok {
			t.Errorf("%s: the run passed: %t, want a repetition and a pass: %t\n%s", c.name, ok, c.ok, &out)
		}
	}
}

// TestFinalFailureIsShownAtOnce reads the output of tests that never end. The machine is overloaded only in second 35.
func TestFinalFailureIsShownAtOnce(t *testing.T) {
	const events = `{"Action":"output","Package":"p","Test":"TestA/slow","Output":"    a_test.go:1: result: late\n"}
{"Action":"output","Package":"p","Test":"TestA/lapses","Output":"    a_test.go:1: result: lapse 1970-01-01T00:00:10Z/1970-01-01T00:00:20Z\n"}
{"Action":"output","Package":"p","Test":"TestA/starves","Output":"    a_test.go:1: result: lapse 1970-01-01T00:00:30Z/1970-01-01T00:00:40Z\n"}
{"Action":"output","Package":"p","Test":"TestA/loses","Output":"    a_test.go:1: result: wrong\n"}`
	var out strings.Builder
	r := &runner{out: &out}
	r.load.samples = []sample{{at: time.Unix(15, 0), queue: 4}, {at: time.Unix(35, 0), queue: 15}}
	parse(part{}, strings.NewReader(events), r.warn)
	want := regexp.MustCompile(`^.*a lapse without an overload \(4.0 threads.*: p TestA/lapses\n.*a wrong result: p TestA/loses\n$`)
	if !want.MatchString(out.String()) {
		t.Errorf("got %q, want %s", &out, want)
	}
}

// TestCrashIsShown checks that a run prints why the process of a package has ended in the middle of a test.
func TestCrashIsShown(t *testing.T) {
	project(t)
	const crashing = `package example; import "testing"; func TestCrash(*testing.T) { go panic("a goroutine has crashed"); select {} }`
	if err := os.WriteFile("a_test.go", []byte(crashing), 0o644); err != nil {
		t.Fatal(err)
	}
	ok, out := passes(t, plan{name: gate, phases: [][]part{{{name: "compiled"}}}})
	if ok || !strings.Contains(out, "a goroutine has crashed") {
		t.Errorf("the run passed: %t; want a failure that shows the panic\n%s", ok, out)
	}
}

// TestRunContinues checks that a run fails if make or the compiler fails, that all other parts still run,
// and that the table says how to run the failed parts again.
func TestRunContinues(t *testing.T) {
	project(t)
	selected, err := plan{name: check, first: []part{{name: "broken"}}, phases: tests.phases, background: []part{{name: "log"}}}.only([]string{"broken", "tests", "log"})
	if err != nil {
		t.Fatal(err)
	}
	ok, out := passes(t, selected)
	for _, want := range []string{`(?m)^broken +FAILED `, `(?m)^tests +ok .* 7 +0 +0 +0$`, `(?m)^log +ok `, `(?m)make check ONLY=broken$`, "no such thing"} {
		if ok || !regexp.MustCompile(want).MatchString(out) {
			t.Errorf("the run passed: %t, want a failure and the output %s\n%s", ok, want, out)
		}
	}
	if err := os.WriteFile("b_test.go", []byte("package example\n\nvar _ = missing\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if ok, out := passes(t, plan{name: check, first: []part{{name: "compiled"}}}); ok {
		t.Errorf("the run passed although the compiler failed\n%s", out)
	}
}

// TestSkips checks that a skip fails the run, unless the test passes in another part or has a reason.
func TestSkips(t *testing.T) {
	project(t)
	listed := allowedSkips
	t.Cleanup(func() { allowedSkips = listed })
	allowedSkips = []allowedSkip{{"example TestProgram", "too large", gate}, {"a check", "too slow", gate}}
	skips := part{name: "skips", target: "tests", vars: []string{"PROGRAM=missing"}}
	for _, c := range []struct {
		run   string
		parts []part
		ok    bool
		want  string
	}{
		{check, []part{skips}, false, "the program is not installed"},
		{check, []part{{name: "omits"}}, false, "gives no reason): a check"},
		{check, []part{skips, {name: "tests"}}, true, "0 failed, 0 skipped"},
		{gate, []part{skips}, true, "skipped: example TestProgram: too large"},
		{gate, []part{{name: "omits"}}, true, "skipped: a check: too slow"},
	} {
		if ok, out := passes(t, plan{name: c.run, first: c.parts}); ok != c.ok || !strings.Contains(out, c.want) {
			t.Errorf("%s with %v passed: %t, want %t and the output %q\n%s", c.run, c.parts, ok, c.ok, c.want, out)
		}
	}
}

// TestAdviceWorks checks that the advised run passes after the failure is gone, although its part skips a test that
// another part runs.
func TestAdviceWorks(t *testing.T) {
	project(t)
	whole := plan{name: check, first: []part{{name: "test", target: "tests"}, {name: "race", target: "tests", vars: []string{"PROGRAM=missing"}}}}
	if err := os.MkdirAll(whole.logs(), 0o755); err != nil {
		t.Fatal(err)
	}
	first := &runner{plan: whole, out: io.Discard}
	first.runAll(t.Context())
	first.ended[1].failures = []*failure{{kind: result.Wrong}}
	var out strings.Builder
	first.out = &out
	first.report()
	advice := regexp.MustCompile(`failed parts: make check ONLY=(.*)`).FindStringSubmatch(out.String())
	if advice == nil {
		t.Fatalf("there is no advice after a failure:\n%s", &out)
	}
	again, err := whole.only(strings.Split(advice[1], ","))
	if ok, out := passes(t, again); err != nil || !ok {
		t.Errorf("%s fails (error: %v)\n%s", again, err, out)
	}
}

// TestOnlyThePlanSelects checks that a part and its repetition get the variables of the plan, and
// that the caller's environment selects no tests and no seeds.
func TestOnlyThePlanSelects(t *testing.T) {
	project(t)
	t.Setenv("RUN", "TestNothing")
	t.Setenv("SEED", "x")
	setFailures(t, map[string]int{"late": 1})
	if ok, out := passes(t, plan{name: gate, first: []part{{name: "logged", vars: []string{"SIZE=60"}}}}); !ok || !strings.Contains(out, "passed only when repeated") {
		t.Errorf("the run passed: %t, want that it passes with a repeated test\n%s", ok, out)
	}
	got, err := os.ReadFile("calls")
	if want := "60 \n60 \n"; err != nil || string(got) != want {
		t.Errorf("make got the variables %q (error: %v), want %q", got, err, want)
	}
}
