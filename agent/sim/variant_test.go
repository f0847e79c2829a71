package sim

import (
	"encoding/json"
	"flag"
	"os"
	"slices"
	"sync"
	"testing"
)

var update = flag.Bool("update", false, "write the seeds on which TestVariants catches the broken policies")

// caughtFile lists for each broken policy a seed on which its invariant fails. TestVariants tries
// this seed first. After a change of the simulator, the invariant possibly no longer fails on this
// seed. The test then searches for another seed, which takes up to a minute of CPU time. To save
// the new seeds, run:
//
//	go test ./agent/sim -run TestVariants -update
const caughtFile = "testdata/caught.json"

// TestVariants checks that each broken policy violates the intended invariant on some seed, and
// that the real policy violates no invariant on the same seed.
func TestVariants(t *testing.T) {
	text, err := os.ReadFile(caughtFile)
	if err != nil {
		t.Fatal(err)
	}
	var caught map[string]uint64
	if err := json.Unmarshal(text, &caught); err != nil {
		t.Fatalf("read %s: %v", caughtFile, err)
	}
	var mu sync.Mutex
	for _, v := range Variants() {
		t.Run(v.Name, func(t *testing.T) {
			seeds := slices.Insert(seedsFrom(0, 300), 0, caught[v.Name])
			t.Parallel()
			others := map[Invariant]int{}
			for _, seed := range seeds {
				r := Run(Options{Seed: seed, Variant: &v})
				for _, x := range r.Violations {
					if x.Invariant != v.Invariant {
						others[x.Invariant]++
						continue
					}
					if intact := Run(Options{Seed: seed, Recover: v.Recover, Restore: v.Restore}); violates(intact, Safety) || slices.ContainsFunc(intact.Violations, func(o Violation) bool { return o.Invariant == v.Invariant }) {
						t.Fatalf("seed %d: the real policy also breaks invariants: %v", seed, intact.Violations)
					}
					t.Logf("seed %d: %s (violations of other invariants until then: %v)", seed, x, others)
					mu.Lock()
					defer mu.Unlock()
					caught[v.Name] = seed
					return
				}
			}
			t.Errorf("the broken policy violated %s on none of %d seeds; it violated other invariants: %v", v.Invariant, len(seeds), others)
		})
	}
	t.Cleanup(func() { // after the parallel subtests
		if !*update {
			return
		}
		text, err := json.MarshalIndent(caught, "", "\t")
		if err == nil {
			err = os.WriteFile(caughtFile, append(text, '\n'), 0o644)
		}
		if err != nil {
			t.Error(err)
		}
	})
}
