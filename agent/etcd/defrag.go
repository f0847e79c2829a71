package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
)

// RequestDefrags requests the defragmentation of every voter, and returns the voters' instances. It
// writes one key for each instance. An agent finds the key of its own instance when it reads the
// lock. The agent then acquires the lock, defragments its member, and deletes the key.
func (c *Client) RequestDefrags(ctx context.Context) ([]model.InstanceID, error) {
	members, err := c.Members(ctx)
	if err != nil {
		return nil, err
	}
	var all []model.InstanceID
	var ops []clientv3.Op
	for _, v := range model.VotersOf(members) {
		if v.Instance == "" {
			return nil, fmt.Errorf("the instance of member %s is unknown, so no agent would defragment it; instead, run on one node after the other: quorumd defrag", v.Member)
		}
		all = append(all, v.Instance)
		ops = append(ops, clientv3.OpPut(c.keys().defragRequest(v.Instance), ""))
	}
	err = c.write(ctx, "", func(ctx context.Context, e *endpoint) error {
		// Delete old requests first, because a terminated instance never deletes its own.
		if _, err := e.cl.Delete(ctx, c.keys().defragRequests(), clientv3.WithPrefix()); err != nil {
			return err
		}
		_, err := e.cl.Txn(ctx).Then(ops...).Commit()
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("request defragmentations: %w", err)
	}
	slices.Sort(all)
	return all, nil
}

// longestCompaction is the timeout of AwaitCompaction. The caller usually gives up earlier.
const longestCompaction = time.Hour

// AwaitCompaction waits until the member at a client URL has deleted all compacted revisions from its
// file. etcd refuses to compact the revision -1, but responds only after the earlier compactions have
// ended.
func (c *Client) AwaitCompaction(ctx context.Context, clientURL string) error {
	err := c.callMember(ctx, clientURL, longestCompaction, func(ctx context.Context, e *endpoint) error {
		_, err := e.cl.Compact(ctx, -1, clientv3.WithCompactPhysical())
		return err
	})
	if err != nil && !errors.Is(err, rpctypes.ErrCompacted) {
		return fmt.Errorf("wait for the compaction: %w", err)
	}
	return nil
}

// Defragment defragments the database of this node's member, so that the file system gets free
// space back. The member does not respond until the defragmentation is complete. If ctx ends first,
// Defragment returns an error, but etcd continues. Call [Client.AwaitCompaction] first.
//
// An operator can request the defragmentation with [Client.RequestDefrags]. After a success,
// Defragment deletes the request. After a failure, Defragment adds the error to the request.
func (c *Client) Defragment(ctx context.Context, clientURL string) error {
	failure, err := "", c.defragment(ctx, clientURL)
	if err != nil {
		err = fmt.Errorf("defragment: %w", err)
		failure = err.Error()
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.timing.call)
	defer cancel()
	return errors.Join(err, c.EndDefragRequest(ctx, failure))
}

// EndDefragRequest deletes the request to defragment this node's member, if there is one. If failure
// is not empty, it adds that text to the request instead.
func (c *Client) EndDefragRequest(ctx context.Context, failure string) error {
	key := c.keys().defragRequest(c.cfg.Self.Instance)
	done := clientv3.OpDelete(key)
	if failure != "" {
		done = clientv3.OpPut(key, failure)
	}
	return c.write(ctx, "", func(ctx context.Context, e *endpoint) error {
		_, err := e.cl.Txn(ctx).If(clientv3.Compare(clientv3.CreateRevision(key), ">", 0)).Then(done).Commit()
		return err
	})
}

// defragment opens a separate connection, on which gRPC sends no pings. On an overloaded machine,
// etcd can fail to respond to pings for some seconds. gRPC would then close the connection and
// report an error, although etcd completes the defragmentation.
func (c *Client) defragment(ctx context.Context, clientURL string) error {
	until, ok := ctx.Deadline()
	if !ok {
		until = time.Now().Add(time.Minute)
	}
	e, err := c.dial(normalize(clientURL), 0)
	if err != nil {
		return err
	}
	defer e.close()
	return e.do(ctx, time.Until(until), func(ctx context.Context, e *endpoint) error {
		_, err := e.maint.Defragment(ctx, e.url)
		return err
	})
}
