package backup

import (
	"context"
	"io"
	"time"
)

// storage is where a Store keeps its files. Their names are relative paths with slashes. The error
// fs.ErrNotExist means that a file does not exist, and fs.ErrExist that it exists. After any other
// error, it is unknown whether the file exists.
type storage interface {
	// list returns the files whose name begins with a prefix, sorted by name.
	list(ctx context.Context, prefix string) ([]file, error)
	// children returns the files and directories directly in a directory, in any order. The name of a
	// directory ends with a slash.
	children(ctx context.Context, dir string) ([]file, error)
	// sorted calls visit for the files anywhere below a directory whose name is greater than after, in the order of
	// their names, until visit returns false.
	sorted(ctx context.Context, dir, after string, expected batch, visit func(file) bool) error
	open(ctx context.Context, name string) (io.ReadCloser, error)
	// write stores a file. If write fails, no file exists, not even an incomplete one.
	write(ctx context.Context, name string, r io.Reader) error
	// create stores a small file, unless a file with this name exists.
	create(ctx context.Context, name string, data []byte) error
	// remove deletes a file. It is no error if the file does not exist.
	remove(ctx context.Context, name string) error
}

// file is one of the files that list returns.
type file struct {
	name    string
	changed time.Time // when the file was last written
	size    int64
	// archived reports whether S3 sends the file only after a request to restore it.
	archived bool
}
