//go:build linux

package main

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// The runs. Each has the name of its target in the Makefile.
const (
	gate    = "ci"
	check   = "check"
	systems = "check-systems"
	sweep   = "sweep"
)

// part is a call of make.
type part struct {
	name   string
	target string   // default: name
	vars   []string // variables for make
	// restOf names packages. The part runs those of their tests that make test has left out.
	restOf string
}

func (p part) goal() string { return cmp.Or(p.target, p.name) }

// plan describes one run.
type plan struct {
	name string
	// args are the variables with which make repeats this run.
	args []string
	// selected are the names in ONLY, or nil for all parts.
	selected []string
	// first has the parts that need all processors, such as builds. They run one after the other.
	first []part
	// phases run in their order. All parts of a phase run at the same time. The next phase begins
	// when the last part has ended.
	phases [][]part
	// background has the parts that do not fail if they are slow, such as vet. They run beside the
	// phases at the lowest priority, one after the other.
	background []part
	// onDisk keeps the temporary files out of memory, because they are too large.
	onDisk bool
}

// sweepSeeds is the default number of seeds of a sweep in each mode.
const sweepSeeds = 2000

// histories is the part that checks the lock. Its control, TestHistoriesOfBrokenLock, runs in the part race.
var histories = part{name: "lock-histories", vars: []string{"HISTORIES=60", "RUN=^TestHistories$$"}}

// scenes is the part with the simulator's named scenarios, its broken policies, and its first random seeds. It runs in
// virtual time, so it can take whatever the other parts leave of the processors.
var scenes = part{name: "scenes", target: "test-all", restOf: "./test/sim", vars: []string{"TIMEOUT=2h"}}

// firstSeeds is the number of seeds in each mode that scenes simulates.
const firstSeeds = 10

// journeys selects a journey for each way to deploy. They take longest, so they must not wait behind gateHosts.
const journeys = "RUN=^Test(JourneyOnAWS|JourneyOnMachines|JourneyWithKubeadm)$$"

// gateHosts selects the gate's other tests on systemd hosts.
const gateHosts = "RUN=^Test(Fleet|Volumes|Reboots|Guard|RestoreWithoutAgent|Access|CATheftAfterSkippedStep|JoinWithExpiredCertificates)$$"

// frugalHosts gives each etcd on a systemd host one thread, see test/kit/frugal.
const frugalHosts = "QUORUMD_LAB_ENV=GOMAXPROCS=1"

// gatePlan returns the run that each change must pass. The parts test and race include the saved inputs of the fuzz tests.
func gatePlan() plan {
	return plan{
		name:  gate,
		first: []part{{name: "fmt"}, {name: "size"}, {name: "compile"}, {name: "test"}},
		phases: [][]part{
			{{name: "race", vars: []string{"PACKAGES=$(CONCURRENT)"}}, {name: "etcd-versions", vars: []string{"VERSIONS=3.5"}}, {name: "emulator-check"}},
			{{name: "test-all", restOf: "$(OTHERS)"}, {name: "demo"}, histories, {name: "tls-rounds", vars: []string{"RUN=^TestOneMember$$"}}},
			{
				{name: "journeys", target: "e2e", vars: []string{"PACKAGES=./test/hosts/e2e", journeys, frugalHosts}},
				{name: "e2e", vars: []string{"PACKAGES=./test/hosts/e2e", gateHosts, frugalHosts}},
				{name: "faults", vars: []string{"RUN=^Test(Faults|Judge|Probe|KillsAtEachAction)$$", "FLAGS=-core"}},
				{name: "restores", vars: []string{"RUN=^Test(Seeds|Interrupted|SecondRestore)$$", "RESTORES=2"}},
				{name: "histories", vars: []string{"HISTORY_SEEDS=1"}},
				{name: "lab", target: "e2e", vars: []string{"PACKAGES=./test/world/systemdlab ./cloud-config"}},
			},
		},
		background: []part{scenes, {name: "vet"}, {name: "staticcheck"}, {name: "cloud-config-check"}},
	}
}

// checkPlan returns the run that proves a commit. It contains each test of the gate.
func checkPlan() plan {
	return plan{
		name:  check,
		first: []part{{name: "fmt"}, {name: "size"}, {name: "compile"}, {name: "fleet-programs"}, {name: "arm64-agent", target: "bin/quorumd-linux-arm64"}},
		phases: [][]part{
			// Linux shares the processors among sessions. All fleets of faults are one session, but each
			// service on a host of e2e has its own. So busy hosts would starve these fleets.
			{{name: "faults"}, {name: "upgrade"}, {name: "restores"}, {name: "tls-rounds"}},
			// Two clusters of histories count as one fleet.
			{{name: "histories"}, {name: "demo"}, {name: "try-check"}},
			{{name: "arm64-check"}}, // emulated agents need several times the processor time
			{{name: "e2e", vars: []string{frugalHosts}}, {name: "emulator-check"}},
			{{name: "race"}, {name: "etcd-versions"}, {name: "damaged-stores"}, histories,
				{name: "test", target: "test-all", vars: []string{"PACKAGES=./agent/config ./agent/api", "RUN=^Test($(UNRACED))$$"}}},
		},
		background: []part{scenes, {name: "vet"}, {name: "staticcheck"}, {name: "cloud-config-check"}, {name: "macos-check"}, simulate(firstSeeds, 200, 40)},
	}
}

// systemsPlan returns the run with the large programs of other projects. Each part needs both processors.
func systemsPlan() plan {
	p := plan{name: systems, first: []part{{name: "build"}, {name: "etcds"}}, onDisk: true}
	for _, name := range []string{"robustness", "package-check", "systems-check", "clients", "namespace-check", "kubeadm-check", "soak", "minio-check", "terraform-check", "power", "machine-check", "coreos-check"} {
		p.phases = append(p.phases, []part{{name: name}})
	}
	return p
}

// sweepPlan returns the run that searches for new problems. It simulates n seeds in each mode,
// beginning with the seed from. That number also selects the random faults of real fleets.
func sweepPlan(from int64, n int) plan {
	seed := fmt.Sprintf("SEED=%d", from)
	return plan{
		name:  sweep,
		args:  []string{fmt.Sprintf("FROM=%d", from), fmt.Sprintf("SEEDS=%d", n)},
		first: []part{{name: "compile"}},
		phases: [][]part{
			{{name: "fuzz"}},
			{{name: "lock-histories", vars: []string{seed}}},
			{{name: "faults", vars: []string{seed, "RUN=TestFaults/matrix/^(random_faults|agents_killed)", "FLAGS=-more 3"}}},
			{{name: "restores", vars: []string{seed, "RUN=TestSeeds", "RESTORES=50"}}},
			{{name: "histories", vars: []string{seed, "HISTORY_SEEDS=50"}}},
			{simulate(from, n, n)},
		},
	}
}

// simulate returns the part that simulates n seeds in each of the three modes of AWS, and static seeds
// on the platform static.
func simulate(from int64, n, static int) part {
	return part{name: "sim", vars: []string{fmt.Sprintf("FROM=%d", from), fmt.Sprintf("SEEDS=%d", n), fmt.Sprintf("STATIC_SEEDS=%d", static)}}
}

// parts returns all parts of the plan.
func (p plan) parts() []part {
	return slices.Concat(p.first, slices.Concat(p.phases...), p.background)
}

// only returns the plan with only the named parts.
func (p plan) only(names []string) (plan, error) {
	var valid []string
	for _, part := range p.parts() {
		valid = append(valid, part.name)
	}
	for _, name := range names {
		if !slices.Contains(valid, name) {
			return plan{}, fmt.Errorf("make %s has no part %q: must be one of %s", p.name, name, strings.Join(valid, ", "))
		}
	}
	keep := func(parts []part) []part {
		return slices.DeleteFunc(slices.Clone(parts), func(p part) bool { return !slices.Contains(names, p.name) })
	}
	phases := make([][]part, len(p.phases))
	for i, phase := range p.phases {
		phases[i] = keep(phase)
	}
	p.first, p.phases, p.background = keep(p.first), phases, keep(p.background)
	p.selected = names
	return p, nil
}

// logs returns the directory with the complete output of each part.
func (p plan) logs() string { return filepath.Join(".cache", p.name) }

// String returns the command that begins the run.
func (p plan) String() string {
	words := append([]string{"make", p.name}, p.args...)
	if p.selected != nil {
		words = append(words, "ONLY="+strings.Join(p.selected, ","))
	}
	return strings.Join(words, " ")
}
