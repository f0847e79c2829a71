//go:build linux

package main

import (
	"fmt"
	"slices"
	"strings"
)

// part is a target of the Makefile.
type part struct {
	name string
	vars []string // variables for make
	// lowPriority is true for a part that does not fail if it is slow, such as vet. It runs at the
	// lowest priority, so that it does not slow down other parts.
	lowPriority bool
}

// plan describes one run.
type plan struct {
	round int
	sweep bool // false for the gate
	// phases run in their order. All parts of a phase run at the same time. The next phase begins
	// when the last part has ended.
	phases  [][]part
	partial bool // -only has left out some parts
}

const (
	gateSeeds       = 100  // the gate simulates the first seeds in each mode
	gateStaticSeeds = 4    // but few on the platform static, where a seed takes about a second
	sweepSeeds      = 2000 // default number of seeds of a sweep in each mode
	// Each round has its own range of seeds for its sweep. The first range begins above all seeds
	// that the tests name.
	firstSweepSeed = 10_000_000
	seedsOfRound   = 100_000
)

// The parts that the gate and the sweep share. Their tests or their seeds depend on the round.
var (
	race      = part{name: "race", vars: []string{"PACKAGES=$(CONCURRENT)"}}
	faults    = part{name: "faults"}
	e2e       = part{name: "e2e"}
	histories = part{name: "lock-histories", vars: []string{"HISTORIES=60"}}
)

// gatePlan returns the run that each change must pass. The part test includes the simulator's named
// scenarios and broken policies. The parts test and race include the saved inputs of the fuzz tests.
func gatePlan(round int) plan {
	return plan{round: round, phases: [][]part{
		{{name: "fmt"}},
		{{name: "size"}},
		{race},
		{{name: "test", vars: []string{"PACKAGES=$(OTHERS)"}}},
		{
			// The part faults needs these two versions, too, so the gate builds no additional etcd.
			{name: "etcd-versions", vars: []string{"VERSIONS=" + []string{"3.5", "3.7"}[round%2]}},
			{name: "demo"},
			histories, // the next phase begins with builds, and these would delay the start of etcd
			{name: "vet", lowPriority: true},
			{name: "staticcheck", lowPriority: true},
		},
		{
			faults,
			e2e,
			{name: "cloud-config-check", lowPriority: true},
			simulate(0, gateSeeds, gateStaticSeeds),
			{name: "emulator-check"},
		},
	}}
}

// sweepPlan returns the run that searches for new problems. It simulates n seeds in each mode,
// beginning with the seed from. If from is negative, it begins with the round's own range.
func sweepPlan(round int, from int64, n int) plan {
	if from < 0 {
		from = firstSweepSeed + int64(round)*seedsOfRound
	}
	return plan{round: round, sweep: true, phases: [][]part{
		{simulate(from, n, n)},
		{{name: "fuzz", vars: []string{"ROTATION="}}}, // all targets
		{race},
		{{name: "etcd-versions"}},
		{faults, e2e, histories},
	}}
}

// simulate returns the part that simulates n seeds in each of the three modes of AWS, and static seeds
// on the platform static.
func simulate(from int64, n, static int) part {
	vars := []string{fmt.Sprintf("FROM=%d", from), fmt.Sprintf("SEEDS=%d", n), fmt.Sprintf("STATIC_SEEDS=%d", static)}
	return part{name: "sim", vars: vars, lowPriority: true}
}

// only returns the plan with only the named parts.
func (p plan) only(names []string) (plan, error) {
	var valid []string
	var phases [][]part
	for _, phase := range p.phases {
		var kept []part
		for _, part := range phase {
			valid = append(valid, part.name)
			if slices.Contains(names, part.name) {
				kept = append(kept, part)
			} else {
				p.partial = true
			}
		}
		phases = append(phases, kept)
	}
	for _, name := range names {
		if !slices.Contains(valid, name) {
			return plan{}, fmt.Errorf("unknown part %q: must be one of %s", name, strings.Join(valid, ", "))
		}
	}
	p.phases = phases
	return p, nil
}

// logs returns the directory with the complete output of each part.
func (p plan) logs() string {
	if p.sweep {
		return ".cache/sweep"
	}
	return ".cache/ci"
}

// String returns the name of the run.
func (p plan) String() string {
	if p.sweep {
		return fmt.Sprintf("sweep of round %d", p.round)
	}
	return fmt.Sprintf("gate of round %d", p.round)
}

// nextStep returns what to do after the run, or "" if nothing follows.
func (p plan) nextStep(passed bool) string {
	switch {
	case !p.sweep:
		return ""
	case !passed:
		return "Turn each safety violation into a named scenario, and fix it. The same command then repeats this sweep."
	case p.partial:
		return ""
	}
	return fmt.Sprintf("Raise the round, in a commit of its own: echo %d >%s", p.round, roundFile)
}
