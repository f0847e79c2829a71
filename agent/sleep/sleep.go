// Package sleep has the pause of a loop that polls or retries.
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
