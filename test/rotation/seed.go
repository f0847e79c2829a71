package rotation

import (
	"cmp"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"sync"
)

// SeedVariable is the name of the environment variable that replaces the round's number in Seed.
// Any text is valid. Unlike ROTATION, it changes the random faults without skipping tests.
const SeedVariable = "SEED"

// Seed returns the seed for the random choices with this name. It depends only on the name and on
// the round, so that a commit gets the same choices in every run. Without ROTATION and SEED, Seed
// returns the seed for round 0.
func Seed(name string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(cmp.Or(os.Getenv(SeedVariable), os.Getenv(Variable), "0") + " " + name))
	return h.Sum64()
}

// Rand returns a generator that starts from Seed(name). It is safe for concurrent use.
func Rand(name string) *rand.Rand {
	return rand.New(&lockedSource{source: rand.NewPCG(Seed(name), 0)})
}

type lockedSource struct {
	mu     sync.Mutex
	source rand.Source
}

func (s *lockedSource) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.source.Uint64()
}
