package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
)

// WithdrawRestarts deletes the open requests of quorumd restart, and returns their instances. The results of
// the other requests stay.
func (c *Client) WithdrawRestarts(ctx context.Context) ([]model.InstanceID, error) {
	ids, err := c.withdraw(ctx, c.keys().restartRequests(), func(kv *mvccpb.KeyValue) (clientv3.Op, bool) {
		return clientv3.OpDelete(string(kv.Key)), decodeRestart("", kv).State == model.RequestOpen
	})
	if err != nil {
		err = fmt.Errorf("withdraw the requests of quorumd restart: %w; run the command again when etcd has a quorum", err)
	}
	return ids, err
}

// WithdrawDefrags ends the open requests of quorumd defrag --all, and returns their instances. Each request
// gets an error, because a deleted one would count as done.
func (c *Client) WithdrawDefrags(ctx context.Context) ([]model.InstanceID, error) {
	ids, err := c.withdraw(ctx, c.keys().defragRequests(), func(kv *mvccpb.KeyValue) (clientv3.Op, bool) {
		return clientv3.OpPut(string(kv.Key), "withdrawn by "+model.CancelCommand), len(kv.Value) == 0
	})
	switch {
	case errors.Is(err, rpctypes.ErrNoSpace):
		err = errors.New("the requests of quorumd defrag --all stay, because a database is full, and they can end the alarm; run the command again when it has ended")
	case err != nil:
		err = fmt.Errorf("withdraw the requests of quorumd defrag --all: %w; run the command again when etcd accepts writes", err)
	}
	return ids, err
}

// withdraw ends the open requests below a prefix in one transaction. The function end returns how to end a
// request, and whether it is open.
func (c *Client) withdraw(ctx context.Context, prefix string, end func(*mvccpb.KeyValue) (clientv3.Op, bool)) (ids []model.InstanceID, err error) {
	err = c.write(ctx, "", func(ctx context.Context, e *endpoint) error {
		for { // an agent can end its request between the read and the write
			old, err := e.cl.Get(ctx, prefix, clientv3.WithPrefix())
			if err != nil {
				return err
			}
			var unchanged []clientv3.Cmp
			var ops []clientv3.Op
			var open []model.InstanceID
			for _, kv := range old.Kvs {
				if op, isOpen := end(kv); isOpen {
					unchanged = append(unchanged, clientv3.Compare(clientv3.ModRevision(string(kv.Key)), "=", kv.ModRevision))
					ops, open = append(ops, op), append(open, model.InstanceID(strings.TrimPrefix(string(kv.Key), prefix)))
				}
			}
			if len(ops) == 0 {
				return nil
			}
			resp, err := e.cl.Txn(ctx).If(unchanged...).Then(ops...).Commit()
			if err != nil || resp.Succeeded {
				ids = append(ids, open...) // after a lost response, the next attempt finds nothing open
				return err
			}
		}
	})
	if err != nil {
		return nil, err
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}
