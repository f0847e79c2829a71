package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
)

// Prepare creates etcd's directories if they do not exist. If a directory belongs to root, Prepare
// gives it to etcd's user. The parameter owner is the name or the number of this user. If it is
// empty, or if /etc/passwd does not have this name, the owner does not change. systemd itself
// changes the owner for a user that exists only while the service runs (DynamicUser=).
func Prepare(dirs Dirs, owner string) error {
	if u, err := user.Lookup(owner); err == nil {
		owner = u.Uid
	}
	uid, _ := strconv.Atoi(owner) // 0, which is root, if the user is unknown
	for _, dir := range []string{dirs.Data, dirs.WAL} {
		if dir == "" {
			continue
		}
		if err := prepare(dir, uid); err != nil {
			return fmt.Errorf("prepare etcd's directory: %w", err)
		}
	}
	return nil
}

func prepare(dir string, uid int) error {
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil { // etcd's user must be able to reach dir
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	if st, ok := info.Sys().(*syscall.Stat_t); ok && st.Uid == 0 && uid != 0 {
		if err := os.Chown(dir, uid, -1); err != nil {
			return err
		}
	}
	return syncDir(filepath.Dir(dir))
}
