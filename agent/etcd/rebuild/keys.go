package rebuild

import (
	"cmp"
	"context"
	"maps"
	"os"
	"slices"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"
)

// Key describes a key in a snapshot. It has no value, so that a list of keys needs little memory.
type Key struct {
	Name string
	// Size is the size of the value. Lease is 0 for a key without one, and TTL is that lease's, in seconds.
	Size, Lease, TTL int64

	created int64
	stored  mvcc.Revision
}

// Keys returns the wanted keys that exist at the last revision of a snapshot, in the order of their creation.
func Keys(ctx context.Context, path string, wanted func(key []byte) bool) ([]Key, error) {
	found := map[string]Key{}
	err := viewFile(path, func(_ *os.File, _ int64, tx *bbolt.Tx) error {
		ttls, err := ttlsIn(tx)
		if err != nil {
			return err
		}
		var kv mvccpb.KeyValue
		return tx.Bucket(schema.Key.Name()).ForEach(func(revision, stored []byte) error {
			key, _, err := decodeRevision(revision, stored)
			switch {
			case err != nil:
			case mvcc.IsTombstone(revision):
				delete(found, string(key))
			case len(key) > 0 && wanted(key): // the empty key is from raiseRevision
				err = proto.Unmarshal(stored, &kv)
				name := string(key)
				found[name] = Key{name, int64(len(kv.Value)), kv.Lease, ttls[kv.Lease], kv.CreateRevision, mvcc.BytesToRev(revision)}
			}
			return cmp.Or(err, context.Cause(ctx))
		})
	})
	return slices.SortedFunc(maps.Values(found), func(a, b Key) int {
		return cmp.Or(cmp.Compare(a.created, b.created), cmp.Compare(a.stored.Main, b.stored.Main), cmp.Compare(a.stored.Sub, b.stored.Sub))
	}), err
}

// ttlsIn returns the TTL of each lease.
func ttlsIn(tx *bbolt.Tx) (map[int64]int64, error) {
	ttls, leases := map[int64]int64{}, tx.Bucket(schema.Lease.Name())
	if leases == nil {
		return ttls, nil
	}
	return ttls, leases.ForEach(func(_, stored []byte) error {
		var l leasepb.Lease
		err := proto.Unmarshal(stored, &l)
		ttls[l.ID] = l.TTL
		return err
	})
}

// Values calls visit for each result of [Keys], until an error. The value is valid only until visit returns.
func Values(path string, keys []Key, visit func(k Key, value []byte) error) error {
	return viewFile(path, func(_ *os.File, _ int64, tx *bbolt.Tx) error {
		for _, k := range keys {
			revision := mvcc.RevToBytes(k.stored, mvcc.NewRevBytes())
			_, value, err := decodeRevision(revision, tx.Bucket(schema.Key.Name()).Get(revision))
			if err == nil {
				err = visit(k, value)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}
