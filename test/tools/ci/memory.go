//go:build linux

package main

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	shared = "/dev/shm" // a file system in memory
	// minMemory is enough for the files of 14 concurrent fleets. Each etcd allocates 128 MB for its
	// log.
	minMemory = 12 << 30
)

// memoryDir creates a directory in memory for the files of all tests. On a shared disk, an fsync
// can take seconds, and etcd then loses its leader. memoryDir returns "" if too little memory is
// free.
func memoryDir() (dir string, err error) {
	var fs unix.Statfs_t
	if err := unix.Statfs(shared, &fs); err != nil || fs.Type != unix.TMPFS_MAGIC || fs.Bavail*uint64(fs.Bsize) < minMemory {
		return "", nil // use the disk
	}
	if availableMemory() < minMemory {
		return "", nil
	}
	return os.MkdirTemp(shared, "quorumd-ci-")
}

// availableMemory returns how many bytes of memory are available to new processes, or 0 if the
// kernel does not report this.
func availableMemory() (bytes uint64) {
	text, _ := os.ReadFile("/proc/meminfo")
	_, line, _ := strings.Cut(string(text), "MemAvailable:")
	_, _ = fmt.Sscanf(line, "%d kB", &bytes)
	return bytes << 10
}
