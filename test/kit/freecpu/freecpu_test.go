//go:build linux

package freecpu

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// TestAwait checks three rules:
//   - If no fleet runs, a fleet starts at once.
//   - If a fleet runs, the next fleet waits until the load has been measured.
//   - If the maximum number of fleets runs, no other fleet starts.
func TestAwait(t *testing.T) {
	defer func(dir string, l, m int) { locks, minFleets, maxFleets = dir, l, m }(locks, minFleets, maxFleets)
	locks = t.TempDir() // other fleets possibly run on this machine
	minFleets, maxFleets = 1, 2
	first, err := Await(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Await(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("Await returned %v for a second fleet, want %q, because the load must be measured first", err, context.Canceled)
	}
	first()
	soon, cancel := context.WithTimeout(t.Context(), measureTime/2) // too short to measure the load
	defer cancel()
	if first, err = Await(soon); err != nil {
		t.Fatalf("a fleet did not start at once, although no other fleet was running: %v", err)
	}
	defer first()
	maxFleets = 1
	full, cancel := context.WithTimeout(t.Context(), 3*retryInterval)
	defer cancel()
	if _, err := Await(full); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Await returned %v while the maximum number of fleets (%d) was running, want %q", err, maxFleets, context.DeadlineExceeded)
	}
}

// TestSlowdown checks that a computation on a busy machine takes longer than its processor time.
func TestSlowdown(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	runtime.GOMAXPROCS(4 * runtime.NumCPU())
	var done atomic.Bool
	var load sync.WaitGroup
	for range 3 * runtime.NumCPU() {
		load.Go(func() {
			for !done.Load() {
			}
		})
	}
	got := slowdown(t.Context(), time.Second)
	done.Store(true)
	load.Wait()
	if got <= maxSlowdown {
		t.Errorf("slowdown returned %.2f with three computations on each processor, want more than %.1f", got, maxSlowdown)
	}
}
