// Package report writes the one file that the user of a trial can send to a maintainer. It has the versions, each step
// with its duration and verdict, and the evidence of a failure. It has no secrets and no account ids.
package report

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

type verdict string

const (
	running     verdict = "has not ended"
	passed      verdict = "passed"
	failed      verdict = "FAILED"
	interrupted verdict = "interrupted"
	skipped     verdict = "skipped"
)

type step struct {
	name    string
	verdict verdict
	began   time.Time
	took    time.Duration
	// why is the error, or the reason for skipping the step.
	why string
}

type section struct{ title, text string }

// Report is safe for concurrent use. It saves each change, so that a killed trial leaves a file, too.
type Report struct {
	path   string
	screen io.Writer

	mu       sync.Mutex
	facts    []section
	steps    []*step
	evidence []section
	secrets  []string
	closed   bool
	// unsaved is the result of the last attempt to write the file.
	unsaved error
}

// New returns an empty report, which prints a line for each step to the screen.
func New(path string, screen io.Writer) *Report { return &Report{path: path, screen: screen} }

// Fact adds a version or a setting.
func (r *Report) Fact(name, value string) {
	r.change(func() { r.facts = append(r.facts, section{name, strings.Join(strings.Fields(value), " ")}) })
}

// Hide keeps texts out of the file, in addition to those that look like a secret.
func (r *Report) Hide(secrets ...string) {
	r.change(func() {
		r.secrets = slices.DeleteFunc(append(r.secrets, secrets...), func(s string) bool { return s == "" })
		// A long secret can contain a short one.
		slices.SortFunc(r.secrets, func(a, b string) int { return len(b) - len(a) })
	})
}

// Step runs a step, records its result, and returns its error.
func (r *Report) Step(name string, run func() error) error {
	s := &step{name: name, verdict: running, began: time.Now()}
	r.change(func() {
		r.steps = append(r.steps, s)
		fmt.Fprintf(r.screen, "%s ...\n", name)
	})
	err := run()
	r.change(func() {
		s.verdict, s.took = passed, time.Since(s.began).Round(time.Second)
		if err != nil {
			s.verdict, s.why = failed, excerpt(err.Error())
		}
		if errors.Is(err, context.Canceled) {
			s.verdict = interrupted
		}
		fmt.Fprintf(r.screen, "%s: %s after %s\n", name, s.verdict, s.took)
		if err != nil {
			fmt.Fprintln(r.screen, err)
		}
	})
	return err
}

// Skip records that a step cannot run.
func (r *Report) Skip(name, why string) {
	r.change(func() {
		r.steps = append(r.steps, &step{name: name, verdict: skipped, began: time.Now(), why: why})
		fmt.Fprintf(r.screen, "%s: %s: %s\n", name, skipped, why)
	})
}

// Attach adds evidence, such as a journal. Of a long text, it keeps the end and the lines that look like a problem.
func (r *Report) Attach(title, text string) {
	title = fmt.Sprintf("%s (read at %s)", title, time.Now().UTC().Format(time.TimeOnly))
	r.change(func() { r.evidence = append(r.evidence, section{title, excerpt(text)}) })
}

// Close writes the verdict. It returns an error unless the trial has passed and the file is complete.
func (r *Report) Close() (err error) {
	r.change(func() { r.closed = true })
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.firstProblem(); s != nil {
		err = fmt.Errorf("the step %q has not passed", s.name)
	}
	return errors.Join(err, r.unsaved)
}

func (r *Report) change(apply func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	apply()
	text := r.text()
	for _, secret := range r.secrets {
		text = strings.ReplaceAll(text, secret, hidden)
	}
	if r.unsaved = os.WriteFile(r.path+".new", []byte(mask(text)), 0o644); r.unsaved == nil {
		r.unsaved = os.Rename(r.path+".new", r.path)
	}
}

func (r *Report) firstProblem() *step {
	for _, s := range r.steps {
		if s.verdict != passed && s.verdict != skipped {
			return s
		}
	}
	return nil
}

func (r *Report) summary() string {
	switch s := r.firstProblem(); {
	case s != nil && s.verdict == failed:
		return fmt.Sprintf("The trial has FAILED in the step %q.", s.name)
	case s != nil && s.verdict == interrupted:
		return fmt.Sprintf("The trial was interrupted in the step %q.", s.name)
	case s != nil || !r.closed:
		return "The trial still runs, or was killed."
	}
	return "The trial has passed."
}

// text returns the report as Markdown, with the most important parts first.
func (r *Report) text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "# Trial of quorumd\n\n**%s**\n\n", r.summary())
	for _, f := range r.facts {
		fmt.Fprintf(&b, "* %s: %s\n", f.title, f.text)
	}
	b.WriteString("\n| step | began (UTC) | duration | verdict |\n|---|---|--:|---|\n")
	var errs []section
	for _, s := range r.steps {
		result := string(s.verdict)
		if s.verdict == skipped {
			result += ": " + s.why
		} else if s.why != "" {
			errs = append(errs, section{fmt.Sprintf("Error of the step %q", s.name), s.why})
		}
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", s.name, s.began.UTC().Format(time.DateTime), s.took, result)
	}
	for _, s := range slices.Concat(errs, r.evidence) {
		fmt.Fprintf(&b, "\n## %s\n\n````\n%s\n````\n", s.title, s.text)
	}
	return b.String()
}
