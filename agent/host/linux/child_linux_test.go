package linux

import (
	"syscall"
	"testing"
)

func TestChildInBackground(t *testing.T) {
	c := ChildCommand(InBackground(t.Context()), "-test.list=none")
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	// The kernel returns 20 minus the nice value.
	if got, err := syscall.Getpriority(syscall.PRIO_PROCESS, c.Process.Pid); got != 1 || err != nil {
		t.Errorf("got the nice value %d and the error %v, want 19", 20-got, err)
	}
	if err := c.Wait(); err != nil {
		t.Error(err)
	}
}
