package sim

import "testing"

// stall is a random seed that may violate one invariant of progress.
type stall struct {
	mode      string // the name of the test
	seed      uint64
	invariant Invariant
	cause     string
}

type stalls []stall

// knownStalls lists such seeds among those of make check. Read the transcript before you add one, and fix the
// product if an agent could have acted sooner.
var knownStalls = stalls{}

// cause returns why a run may have a violation, or "" if it must not.
func (all stalls) cause(o Options, v Violation) string {
	hasUsualDensity := o.DenseData == (o.Seed%2 == 1)
	if v.Invariant.Class() != Progress || !hasUsualDensity {
		return ""
	}
	for _, s := range all {
		if s.mode == mode(o) && s.seed == o.Seed && s.invariant == v.Invariant {
			return s.cause
		}
	}
	return ""
}

// TestStallsExcuseLittle checks that an entry excuses only its own violation, and never one of safety.
func TestStallsExcuseLittle(t *testing.T) {
	listed := stalls{{"TestRecovery", 4, HookInTime, "a cause"}, {"TestRecovery", 4, QuorumKept, "a cause"}}
	for _, c := range []struct {
		options   Options
		invariant Invariant
		excused   bool
	}{
		{Options{Seed: 4, Recover: true}, HookInTime, true},
		{Options{Seed: 4, Recover: true}, Converges, false},
		{Options{Seed: 4, Recover: true}, QuorumKept, false},
		{Options{Seed: 6, Recover: true}, HookInTime, false},
		{Options{Seed: 4}, HookInTime, false},
		{Options{Seed: 4, Recover: true, DenseData: true}, HookInTime, false},
	} {
		if got := listed.cause(c.options, Violation{Invariant: c.invariant}) != ""; got != c.excused {
			t.Errorf("%s with %s is excused: %t, want %t", c.invariant, replay(c.options), got, c.excused)
		}
	}
}
