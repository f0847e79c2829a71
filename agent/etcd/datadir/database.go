package datadir

import (
	"fmt"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/quorumd/quorumd/agent/model"
)

// Database identifies the file of etcd's database. It returns "" if there is none. The result stays the same
// over writes and reboots. It includes the file's time of birth, because file systems use a number again.
func Database(dir string) model.DatabaseID {
	var s unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, filepath.Join(dir, "member", "snap", "db"), 0, unix.STATX_INO|unix.STATX_BTIME, &s); err != nil {
		return ""
	}
	if s.Mask&unix.STATX_BTIME == 0 {
		return model.DatabaseID(fmt.Sprint(s.Ino))
	}
	return model.DatabaseID(fmt.Sprintf("%d-%d.%09d", s.Ino, s.Btime.Sec, s.Btime.Nsec))
}
