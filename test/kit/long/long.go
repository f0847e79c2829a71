// Package long keeps repeats, searches, tests of scale and most tests with real servers out of the short
// run, make test. That run has the flag -short.
//
// Use this package instead of testing.Short. It marks each test that has left something out, so that the
// gate runs that test again, whole.
package long

import (
	"strings"
	"sync"
	"testing"
)

// Mark is in the output of each test that has left something out.
const Mark = "make test-all runs the rest of this test"

// kept has the names of the tests that have called Keep.
var kept sync.Map

// Keep lets a top-level test and its subtests run whole in the short run, even if they start etcd.
func Keep(tb testing.TB) { kept.Store(tb.Name(), true) }

// LeftOut reports whether the test must leave out its long part.
func LeftOut(tb testing.TB) bool {
	tb.Helper()
	top, _, _ := strings.Cut(tb.Name(), "/")
	if _, isKept := kept.Load(top); isKept || !testing.Short() {
		return false
	}
	tb.Log(Mark)
	return true
}

// Test skips the test in the short run.
func Test(tb testing.TB) {
	tb.Helper()
	if LeftOut(tb) {
		tb.SkipNow()
	}
}

// Repeats returns n, or 1 in the short run.
func Repeats(tb testing.TB, n uint64) uint64 {
	tb.Helper()
	if n > 1 && LeftOut(tb) {
		return 1
	}
	return n
}

// First returns all cases, or only the first one in the short run.
func First[Case any](tb testing.TB, all []Case) []Case {
	tb.Helper()
	return all[:Repeats(tb, uint64(len(all)))]
}
