// Package readonly gives tests a directory in which they cannot write, even as root.
package readonly

import (
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
)

const nobody = 65534

// Dir returns an empty directory in which the calling goroutine cannot write. Call it in the
// goroutine of the test. Root ignores permissions, so this goroutine accesses all files as the user
// nobody until the test ends.
func Dir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	for _, err := range []error{os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o555)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if os.Geteuid() == 0 {
		runtime.LockOSThread() // Setfsuid changes only this thread, which ends with the goroutine
		// Ignore the errors, because the kernel reports none for this call.
		_ = syscall.Setfsuid(nobody)
		t.Cleanup(func() { _ = syscall.Setfsuid(0) })
	}
	return dir
}
