//go:build linux

package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/kit/seeds"
)

// runner contains the state of one run. The parts of a phase use it at the same time.
type runner struct {
	plan  plan
	temp  string // the directory for all temporary files, or "" for the system's default
	began time.Time
	load  load

	mu    sync.Mutex
	out   io.Writer
	ended []endedPart
}

// endedPart is the result of one part.
type endedPart struct {
	part
	output
	took, used time.Duration // used is the processor time
}

func (r *runner) say(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintf(r.out, "%s "+format+"\n", append([]any{time.Now().Format("15:04:05")}, args...)...)
}

// selectors are the environment variables that select tests or seeds. No part inherits them,
// because only the plan may select. MAKEFLAGS contains the variables of the make that has started
// this program.
var selectors = []string{"MAKEFLAGS", "RUN", "PACKAGES", "VERSIONS", "FLAGS", "STAGES", "RESTORES", "HISTORY_SEEDS", seeds.Variable}

// env returns the environment of all parts.
func (r *runner) env() []string {
	env := slices.DeleteFunc(os.Environ(), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return slices.Contains(selectors, name)
	})
	if r.temp != "" {
		env = append(env, "TMPDIR="+r.temp)
	}
	return env
}

// runAll runs all parts, and then repeats the failed tests that may have another try.
func (r *runner) runAll(ctx context.Context) {
	r.say("%s (the complete output is in %s)", r.plan, r.plan.logs())
	go r.load.watch(ctx)
	for _, p := range r.plan.first {
		r.runPart(ctx, p, nil)
	}
	var background sync.WaitGroup
	phasesEnded := make(chan struct{})
	background.Go(func() {
		for _, p := range r.plan.background {
			r.runPart(ctx, p, phasesEnded)
		}
	})
	for _, phase := range r.plan.phases {
		var parts sync.WaitGroup
		for _, p := range phase {
			parts.Go(func() { r.runPart(ctx, p, nil) })
		}
		parts.Wait()
	}
	close(phasesEnded)
	background.Wait()
	for _, p := range r.ended {
		for _, f := range p.failures {
			r.repeat(ctx, f)
		}
	}
}

// warn lets a developer end a long run early. Go reports the failure of a subtest only when its whole test has ended.
func (r *runner) warn(f *failure) {
	f.load, f.overloaded = r.load.explain(f)
	switch {
	case f.tries() > 0:
	case f.kind == result.Lapse:
		r.say("this run will fail, because of a lapse without an overload (%s): %s", f.load, f)
	default:
		r.say("this run will fail, because of a wrong result: %s", f)
	}
}

// runPart runs one part and prints its failures. If the channel raise is not nil, the part has the
// lowest priority until that channel is closed.
func (r *runner) runPart(ctx context.Context, p part, raise <-chan struct{}) {
	if ctx.Err() != nil {
		return
	}
	r.say("%s ...", p.name)
	began := time.Now()
	out, used := r.narrow(p).run(ctx, raise, r.env(), filepath.Join(r.plan.logs(), p.name+".log"), r.warn)
	for _, f := range out.failures {
		f.load, f.overloaded = r.load.explain(f)
		r.say("%s: %s\n%s", f.kind, f, f.output)
	}
	r.say("%s has ended after %.0f s, failures: %d", p.name, time.Since(began).Seconds(), len(out.failures))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ended = append(r.ended, endedPart{p, out, time.Since(began), used})
}

// tries returns how often a test may be repeated after this failure.
func (f *failure) tries() int {
	switch {
	case f.kind == result.NotJudged:
		return 3
	case f.kind == result.Late, f.kind == result.Lapse && f.overloaded:
		return 1
	}
	return 0
}

// repeat runs a test again, while no other test runs, as often as its failure allows.
func (r *runner) repeat(ctx context.Context, f *failure) {
	for f.tried < f.tries() && !f.passed && ctx.Err() == nil {
		f.tried++
		r.say("repeating alone: %s", f)
		alone := f.part
		// If a variable has several values, make uses the last one.
		alone.vars = append(slices.Clone(alone.vars), "PACKAGES="+f.pkg, "RUN="+strings.ReplaceAll(f.pattern(), "$", "$$"))
		out, _ := alone.run(ctx, nil, r.env(), filepath.Join(r.plan.logs(), alone.name+".repeated.log"), r.warn)
		f.passed = len(out.failures) == 0 && out.passed[f.testID]
		for _, again := range out.failures {
			f.kind = max(f.kind, again.kind)
			r.say("%s when repeated: %s\n%s", again.kind, again, again.output)
		}
	}
}
