//go:build linux

package main

import (
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/quorumd/quorumd/test/kit/result"
)

// counts are the numbers of tests in one row of the table.
type counts struct{ passed, repeated, skipped, failed int }

// judge counts the tests of a part. It also returns a line for each test that has not simply passed.
func (r *runner) judge(p endedPart) (n counts, lines []string) {
	n.passed = len(p.passed)
	for _, f := range p.failures {
		switch {
		case f.passed:
			n.repeated++
			lines = append(lines, fmt.Sprintf("passed only when repeated (%s): %s; %s", f.kind, f, f.load))
		case f.kind == result.Wrong: // a slow machine cannot cause this, so the load does not matter
			n.failed++
			lines = append(lines, fmt.Sprintf("FAILED (%s): %s", f.kind, f))
		case f.kind == result.Lapse && f.tried == 0:
			n.failed++
			lines = append(lines, fmt.Sprintf("FAILED (%s without an overload): %s; %s", f.kind, f, f.load))
		default:
			n.failed++
			lines = append(lines, fmt.Sprintf("FAILED (%s): %s; %s", f.kind, f, f.load))
		}
	}
	for _, s := range p.skips {
		if r.passedIn(s.testID) != "" || r.plan.mayLeaveOut(s) {
			continue
		}
		if why := r.plan.excuse(s); why != "" {
			n.skipped++
			lines = append(lines, fmt.Sprintf("skipped: %s: %s", s, why))
		} else {
			n.failed++
			lines = append(lines, fmt.Sprintf("FAILED (skipped, and test/tools/ci/skips.go gives no reason): %s", strings.TrimSpace(s.String()+"\n"+s.output)))
		}
	}
	return n, lines
}

// passedIn returns the first part in which a test has passed, or "".
func (r *runner) passedIn(test testID) string {
	if i := slices.IndexFunc(r.ended, func(p endedPart) bool { return p.passed[test] }); i >= 0 {
		return r.ended[i].name
	}
	return ""
}

// again returns the run that repeats some parts. It adds each part that has run a test which those skip, because
// the skip would otherwise fail that run.
func (r *runner) again(parts []string) plan {
	again := r.plan
	again.selected = parts
	for i := 0; i < len(again.selected); i++ { // the list grows
		p := r.ended[slices.IndexFunc(r.ended, func(p endedPart) bool { return p.name == again.selected[i] })]
		for _, s := range p.skips {
			other := r.passedIn(s.testID)
			wouldFail := again.excuse(s) == "" && !again.mayLeaveOut(s)
			if wouldFail && other != "" && !slices.Contains(again.selected, other) {
				again.selected = append(again.selected, other)
			}
		}
	}
	return again
}

// report prints the table, and reports whether the run passed.
func (r *runner) report() (ok bool) {
	var total counts
	var lines, failedParts []string
	table := tabwriter.NewWriter(r.out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\npart\tresult\ttime\tprocessor\tpassed\trepeated\tskipped\tfailed")
	for _, p := range r.ended {
		n, more := r.judge(p)
		word := "ok"
		if n.failed > 0 {
			word, failedParts = "FAILED", append(failedParts, p.name)
		}
		fmt.Fprintf(table, "%s\t%s\t%.0f s\t%.0f s\t%d\t%d\t%d\t%d\n", p.name, word, p.took.Seconds(), p.used.Seconds(), n.passed, n.repeated, n.skipped, n.failed)
		total.passed, total.skipped, total.failed = total.passed+n.passed+n.repeated, total.skipped+n.skipped, total.failed+n.failed
		lines = append(lines, more...)
	}
	table.Flush()
	slices.Sort(lines)
	for _, line := range slices.Compact(lines) {
		fmt.Fprintln(r.out, line)
	}
	if len(failedParts) > 0 {
		fmt.Fprintf(r.out, "To run only the failed parts: %s\n", r.again(failedParts))
	}
	fmt.Fprintf(r.out, "%s took %.1f min\n", r.plan, time.Since(r.began).Minutes())
	fmt.Fprintf(r.out, "total: %d passed, %d failed, %d skipped\n", total.passed, total.failed, total.skipped)
	return total.failed == 0
}
