package rebuild

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestLeases restores a snapshot after which one lease has ended, and one lock has gone to another holder.
func TestLeases(t *testing.T) {
	ctx := withTimeout(t)
	m := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{}).Member("i-a")
	c := client(t, m)
	grant := func(ttl int64) (clientv3.LeaseID, clientv3.OpOption) {
		lease, err := c.Grant(ctx, ttl)
		must(t, err)
		return lease.ID, clientv3.WithLease(lease.ID)
	}
	do := func(ops ...clientv3.Op) {
		for _, op := range ops {
			_, err := c.Do(ctx, op)
			must(t, err)
		}
	}
	_, renewed := grant(600)
	_, long := grant(7200)
	revoked, ends := grant(7200)
	do(clientv3.OpPut("/plain", ""), // only the last revision of a key decides
		clientv3.OpPut("/lost its lease", "", ends), clientv3.OpPut("/lost its lease", ""),
		clientv3.OpPut("/gone", "", long), clientv3.OpDelete("/gone"),
		clientv3.OpPut("/renewed", "", renewed), clientv3.OpPut("/deleted", "", long), clientv3.OpPut("/leader", "", long),
		clientv3.OpPut("/ended", "old"), clientv3.OpPut("/ended", "new", ends))
	snapshot := saveSnapshot(ctx, t, c)
	_, err := c.Revoke(ctx, revoked)
	must(t, err)
	do(clientv3.OpDelete("/deleted"), clientv3.OpPut("/leader", "", renewed))
	m.Stop()
	hourAgo, own, none := time.Now().Add(-time.Hour), jobFor(m, "").Dirs, datadir.Dirs{Data: t.TempDir()}
	all := []string{"/deleted", "/ended", "/leader", "/renewed"}
	wantKept := func(name string, j Job, want ...string) {
		t.Helper()
		if got, err := j.JudgeLeases(ctx, snapshot); err != nil || !slices.Equal(got.Kept, want) || len(got.Kept)+len(got.Ended) != len(all) {
			t.Errorf("%s: got %+v and the error %v, want to keep %q", name, got, err, want)
		}
	}
	wantKept("the operator keeps all", Job{Dirs: own}, all...)
	wantKept("the operator drops all", Job{Dirs: own, DropLeases: true})
	wantKept("the last state", Job{Dirs: own, Expiry: ExpirySince(time.Time{})}, "/deleted", "/renewed")
	wantKept("a new machine, at once", Job{Dirs: none, Expiry: ExpirySince(time.Now())}, all...)
	wantKept("a new machine, later", Job{Dirs: none, Expiry: ExpirySince(hourAgo)}, "/deleted", "/ended", "/leader")
	wantKept("a new machine, a file", Job{Dirs: none, Expiry: ExpirySince(time.Time{})})
	behind := Job{Dirs: own, Above: 1000, Expiry: ExpirySince(hourAgo)}
	wantKept("a node that has just fallen behind", behind, "/deleted", "/renewed")
	logs, _ := filepath.Glob(filepath.Join(own.LogDir(), "*.wal"))
	must(t, os.Chtimes(logs[0], hourAgo, hourAgo))
	wantKept("a node that is long behind", behind, "/deleted")

	job := jobFor(m, "restored")
	job.Snapshot, job.Expiry = snapshot, ExpirySince(hourAgo)
	judged, err := job.JudgeLeases(ctx, snapshot)
	must(t, err)
	wantRestored := func(job Job) {
		t.Helper()
		must(t, Run(ctx, job, func(string) {}))
		m.StartExisting(m)
		m.WaitHealthy()
		defer m.Kill()
		c := client(t, m)
		got, err := c.Get(ctx, "/", clientv3.WithPrefix())
		must(t, err)
		leases, err := c.Leases(ctx)
		must(t, err)
		var keys []string
		for _, kv := range got.Kvs {
			keys = append(keys, string(kv.Key))
		}
		if want := []string{"/deleted", "/lost its lease", "/plain", "/renewed"}; !slices.Equal(keys, want) || len(leases.Leases) != 2 {
			t.Errorf("%s: got the keys %q and %d leases, want %q and 2", job.Token, keys, len(leases.Leases), want)
		}
	}
	wantRestored(job)

	before, err := Describe(ctx, snapshot, false)
	must(t, err)
	file, err := os.OpenFile(snapshot, os.O_RDWR, 0)
	must(t, err)
	defer file.Close()
	must(t, judged.EndIn(ctx, file))
	if after, err := Describe(ctx, snapshot, false); err != nil || after.Revision != before.Revision {
		t.Errorf("the prepared snapshot has revision %d and the error %v, want revision %d", after.Revision, err, before.Revision)
	}
	job = jobFor(m, "prepared")
	job.Snapshot = snapshot
	wantRestored(job)
}
