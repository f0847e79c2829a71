package etcd

import (
	"context"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
)

var errWatchClosed = errors.New("watch ended")

// addDelay is longer than a node usually needs to add its learner after it has written its join key.
// etcd reports no change of the members, so [Client.Watch] reports that key again after this time.
const addDelay = 250 * time.Millisecond

// Watch calls onChange when the agent should read its data from etcd again. It returns when ctx
// ends or the watch fails. For a member, it watches the members' lock and the join keys of new
// nodes. For a worker, it watches only the lock's number of slots and the pause of reboots.
// [Client.KeepQueued] reports the other changes of the lock. The agent
// must also read the data regularly, because a disconnected member reports no changes.
func (c *Client) Watch(ctx context.Context, onChange func()) error {
	e, _, err := c.acquireForWatch(ctx)
	if err != nil {
		return err
	}
	defer c.release(e)
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
	defer cancel()
	var more clientv3.WatchChan
	lock := c.keys().slots()
	var opts []clientv3.OpOption
	if c.cfg.Group == model.MembersGroup {
		more = e.cl.Watch(ctx, c.joinPrefix(), clientv3.WithPrefix())
		lock, opts = string(c.keys()), append(opts, clientv3.WithPrefix())
	} else {
		more = e.cl.Watch(ctx, c.keys().pause())
	}
	changes := e.cl.Watch(ctx, lock, opts...)
	var added <-chan time.Time
	for {
		var resp clientv3.WatchResponse
		var ok bool
		select {
		case <-added:
			onChange()
			continue
		case resp, ok = <-more:
			if c.cfg.Group == model.MembersGroup {
				added = time.After(addDelay)
			}
		case resp, ok = <-changes:
		}
		switch err := resp.Err(); {
		case ok && err == nil:
			onChange()
		case ctx.Err() != nil:
			return ctx.Err()
		case ok:
			return fmt.Errorf("watch keys through %s: %w", e.url, err)
		default:
			return errWatchClosed
		}
	}
}

// acquireForWatch returns a member that has a quorum, and the current revision. The caller must release the endpoint.
func (c *Client) acquireForWatch(ctx context.Context) (e *endpoint, revision int64, err error) {
	r, url, err := c.readNothing(ctx)
	if err == nil {
		e, err = c.acquire(url)
	}
	if err != nil {
		return nil, 0, fmt.Errorf("watch keys: %w", err)
	}
	return e, r.Header.Revision, nil
}
