//go:build e2e && linux

package systemdlab

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/kit/result"
)

// TestStalledDisk checks that writes to a stalled disk wait until the stall ends. PowerOff and
// Lab.Close must not wait for these writes.
func TestStalledDisk(t *testing.T) {
	l := newLab(t)
	h := addHost(t, l, 1)
	if err := h.StallDisk(); err == nil {
		t.Fatal("StallDisk returned no error for a host without an added disk")
	}
	if err := h.AddDisk("/var/lib/other", 32<<20); err != nil {
		result.Fatal(t, err)
	}
	ctx := within(t)
	if err := h.Start(ctx); err != nil {
		result.Fatal(t, err)
	}
	writes := 0
	write := func(d time.Duration) error {
		writes++
		wrote := fmt.Sprintf("/run/wrote-%d", writes)
		ctx, cancel := context.WithTimeout(ctx, d)
		defer cancel()
		// Write in the background, so that Exec returns even if the write waits for a stalled disk.
		_, err := h.Exec(ctx, "sh", "-c", "(echo x >/var/lib/other/file && touch "+wrote+") >/dev/null 2>&1 &")
		if err != nil {
			return err
		}
		return fleetcheck.Until(ctx, 10*time.Millisecond, "a write", func(ctx context.Context) error {
			_, err := h.Exec(ctx, "test", "-e", wrote)
			return err
		})
	}
	if err := write(20 * time.Second); err != nil {
		result.Fatal(t, err)
	}
	if err := h.StallDisk(); err != nil {
		result.Fatal(t, err)
	}
	if err := write(2 * time.Second); err == nil {
		t.Error("a write to a stalled disk succeeded")
	}
	if err := h.ThawDisk(); err != nil {
		result.Fatal(t, err)
	}
	if err := write(20 * time.Second); err != nil {
		t.Errorf("the write failed after the stall had ended: %v", err)
	}
	if err := h.StallDisk(); err != nil {
		result.Fatal(t, err)
	}
	if err := write(time.Second); err == nil {
		t.Error("a write to a stalled disk succeeded")
	}
	began := time.Now()
	if err := l.Close(); err != nil {
		result.Fatal(t, err)
	}
	if took := time.Since(began); took > 10*time.Second {
		t.Errorf("Close took %s, want at most 10 s, because it must not wait for writes to the stalled disk", took)
	}
	if left := leftovers(t, l.id, l.dir); len(left) > 0 {
		t.Errorf("parts of the lab that still exist after Close: %q", left)
	}
}
