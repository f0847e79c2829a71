//go:build linux

package linebyline

import (
	"os"
	"os/exec"
	"syscall"
	"testing"
)

// TestKillAtEachLine checks that a command takes no step after the line at which it is killed.
func TestKillAtEachLine(t *testing.T) {
	lines := []string{"a", "b", "c"}
	for last := range lines {
		cmd := exec.Command("sh", "-c", "echo a; :>a; echo b >&2; :>b; echo c; :>c")
		cmd.Dir = t.TempDir()
		c, err := Start(cmd)
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range lines[:last+1] {
			if got, _ := c.Next(); got != want {
				t.Errorf("got the line %q, want %q", got, want)
			}
		}
		c.Signal(syscall.SIGKILL)
		_, more := c.Next()
		if files, err := os.ReadDir(cmd.Dir); err != nil || more || len(files) != last {
			t.Errorf("killed at %q: got the files %v, further output %t and the error %v, want %d files", lines[last], files, more, err, last)
		}
	}
}
