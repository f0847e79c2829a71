package rebuild

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestLocks checks a cluster in which members and workers hold their locks and wait for them. These
// claims must stay only if the job says so. A pause and the keys of clients always stay, and those about members never do.
func TestLocks(t *testing.T) {
	ctx := withTimeout(t)
	m := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{}).Member("i-a")
	agent := func(instance model.InstanceID, group string) *etcd.Client {
		c, err := etcd.New(etcd.Config{Cluster: "main", Group: group, Self: model.Self{Instance: instance, Boot: "boot", ClientURL: m.ClientURL}})
		must(t, err)
		t.Cleanup(func() { c.Close() })
		c.SetEndpoints([]string{m.ClientURL})
		return c
	}
	acquire := func(c *etcd.Client) error {
		list, err := c.Members(ctx)
		must(t, err)
		return c.AcquireLock(ctx, model.LockClaim{Reason: model.LockForOperator, Phase: model.Reserved, Cluster: list.Cluster})
	}
	keys := func() (all []string) {
		resp, err := client(t, m).Get(ctx, "/", clientv3.WithPrefix())
		must(t, err)
		for _, kv := range resp.Kvs {
			all = append(all, string(kv.Key))
		}
		return all
	}
	waiting, endWaiting := context.WithCancel(ctx)
	defer endWaiting()
	var waiters sync.WaitGroup
	groups := []string{model.MembersGroup, "web"}
	for _, group := range groups {
		must(t, acquire(agent("i-holder", group)))
		for _, reason := range []model.LockReason{model.LockForReboot, model.LockForLeave} {
			c, queued := agent("i-"+model.InstanceID(reason), group), len(keys())+2 // the entry and the tail
			waiters.Go(func() { _ = c.KeepQueued(waiting, model.KeepQueued{Reason: reason}, func() {}) })
			for len(keys()) < queued {
				time.Sleep(10 * time.Millisecond)
			}
		}
	}
	kept := []string{"/app/lock/members/holders/0", "/quorumd/main/lock/members/pause", "/quorumd/main/lock/web/slots"}
	for i, value := range []string{"", `{"v":1}`, "1"} {
		_, err := client(t, m).Put(ctx, kept[i], value)
		must(t, err)
	}
	before := keys()
	for _, key := range []string{"join/i-b", "members/b1", "lock/members/defrag/i-b"} {
		_, err := client(t, m).Put(ctx, "/quorumd/main/"+key, "")
		must(t, err)
	}
	backup := saveSnapshot(ctx, t, client(t, m))
	kept = slices.Sorted(slices.Values(append(kept, "/quorumd/main/lock/members/turn", "/quorumd/main/lock/web/turn")))

	for _, c := range []struct {
		name, snapshot string
		keep           bool
		want           []string
		released       int
	}{
		{"a survivor with all writes", "", true, before, 0},
		{"a survivor that lacks writes", "", false, kept, len(groups)},
		{"a backup", backup, false, kept, len(groups)},
	} {
		m.Kill()
		endWaiting() // otherwise the nodes would enter the queues of the new cluster
		waiters.Wait()
		job, released := jobFor(m, c.name), 0
		job.Snapshot, job.KeepLocks = c.snapshot, c.keep
		must(t, Run(ctx, job, func(step string) { released += strings.Count(step, `releasing the lock that "i-holder" held`) }))
		m.StartExisting(m)
		m.WaitHealthy()
		if diff := cmp.Diff(c.want, keys()); diff != "" || released != c.released {
			t.Fatalf("%s: Run reported %d released slots, want %d; keys (-want +got):\n%s", c.name, released, c.released, diff)
		}
	}
}
