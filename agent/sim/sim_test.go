package sim

import (
	"flag"
	"maps"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/quorumd/quorumd/agent/explain"
	"github.com/quorumd/quorumd/agent/policy"
)

var (
	oneSeed = flag.Int64("seed", -1, "run only this seed (with -v: show its whole transcript)")
	seeds   = flag.Int("seeds", 30, "number of seeds for each of TestSeeds, TestRecovery and TestRestore")
	from    = flag.Uint64("from", 0, "the first seed")
	// Add -recovery to -seed to replay a seed of TestRecovery, and -restore to replay a seed of
	// TestRestore.
	recovery = flag.Bool("recovery", false, "run the seed with losses of the quorum")
	restore  = flag.Bool("restore", false, "run the seed with the loss of all instances")
)

// TestMain collects garbage less often than Go does by default. The simulator keeps little memory
// and allocates a lot, so this saves half of the CPU time.
func TestMain(m *testing.M) {
	debug.SetGCPercent(800)
	m.Run()
}

// report fails the test and prints the transcript if the run has a violation.
func report(t *testing.T, r Result) {
	t.Helper()
	for _, v := range r.Violations {
		t.Errorf("seed %d: %s", r.Options.Seed, v)
	}
	if len(r.Violations) > 0 {
		for _, l := range r.Transcript {
			t.Log(l)
		}
		t.Logf("replay: go test ./agent/sim -run TestSeeds -seed %d -recovery=%t -restore=%t -v", r.Options.Seed, r.Options.Recover, r.Options.Restore)
	}
}

// TestSeeds runs the real policy on many seeds, for one virtual day on each seed.
func TestSeeds(t *testing.T) {
	if *oneSeed >= 0 {
		r := Run(Options{Seed: uint64(*oneSeed), Full: testing.Verbose(), Recover: *recovery, Restore: *restore})
		if len(r.Violations) == 0 {
			for _, l := range r.Transcript {
				t.Log(l)
			}
		}
		t.Logf("seed %d: %d decisions, %d actions; a cluster was formed: %t; the quorum was lost permanently: %t", r.Options.Seed, r.Passes, r.Actions, r.Formed, r.Lost)
		report(t, r)
		return
	}
	n := *seeds
	if testing.Short() {
		n = min(n, 20)
	}
	seen := runSeeds(t, seedsFrom(*from, n))
	checkReasons(t, n, seen.reasons)
	if n >= 1000 && seen.renewed == 0 && !t.Failed() {
		t.Error("no seed forms a second cluster after quorumd bootstrap --fresh")
	}
}

// knownSeeds are all seeds that have ever found a bug. When you fix a bug, add the seed that found
// it.
var knownSeeds = []uint64{
	2, 7, 10, 26, 92, 93, 206, 223, 244, 261, 307, 430, 479, 494, 588, 747, 904, 920,
	1114, 1141, 1143, 1213, 1438, 1467, 1547, 1672, 1678, 1859, 1865, 1958, 7015, 7021, 7024, 7335, 164267, 163689, 163805, 163887, 164520, 166035, 166112, 166294, 167120,
	170019, 170097, 170388, 170445, 170470, 170481, 400123, 400539, 401871, 401982,
	170880, 172634, 172986, 173252, 260706, 277972, 278867, 400855, 290013, 279791, 283041, 280709, 325973, 328086, 410018, 383957, 430130, 1000199, 1000308, 385838, 386438, 386519, 386770,
	27,
	460911, 5000748, 5000958, 5101461, 511665, 512045, 512444, 540693, 540803, 610158, 611033, 639020, 825168, 826479, 826880, 853942, 855537, 962089, 962648, 963636,
}

// TestKnownSeeds runs the real policy on the seeds that have found a bug before.
func TestKnownSeeds(t *testing.T) {
	runSeeds(t, knownSeeds)
	runSeedsWith(t, []uint64{856140, 856291, 856378, 960856, 962602, 963670, 970394, 970427, 970478, 972210, 972296, 972542, 974371}, Options{Recover: true})
	runSeedsWith(t, []uint64{857598, 950356, 962045, 971351, 972773}, Options{Restore: true})
}

func seedsFrom(first uint64, n int) []uint64 {
	all := make([]uint64, n)
	for i := range all {
		all[i] = first + uint64(i)
	}
	return all
}

// totals are the sums over many seeds.
type totals struct {
	reasons         map[policy.Reason]bool
	passes, actions int
	formed          int // seeds in which a cluster was formed
	renewed         int // seeds in which a second cluster was formed later
	lost            int // seeds in which the quorum was lost permanently
}

// runSeeds runs the real policy on every seed, on all cores, and reports the violations. It stops
// after three failed seeds.
func runSeeds(t *testing.T, all []uint64) totals { return runSeedsWith(t, all, Options{}) }

// runSeedsWith does the same as runSeeds, with these options.
func runSeedsWith(t *testing.T, all []uint64, o Options) totals {
	var next, failed atomic.Int64
	var mu sync.Mutex
	sum := totals{reasons: map[policy.Reason]bool{}}
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			for {
				i := int(next.Add(1)) - 1
				if i >= len(all) || failed.Load() >= 3 {
					return
				}
				o := o
				o.Seed = all[i]
				r := Run(o)
				if len(r.Violations) > 0 {
					failed.Add(1)
				}
				mu.Lock()
				report(t, r)
				sum.add(r)
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	t.Logf("%d seeds: %d decisions, %d actions; %d formed a cluster, %d of them a second one; %d lost the quorum permanently",
		len(all), sum.passes, sum.actions, sum.formed, sum.renewed, sum.lost)
	return sum
}

func (s *totals) add(r Result) {
	s.passes += r.Passes
	s.actions += r.Actions
	if r.Formed {
		s.formed++
	}
	if r.Lost {
		s.lost++
	}
	if r.Renewed {
		s.renewed++
	}
	maps.Copy(s.reasons, r.Reasons)
}

// checkReasons checks that every reason occurs on some seed, except the reasons in the map
// unreached.
func checkReasons(t *testing.T, n int, seen map[policy.Reason]bool) {
	failed := t.Failed()
	for _, e := range explain.All() {
		if slices.Contains([]explain.Topic{explain.Warnings, explain.Doctor, explain.Alerts}, e.Topic) {
			continue // the entries of these topics are not reasons
		}
		r := policy.Reason(e.Name)
		_, excused := unreached[r]
		if !seen[r] && !excused && n >= 1000 && !failed {
			t.Errorf("no agent reported the reason %s on any seed", r)
		}
		if seen[r] && excused {
			t.Logf("the map unreached lists the reason %s, but an agent reported it", r)
		}
	}
}

// BenchmarkDay measures how long the simulation of one day takes.
func BenchmarkDay(b *testing.B) {
	for i := range b.N {
		Run(Options{Seed: uint64(i)})
	}
}

// TestRecovery runs seeds on which EC2 terminates most instances at once, or a member is cut off
// while all others are replaced.
func TestRecovery(t *testing.T) {
	n := *seeds
	if testing.Short() {
		n = min(n, 20)
	}
	runSeedsWith(t, seedsFrom(*from, n), Options{Recover: true})
}

// TestRestore runs seeds on which all instances are lost at the end. Operators then restore a
// snapshot.
func TestRestore(t *testing.T) {
	n := *seeds
	if testing.Short() {
		n = min(n, 20)
	}
	runSeedsWith(t, seedsFrom(*from, n), Options{Restore: true})
}
