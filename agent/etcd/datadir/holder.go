package datadir

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Holder returns the process that has locked the database in a directory, or 0 if none is known. Unlike the
// open files of a process, the kernel's list of locks needs no permission.
func Holder(dir string) (pid int) {
	var db unix.Stat_t
	if unix.Stat(DatabaseIn(dir), &db) != nil {
		return 0
	}
	locks, _ := os.ReadFile("/proc/locks") // without it, no holder is known
	return holderIn(string(locks), fmt.Sprintf("%02x:%02x", unix.Major(uint64(db.Dev)), unix.Minor(uint64(db.Dev))), db.Ino)
}

// holderIn reads lines such as "1: FLOCK ADVISORY WRITE 812 fe:01:5678 0 EOF". It prefers the given device, but
// accepts another one, because Btrfs and overlays list a device that stat does not show.
func holderIn(locks, device string, inode uint64) (pid int) {
	file := ":" + strconv.FormatUint(inode, 10)
	for line := range strings.Lines(locks) {
		f := strings.Fields(line)
		isExclusive := len(f) > 5 && f[1] == "FLOCK" && f[3] == "WRITE"
		if !isExclusive || !strings.HasSuffix(f[5], file) {
			continue
		}
		if pid, _ = strconv.Atoi(f[4]); f[5] == device+file {
			break
		}
	}
	return max(pid, 0)
}
