package rebuild

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/model"
)

// importDir is the directory in the work directory that has an incomplete copy of another member's data.
const importDir = "import"

// Import replaces the data in the directory to with a copy of the data in from, unless it already has a log of the
// same cluster that is at least as new. It reports whether it has done so. Both have their log in the default place.
//
// Import archives the old data, and only reads from. After a crash, to has the old data, the whole copy, or nothing.
// It calls report at the beginning of each step.
func Import(ctx context.Context, from, to string, report func(string)) (imported bool, err error) {
	source, w := datadir.Dirs{Data: from}, workIn(datadir.Dirs{Data: to})
	if runs, err := datadir.InUse(to); err != nil {
		return false, err
	} else if runs {
		return false, fmt.Errorf("a running etcd uses %s: stop it first", to)
	}
	unlock, err := w.lock()
	if err != nil {
		return false, err
	}
	defer unlock()
	// What an interrupted job has built from the old data must not replace the copy later.
	if err := errors.Join(w.finishOther(Job{}, report), os.RemoveAll(w.path(importDir))); err != nil {
		return false, err
	}
	end, newer, err := isNewer(source, w.dirs)
	if newer {
		err = w.importCopy(ctx, from, end, report)
	}
	// This also syncs the rename of an attempt that was killed.
	return newer && err == nil, errors.Join(err, w.removeDir())
}

// isNewer returns the end of the log in source, and whether that log should replace the one in own.
func isNewer(source, own datadir.Dirs) (end model.LogEnd, newer bool, err error) {
	offered, err := datadir.Inspect(source)
	if err != nil {
		return end, false, err
	}
	if end, err = LastEntry(source); err != nil {
		return end, false, err
	}
	present, err := datadir.Inspect(own)
	if err != nil || present.Cluster != offered.Cluster {
		return end, err == nil, err
	}
	ownEnd, err := LastEntry(own)
	return end, err == nil && end.Compare(ownEnd) > 0, err
}

func (w workDir) importCopy(ctx context.Context, from string, end model.LogEnd, report func(string)) error {
	files, size, err := memberFiles(from)
	if err != nil {
		return err
	}
	db, err := os.Stat(datadir.DatabaseIn(from))
	if err != nil {
		return err
	}
	// The copy is useless without the room to build a new cluster from it.
	if err := datadir.CheckSpace(w.dirs.Data, size+model.CopySpace(db.Size())); err != nil {
		return err
	}
	report("copying the data")
	part := w.path(importDir)
	for _, name := range files {
		if err := copySparse(ctx, filepath.Join(from, name), filepath.Join(part, name)); err != nil {
			return err
		}
	}
	if err := finishTree(part, w.dirs.Data); err != nil {
		return err
	}
	if copied, err := LastEntry(datadir.Dirs{Data: part}); err != nil {
		return err
	} else if copied != end {
		return fmt.Errorf("the log in %s ends at entry %s, but its copy at %s", from, end, copied)
	}
	report("archiving the old data")
	if _, err := datadir.Archive(w.dirs, "older-log", time.Now()); err != nil {
		return err
	}
	report("moving the copy to the data directory")
	return os.Rename(filepath.Join(part, "member"), filepath.Join(w.dirs.Data, "member"))
}

// memberFiles returns the paths of a member's files below its data directory, and their size. It leaves out
// etcd's temporary files, because an unfinished defragmentation or download is as large as the database.
func memberFiles(dir string) (names []string, size int64, err error) {
	err = filepath.WalkDir(filepath.Join(dir, "member"), func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || strings.Contains(e.Name(), "tmp") {
			return err
		}
		if !e.Type().IsRegular() { // a link would lead to a file of this machine
			return fmt.Errorf("%s is not a regular file", path)
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		name, err := filepath.Rel(dir, path)
		names, size = append(names, name), size+info.Size()
		return err
	})
	return names, size, err
}

// copySparse copies a file, but writes no long runs of zeros. etcd allocates each segment of its log in advance.
func copySparse(ctx context.Context, from, to string) (err error) {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close() // ignore the error, because the file was only read
	if err := os.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	chunk, zeros := make([]byte, 1<<20), make([]byte, 1<<20)
	for at := int64(0); ctx.Err() == nil; {
		n, readErr := in.ReadAt(chunk, at)
		if !bytes.Equal(chunk[:n], zeros[:n]) {
			if _, err := out.WriteAt(chunk[:n], at); err != nil {
				return err
			}
		}
		if at += int64(n); errors.Is(readErr, io.EOF) {
			return out.Truncate(at)
		} else if readErr != nil {
			return readErr
		}
	}
	return context.Cause(ctx)
}
