// Package datadir inspects and archives etcd's data directory. It never deletes anything, and never
// writes anything that etcd reads.
//
// etcd stores its write-ahead log in member/wal, in files that are called segments. The database is
// in member/snap. If etcd's first start failed early, there can be a database without a segment.
// etcd ignores such a database, and starts as with an empty directory. So this package also reports
// the directory as empty.
package datadir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/quorumd/quorumd/agent/model"
)

// headLimit is how many bytes of a segment Inspect reads. The ids are in the first two records,
// which have about 60 bytes.
const headLimit = 4 << 10

// Inspect returns the ids of the member and the cluster to which the data belongs. If the data is
// invalid or cannot be read, Inspect returns an error, and never reports an empty directory.
func Inspect(dirs Dirs) (model.Data, error) {
	wal := dirs.LogDir()
	entries, err := os.ReadDir(wal)
	if errors.Is(err, fs.ErrNotExist) {
		return model.Data{Empty: true}, nil
	}
	if err != nil {
		return model.Data{}, fmt.Errorf("inspect data directory: %w", err)
	}
	for _, e := range entries { // sorted by name, which begins with the sequence number
		if !strings.HasSuffix(e.Name(), ".wal") {
			continue // "0.tmp" is prepared space for the next segment
		}
		path := filepath.Join(wal, e.Name())
		member, cluster, err := inspectSegment(path)
		if err != nil {
			return model.Data{}, fmt.Errorf("inspect %s: %w", path, err)
		}
		return model.Data{Member: member, Cluster: cluster}, nil
	}
	return model.Data{Empty: true}, nil
}

func inspectSegment(path string) (model.MemberID, model.ClusterID, error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, 0, err
	}
	defer f.Close() // ignore the error, because the file was only read
	if info, err := f.Stat(); err != nil {
		return 0, 0, err
	} else if !info.Mode().IsRegular() {
		return 0, 0, errors.New("not a regular file")
	}
	head, err := io.ReadAll(io.LimitReader(f, headLimit))
	if err != nil {
		return 0, 0, err
	}
	member, cluster, err := parseHead(head)
	if err != nil {
		return 0, 0, contentError{err}
	}
	return member, cluster, nil
}

type contentError struct{ error }

func (e contentError) Unwrap() []error { return []error{e.error, model.ErrDamaged} }
