package etcd

import (
	"cmp"
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// askProgressEvery is how often a watch asks whether it has caught up. etcd ignores the request until it has.
const askProgressEvery = 50 * time.Millisecond

// WatchDeletions calls deleted for each deletion after a revision, of the keys from first to last. It calls current
// once, when it has reported all deletions from before its own call. It returns when ctx ends or the watch fails.
func (c *Client) WatchDeletions(ctx context.Context, first, last string, after int64, deleted func(key string), current func()) error {
	e, now, err := c.acquireForWatch(ctx)
	if err != nil {
		return err
	}
	defer c.release(e)
	ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx))
	defer cancel()
	// etcd reports no progress for a watch that begins in the future, so this one begins a revision early.
	events := e.cl.Watch(ctx, first, clientv3.WithRange(last+"\x00"), clientv3.WithRev(after), clientv3.WithFilterPut())
	ticker := time.NewTicker(askProgressEvery)
	defer ticker.Stop()
	for ask := ticker.C; ; {
		select {
		case <-ask:
			_ = e.cl.RequestProgress(ctx) // events reports each failure
		case r, open := <-events:
			if !open || r.Err() != nil {
				return fmt.Errorf("watch keys through %s: %w", e.url, cmp.Or(r.Err(), errWatchClosed))
			}
			for _, event := range r.Events {
				if event.Kv.ModRevision > after {
					deleted(string(event.Kv.Key))
				}
			}
			if ask != nil && r.IsProgressNotify() && r.Header.Revision >= now {
				ask = nil
				current()
			}
		}
	}
}
