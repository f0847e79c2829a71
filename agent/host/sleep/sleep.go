// Package sleep has the pause of a loop that polls or retries.
//
// # Calls that hang
//
// The package also runs calls that possibly never return, such as a write to a disk that hangs. No context
// can end such a call.
package sleep

import (
	"context"
	"time"
)

// For waits for d, and reports whether that time has passed. It returns false as soon as ctx ends.
func For(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// Pace waits if a transfer has moved more bytes per second than rate, unless that is 0. Without this limit, a
// backup would use so much CPU time and network that clients wait longer for their writes.
func Pace(ctx context.Context, began time.Time, moved, rate int64) error {
	if rate == 0 {
		return nil
	}
	early := time.Until(began.Add(time.Duration(float64(moved) / float64(rate) * float64(time.Second))))
	if early < 10*time.Millisecond {
		return nil // do not wait after each small part
	}
	if !For(ctx, early) {
		return context.Cause(ctx)
	}
	return nil
}

// UntilBeat returns the time until the next multiple of an interval after origin. Loops with the same origin wake
// the process together, and most processor time of an idle agent goes into waking up. Without an origin, it returns
// the interval.
func UntilBeat(origin time.Time, every time.Duration) time.Duration {
	if origin.IsZero() {
		return every
	}
	return every - time.Since(origin)%every
}
