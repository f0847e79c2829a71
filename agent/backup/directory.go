package backup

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
	err := d.do(ctx, func() error {
		return filepath.WalkDir(d.path(prefix), func(path string, e fs.DirEntry, err error) error {
			if errors.Is(err, fs.ErrNotExist) {
				return nil // the store has no backup of this cluster
			}
			if err != nil || e.IsDir() {
				return errors.Join(err, ctx.Err())
			}
			info, err := e.Info()
			if errors.Is(err, fs.ErrNotExist) {
				return nil // an upload has just renamed its temporary file
			}
			if err != nil {
				return err
			}
			name, err := filepath.Rel(d.root, path)
			out = append(out, file{name: filepath.ToSlash(name), changed: info.ModTime(), size: info.Size()})
			return err
		})
	})
	if err != nil {
		return nil, err // do not read out, because the call possibly still runs
	}
	return out, nil
}

func (d directory) children(ctx context.Context, dir string) ([]file, error) {
	var out []file
	err := d.do(ctx, func() error {
		all, err := os.ReadDir(d.path(dir))
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		for _, e := range all {
			if e.IsDir() {
				out = append(out, file{name: dir + e.Name() + "/"})
			} else if info, err := e.Info(); err == nil {
				out = append(out, file{name: dir + e.Name(), changed: info.ModTime(), size: info.Size()})
			} else if !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
		return err
	})
	if err != nil {
		return nil, err // do not read out, because the call possibly still runs
	}
	return out, nil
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
	return d.do(ctx, func() error { return d.store(name, bytes.NewReader(data), os.Link) })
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
