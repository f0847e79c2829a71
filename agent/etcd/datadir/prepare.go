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
// empty, or if /etc/passwd does not have this name, the owner of the data directory counts as
// etcd's user.
func Prepare(dirs Dirs, owner string) (err error) {
	if u, err := user.Lookup(owner); err == nil {
		owner = u.Uid
	}
	uid, _ := strconv.Atoi(owner) // 0, which is root, if the user is unknown
	if uid, err = prepare(dirs.Data, uid); err == nil && dirs.WAL != "" {
		_, err = prepare(dirs.WAL, uid)
	}
	if err != nil {
		return fmt.Errorf("prepare etcd's directory: %w", err)
	}
	return nil
}

// prepare creates one directory, and gives it to the user uid if it belongs to root. It returns the
// directory's owner.
func prepare(dir string, uid int) (owner int, err error) {
	if err := makeDir(filepath.Clean(dir), 0o700); err != nil {
		return 0, err
	}
	info, err := os.Stat(dir)
	if err != nil {
		return 0, err
	}
	if st, ok := info.Sys().(*syscall.Stat_t); ok && (st.Uid != 0 || uid == 0) {
		return int(st.Uid), nil
	}
	return uid, os.Chown(dir, uid, -1)
}

// makeDir creates a directory if it does not exist. All users may enter the parent directories that
// it creates, even with the agent's strict umask. Otherwise etcd could not reach its directory.
func makeDir(dir string, mode fs.FileMode) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := makeDir(filepath.Dir(dir), 0o755); err != nil {
		return err
	}
	if err := os.Mkdir(dir, mode); err != nil {
		return err
	}
	return errors.Join(os.Chmod(dir, mode), syncDir(filepath.Dir(dir)))
}
