package assemble

import (
	"os"
	"runtime"
	"runtime/debug"
)

// limitRuntime configures Go's runtime for a process that mostly waits. Go's own variables override
// these settings. A recovery does its heavy work in a child process, which has Go's defaults.
func limitRuntime() {
	// With more processors, Go wakes further threads for each poll.
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(1)
	}
	// Most of the heap are tables of libraries, which never change. By default, Go would allow as much
	// garbage next to them.
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(60)
	}
}
