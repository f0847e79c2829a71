package rebuild

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/model"
)

// Export passes the whole data of a stopped member to the function use, in the format of a
// snapshot. The data includes all writes that the member has confirmed to a client. Until use
// returns, etcd cannot start, because it waits for its database.
//
// Usually, the member's database contains everything. But if etcd was killed, its newest writes are
// only in the log. Export then applies the log to a copy of the database, which needs free disk
// space for this copy. If the result of the log is unknown ([ErrUncertain]), Export passes only the
// database, and sets [Contents.WithoutLog], because an error could lose the last copy of all data.
func Export(ctx context.Context, dirs datadir.Dirs, use func(io.Reader, Contents) error) error {
	if err := export(ctx, dirs, use); err != nil {
		return fmt.Errorf("read the data of the stopped etcd: %w", err)
	}
	return nil
}

func export(ctx context.Context, dirs datadir.Dirs, use func(io.Reader, Contents) error) error {
	data, err := datadir.Lock(dirs.Data)
	if err != nil {
		return err
	}
	defer data.Close() // until then, etcd cannot start and change the file
	path := data.Name()
	c, err := Describe(ctx, path, true)
	if err != nil {
		return err
	}
	end, err := LastEntry(dirs)
	if err != nil {
		return err
	}
	if c.Applied < end.Index {
		if err := datadir.CheckSpace(dirs.Data, model.CopySpace(c.Size)); err != nil {
			return err
		}
		whole, err := os.CreateTemp(dirs.Data, ".export")
		if err != nil {
			return err
		}
		defer whole.Close() // also frees the disk space, because the file is already deleted
		path = fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), whole.Fd())
		if err := os.Remove(whole.Name()); err != nil {
			return err
		}
		switch err := RunChild(ctx, Job{Dirs: dirs, CopyTo: path}, func(string) {}); {
		case errors.Is(err, ErrUncertain):
			c.WithoutLog = err
		case err != nil:
			return err
		default:
			if c, err = Describe(ctx, path, true); err != nil {
				return err
			}
			data = whole
		}
	}
	sum := &checksum{Hash: sha256.New()}
	return use(io.MultiReader(io.TeeReader(data, sum), sum), c)
}

// checksum returns the checksum of everything that was written to it when it is read. etcd appends
// this checksum to each snapshot.
type checksum struct {
	hash.Hash
	sum *bytes.Reader
}

func (c *checksum) Read(p []byte) (int, error) {
	if c.sum == nil {
		c.sum = bytes.NewReader(c.Sum(nil))
	}
	return c.sum.Read(p)
}
