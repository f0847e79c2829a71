// Package bubble runs a test with the fake clock of package testing/synctest, also under the race detector.
//
// All timers of a bubble share one context of the race detector. If two goroutines find their timers due
// at the same moment, both threads use that context, and the process crashes (go.dev/issue/78156). With
// one thread, they cannot. The detector still finds races, because it looks for missing synchronization,
// and not for accesses at the same moment.
package bubble

import (
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
)

var (
	mu      sync.Mutex
	running int // bubbles that need one thread; tests can be parallel
	threads int // GOMAXPROCS before the first of them
)

// Test is [synctest.Test]. Under the race detector, only one thread runs Go code meanwhile.
func Test(t *testing.T, f func(*testing.T)) {
	t.Helper()
	if raceDetector {
		defer useOneThread()()
	}
	synctest.Test(t, f)
}

func useOneThread() (undo func()) {
	mu.Lock()
	defer mu.Unlock()
	if running++; running == 1 {
		threads = runtime.GOMAXPROCS(1)
	}
	return func() {
		mu.Lock()
		defer mu.Unlock()
		if running--; running == 0 {
			runtime.GOMAXPROCS(threads)
		}
	}
}
