package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
)

// ErrInUse means that a running etcd uses the data directory.
var ErrInUse = errors.New("a running etcd uses the data directory")

// InUse reports whether a running etcd uses the data directory.
func InUse(dir string) (bool, error) {
	db, err := Lock(dir)
	switch {
	case errors.Is(err, ErrInUse):
		return true, nil
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil:
		return false, err
	}
	return false, db.Close()
}

// Lock opens the database of a stopped etcd for reading. An etcd that starts now waits until the
// file is closed, because etcd locks its database while it runs. If etcd runs already, the error is
// [ErrInUse].
func Lock(dir string) (*os.File, error) {
	f, err := os.Open(DatabaseIn(dir))
	if err != nil {
		return nil, fmt.Errorf("check for a running etcd: %w", err)
	}
	err = syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		err = fmt.Errorf("%w: stop the process that uses %s", ErrInUse, dir)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", f.Name(), err), f.Close())
	}
	return f, nil
}
