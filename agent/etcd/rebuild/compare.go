package rebuild

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"os"
	"slices"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"
)

// Differences returns the parts in which two snapshots differ, such as "keys" and "users".
func Differences(ctx context.Context, a, b string) (parts []string, err error) {
	var all [2]map[string]digest
	for i, path := range []string{a, b} {
		err := viewFile(path, func(_ *os.File, _ int64, tx *bbolt.Tx) (err error) {
			all[i], err = digestsOf(ctx, tx)
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("compare snapshots: %w", err)
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all[0])), func(part string) bool { return all[0][part] == all[1][part] }), nil
}

// digest identifies a set of pairs. Adding a pair again removes it.
type digest [sha256.Size]byte

func digestOf(k, v []byte) digest {
	return sha256.Sum256(slices.Concat(binary.AppendUvarint(nil, uint64(len(k))), k, v))
}

func (d *digest) add(other digest) {
	for i := range d {
		d[i] ^= other[i]
	}
}

// highestMinTTL is etcd's minimum TTL with the longest election timeout. A member's minimum is not in
// the log. Each etcd raises shorter leases to its own minimum when it starts.
const highestMinTTL = 75

func digestsOf(ctx context.Context, tx *bbolt.Tx) (map[string]digest, error) {
	keys, err := digestOfKeys(ctx, tx)
	if err != nil {
		return nil, err
	}
	all := map[string]digest{"keys": keys}
	for part, name := range map[string]backend.Bucket{"leases": schema.Lease, "users": schema.AuthUsers, "roles": schema.AuthRoles,
		"authentication": schema.Auth, "alarms": schema.Alarm} {
		var d digest
		if b := tx.Bucket(name.Name()); b != nil {
			c := b.Cursor()
			for k, v := c.First(); k != nil; k, v = c.Next() {
				if l := new(leasepb.Lease); part == "leases" && proto.Unmarshal(v, l) == nil {
					v = binary.AppendVarint(nil, max(l.TTL, highestMinTTL))
				}
				d.add(digestOf(k, v))
			}
		}
		all[part] = d
	}
	return all, nil
}

// compactedIn returns the revision of the last compaction, even if that has not ended yet, or 0.
func compactedIn(tx *bbolt.Tx) int64 {
	if at := tx.Bucket(schema.Meta.Name()).Get(schema.ScheduledCompactKeyName); at != nil {
		return mvcc.BytesToRev(at).Main
	}
	return 0
}

// digestOfKeys covers each revision that a client can read. It leaves out the others, because a snapshot
// can be from the middle of a compaction.
func digestOfKeys(ctx context.Context, tx *bbolt.Tx) (d digest, err error) {
	compacted := compactedIn(tx)
	last := map[string]digest{} // of each key at the compaction
	var kv mvccpb.KeyValue
	err = tx.Bucket(schema.Key.Name()).ForEach(func(revision, value []byte) error {
		if mvcc.BytesToRev(revision).Main > compacted {
			d.add(digestOf(revision, value))
			return context.Cause(ctx)
		}
		if err := proto.Unmarshal(value, &kv); err != nil {
			return err
		}
		if last[string(kv.Key)] = digestOf(revision, value); len(kv.Key) == 0 || mvcc.IsTombstone(revision) {
			delete(last, string(kv.Key)) // the empty key is from raiseRevision
		}
		return context.Cause(ctx)
	})
	for _, one := range last {
		d.add(one)
	}
	return d, err
}
