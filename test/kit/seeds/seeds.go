// Package seeds fixes the random choices of tests, so that a commit gets the same faults in every run.
package seeds

import (
	"cmp"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"sync"
)

// Variable is the name of the environment variable that selects other choices. Any text is valid. The
// sweep sets it.
const Variable = "SEED"

// Of returns the seed for the random choices with this name.
func Of(name string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(cmp.Or(os.Getenv(Variable), "0") + " " + name))
	return h.Sum64()
}

// Rand returns a generator that starts from Of(name). It is safe for concurrent use.
func Rand(name string) *rand.Rand {
	return rand.New(&lockedSource{source: rand.NewPCG(Of(name), 0)})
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
