package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/quorumd/quorumd/agent/host/durable"
	"github.com/quorumd/quorumd/agent/host/reserve"
)

// directory keeps the files of a Store in a directory. It also supports a network file system.
type directory struct {
	root    string
	mounted func(ctx context.Context, dir string) error // see Options.Mounted
	// calls has one element for each call that runs. If a network file system hangs, each call blocks
	// a thread, and the agent's unit limits the number of threads.
	calls chan struct{}
	// guard limits a write. Only [Store.writeData] sets it, in its own copy of the directory.
	guard reserve.Guard
}

// maxCalls is how many calls can run at the same time: parallelReads, and some uploads.
const maxCalls = 16

// do checks that the directory exists and is mounted, and then calls f. Otherwise the store would
// look empty, and snapshots would go to the local disk. do returns when ctx ends, even if f still
// waits for a network file system.
func (d directory) do(ctx context.Context, f func() error) error {
	done := make(chan error, 1)
	select {
	case d.calls <- struct{}{}:
		go func() {
			defer func() { <-d.calls }()
			err := d.check(ctx)
			if err == nil {
				err = f()
			}
			done <- err
		}()
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return durable.ExplainReadOnly(err, d.root)
	case <-ctx.Done():
		return fmt.Errorf("wait for %s: %w", d.root, context.Cause(ctx))
	}
}

// check returns an error if the directory does not exist, or is not mounted.
func (d directory) check(ctx context.Context) error {
	// The dot triggers an automatic mount.
	if _, err := os.Stat(d.root + "/."); err != nil || d.mounted == nil {
		return err
	}
	dir, err := filepath.EvalSymlinks(d.root) // on Fedora CoreOS, /mnt is a link to /var/mnt
	if err != nil {
		return err
	}
	return d.mounted(ctx, dir)
}

// temporarySuffix is in the name of each incomplete file.
const temporarySuffix = ".tmp"

// leftoverAge is the age at which sweep deletes a temporary file. No upload takes so long, so such
// a file remains from a crash.
const leftoverAge = 24 * time.Hour

func (d directory) path(name string) string {
	return filepath.Join(d.root, filepath.FromSlash(name))
}

func (d directory) list(ctx context.Context, prefix string) ([]file, error) {
	var out []file
	var add func(dir, prefix string) error
	add = func(dir, prefix string) error {
		return d.each(ctx, dir, func(name string) bool { return strings.HasPrefix(name, prefix) }, func(f file) error {
			if strings.HasSuffix(f.name, "/") {
				return add(f.name, "")
			}
			out = append(out, f)
			return nil
		})
	}
	err := d.do(ctx, func() error {
		if err := add(prefix[:strings.LastIndex(prefix, "/")+1], prefix); !errors.Is(err, syscall.ENOTDIR) {
			return err
		}
		return nil // as in a bucket, a file with the directory's name has nothing below it
	})
	if err != nil {
		return nil, err // do not read out, because the call possibly still runs
	}
	slices.SortFunc(out, byName)
	return out, nil
}

func (d directory) children(ctx context.Context, dir string) ([]file, error) {
	return d.childrenIf(ctx, dir, func(string) bool { return true })
}

func (d directory) childrenIf(ctx context.Context, dir string, wanted func(name string) bool) ([]file, error) {
	var out []file
	err := d.do(ctx, func() error {
		return d.each(ctx, dir, wanted, func(f file) error { out = append(out, f); return nil })
	})
	if err != nil {
		return nil, err // do not read out, because the call possibly still runs
	}
	return out, nil
}

// each calls visit for the wanted files and directories in a directory. The others cost neither memory nor a system call.
func (d directory) each(ctx context.Context, dir string, wanted func(name string) bool, visit func(file) error) error {
	open, err := os.Open(d.path(dir))
	if err == nil {
		defer open.Close() // ignore the error, because the directory was only read
	}
	for err == nil {
		var part []fs.DirEntry
		part, err = open.ReadDir(int(many))
		for _, e := range part {
			f := file{name: dir + e.Name()}
			if e.IsDir() {
				f.name += "/"
			}
			if !wanted(f.name) {
				continue
			}
			if !e.IsDir() {
				info, err := os.Stat(d.path(f.name))
				if errors.Is(err, fs.ErrNotExist) {
					continue // an upload has just renamed its temporary file
				}
				if err != nil {
					return err
				}
				f.changed, f.size = info.ModTime(), info.Size()
			}
			if err := visit(f); err != nil {
				return err
			}
		}
		err = cmp.Or(err, ctx.Err())
	}
	if errors.Is(err, io.EOF) || errors.Is(err, fs.ErrNotExist) { // the store has no such files
		return nil
	}
	return err
}

// open returns a reader whose first Read reports whether the file exists.
func (d directory) open(ctx context.Context, name string) (io.ReadCloser, error) {
	r, w := io.Pipe()
	go func() {
		w.CloseWithError(d.do(ctx, func() error {
			f, err := os.Open(d.path(name))
			if err != nil {
				return err
			}
			defer f.Close() // ignore the error, because the file was only read
			_, err = io.Copy(w, f)
			return err
		}))
	}()
	return r, nil
}

// write copies through a pipe, so that nothing reads from r after write has returned.
func (d directory) write(ctx context.Context, name string, r io.Reader) error {
	from, to := io.Pipe()
	stored := make(chan error, 1)
	go func() {
		err := d.do(ctx, func() error { return d.store(name, from, os.Rename) })
		from.CloseWithError(err)
		stored <- err
	}()
	_, err := io.Copy(to, r)
	to.CloseWithError(err)
	return <-stored
}

func (d directory) create(ctx context.Context, name string, data []byte) error {
	return d.do(ctx, func() error { return d.store(name, bytes.NewReader(data), link) })
}

// link has no fallback, because a rename on a network file system can replace what another node has just created.
func link(from, to string) error {
	err := os.Link(from, to)
	if errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EPERM) {
		return fmt.Errorf("%w: %w", ErrNoLinks, err)
	}
	return err
}

// remove also removes the file's directories if they are empty then, because each recovery adds one.
func (d directory) remove(ctx context.Context, name string) error {
	return d.do(ctx, func() error {
		path := d.path(name)
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		dir := filepath.Dir(path)
		// Ignore the errors. Several calls can clean up at once, and the directory is usually not empty.
		_ = sweep(dir)
		for depth := strings.Count(name, "/"); syscall.Rmdir(dir) == nil && depth > 2; depth-- {
			dir = filepath.Dir(dir)
		}
		return nil
	})
}

// store writes a temporary file, and then calls publish, which gives the file its final name.
func (d directory) store(name string, r io.Reader, publish func(from, to string) error) error {
	path := d.path(name)
	dir := filepath.Dir(path)
	if err := durable.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := sweep(dir); err != nil {
		return err
	}
	f, err := os.CreateTemp(dir, "."+filepath.Base(path)+temporarySuffix)
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // ignore the error, because after a rename the file does not exist
	_, err = io.Copy(d.guard.Limit(f, d.root), r)
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := publish(f.Name(), path); err != nil {
		return err
	}
	return durable.SyncDir(dir)
}

// sweep removes temporary files that a crash has left behind.
func sweep(dir string) error {
	left, err := filepath.Glob(filepath.Join(dir, ".*"+temporarySuffix+"*"))
	if err != nil {
		return err
	}
	for _, path := range left {
		info, err := os.Stat(path)
		if err != nil || time.Since(info.ModTime()) < leftoverAge {
			continue // another upload may still need this file
		}
		if err := os.Remove(path); err != nil {
			return err
		}
	}
	return nil
}
