package sim

import (
	"slices"
	"testing"
)

// TestSeedsFindOldRules checks that the random operator reaches the mistakes that only a scene would show otherwise.
func TestSeedsFindOldRules(t *testing.T) {
	for _, v := range changeVariants() {
		if v.Invariant != ServesAgain {
			continue
		}
		t.Run(v.Name, func(t *testing.T) {
			t.Parallel()
			for seed := range uint64(randomSeeds) {
				o := Options{Seed: seed, Follow: true, Variant: &v}.withDefaults()
				if !hasChanges(o) {
					continue
				}
				found := Run(o).Violations
				if i := slices.IndexFunc(found, func(x Violation) bool { return x.Invariant == ServesAgain }); i >= 0 {
					t.Logf("seed %d: %s", seed, found[i])
					o.Variant = nil
					report(t, Run(o))
					return
				}
			}
			t.Errorf("no seed violates %s", ServesAgain)
		})
	}
}

// hasChanges reports whether an operator changes etcd's settings on a seed.
func hasChanges(o Options) bool {
	w := newWorld(o)
	w.scheduleChanges()
	return w.changes.enabled
}
