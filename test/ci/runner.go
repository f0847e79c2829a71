//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorumd/quorumd/test/result"
	"github.com/quorumd/quorumd/test/rotation"
)

// runner contains the state of one run. The parts of a phase use it at the same time.
type runner struct {
	plan  plan
	temp  string // the directory for all temporary files, or "" for the system's default
	began time.Time
	load  load

	mu       sync.Mutex
	took     []string // the duration of each part, as one line of the summary
	passed   int
	skipped  int
	failures []*failure
	omitted  []string // see output.omitted
}

func (r *runner) say(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Printf("%s "+format+"\n", append([]any{time.Now().Format("15:04:05")}, args...)...)
}

// selectors are the environment variables that select tests or seeds. No part inherits them,
// because only the plan may select. MAKEFLAGS contains the variables of the make that has started
// this program.
var selectors = []string{"MAKEFLAGS", "RUN", "PACKAGES", "VERSIONS", rotation.SeedVariable}

// env returns the environment of all parts.
func (r *runner) env() []string {
	env := slices.DeleteFunc(os.Environ(), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return slices.Contains(selectors, name)
	})
	env = append(env, fmt.Sprintf("%s=%d", rotation.Variable, r.plan.round))
	if r.temp != "" {
		env = append(env, "TMPDIR="+r.temp)
	}
	return env
}

// runAll runs all phases, and then repeats the tests that were late or not judged. The gate ends
// after the first phase with a wrong result, because it has failed. A sweep continues, because it
// collects findings.
func (r *runner) runAll(ctx context.Context) {
	r.say("%s (the complete output is in %s)", r.plan, r.plan.logs())
	go r.load.watch(ctx)
	for _, phase := range r.plan.phases {
		r.runPhase(ctx, phase)
		if !r.plan.sweep && r.hasWrongResult() {
			return
		}
	}
	r.repeat(ctx)
}

func (r *runner) runPhase(ctx context.Context, parts []part) {
	var normal, low sync.WaitGroup
	normalEnded := make(chan struct{}) // closed when only parts of low priority are left
	for _, p := range parts {
		if p.lowPriority {
			low.Go(func() { r.runPart(ctx, p, normalEnded) })
		} else {
			normal.Go(func() { r.runPart(ctx, p, nil) })
		}
	}
	normal.Wait()
	close(normalEnded)
	low.Wait()
}

// runPart runs one part and prints its failures. A part of low priority gets the normal priority
// when the channel raise is closed.
func (r *runner) runPart(ctx context.Context, p part, raise <-chan struct{}) {
	if ctx.Err() != nil {
		return
	}
	r.say("%s ...", strings.Join(append([]string{p.name}, p.vars...), " "))
	began := time.Now()
	out, usage := p.run(ctx, raise, r.env(), filepath.Join(r.plan.logs(), p.name+".log"))
	took := fmt.Sprintf("%4.0f s  %5.0f s of processor time  %s", time.Since(began).Seconds(), usage.Seconds(), p.name)
	word := "ok"
	for _, f := range out.failures {
		word = "FAILED"
		f.load = r.load.describe(f.began, f.ended)
		r.say("%s: %s\n%s", f.kind, f, f.output)
	}
	r.say("%s: %s, %.0f s", p.name, word, time.Since(began).Seconds())
	r.mu.Lock()
	defer r.mu.Unlock()
	r.took = append(r.took, took)
	r.omitted = append(r.omitted, out.omitted...)
	r.passed, r.skipped, r.failures = r.passed+out.passed, r.skipped+out.skipped, append(r.failures, out.failures...)
}

// hasWrongResult reports whether a test has failed with the kind Wrong. Such a run cannot pass any
// more.
func (r *runner) hasWrongResult() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(r.failures, func(f *failure) bool { return f.kind == result.Wrong })
}

// repeat runs the tests again that were late or not judged. It runs only one test at a time.
func (r *runner) repeat(ctx context.Context) {
	tries := map[result.Kind]int{result.Late: 1, result.NotJudged: 3}
	for _, f := range r.failures {
		for f.tried < tries[f.kind] && !f.passed && ctx.Err() == nil {
			f.tried++
			r.say("repeating alone: %s", f)
			alone := f.part
			alone.lowPriority = false
			// If a variable has several values, make uses the last one.
			alone.vars = append(slices.Clone(alone.vars), "PACKAGES="+f.pkg, "RUN="+strings.ReplaceAll(f.pattern(), "$", "$$"))
			out, _ := alone.run(ctx, nil, r.env(), filepath.Join(r.plan.logs(), alone.name+".repeated.log"))
			f.passed = len(out.failures) == 0 && out.tests[f.test]
			for _, again := range out.failures {
				f.kind = max(f.kind, again.kind)
				r.say("%s when repeated: %s\n%s", again.kind, again, again.output)
			}
		}
	}
}

// repeatedTests returns the names of the repeated tests. It leaves out a test if the machine was
// paused while the test ran, because the failure then proves nothing.
func (r *runner) repeatedTests() (names []string) {
	for _, f := range r.failures {
		if f.kind != result.Wrong && !r.load.wasPaused(f.began, f.ended) {
			names = append(names, f.String())
		}
	}
	return names
}

// report prints the summary, and reports whether the run passed. The list why contains additional
// reasons to fail the run (see reasonsToFail).
func (r *runner) report(why []string) (ok bool) {
	fmt.Println("\nparts:")
	for _, line := range r.took {
		fmt.Println("  " + line)
	}
	for _, line := range slices.Compact(slices.Sorted(slices.Values(r.omitted))) {
		fmt.Println(line)
	}
	failed := 0
	for _, f := range r.failures {
		if !f.passed {
			failed++
			line := fmt.Sprintf("FAILED (%s): %s", f.kind, f)
			// A slow machine cannot cause a wrong result, so print the load only for other kinds.
			if f.kind != result.Wrong {
				line += "; " + f.load
			}
			fmt.Println(line)
		}
	}
	for _, f := range r.failures {
		if f.passed {
			fmt.Printf("passed only when repeated (%s): %s; %s\n", f.kind, f, f.load)
		}
	}
	for _, line := range why {
		fmt.Println("FAILED:", line)
	}
	ok = failed+len(why) == 0
	fmt.Printf("the %s took %.1f min\n", r.plan, time.Since(r.began).Minutes())
	if next := r.plan.nextStep(ok); next != "" {
		fmt.Println(next)
	}
	fmt.Printf("total: %d passed, %d failed, %d skipped\n", r.passed, failed, r.skipped)
	return ok
}
