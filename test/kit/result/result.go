// Package result defines four kinds of test failures. CI (test/tools/ci) treats them differently:
//
//   - [Wrong]: something happened that must never happen, such as a lost write or a second
//     cluster. A slow machine cannot cause this, so CI fails at once and does not repeat the test.
//     This is the default kind.
//   - [Lapse]: for some time, users have not got what they are promised. The status was wrong, no write
//     succeeded, or a lifecycle hook expired. CI repeats the test only if it has measured an overload of
//     the machine in that time. Otherwise a lapse counts as wrong.
//   - [Late]: the test has waited too long for something. A slow machine is possibly the cause, so
//     CI repeats the test once, while no other test runs.
//   - [NotJudged]: the test could not decide, for example because a checker ran out of time. CI
//     repeats the test at most three times. If the test never decides, CI fails.
//
// A test that can fail with another kind than Wrong must report its failure with [Error] or
// [Fatal]. If a test finds several errors, join them (errors.Join) and report them in one call.
// Otherwise CI can read the wrong kind.
package result

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

// Kind is the kind of a test failure.
type Kind int

// The kinds, from the least to the most serious.
const (
	NotJudged Kind = iota + 1
	Late
	Lapse
	Wrong
)

func (k Kind) String() string {
	switch k {
	case NotJudged:
		return "not judged"
	case Late:
		return "late"
	case Lapse:
		return "lapse"
	}
	return "wrong"
}

type marked struct {
	error
	kind Kind
	span *Span // only for a lapse
}

// Unwrap returns the error without its mark.
func (m marked) Unwrap() error { return m.error }

// As marks an error with a kind. If err is nil, As returns nil. For a lapse, use [During].
func As(kind Kind, err error) error {
	if err == nil {
		return nil
	}
	return marked{err, kind, nil}
}

// NotWithin returns an error of the kind Late. Use it as the cause of a context that ends after d
// (context.WithTimeoutCause).
func NotWithin(d time.Duration) error { return As(Late, fmt.Errorf("not within %s", d)) }

// Of returns the kind of an error. An error that was marked with As has the kind of its mark. A
// timeout of any library is Late. Every other error is Wrong. If several errors are joined, the
// most serious kind counts.
func Of(err error) Kind {
	switch e := err.(type) {
	case marked:
		return e.kind
	case interface{ Unwrap() []error }:
		worst := Kind(0)
		for _, part := range e.Unwrap() {
			worst = max(worst, Of(part))
		}
		return worst
	case interface{ Unwrap() error }:
		if inner := e.Unwrap(); inner != nil {
			return Of(inner)
		}
	case interface{ Timeout() bool }:
		if e.Timeout() {
			return Late
		}
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return Late
	}
	return Wrong
}

// mark precedes the kind in the output of a test.
const mark = "result: "

// Error fails the test with err, but does not end the test. It writes the kind of err into the
// output, where CI reads the kind.
func Error(t testing.TB, err error) {
	t.Helper()
	if t.Failed() { // report the most serious kind, because the kind of the earlier failure is unknown
		err = As(Wrong, err)
	}
	line := mark + Of(err).String()
	if Of(err) == Lapse {
		for _, s := range spansOf(err) {
			line += " " + s.String()
		}
	}
	t.Errorf("%s\n%v", line, err)
}

// Fatal is like Error, but also ends the test.
func Fatal(t testing.TB, err error) {
	t.Helper()
	Error(t, err)
	t.FailNow()
}

// Read returns the kind in a line of a test's output, or 0 if the line contains no kind.
func Read(line string) Kind {
	// The line begins with the file name and line number of the failure.
	_, word, found := strings.Cut(strings.TrimSpace(line), ": "+mark)
	for _, k := range []Kind{NotJudged, Late, Lapse, Wrong} {
		if found && strings.HasPrefix(word+" ", k.String()+" ") {
			return k
		}
	}
	return 0
}
