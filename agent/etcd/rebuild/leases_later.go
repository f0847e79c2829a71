package rebuild

import (
	"context"
	"encoding/binary"
	"os"
	"slices"
	"time"

	"go.etcd.io/etcd/server/v3/storage/schema"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/etcd/peek"
)

// laterData is what the data that a job replaces shows about leases. The zero value shows nothing.
type laterData struct {
	// leases were alive at the time written. If the data is the last known state, no client has seen their end.
	leases  map[int64]bool
	written time.Time
	isLast  bool
	// continues reports whether the data has grown from the restored one, so that a missing lease has ended.
	continues bool
	// holders has the lease of each wanted key that was changed since, or 0 for none.
	holders map[string]int64
}

// LastWritten returns when etcd has last added to its log in these directories, or zero.
func LastWritten(dirs datadir.Dirs) time.Time {
	all, _ := segmentsOf(dirs.LogDir())
	if len(all) == 0 {
		return time.Time{}
	}
	info, err := os.Stat(all[len(all)-1].path)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// readLater reads the data in j.Dirs, unless that is older than the restored one. It works while etcd runs. Missing or
// damaged data shows nothing, because that is a reason to restore.
func (j Job) readLater(ctx context.Context, restored Contents, wanted leasedKeys) laterData {
	path := datadir.DatabaseIn(j.Dirs.Data)
	db, err := peek.Database(path)
	if err != nil || db.Revision < restored.Revision {
		return laterData{}
	}
	f, err := peek.Open(path)
	if err != nil {
		return laterData{}
	}
	defer f.Close() // ignore the error, because the file was only read
	l := laterData{leases: map[int64]bool{}, holders: map[string]int64{}, written: LastWritten(j.Dirs), isLast: db.Revision >= j.Above,
		continues: slices.ContainsFunc(db.Members, restored.Has)}
	if l.readLeases(ctx, f) != nil || l.readHolders(ctx, f, restored.Revision, wanted) != nil {
		return laterData{}
	}
	return l
}

func (l laterData) readLeases(ctx context.Context, f *peek.File) error {
	walk := peek.Walk[int64]{Bucket: string(schema.Lease.Name()),
		Decode: func(_ []byte, stored peek.Span) int64 { all, _ := stored.Fields(); return all[peek.FieldID] },
		Visit: func(ids []int64, _ int64) error {
			for _, id := range ids {
				l.leases[id] = true
			}
			return nil
		}}
	return walk.Run(ctx, f)
}

// readHolders reads the revisions after a given one, the newest first.
func (l laterData) readHolders(ctx context.Context, f *peek.File, after int64, wanted leasedKeys) error {
	type write struct {
		revision, lease int64
		key             string
	}
	walk := peek.Walk[write]{Bucket: string(schema.Key.Name()),
		Decode: func(revision []byte, stored peek.Span) write {
			all, key := stored.Fields()
			if len(revision) < 8 {
				stored.Reject("a revision is invalid")
				return write{}
			}
			w := write{revision: int64(binary.BigEndian.Uint64(revision)), lease: all[peek.FieldLease]}
			if key.Size() > 0 {
				w.key = string(key.Bytes(0, key.Size()))
			}
			return w
		},
		Visit: func(writes []write, _ int64) error {
			for _, w := range writes {
				if w.revision <= after {
					return peek.ErrEnough
				}
				if _, isKnown := l.holders[w.key]; !isKnown && wanted[w.key] != 0 {
					l.holders[w.key] = w.lease
				}
			}
			return nil
		}}
	return walk.Run(ctx, f)
}
