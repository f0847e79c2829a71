//go:build faults && linux

package faults

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// shortTTL is the shortest one that etcd grants, in seconds.
const shortTTL = 2

// holdLocks writes a key with a short lease, which it renews, and one with a long lease. Its result ends the holder,
// and returns when the short lease would have run out.
func (w *world) holdLocks() (die func()) {
	c := get(w.Client(w.Endpoints()...))
	ctx, cancel := context.WithCancel(w.ctx)
	get(c.Put(ctx, "/lock/long", "", clientv3.WithLease(get(c.Grant(ctx, 3600)).ID)))
	short := get(c.Grant(ctx, shortTTL)).ID
	renewals := get(c.KeepAlive(ctx, short))
	go func() {
		for range renewals {
		}
	}()
	_, _ = c.Put(ctx, "/lock/short", "", clientv3.WithLease(short)) // on a busy machine, the lease can already have ended
	return func() {
		cancel()
		c.Close()
		time.Sleep(shortTTL * time.Second)
	}
}

func (w *world) hasOnlyLongLock() error {
	c := get(w.Client(w.Endpoints()...))
	defer c.Close()
	if got := get(c.Get(w.ctx, "/lock/", clientv3.WithPrefix())).Kvs; len(got) != 1 || string(got[0].Key) != "/lock/long" {
		return fmt.Errorf("got the locks %v, want only the one whose lease has not run out", got)
	}
	return nil
}
