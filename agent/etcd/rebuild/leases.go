package rebuild

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/etcd/peek"
)

// This file decides which leases a new cluster gets. etcd stores no renewal, so only later data shows that a holder
// has kept its lease. Without such data, a lease ends when its TTL has passed since it was last seen.

// Expiry makes a job end the leases that have run out since its data was written. The zero value keeps all leases.
type Expiry struct {
	Applies bool
	// UnixMilli is when the data was written, or 0 if that is unknown.
	UnixMilli int64
}

// ExpirySince returns the Expiry for data that was written at a time, which is zero if it is unknown.
func ExpirySince(written time.Time) Expiry { return Expiry{true, max(0, written.UnixMilli())} }

// Leases says what a job does with the leases in its data.
type Leases struct {
	// Kept and Ended are the keys that have a lease, sorted. They leave out those of quorumd's locks.
	Kept, Ended []string

	endedLeases []int64
	endedKeys   map[string]bool
}

// EndsAny reports whether a lease or a key does not return.
func (l Leases) EndsAny() bool { return len(l.endedLeases)+len(l.endedKeys) > 0 }

// leasedKeys has the lease of each key whose last revision so far has one.
type leasedKeys map[string]int64

// add handles the next stored revision. A deletion has no lease.
func (l leasedKeys) add(revision, stored []byte) error {
	key, _, err := decodeRevision(revision, stored)
	if err != nil {
		return err
	}
	delete(l, string(key))
	for len(stored) > 0 {
		number, kind, size := protowire.ConsumeField(stored)
		if _, _, tag := protowire.ConsumeTag(stored); number == peek.FieldLease && kind == protowire.VarintType {
			if id, _ := protowire.ConsumeVarint(stored[tag:]); id != 0 {
				l[string(key)] = int64(id)
			}
		}
		stored = stored[size:]
	}
	return nil
}

// leasesIn returns the TTL of each lease in a database, in seconds, and the keys of these leases.
func leasesIn(ctx context.Context, path string) (ttls map[int64]int64, keys leasedKeys, c Contents, err error) {
	ttls, keys = map[int64]int64{}, leasedKeys{}
	err = viewFile(path, func(_ *os.File, _ int64, tx *bbolt.Tx) error {
		leases := tx.Bucket(schema.Lease.Name())
		if err := c.read(tx); err != nil || leases == nil {
			return err
		}
		err := leases.ForEach(func(_, stored []byte) error {
			var l leasepb.Lease
			err := proto.Unmarshal(stored, &l)
			ttls[l.GetID()] = l.GetTTL()
			return err
		})
		if err != nil || len(ttls) == 0 {
			return err
		}
		return tx.Bucket(schema.Key.Name()).ForEach(func(revision, stored []byte) error {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			return keys.add(revision, stored)
		})
	})
	return ttls, keys, c, err
}

// JudgeLeases returns what the job would now do with the leases in a snapshot or a database. It works while etcd runs.
func (j Job) JudgeLeases(ctx context.Context, path string) (Leases, error) {
	ttls, keys, c, err := leasesIn(ctx, path)
	if err != nil {
		return Leases{}, fmt.Errorf("read the leases of the snapshot: %w", err)
	}
	var later laterData
	if j.Expiry.Applies && len(ttls) > 0 {
		later = j.readLater(ctx, c, keys)
	}
	l, ended := Leases{endedKeys: map[string]bool{}}, map[int64]bool{}
	for _, id := range slices.Sorted(maps.Keys(ttls)) {
		if j.DropLeases || j.Expiry.Applies && j.Expiry.hasEnded(id, ttls[id], later) {
			l.endedLeases, ended[id] = append(l.endedLeases, id), true
		}
	}
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		// A holder can keep its lease, and still hand a lock over, as the leader of Patroni does.
		holder, list := later.holders[key], &l.Kept
		if ended[keys[key]] || holder != 0 && holder != keys[key] {
			l.endedKeys[key], list = true, &l.Ended
		}
		if !etcd.IsLockClaim([]byte(key)) {
			*list = append(*list, key)
		}
	}
	return l, context.Cause(ctx)
}

// hasEnded reports whether a lease has ended, or can have.
func (e Expiry) hasEnded(id, ttl int64, later laterData) bool {
	seen := e.UnixMilli
	switch {
	case later.leases[id] && later.isLast: // as in etcd, no lease ends while the cluster is down
		return false
	case later.leases[id]:
		seen = max(seen, later.written.UnixMilli())
	case later.continues:
		return true
	}
	return seen == 0 || (time.Now().UnixMilli()-seen)/1000 >= ttl
}

// end removes the leases that have ended from a database, with their keys. Like [dropOldKeys], it deletes each revision
// of these keys, because an earlier value would otherwise return.
func (l Leases) end(ctx context.Context, be backend.Backend) error {
	tx := be.BatchTx()
	tx.LockOutsideApply()
	defer tx.Unlock()
	for _, id := range l.endedLeases {
		tx.UnsafeDelete(schema.Lease, binary.BigEndian.AppendUint64(nil, uint64(id)))
	}
	if len(l.endedKeys) == 0 {
		return nil
	}
	var revisions [][]byte
	var endsLast bool
	err := tx.UnsafeForEach(schema.Key, func(revision, stored []byte) error {
		key, _, err := decodeRevision(revision, stored)
		if endsLast = l.endedKeys[string(key)]; endsLast {
			revisions = append(revisions, bytes.Clone(revision))
		}
		return errors.Join(err, context.Cause(ctx))
	})
	if err != nil {
		return err
	}
	for _, revision := range revisions {
		tx.UnsafeDelete(schema.Key, revision)
	}
	if endsLast { // the data keeps its revision, with an entry like that of raiseRevision
		tx.UnsafePut(schema.Key, revisions[len(revisions)-1], []byte{})
	}
	return nil
}

// EndIn removes the leases that have ended from a copy of the judged snapshot, with their keys. Nodes that restore the
// result [Together] then have the same data, whatever their clocks and their own data say.
func (l Leases) EndIn(ctx context.Context, snapshot *os.File) error {
	info, err := snapshot.Stat()
	if err == nil {
		err = snapshot.Truncate(info.Size() &^ 511) // without the checksum
	}
	if err != nil {
		return err
	}
	be := backend.NewDefaultBackend(zap.NewNop(), snapshot.Name())
	if err := errors.Join(l.end(ctx, be), be.Close()); err != nil {
		return err
	}
	sum := sha256.New()
	size, err := io.Copy(sum, io.NewSectionReader(snapshot, 0, 1<<62))
	if err == nil {
		_, err = snapshot.WriteAt(sum.Sum(nil), size)
	}
	return err
}
