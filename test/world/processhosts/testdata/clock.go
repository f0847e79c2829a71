package time

import (
	"sync/atomic"
	"syscall"
	"unsafe"
)

// step points to the number of seconds by which the clock of this process is ahead. It is mapped
// from a file, so that a test can change the number while the process runs.
var step = mapStep()

func clockStep() int64 { return atomic.LoadInt64(step) }

func mapStep() *int64 {
	path, ok := syscall.Getenv("CLOCK_STEP_FILE")
	if !ok {
		return new(int64)
	}
	fd, err := syscall.Open(path, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		panic(path + ": " + err.Error())
	}
	page, err := syscall.Mmap(fd, 0, 8, syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		panic(path + ": " + err.Error())
	}
	return (*int64)(unsafe.Pointer(&page[0]))
}
