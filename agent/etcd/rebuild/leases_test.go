package rebuild

import (
	"slices"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestLeases restores a snapshot with its leases, and without them. Only the last revision of a key decides.
func TestLeases(t *testing.T) {
	ctx := withTimeout(t)
	m := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{}).Member("i-a")
	c := client(t, m)
	lease, err := c.Grant(ctx, 3600)
	must(t, err)
	leased := clientv3.WithLease(lease.ID)
	for _, op := range []clientv3.Op{
		clientv3.OpPut("/plain", ""),
		clientv3.OpPut("/got a lease", "old"), clientv3.OpPut("/got a lease", "new", leased),
		clientv3.OpPut("/lost its lease", "", leased), clientv3.OpPut("/lost its lease", ""),
		clientv3.OpPut("/deleted", "", leased), clientv3.OpDelete("/deleted"),
		clientv3.OpPut("/leader", "", leased),
	} {
		_, err := c.Do(ctx, op)
		must(t, err)
	}
	snapshot := saveSnapshot(ctx, t, c)
	if got, err := LeasedKeys(ctx, snapshot); err != nil || !slices.Equal(got, []string{"/got a lease", "/leader"}) {
		t.Errorf("got the keys %q, error %v; want the two that have a lease", got, err)
	}
	for name, want := range map[string]struct {
		keys   []string
		leases int
	}{"kept": {[]string{"/got a lease", "/leader", "/lost its lease", "/plain"}, 1}, "dropped": {[]string{"/lost its lease", "/plain"}, 0}} {
		m.Kill()
		job := jobFor(m, name)
		job.Snapshot, job.DropLeases = snapshot, want.leases == 0
		must(t, Run(ctx, job, func(string) {}))
		m.StartExisting(m)
		m.WaitHealthy()
		c := client(t, m)
		all, err := c.Get(ctx, "/", clientv3.WithPrefix())
		must(t, err)
		leases, err := c.Leases(ctx)
		must(t, err)
		var keys []string
		for _, kv := range all.Kvs {
			keys = append(keys, string(kv.Key))
		}
		if !slices.Equal(keys, want.keys) || len(leases.Leases) != want.leases {
			t.Errorf("%s: got the keys %q and %d leases, want %q and %d", name, keys, len(leases.Leases), want.keys, want.leases)
		}
	}
}
