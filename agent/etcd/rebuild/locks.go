package rebuild

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"

	"github.com/quorumd/quorumd/agent/etcd"
)

// releaseLocks removes all slots and queue entries of quorumd's locks from the new database. Their
// nodes have possibly released them since, and the slot of an operator would never expire.
//
// It deletes each revision of these keys, which no client can notice, because the new cluster begins
// with a compaction. etcd's own way to delete a key would need memory for all keys.
func releaseLocks(ctx context.Context, be backend.Backend, report func(string)) error {
	tx := be.BatchTx()
	tx.LockOutsideApply()
	defer tx.Unlock()
	var revisions [][]byte
	newest := map[string][]byte{} // the value is empty after a deletion
	var kv mvccpb.KeyValue
	err := tx.UnsafeForEach(schema.Key, func(revision, value []byte) error {
		if err := proto.Unmarshal(value, &kv); err != nil {
			return fmt.Errorf("%w (the value of the revision %.17x is invalid)", ErrDamaged, revision)
		}
		if etcd.IsLockClaim(kv.Key) {
			revisions, newest[string(kv.Key)] = append(revisions, bytes.Clone(revision)), kv.Value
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
