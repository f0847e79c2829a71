// Package defrag defragments the database file of a stopped etcd.
//
// It copies all keys to a new file next to the database, compares the two files, and renames the
// copy to the database's name. It never writes to the old file. So after a crash at any step, the
// name belongs to a complete database. The copy has no name until it is complete, so the kernel
// deletes an unfinished one.
//
// The package reads the file only as a database of bbolt, and knows nothing about etcd's keys. So it
// works for every version of etcd that uses the same file format.
package defrag

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/peek"
	"github.com/quorumd/quorumd/agent/host/durable"
	"github.com/quorumd/quorumd/agent/host/linux"
)

// copyName is the name of the complete copy, for the moment before its rename.
const copyName = "db.tmp.quorumd"

// Copy is the file that will replace a database.
type Copy struct {
	dataDir string
	file    *os.File
}

// Prepare creates an empty copy, with the owner, the mode and the extended attributes of the
// database. Call it while etcd still runs. After an error, the database cannot be replaced, so there
// is no reason to stop etcd. The caller must close the copy.
func Prepare(dataDir string) (*Copy, error) {
	db, err := os.OpenFile(datadir.DatabaseIn(dataDir), os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	defer db.Close() // ignore the error, because the file was only read
	if err := checkReplaceable(db); err != nil {
		return nil, err
	}
	file, err := linux.CreateUnnamed(filepath.Dir(db.Name()))
	if err != nil {
		return nil, durable.ExplainReadOnly(err, dataDir)
	}
	c := &Copy{dataDir: dataDir, file: file}
	if err := copyAttributes(file, db); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// checkReplaceable returns an error if a new file with the same name would not take the place of
// the database, or if the database has an unknown format.
func checkReplaceable(db *os.File) error {
	opened, err := db.Stat()
	if err != nil {
		return err
	}
	named, err := os.Lstat(db.Name())
	if err != nil {
		return err
	}
	dir, err := os.Stat(filepath.Dir(db.Name()))
	if err != nil {
		return err
	}
	switch st := stat(opened); {
	case !named.Mode().IsRegular() || !os.SameFile(opened, named):
		return fmt.Errorf("%s is not a regular file", db.Name())
	case st.Nlink != 1:
		return fmt.Errorf("%s has a second hard link", db.Name())
	case st.Dev != stat(dir).Dev:
		return fmt.Errorf("%s is not on the file system of its directory", db.Name())
	}
	return checkFormat(db)
}

func stat(info fs.FileInfo) *syscall.Stat_t { return info.Sys().(*syscall.Stat_t) }

// checkFormat reads the format from the file's first page. bbolt cannot do that, because the
// running etcd has locked the file.
func checkFormat(db *os.File) error {
	first, err := peek.ReadMeta(db, 0)
	if err != nil {
		return fmt.Errorf("read the format of %s: %w", db.Name(), err)
	}
	if !first.HasKnownFormat() {
		return fmt.Errorf("this version of quorumd does not know the file format of %s", db.Name())
	}
	return nil
}

// Replace fills the copy, and replaces the database with it. etcd must be stopped.
//
// An etcd that starts during that time opens the old file, and waits until Replace returns. It must
// not continue with a file that has lost its name. So Replace calls stillStopped directly before
// the rename, and keeps the old file after an error. For a start in the remaining moment, the
// caller must restart etcd, and not only start it.
func (c *Copy) Replace(ctx context.Context, stillStopped func() error) error {
	db, err := datadir.Lock(c.dataDir)
	if err != nil {
		return err
	}
	defer db.Close() // ignore the error, because the file was only read
	// Check again, because etcd replaces its database when it receives a snapshot.
	if err := checkReplaceable(db); err != nil {
		return err
	}
	if err := runChild(ctx, db, c.file); err != nil {
		return err
	}
	if err := errors.Join(context.Cause(ctx), stillStopped()); err != nil {
		return err
	}
	return c.install(db.Name())
}

// install gives the copy the name of the database. Only a file with a name can replace another one.
func (c *Copy) install(database string) error {
	dir := filepath.Dir(database)
	named := filepath.Join(dir, copyName)
	if err := os.Remove(named); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := unix.Linkat(unix.AT_FDCWD, fmt.Sprint("/proc/self/fd/", c.file.Fd()), unix.AT_FDCWD, named, unix.AT_SYMLINK_FOLLOW); err != nil {
		return fmt.Errorf("create %s: %w", named, err)
	}
	// This sync saves the file's count of links. The child has already synced the content.
	err := c.file.Sync()
	if err == nil {
		err = os.Rename(named, database)
	}
	if err != nil {
		return errors.Join(err, os.Remove(named))
	}
	return durable.SyncDir(dir)
}

// Close deletes the copy, unless it has replaced the database.
func (c *Copy) Close() error { return c.file.Close() }
