package rebuild

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"github.com/quorumd/quorumd/agent/etcd"
)

// dropOldKeys removes quorumd's keys about the old members from the new database. Unless keepLocks is set, it also
// removes all slots and queue entries of quorumd's locks. Their nodes have possibly released them since, and the slot
// of an operator would never expire.
//
// It deletes each revision of these keys, which no client can notice, because the new cluster begins
// with a compaction. etcd's own way to delete a key would need memory for all keys.
func dropOldKeys(ctx context.Context, be backend.Backend, keepLocks bool, report func(string)) error {
	tx := be.BatchTx()
	tx.LockOutsideApply()
	defer tx.Unlock()
	var revisions [][]byte
	newest := map[string][]byte{} // the value is empty after a deletion
	err := tx.UnsafeForEach(schema.Key, func(revision, stored []byte) error {
		key, value, err := decodeRevision(revision, stored)
		if err != nil {
			return err
		}
		if etcd.IsMemberKey(key) || !keepLocks && etcd.IsLockClaim(key) {
			revisions, newest[string(key)] = append(revisions, bytes.Clone(revision)), bytes.Clone(value)
		}
		return context.Cause(ctx)
	})
	if err != nil {
		return err
	}
	for _, revision := range revisions {
		tx.UnsafeDelete(schema.Key, revision)
	}
	for _, key := range slices.Sorted(maps.Keys(newest)) {
		if h, held := etcd.HolderOf([]byte(key), newest[key]); held {
			report(fmt.Sprintf("releasing the lock that %.100q held in the old data (%.40q)", h.Instance, h.Reason))
		}
	}
	return nil
}
