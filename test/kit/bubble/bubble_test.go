package bubble

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// TestDueTimers lets many goroutines read timers that are due. Under the race detector, this crashes
// with synctest.Test.
func TestDueTimers(t *testing.T) {
	const goroutines, timers = 8, 5000
	before := runtime.GOMAXPROCS(0)
	var fired atomic.Int64
	Test(t, func(*testing.T) {
		var all sync.WaitGroup
		for range goroutines {
			all.Go(func() {
				for range timers {
					<-time.After(0)
					fired.Add(1)
				}
			})
		}
		all.Wait()
	})
	if n := fired.Load(); n != goroutines*timers {
		t.Errorf("%d timers have fired, want %d", n, goroutines*timers)
	}
	if after := runtime.GOMAXPROCS(0); after != before {
		t.Errorf("GOMAXPROCS is %d after the test, want %d as before", after, before)
	}
}
