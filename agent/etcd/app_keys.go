package etcd

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
)

// This file has the calls with which quorumd backup undelete reads and writes the keys of applications.

// IsOwnKey reports whether a key belongs to quorumd, with any cluster name.
func IsOwnKey(key []byte) bool { return bytes.HasPrefix(key, []byte("/quorumd/")) }

// Revision returns the cluster's id and its current revision. It needs a quorum.
func (c *Client) Revision(ctx context.Context) (model.ClusterID, int64, error) {
	r, _, err := read(ctx, c, func(ctx context.Context, e *endpoint) (*clientv3.GetResponse, error) {
		return e.cl.Get(ctx, c.keys().slots(), clientv3.WithCountOnly())
	})
	if err != nil {
		return 0, 0, fmt.Errorf("read etcd's revision: %w", err)
	}
	return model.ClusterID(r.Header.ClusterId), r.Header.Revision, nil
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

// Exist reports for each key whether it exists. etcd limits the number of keys, by default to 128.
func (c *Client) Exist(ctx context.Context, keys []string) ([]bool, error) {
	gets := make([]clientv3.Op, len(keys))
	for i, key := range keys {
		gets[i] = clientv3.OpGet(key, clientv3.WithCountOnly())
	}
	r, _, err := read(ctx, c, func(ctx context.Context, e *endpoint) (*clientv3.TxnResponse, error) {
		return e.cl.Txn(ctx).Then(gets...).Commit()
	})
	if err != nil {
		return nil, err
	}
	exist := make([]bool, len(keys))
	for i, one := range r.Responses {
		exist[i] = one.GetResponseRange().GetCount() > 0
	}
	return exist, nil
}

// NewKey is a key for [Client.Create]. Lease is 0 for a key without one, and TTL is that lease's, in seconds.
type NewKey struct {
	Name, Value string
	Lease, TTL  int64
}

// Create writes a key unless it exists. If its lease has ended, Create grants that lease again. unsure reports
// whether an attempt got no response, and so can have written the key although created is false.
func (c *Client) Create(ctx context.Context, k NewKey) (created, unsure bool, err error) {
	put := func(ctx context.Context, e *endpoint) error {
		r, err := e.cl.Txn(ctx).If(clientv3.Compare(clientv3.CreateRevision(k.Name), "=", 0)).
			Then(clientv3.OpPut(k.Name, k.Value, clientv3.WithLease(clientv3.LeaseID(k.Lease)))).Commit()
		created = err == nil && r.Succeeded
		unsure = unsure || mayHaveArrived(err) && Classify(err) == NoResponse
		return err
	}
	err = c.write(ctx, "", func(ctx context.Context, e *endpoint) error {
		if err := put(ctx, e); !errors.Is(err, rpctypes.ErrLeaseNotFound) {
			return err
		}
		_, err := clientv3.RetryLeaseClient(e.cl).LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: k.Lease, TTL: k.TTL})
		if err = clientv3.ContextError(ctx, err); err != nil && !errors.Is(err, rpctypes.ErrLeaseExist) {
			return err
		}
		return put(ctx, e)
	})
	return created, unsure, err
}
