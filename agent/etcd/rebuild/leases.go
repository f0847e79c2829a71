package rebuild

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"slices"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/quorumd/quorumd/agent/etcd"
)

// fieldLease is the number of that field in mvccpb.KeyValue.
const fieldLease = 6

// leasedKeys has the keys whose last revision so far has a lease.
type leasedKeys map[string]bool

// add handles the next stored revision. A deletion has no lease.
func (l leasedKeys) add(revision, stored []byte) error {
	key, _, err := decodeRevision(revision, stored)
	if err != nil {
		return err
	}
	delete(l, string(key))
	for len(stored) > 0 {
		number, kind, size := protowire.ConsumeField(stored)
		if _, _, tag := protowire.ConsumeTag(stored); number == fieldLease && kind == protowire.VarintType {
			if id, _ := protowire.ConsumeVarint(stored[tag:]); id != 0 {
				l[string(key)] = true
			}
		}
		stored = stored[size:]
	}
	return nil
}

// LeasedKeys returns the keys of a snapshot that have a lease, sorted. It leaves out those of quorumd's locks, which no
// restore keeps.
func LeasedKeys(ctx context.Context, path string) ([]string, error) {
	leased := leasedKeys{}
	err := viewFile(path, func(_ *os.File, _ int64, tx *bbolt.Tx) error {
		return tx.Bucket(schema.Key.Name()).ForEach(func(revision, stored []byte) error {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			return leased.add(revision, stored)
		})
	})
	if err != nil {
		return nil, fmt.Errorf("read the leases of the snapshot: %w", err)
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(leased)), func(key string) bool { return etcd.IsLockClaim([]byte(key)) }), nil
}

// dropLeases removes all leases and their keys from the new database, as if they had expired. Like [releaseLocks], it
// deletes each revision of these keys, because an earlier value would otherwise return.
func dropLeases(ctx context.Context, be backend.Backend, report func(string)) error {
	tx := be.BatchTx()
	tx.LockOutsideApply()
	defer tx.Unlock()
	leased := leasedKeys{}
	if err := tx.UnsafeForEach(schema.Key, leased.add); err != nil {
		return err
	}
	var revisions [][]byte
	err := tx.UnsafeForEach(schema.Key, func(revision, stored []byte) error {
		if key, _, _ := decodeRevision(revision, stored); leased[string(key)] { // add has returned any error
			revisions = append(revisions, bytes.Clone(revision))
		}
		return context.Cause(ctx)
	})
	if err != nil {
		return err
	}
	report(fmt.Sprintf("dropping the leases and their %d keys", len(leased)))
	for _, revision := range revisions {
		tx.UnsafeDelete(schema.Key, revision)
	}
	tx.UnsafeDeleteBucket(schema.Lease)
	tx.UnsafeCreateBucket(schema.Lease)
	return nil
}
