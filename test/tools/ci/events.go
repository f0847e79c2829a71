//go:build linux

package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/quorumd/quorumd/test/kit/result"
)

// event is a line of `go test -json`; see `go doc test2json`.
type event struct {
	Time        time.Time
	Action      string
	Package     string
	ImportPath  string // set if the event is output of a build
	Test        string
	Output      string
	FailedBuild string
}

const module = "github.com/quorumd/quorumd/"

// testID names a test.
type testID struct{ pkg, test string }

func (id testID) String() string {
	return strings.TrimSpace(strings.TrimPrefix(id.pkg, module) + " " + id.test)
}

// failure is a test that failed, or a part that failed outside of a test.
type failure struct {
	testID       // test is "" if the package failed outside of a test
	part         part
	kind         result.Kind
	output       string
	began, ended time.Time
	lapses       []result.Span
	load         usage
	overloaded   bool // each lapse was during an overload

	tried  int  // how often the test was repeated
	passed bool // the test passed when it was repeated
}

func (f *failure) String() string {
	return cmp.Or(f.testID.String(), f.part.name)
}

// pattern returns a pattern for `go test -run` that matches only this test.
func (f *failure) pattern() string {
	levels := strings.Split(f.test, "/")
	for i, l := range levels {
		levels[i] = "^" + regexp.QuoteMeta(l) + "$"
	}
	return strings.Join(levels, "/")
}

// output contains the test results of one part, which is one target of the Makefile.
type output struct {
	passed   map[testID]bool
	failures []*failure
	skips    []skip
}

// run calls make for the part, and saves the output in logFile. It returns the test
// results, and the CPU time of make and its child processes. If the channel raise is not nil, the
// part has the lowest priority until that channel is closed. It calls warn as soon as a test reports the kind of a failure.
func (p part) run(ctx context.Context, raise <-chan struct{}, env []string, logFile string, warn func(*failure)) (out output, used time.Duration) {
	argv := append([]string{"make", "-s", p.goal()}, p.vars...)
	if raise != nil {
		// With autogroups, Linux applies nice values only within a session. So also lower the
		// priority of the session.
		argv = append([]string{"sh", "-c", `echo 19 >/proc/self/autogroup; exec nice -n 19 "$@"`, "sh"}, argv...)
	}
	fail := func(err error) {
		out.failures = append(out.failures, &failure{part: p, kind: result.Wrong, output: err.Error()})
	}
	log, err := os.Create(logFile)
	if err != nil {
		fail(err)
		return out, 0
	}
	defer log.Close()
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	// -count=1 turns off Go's cache of test results. The cache does not notice a change in a program
	// that a test builds or starts, so an earlier run on this machine could hide a failure.
	cmd.Env = append(env, "TEST=go test -json -count=1")
	// If ctx ends, send SIGTERM to the whole process group. The tests need the signal to clean up,
	// but make does not forward it.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = time.Minute
	read, write := io.Pipe()
	cmd.Stdout, cmd.Stderr = write, write
	done := make(chan struct{})
	var plain string
	go func() {
		defer close(done)
		out, plain = parse(p, io.TeeReader(read, log), warn)
	}()
	if err = cmd.Start(); err == nil {
		if raise != nil {
			go func() {
				select {
				case <-raise:
					setPriority(cmd.Process.Pid, 0)
				case <-done:
				}
			}()
		}
		err = cmd.Wait()
	}
	write.Close()
	<-done
	for line := range strings.Lines(plain) {
		if text, found := strings.CutPrefix(line, omittedMark); found {
			out.skips = append(out.skips, skip{output: strings.TrimSpace(text)})
		}
	}
	if err != nil && len(out.failures) == 0 {
		fail(fmt.Errorf("make %s: %w\n%s", p.goal(), err, plain))
	}
	if cmd.ProcessState != nil {
		used = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
	return out, used
}

// setPriority sets the nice value of a session, from -20 (highest priority) to 19 (lowest
// priority). It has no effect if the kernel does not support autogroups.
func setPriority(session, nice int) {
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/autogroup", session), []byte(strconv.Itoa(nice)), 0)
}

// runningTest collects the output of a test or package until the test or package ends.
type runningTest struct {
	began     time.Time
	output    strings.Builder
	kind      result.Kind // the most serious kind in the output
	lapses    []result.Span
	ownOutput bool // the test itself has logged something, not only its subtests
	failed    bool // a subtest has failed
}

var logged = regexp.MustCompile(`^\s+\w+\.go:\d+: `)

// parse reads the test results of a part from the output of make. The result plain contains the
// lines outside of tests, such as errors of the compiler.
func parse(p part, from io.Reader, warn func(*failure)) (out output, plain string) {
	out.passed = map[testID]bool{}
	tests := map[testID]*runningTest{}
	var rest strings.Builder
	lines := bufio.NewReader(from)
	for {
		line, err := lines.ReadString('\n')
		var e event
		if json.Unmarshal([]byte(line), &e) != nil || e.Action == "" {
			rest.WriteString(line)
		} else if e.Action == "build-output" {
			rest.WriteString(e.Output)
		} else {
			out.handleEvent(p, tests, e, rest.String())
			if kind := result.Read(e.Output); kind != 0 {
				warn(&failure{testID: testID{e.Package, e.Test}, kind: kind, lapses: result.ReadSpans(e.Output)})
			}
		}
		if err != nil { // there are no more lines
			if !errors.Is(err, io.EOF) {
				fmt.Fprintln(&rest, err)
			}
			return out, rest.String()
		}
	}
}

// handleEvent adds one event to the results. The map tests contains the running and the failed
// tests. The text plain contains the lines outside of tests so far, such as errors of the compiler.
func (o *output) handleEvent(p part, tests map[testID]*runningTest, e event, plain string) {
	key := testID{e.Package, e.Test}
	t := tests[key]
	if t == nil {
		t = &runningTest{began: e.Time}
		tests[key] = t
	}
	switch e.Action {
	case "output":
		t.output.WriteString(e.Output)
		t.kind = max(t.kind, result.Read(e.Output))
		t.lapses = append(t.lapses, result.ReadSpans(e.Output)...)
		t.ownOutput = t.ownOutput || logged.MatchString(e.Output)
	case "pass":
		if s := (skip{key, t.output.String()}); s.isLeftOut() {
			o.skips = append(o.skips, s) // a part of a test does not count
		} else if e.Test != "" {
			o.passed[key] = true
		}
		delete(tests, key) // free the memory of the test's output
	case "skip":
		if e.Test != "" { // otherwise the package has no tests
			o.skips = append(o.skips, skip{key, t.output.String()})
		}
		delete(tests, key)
	case "fail":
		for name := e.Test; name != ""; { // mark the parent tests
			name = name[:max(strings.LastIndexByte(name, '/'), 0)]
			if above := tests[testID{e.Package, name}]; above != nil {
				above.failed = true
			}
		}
		if t.failed && (e.Test == "" || !t.ownOutput) {
			return // this test failed only because of a subtest, which is already in failures
		}
		f := &failure{part: p, testID: key, kind: t.kind, output: t.output.String(), began: t.began, ended: e.Time, lapses: t.lapses}
		if f.kind == 0 {
			f.kind = result.Wrong
		}
		if e.FailedBuild != "" {
			f.output += plain
		}
		if e.Test == "" {
			f.output = unfinishedOutput(tests, e.Package) + f.output
		}
		o.failures = append(o.failures, f)
	}
}

// unfinishedOutput returns the output of the tests that were running when a package ended. If the
// process has crashed, the reason is there.
func unfinishedOutput(tests map[testID]*runningTest, pkg string) string {
	var outputs []string
	for id, t := range tests {
		if id.pkg == pkg && id.test != "" {
			outputs = append(outputs, t.output.String())
		}
	}
	slices.Sort(outputs)
	return strings.Join(outputs, "")
}
