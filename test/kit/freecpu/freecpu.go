//go:build linux

// Package freecpu delays the start of fleets until the processors are free. On an overloaded machine,
// agents miss their deadlines, and any test can fail.
//
// The limits apply to all tests on this machine together, including those of other checkouts.
package freecpu

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// measureTime is how long Await measures the load before another fleet starts. It is long
	// enough for the previous fleet to reach its usual load.
	measureTime = 3 * time.Second
	// maxSlowdown limits the load at which another fleet starts. At this limit, a computation takes
	// 1.3 times as long as on an idle machine.
	maxSlowdown = 1.3
	// retryInterval is the pause between two attempts to take a file lock.
	retryInterval = 50 * time.Millisecond
)

// minFleets is the number of fleets that can run under any load, so that another program cannot
// block all tests. maxFleets is the limit if the processors are free, because many idle fleets
// could become busy at the same time.
var minFleets, maxFleets = 3 * runtime.NumCPU(), 7 * runtime.NumCPU()

// locks is the directory of the lock files. It is a fixed path, because TMPDIR can differ between
// test binaries.
var locks = "/tmp"

// oneWaiter lets only one goroutine of this process wait for the file lock "turn". Otherwise a test
// binary with many fleets would delay the other test binaries.
var oneWaiter = make(chan struct{}, 1)

// Await waits until one more fleet can start. The caller must call the returned function when its
// fleet has ended.
func Await(ctx context.Context) (done func(), err error) {
	select {
	case oneWaiter <- struct{}{}:
		// Wait before another goroutine of this process can take the lock "turn", so that other
		// processes can take it first.
		defer func() { time.AfterFunc(3*retryInterval, func() { <-oneWaiter }) }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	turn, _, err := lock(ctx, "turn", 1) // only one fleet at a time waits for free processors
	if err != nil {
		return nil, err
	}
	defer turn.Close()
	for {
		place, running, err := lock(ctx, "fleet", maxFleets)
		if err != nil {
			return nil, err
		}
		// The first fleet starts at once. Every other fleet waits until the load has been measured.
		if running == 0 || slowdown(ctx, measureTime) <= maxSlowdown || running < minFleets {
			if ctx.Err() == nil {
				// Ignore the error of Close, because nothing was written to the lock file.
				return sync.OnceFunc(func() { _ = place.Close() }), nil
			}
		}
		if err := errors.Join(context.Cause(ctx), place.Close()); err != nil {
			return nil, err
		}
	}
}

// lock takes one of n file locks, and returns how many of the other locks are in use. The kernel
// releases a lock when its file is closed or its process ends.
func lock(ctx context.Context, name string, n int) (mine *os.File, others int, err error) {
	tick := time.NewTicker(retryInterval)
	defer tick.Stop()
	for {
		others = 0
		for i := range n {
			path := filepath.Join(locks, fmt.Sprintf("quorumd-%d-%s-%d.lock", os.Getuid(), name, i))
			f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
			if err != nil {
				return nil, 0, err
			}
			err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
			if err == nil && mine == nil {
				mine = f
				continue
			}
			if err != nil {
				others++
			}
			if err := errors.Join(ignore(err, syscall.EWOULDBLOCK), f.Close()); err != nil {
				return nil, 0, fmt.Errorf("lock %s: %w", path, err)
			}
		}
		if mine != nil {
			return mine, others, nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil, 0, context.Cause(ctx)
		}
	}
}

func ignore(err, expected error) error {
	if errors.Is(err, expected) {
		return nil
	}
	return err
}

// slowdown returns how much longer a computation takes than on an idle machine, for example 2 if it
// takes twice as long. It measures for the duration d.
func slowdown(ctx context.Context, d time.Duration) float64 {
	const burst, rest = 10 * time.Millisecond, 290 * time.Millisecond
	runtime.LockOSThread() // threadTime only measures the current thread
	defer runtime.UnlockOSThread()
	var took, used time.Duration
	for end := time.Now().Add(d); time.Now().Before(end) && ctx.Err() == nil; time.Sleep(rest) {
		began, before := time.Now(), threadTime()
		for threadTime()-before < burst {
		}
		took, used = took+time.Since(began), used+threadTime()-before
	}
	return float64(took) / float64(max(used, 1))
}

// threadTime returns the processor time that this thread has used.
func threadTime() time.Duration {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t); err != nil {
		panic(err) // cannot happen, because every Linux has this clock
	}
	return time.Duration(t.Nano())
}
