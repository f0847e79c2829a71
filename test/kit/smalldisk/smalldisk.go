// Package smalldisk gives a test a file system of a certain size. It needs no root, and leaves no mount
// behind, because the file system exists only in the namespace of a child process.
package smalldisk

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
)

// New returns the directory of an empty file system in memory. Other processes of this user can use the path.
func New(tb testing.TB, bytesInAll int64) string {
	tb.Helper()
	dir, namespaces := tb.TempDir(), "-m"
	if os.Getuid() != 0 {
		namespaces = "-rm"
	}
	// The child ends with its standard input, so also if the test is killed.
	cmd := exec.Command("unshare", namespaces, "sh", "-c", `mount -t tmpfs -o "size=$0,mode=700" tmpfs "$1" && echo && exec cat`, fmt.Sprint(bytesInAll), dir)
	stderr := new(bytes.Buffer)
	cmd.Stderr = stderr
	in, err := cmd.StdinPipe()
	check(tb, err)
	out, err := cmd.StdoutPipe()
	check(tb, err)
	check(tb, cmd.Start())
	if _, err := out.Read(make([]byte, 1)); err != nil {
		tb.Fatalf("mount a small file system: %v: %s; run the test as root, or allow user namespaces", cmd.Wait(), stderr)
	}
	tb.Cleanup(func() { in.Close(); _ = cmd.Wait() })
	return fmt.Sprintf("/proc/%d/root%s", cmd.Process.Pid, dir)
}

// Free returns the free space of a directory's file system in bytes.
func Free(tb testing.TB, dir string) int64 {
	tb.Helper()
	var s syscall.Statfs_t
	check(tb, syscall.Statfs(dir, &s))
	return int64(s.Bavail) * int64(s.Bsize)
}

// Leave changes the size of a file in a directory, as another program would, so that this many bytes are free.
func Leave(tb testing.TB, dir string, free int64) {
	tb.Helper()
	f, err := os.OpenFile(filepath.Join(dir, "filler"), os.O_CREATE|os.O_WRONLY, 0o600)
	check(tb, err)
	defer f.Close()
	info, err := f.Stat()
	check(tb, err)
	size := info.Size() + Free(tb, dir) - free
	if size < 0 {
		tb.Fatalf("%s lacks %d bytes to have %d free", dir, -size, free)
	}
	if size <= info.Size() {
		check(tb, f.Truncate(size))
		return
	}
	check(tb, syscall.Fallocate(int(f.Fd()), 0, 0, size))
}

// Sparse creates a file that has a size, but takes no space.
func Sparse(tb testing.TB, path string, size int64) {
	tb.Helper()
	check(tb, os.MkdirAll(filepath.Dir(path), 0o700))
	check(tb, os.WriteFile(path, nil, 0o600))
	check(tb, os.Truncate(path, size))
}

func check(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}
