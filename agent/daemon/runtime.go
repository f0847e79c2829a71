package daemon

import (
	"os"
	"runtime"
	"runtime/debug"
	"sync"
)

// limitRuntime configures Go's runtime for a process that mostly waits. The variable GOMAXPROCS overrides
// this. A recovery does its heavy work in a child process, which has Go's defaults.
func limitRuntime() {
	// With more processors, Go wakes further threads for each poll.
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(1)
	}
}

// frugal counts the callers of collectOften, and has the setting from before the first one.
var frugal struct {
	sync.Mutex
	callers, usual int
}

// collectOften lets the heap grow only by a fifth between two collections, until end is called. Go's default would double
// the memory of a large structure, but costs less processor time.
func collectOften() (end func()) {
	frugal.Lock()
	defer frugal.Unlock()
	if frugal.callers++; frugal.callers == 1 {
		frugal.usual = debug.SetGCPercent(20)
	}
	return func() {
		frugal.Lock()
		defer frugal.Unlock()
		if frugal.callers--; frugal.callers == 0 {
			debug.SetGCPercent(frugal.usual)
		}
	}
}
