package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

// insideName is the archive directory inside the data directory. The archive must be there if the
// data directory is a mount point, because a rename cannot move files to another file system.
const insideName = ".archive"

// WorkName is the directory inside a data directory in which package rebuild prepares new data.
const WorkName = ".rebuild"

// Archive archives etcd's data and returns the new path. If the write-ahead log has a separate
// directory, Archive moves the log last. If the agent crashes between the two moves, [Inspect]
// still finds the log, and the agent calls Archive again.
func Archive(dirs Dirs, why string, now time.Time) (to string, err error) {
	if to, err = archive(dirs.Data, dirs.LogEntry(), why, now); err != nil || dirs.WAL == "" {
		return to, err
	}
	wal, err := archive(dirs.WAL, "", why, now)
	return strings.Trim(to+", "+wal, ", "), err
}

// Archives returns the directories to which [Archive] has moved the content of a data directory. It
// ignores a place that it cannot read.
func Archives(dir string) (paths []string) {
	dir = filepath.Clean(dir)
	for _, parent := range []string{dir + ".archive", filepath.Join(dir, insideName)} {
		entries, _ := os.ReadDir(parent)
		for _, e := range entries {
			paths = append(paths, filepath.Join(parent, e.Name()))
		}
	}
	return paths
}

// archive moves everything in dir to <dir>.archive/<UTC time>-<why>, except the entry logEntry. It
// returns this path, or "" if dir was empty. The caller must stop etcd first.
//
// If the files cannot be moved there, for example because dir is a mount point, archive moves them
// to <dir>/.archive/<UTC time>-<why>. It moves the directory "member" first, which contains all
// data of etcd. So after a crash, etcd's data is complete in the old or in the new place.
func archive(dir, logEntry, why string, now time.Time) (to string, err error) {
	dir = filepath.Clean(dir)
	entries, err := entriesToMove(dir, logEntry)
	if err != nil {
		return "", wrap(err)
	}
	if len(entries) == 0 {
		// An earlier call may have been killed after it moved the files, and before it synced dir.
		if err := syncDir(dir); !errors.Is(err, fs.ErrNotExist) {
			return "", wrap(err)
		}
		return "", nil
	}
	name := now.UTC().Format("20060102T150405Z") + "-" + slug(why)
	to, err = moveAll(dir, entries, dir+".archive", name)
	if to == "" && tryOtherDir(err) {
		to, err = moveAll(dir, entries, filepath.Join(dir, insideName), name)
	}
	return to, wrap(err)
}

func wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("archive data directory: %w", err)
}

// entriesToMove returns the entries to move, the member directory first.
func entriesToMove(dir, logEntry string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		switch e.Name() {
		case insideName, WorkName, checkName, "lost+found": // lost+found belongs to the file system
		case "member":
			names = slices.Insert(names, 0, e.Name())
		case logEntry: // Archive moves the log separately, because its directory can contain new data
		default:
			names = append(names, e.Name())
		}
	}
	return names, nil
}

// tryOtherDir reports whether an error is caused by the archive directory, for example because it
// is on another file system. The archive may then work in another directory.
func tryOtherDir(err error) bool {
	for _, e := range []error{syscall.EXDEV, syscall.EBUSY, syscall.EROFS, syscall.EACCES, syscall.EPERM} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// moveAll moves entries from dir to the new directory parent/name, and returns its path. If it
// cannot move the first entry, it removes the new directories.
func moveAll(dir string, entries []string, parent, name string) (string, error) {
	info, err := os.Stat(dir)
	if err != nil {
		return "", err
	}
	if !info.IsDir() {
		return "", fmt.Errorf("%s is not a directory", dir)
	}
	madeParent, err := makeLike(parent, info)
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	to, err := makeNew(parent, name, info)
	if err != nil {
		if madeParent {
			// parent is empty, because makeLike has just created it.
			err = errors.Join(err, os.Remove(parent))
		}
		return "", err
	}
	for i, e := range entries {
		if err := os.Rename(filepath.Join(dir, e), filepath.Join(to, e)); err != nil {
			if i > 0 {
				return to, err // the entries that were already moved stay in the archive
			}
			undo := os.Remove(to)
			if madeParent {
				undo = errors.Join(undo, os.Remove(parent))
			}
			return "", errors.Join(err, undo)
		}
	}
	for _, d := range []string{to, parent, filepath.Dir(parent), dir} {
		if err := syncDir(d); err != nil {
			return to, err
		}
	}
	return to, nil
}

// makeNew creates the directory parent/name. If it exists, makeNew adds a number to the name.
func makeNew(parent, name string, like fs.FileInfo) (string, error) {
	for n := 1; ; n++ {
		to := filepath.Join(parent, name)
		if n > 1 {
			to += fmt.Sprintf("-%d", n)
		}
		_, err := makeLike(to, like)
		if err == nil {
			return to, nil
		}
		if !errors.Is(err, fs.ErrExist) || n == 1000 {
			return "", err
		}
	}
}

// makeLike creates a directory with the owner and mode of an existing directory.
func makeLike(path string, like fs.FileInfo) (made bool, err error) {
	if err := os.Mkdir(path, 0o700); err != nil {
		return false, err
	}
	if st, ok := like.Sys().(*syscall.Stat_t); ok {
		err = os.Chown(path, int(st.Uid), int(st.Gid))
	}
	if err == nil {
		err = os.Chmod(path, like.Mode().Perm())
	}
	if err != nil {
		return false, errors.Join(err, os.Remove(path))
	}
	return true, nil
}

// slug converts a reason to a file name.
func slug(why string) string {
	s := strings.Map(func(r rune) rune {
		switch {
		case r >= 'a' && r <= 'z', r >= '0' && r <= '9':
			return r
		case r >= 'A' && r <= 'Z':
			return r + 'a' - 'A'
		}
		return '-'
	}, why)
	s = strings.Trim(s[:min(len(s), 60)], "-")
	if s == "" {
		return "archived"
	}
	return s
}

func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close() // ignore the error, because the directory was only read
	return d.Sync()
}
