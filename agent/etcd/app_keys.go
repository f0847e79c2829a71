package etcd

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/etcd/keychange"
	"github.com/quorumd/quorumd/agent/model"
)

// This file has the calls with which quorumd backup undelete reads and writes the keys of applications.

// OwnPrefix begins each key of quorumd.
const OwnPrefix = "/quorumd/"

// IsOwnKey reports whether a key belongs to quorumd, with any cluster name.
func IsOwnKey(key []byte) bool { return bytes.HasPrefix(key, []byte(OwnPrefix)) }

// Revision returns the cluster's id and its current revision. It needs a quorum.
func (c *Client) Revision(ctx context.Context) (model.ClusterID, int64, error) {
	r, _, err := c.readNothing(ctx)
	if err != nil {
		return 0, 0, fmt.Errorf("read etcd's revision: %w", err)
	}
	return model.ClusterID(r.Header.ClusterId), r.Header.Revision, nil
}

// readNothing makes the cheapest read that needs a quorum. It returns the response, and the URL that gave it.
func (c *Client) readNothing(ctx context.Context) (*clientv3.GetResponse, string, error) {
	return read(ctx, c, func(ctx context.Context, e *endpoint) (*clientv3.GetResponse, error) {
		return e.cl.Get(ctx, c.keys().slots(), clientv3.WithCountOnly())
	})
}

// Room returns how many more bytes fit below the quota of the member that responds first. known is false if
// no member has told its quota. Nothing fits during the alarm NOSPACE.
func (c *Client) Room(ctx context.Context) (room int64, known bool) {
	h, _, err := read(ctx, c, func(ctx context.Context, e *endpoint) (h model.Health, err error) {
		st, err := e.maint.Status(ctx, e.url)
		if err == nil {
			h = health(st)
			c.addSpace(ctx, e, st, &h)
		}
		return h, err
	})
	if h.ReadOnly {
		return 0, true
	}
	return h.Quota - h.DBInUse, err == nil && h.Quota > 0
}

// KeyState describes a key in the cluster. It is zero for one that does not exist.
type KeyState struct {
	// Revision is that of its last write.
	Revision int64
	Sum      keychange.Sum
	Lease    int64
}

// Exists reports whether the key exists.
func (s KeyState) Exists() bool { return s.Revision != 0 }

func stateIn(r *pb.ResponseOp) KeyState {
	if kvs := r.GetResponseRange().GetKvs(); len(kvs) > 0 {
		return KeyState{kvs[0].ModRevision, keychange.SumOf(kvs[0].Value), kvs[0].Lease}
	}
	return KeyState{}
}

// States returns the state of each key. etcd limits the number of keys, by default to 128.
func (c *Client) States(ctx context.Context, keys []string) ([]KeyState, error) {
	gets := make([]clientv3.Op, len(keys))
	for i, key := range keys {
		gets[i] = clientv3.OpGet(key)
	}
	r, _, err := read(ctx, c, func(ctx context.Context, e *endpoint) (*clientv3.TxnResponse, error) {
		return e.cl.Txn(ctx).Then(gets...).Commit()
	})
	if err != nil {
		return nil, err
	}
	states := make([]KeyState, len(keys))
	for i, one := range r.Responses {
		states[i] = stateIn(one)
	}
	return states, nil
}

// NewKey is a key with its value. Lease is 0 for a key without one, and TTL is that lease's, in seconds.
type NewKey struct {
	Name, Value string
	Lease, TTL  int64
}

// KeyChange writes or removes a key, if it is still as the caller has seen it.
type KeyChange struct {
	NewKey
	Remove bool
	// Seen is the revision in the key's [KeyState].
	Seen int64
	// Run names the request in etcd's log, see [RunIn].
	Run keychange.Run
}

// ChangeOutcome is the result of a [KeyChange].
type ChangeOutcome struct {
	Done bool
	// Unsure reports whether an attempt got no response, and so can have changed the key although Done is false.
	Unsure bool
	// Instead is the key's state if Done is false.
	Instead KeyState
}

// runDirectory has no keys. A change only has the condition that its run's key is missing, which puts the run into the log.
const runDirectory = "undelete/"

// RunIn returns the run that the key in a condition names, or "".
func RunIn(key []byte) keychange.Run {
	i := bytes.LastIndexByte(key, '/') + 1
	if !IsOwnKey(key) || !bytes.HasSuffix(key[:i], []byte("/"+runDirectory)) {
		return ""
	}
	return keychange.Run(key[i:])
}

// Change changes one key. If its lease has ended, Change grants that lease again.
func (c *Client) Change(ctx context.Context, k KeyChange) (o ChangeOutcome, err error) {
	change := clientv3.OpPut(k.Name, k.Value, clientv3.WithLease(clientv3.LeaseID(k.Lease)))
	if k.Remove {
		change = clientv3.OpDelete(k.Name)
	}
	try := func(ctx context.Context, e *endpoint) error {
		r, err := e.cl.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(k.Name), "=", k.Seen),
			clientv3.Compare(clientv3.ModRevision(c.prefix()+runDirectory+string(k.Run)), "=", 0)).Then(change).Else(clientv3.OpGet(k.Name)).Commit()
		if o.Done = err == nil && r.Succeeded; err == nil && !r.Succeeded {
			o.Instead = stateIn(r.Responses[0])
		}
		o.Unsure = o.Unsure || mayHaveArrived(err) && Classify(err) == NoResponse
		return err
	}
	err = c.write(ctx, "", func(ctx context.Context, e *endpoint) error {
		if err := try(ctx, e); !errors.Is(err, rpctypes.ErrLeaseNotFound) {
			return err
		}
		_, err := clientv3.RetryLeaseClient(e.cl).LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: k.Lease, TTL: k.TTL})
		if err = clientv3.ContextError(ctx, err); err != nil && !errors.Is(err, rpctypes.ErrLeaseExist) {
			return err
		}
		return try(ctx, e)
	})
	return o, err
}

// Create is like [Client.Change], for a key that must not exist.
func (c *Client) Create(ctx context.Context, k NewKey) (created, unsure bool, err error) {
	o, err := c.Change(ctx, KeyChange{NewKey: k})
	return o.Done, o.Unsure, err
}
