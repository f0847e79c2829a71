package etcd

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/damage"
	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// comparing is a cluster of three members with the key "precious".
type comparing struct {
	*etcdproc.Cluster
	t      *testing.T
	client *Client
	// odd is the member that the test damages.
	odd *etcdproc.Member
}

func startComparing(t *testing.T) comparing {
	cl := etcdproc.Start(t, []string{"i-a", "i-b", "i-c"}, etcdproc.Options{})
	c := comparing{cl, t, clientOf(t, cl.Member("i-a"), cl.ClientURLs()), cl.Member("i-c")}
	c.put("precious", "the right value")
	return c
}

// put writes a key, and returns its revision when the odd member has it in its file.
func (c comparing) put(key, value string) int64 {
	resp, err := admin(c.t, c.Member("i-a")).Put(testContext(c.t), key, value)
	must(c.t, err)
	eventually(c.t, "the write is in the file", func() bool {
		db, _ := os.ReadFile(damage.Database(c.odd.Dir))
		return bytes.Contains(db, []byte(value))
	})
	return resp.Header.Revision
}

// compare returns the comparison, and whether the odd member differs from both others. These must be equal.
func (c comparing) compare(task model.CompareData) (result model.Comparison, differs bool) {
	c.t.Helper()
	list, err := c.client.Members(testContext(c.t))
	must(c.t, err)
	result = c.client.Compare(testContext(c.t), list, task)
	i := slices.IndexFunc(list.Members, func(m model.Member) bool { return m.Name == c.odd.Name })
	odd, a, b := result.Hashes[i], result.Hashes[(i+1)%3], result.Hashes[(i+2)%3]
	if !a.Equal(b) || odd.Differs(a) != odd.Differs(b) {
		c.t.Fatalf("the members that are not damaged differ: %+v", result)
	}
	return result, odd.Differs(a)
}

// TestCompareAfterCompaction changes a value while the cluster is idle at the revision of a compaction. For
// that revision, etcd has a stored hash from before the change.
func TestCompareAfterCompaction(t *testing.T) {
	t.Parallel()
	c := startComparing(t)
	revision := c.compact()
	if result, differs := c.compare(model.CompareData{}); differs || result.Revision != revision || !result.Hashes[0].Equal(result.Hashes[2]) {
		t.Fatalf("before the change: got %+v, want equal hashes at the revision %d", result, revision)
	}
	must(t, damage.ChangeValue(c.odd.PID(), c.odd.Dir, "the right value", "the wrong value"))
	if result, differs := c.compare(model.CompareData{}); !differs {
		t.Errorf("after the change: got %+v, want a difference", result)
	}
	if result, differs := c.compare(model.CompareData{AfterWrite: true}); !differs || result.Revision <= revision {
		t.Errorf("after a write: got %+v, want a difference after the revision %d", result, revision)
	}
}

// TestCompareLostWrites checks a member that lacks the revision at which the others hash, and one that is down.
func TestCompareLostWrites(t *testing.T) {
	t.Parallel()
	c := startComparing(t)
	lead(t, c.client, c.Member("i-a"))
	c.odd.Stop()
	if result, differs := c.compare(model.CompareData{}); differs || !slices.ContainsFunc(result.Hashes, func(h model.MemberHash) bool { return h.Err != "" }) {
		t.Errorf("while a member is down: got %+v, want an error for it, and no difference", result)
	}
	must(t, damage.LoseWritesSince(c.odd.Dir, "precious"))
	c.odd.StartExisting(c.Members()...)
	eventually(t, "the member serves again", func() bool {
		h, _ := c.client.Probe(t.Context(), c.odd.ClientURL)
		return h.Serves
	})
	if result, differs := c.compare(model.CompareData{}); !differs {
		t.Errorf("got %+v, want a difference", result)
	}
}

// TestCorruptAlarmOfAnyMember raises the alarms that name no member of the list, and ends them.
func TestCorruptAlarmOfAnyMember(t *testing.T) {
	t.Parallel()
	m := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{}).Member("i-a")
	c, maintenance := clientOf(t, m, []string{m.ClientURL}), etcdserverpb.NewMaintenanceClient(admin(t, m).ActiveConnection())
	for _, named := range []uint64{0, 0x1234} {
		_, err := maintenance.Alarm(testContext(t), &etcdserverpb.AlarmRequest{Action: etcdserverpb.AlarmRequest_ACTIVATE, MemberID: named, Alarm: etcdserverpb.AlarmType_CORRUPT})
		must(t, err)
		if h, err := c.Probe(testContext(t), m.ClientURL); err != nil || !h.CorruptAlarm || h.Corrupt {
			t.Errorf("the alarm names %x: got %+v and the error %v, want an alarm that does not name this member", named, h, err)
		}
		must(t, c.EndCorruptAlarm(testContext(t)))
		if _, err := admin(t, m).Put(testContext(t), "key", "value"); err != nil {
			t.Errorf("a write after the end of the alarm that names %x: %v", named, err)
		}
	}
}

func TestAvoid(t *testing.T) {
	c, err := New(Config{Cluster: "test", Self: model.Self{Instance: "i-a", ClientURL: "http://a"}})
	must(t, err)
	c.SetEndpoints([]string{"http://a", "http://b", "http://c"})
	c.leaderURL = "http://b"
	c.Avoid([]string{"http://b/"})
	if got, want := c.order(), []string{"http://c", "http://a", "http://b"}; !slices.Equal(got, want) {
		t.Errorf("got the order %q, want %q", got, want)
	}
}

// compact compacts at the newest revision, and waits until each member has stored its hash.
func (c comparing) compact() int64 {
	revision := c.put("other", "the last write before a compaction at "+time.Now().String())
	for _, m := range c.Members() {
		_, _ = admin(c.t, m).Compact(testContext(c.t), revision, clientv3.WithCompactPhysical()) // only the first call compacts
	}
	return revision
}

// TestCompareStoredHashes checks when a routine comparison is content with the hashes of the last compaction.
func TestCompareStoredHashes(t *testing.T) {
	t.Parallel()
	c := startComparing(t)
	check := func(when string, after int64, wantStored, wantDiffers bool) model.Comparison {
		t.Helper()
		result, differs := c.compare(model.CompareData{Routine: true, Compacted: after})
		if result.Stored != wantStored || differs != wantDiffers {
			t.Fatalf("%s: got %+v, want stored hashes: %t, and a difference: %t", when, result, wantStored, wantDiffers)
		}
		return result
	}
	check("before any compaction", 0, false, false)
	proven := func() int64 {
		links, _ := c.client.Links(t.Context(), Ports{Metrics: c.odd.MetricsURL, Client: c.odd.ClientURL})
		return links.StoredHash
	}
	proven()
	first := c.compact()
	eventually(t, "the metrics prove that the hash is stored", func() bool { return proven() == first })
	if result := check("after a compaction", 0, true, false); result.Compacted() != first {
		t.Errorf("got the compaction at %d, want %d", result.Compacted(), first)
	}
	c.odd.Stop()
	c.odd.StartExisting(c.Members()...)
	eventually(t, "the member serves again", func() bool {
		h, _ := c.client.Probe(t.Context(), c.odd.ClientURL)
		return h.Serves
	})
	check("after a restart", 0, false, false)
	if got := proven(); got != 0 {
		t.Errorf("after a restart: the metrics prove a stored hash for the revision %d, want none", got)
	}
	second := c.compact()
	must(t, damage.ChangeValue(c.odd.PID(), c.odd.Dir, "the right value", "the wrong value"))
	check("with a fault after the compaction", first, true, false)
	check("without a new compaction", second, false, true)
	c.compact()
	check("with a fault before the compaction", second, false, true)
}

// TestCompareLoadsFirst checks that no member gets a request that blocks it while its database is not in memory.
func TestCompareLoadsFirst(t *testing.T) {
	t.Parallel()
	m := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{}).Member("i-a")
	var calls []string
	var slow atomic.Int32 // how many reads of the database take too long
	const pause = time.Second
	var overloaded atomic.Bool // a read has taken too long even without the test's delay
	c := clientOf(t, m, []string{m.ClientURL}, func(cfg *Config) {
		cfg.DialOptions = append(cfg.DialOptions, grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			name := path.Base(method)
			if strings.HasPrefix(name, "Hash") {
				if calls = append(calls, name); name == "Hash" && slow.Add(-1) >= 0 {
					<-time.After(pause + time.Millisecond) // the disk
				}
			}
			began := time.Now()
			err := invoke(ctx, method, req, reply, cc, opts...)
			if name == "Hash" && time.Since(began) > pause {
				overloaded.Store(true)
			}
			return err
		}))
	})
	c.timing.hashPause = pause
	for n := range 4 {
		_, err := admin(t, m).Put(testContext(t), fmt.Sprint("large", n), strings.Repeat("x", 1_000_000))
		must(t, err)
	}
	eventually(t, "the database has grown", func() bool {
		h, _ := c.Probe(t.Context(), m.ClientURL)
		return h.DBSize > 4_000_000
	})
	list, err := c.Members(testContext(t))
	must(t, err)
	for slowReads, want := range []string{"Hash HashKV", "Hash Hash HashKV", "Hash Hash"} {
		calls = nil
		slow.Store(int32(slowReads))
		h := c.Compare(testContext(t), list, model.CompareData{}).Hashes[0]
		if overloaded.Load() {
			result.Fatal(t, fmt.Errorf("read the database: %w", result.NotWithin(pause)))
		}
		if got := strings.Join(calls, " "); got != want || h.Hashed != (slowReads < 2) || h.Hashed == strings.Contains(h.Err, "more memory") {
			t.Errorf("with %d slow reads: got the requests %q and %+v, want %q", slowReads, got, h, want)
		}
	}
	last, err := admin(t, m).Put(testContext(t), "last", "")
	must(t, err)
	_, err = admin(t, m).Compact(testContext(t), last.Header.Revision, clientv3.WithCompactPhysical())
	must(t, err)
	for proven, want := range map[int64]string{0: "Hash HashKV", last.Header.Revision: "HashKV"} {
		calls = nil
		result := c.Compare(testContext(t), list, model.CompareData{Routine: true, StoredHash: proven})
		if got := strings.Join(calls, " "); got != want || !result.Stored {
			t.Errorf("with a proof for the revision %d: got the requests %q and %+v, want %q", proven, got, result, want)
		}
	}
}
