package etcd

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestFullDatabase checks what the agents rely on during a NOSPACE alarm of a real etcd.
func TestFullDatabase(t *testing.T) {
	t.Parallel()
	const quota = 8 << 20
	cl := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{Args: []string{fmt.Sprint("--quota-backend-bytes=", quota)}})
	m, next, ctx := cl.Member("i-a"), cl.Add("i-b"), testContext(t)
	c, kv := clientOf(t, m, []string{m.ClientURL}), admin(t, m)
	probe := func() model.Health {
		t.Helper()
		h, err := c.Probe(ctx, m.ClientURL)
		must(t, err)
		return h
	}
	if got := probe().Quota; got != quota {
		t.Errorf("the probe returned the quota %d, want %d", got, quota)
	}
	if got, err := c.requestQuota(ctx, m.ClientURL); got != quota || err != nil {
		t.Errorf("the metrics have the quota %d, error %v; want %d", got, err, quota)
	}
	must(t, c.writeJoinKey(ctx, "", "i-0dead", next.PeerURL, 0))
	err := c.AcquireLock(ctx, model.LockClaim{Reason: model.LockForReboot, Phase: model.InProgress, Cluster: probe().Cluster})
	must(t, err)

	// More than half of the quota is live data.
	value := strings.Repeat("x", 256<<10)
	for n := 0; !errors.Is(err, rpctypes.ErrNoSpace); n++ {
		must(t, err)
		_, err = kv.Put(ctx, fmt.Sprint("key", min(n, 18)), value)
	}
	last, err := kv.Get(ctx, "key0")
	must(t, err)
	h := probe()
	if !h.ReadOnly || h.Compacted != 1 || h.Revision != last.Header.Revision || h.HasRoom() {
		t.Fatalf("the probe of a full database returned %+v, want the alarm, no compaction, the revision, and no room", h)
	}

	lock := lockOf(t, c)
	must(t, c.ReleaseLock(ctx, lock.Holders[0].Slot, lock.Holders[0].Revision))

	for _, revision := range []int64{7, h.Revision} {
		_, err = kv.Compact(ctx, revision)
		must(t, err)
		if got := probe().Compacted; got != revision {
			t.Errorf("after a compaction up to revision %d, the probe returned %d", revision, got)
		}
	}
	must(t, c.AwaitCompaction(ctx, m.ClientURL))
	must(t, c.Defragment(ctx, m.ClientURL))
	if after := probe(); !after.HasRoom() || after.DBSize < quota/2 || after.Compacted != h.Revision {
		t.Errorf("the probe after the defragmentation returned %+v, want room, more than half of the quota in use, and the same compaction", after)
	}

	id, err := c.AddLearner(ctx, "i-b", next.PeerURL)
	must(t, err)
	list, err := c.Members(ctx)
	must(t, err)
	if learner, ok := list.Find(id); !ok || list.Instance(learner) != "" {
		t.Errorf("the member list is %+v, want learner %s without the instance that had its address before", list, id)
	}

	must(t, c.EndNoSpace(ctx))
	_, err = kv.Put(ctx, "key", "")
	must(t, err)
}

func TestOldestRevision(t *testing.T) {
	const newest = 9
	for want := int64(1); want <= newest; want++ {
		for low := int64(1); low <= want; low++ {
			reads := 0
			got, err := oldestRevision(low, newest, func(revision int64) error {
				if reads++; revision < want {
					return rpctypes.ErrCompacted
				}
				return nil
			})
			if got != want || err != nil || low == want && reads > 1 {
				t.Errorf("the search from revision %d returned %d and %v after %d reads, want %d", low, got, err, reads, want)
			}
		}
	}
	_, err := oldestRevision(1, newest, func(int64) error { return rpctypes.ErrPermissionDenied })
	wantError(t, "a search without permission", err, rpctypes.ErrPermissionDenied)
}

func TestReadQuota(t *testing.T) {
	for value, want := range map[string]int64{"2.147483648e+09": 2 << 30, "-5": -1, "+Inf": 1 << 62, "NaN": 0, "much": 0} {
		got, err := parsed(t, "# TYPE etcd_server_quota_backend_bytes gauge\netcd_server_quota_backend_bytes "+value+"\n").quotaBytes()
		if got != want || (err != nil) != (want == 0) {
			t.Errorf("quotaBytes returned %d and %v for the value %s, want %d", got, err, value, want)
		}
	}
	if _, err := parsed(t, "up 1\n").quotaBytes(); err == nil {
		t.Error("quotaBytes returned no error for metrics without a quota")
	}
}
