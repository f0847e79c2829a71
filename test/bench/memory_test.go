//go:build linux

package main

import (
	"bytes"
	"os/exec"
	"runtime"
	"testing"

	"github.com/quorumd/quorumd/test/kit/long"
)

// TestPeakOfCommand measures a shell whose child has a buffer of 32 MiB, while this process has a larger one.
func TestPeakOfCommand(t *testing.T) {
	long.Test(t)
	const ownMiB, childMiB = 128, 32
	defer runtime.KeepAlive(bytes.Repeat([]byte{1}, ownMiB<<20))
	mib, err := runForPeak(exec.Command("sh", "-c", "dd if=/dev/zero of=/dev/null bs=32M count=200; true"))
	if err != nil || mib < childMiB || mib >= ownMiB {
		t.Errorf("got a peak of %.0f MiB and the error %v, want at least the child's %d MiB, and less than the test's %d MiB", mib, err, childMiB, ownMiB)
	}
}
