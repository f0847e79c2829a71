package etcd

import (
	"context"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// coldRead is the speed in bytes per second at which a member reads a database that is not in memory. etcd
// reads one page at a time, and a disk on the network needs a millisecond for each.
const coldRead = 4_000_000

// load brings the member's database into memory. It sets h.err if a hash would still block the member for
// longer than timing.hashPause.
//
// HashKV holds a lock that each write and each renewal of a lease needs, also while it waits for the disk.
// The request Hash reads the same pages without that lock. Its result is useless, because it differs between
// members. But its duration shows how long HashKV would take.
func (h *hasher) load(ctx context.Context) {
	limit := h.client.timing.hashPause
	cold := time.Duration(float64(h.status.DbSize) / coldRead * float64(time.Second))
	if h.loaded || cold <= limit/2 {
		return
	}
	h.loaded = true
	var took time.Duration
	for range 2 { // the first read can come from the disk, and the second shows whether the pages have stayed
		began := time.Now()
		h.err = h.client.callMember(ctx, h.url, 5*h.client.timing.call+cold, func(ctx context.Context, e *endpoint) error {
			_, err := etcdserverpb.NewMaintenanceClient(e.cl.ActiveConnection()).Hash(ctx, &etcdserverpb.HashRequest{})
			return clientv3.ContextError(ctx, err)
		})
		if took = time.Since(began); h.err != nil || took <= limit {
			return
		}
	}
	h.err = fmt.Errorf("a hash would block it for %s, which can end leases; give etcd more memory, or make its database smaller", took.Round(100*time.Millisecond))
}
