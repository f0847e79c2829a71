package etcd

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/seeds"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// txnRecorder records every transaction of a client.
type txnRecorder struct {
	mu  sync.Mutex
	all []*pb.TxnRequest
	// lose selects the transactions whose responses get lost. If lose is nil, all responses arrive.
	lose func(*pb.TxnRequest) bool
}

func (w *txnRecorder) intercept(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	txn, ok := req.(*pb.TxnRequest)
	if !ok {
		return invoke(ctx, method, req, reply, cc, opts...)
	}
	w.mu.Lock()
	w.all = append(w.all, txn)
	lose := w.lose != nil && w.lose(txn)
	w.mu.Unlock()
	err := invoke(ctx, method, req, reply, cc, opts...)
	if lose && err == nil {
		return status.Error(codes.Unavailable, "response lost")
	}
	return err
}

func (w *txnRecorder) dial(c *Config) {
	c.DialOptions = append(c.DialOptions, grpc.WithChainUnaryInterceptor(w.intercept))
}

// TestLateWrites checks that a repeated request cannot change the lock. A client acquires and
// releases the lock, and the test records the client's writes. Then the test sends these writes
// again in random order. In production, a slow network or a proxy can deliver a request late or
// twice.
func TestLateWrites(t *testing.T) {
	t.Parallel()
	cl := etcdproc.Start(t, abc, etcdproc.Options{})
	for _, group := range []string{model.MembersGroup, "web"} {
		t.Run(group, func(t *testing.T) {
			t.Parallel()
			lt := &lockTest{cl: cl, name: "late." + group, group: group, admin: admin(t, cl.Member("i-a"))}
			var w txnRecorder
			a := clientOf(t, cl.Member("i-a"), cl.ClientURLs(), func(c *Config) { c.Cluster, c.Group = lt.name, group }, w.dial)
			ctx, cluster := testContext(t), clusterID(t, a)
			own := func() int64 { t.Helper(); return lockOf(t, a).Holders[0].Revision }
			useLock := func(queue bool) {
				stop := func() error { return nil }
				if queue {
					_, stop = queued(t, a, rebooting)
				}
				must(t, a.AcquireLock(ctx, claim(rebooting, 1, cluster)))
				must(t, stop())
				must(t, a.MarkInProgress(ctx, own()))
				must(t, a.AcquireLock(ctx, at(own(), claim(model.LockForLeave, 1, cluster))))
				must(t, a.ReleaseLock(ctx, 0, own()))
			}
			useLock(false)
			useLock(true)
			_, stop := queued(t, a, model.LockForLeave) // also record the writes of a node that leaves the queue without the lock
			must(t, stop())
			useLock(false)
			before := lockOf(t, lt.client(t, "i-b"))
			w.mu.Lock()
			all := w.all
			w.mu.Unlock()
			seed := seeds.Of(t.Name())
			r := rand.New(rand.NewPCG(seed, 1))
			kv := pb.NewKVClient(lt.admin.ActiveConnection())
			for range 3 {
				r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
				for _, txn := range all {
					_, _ = kv.Txn(ctx, txn) // ignore the error, because etcd refuses writes with an expired lease
				}
			}
			after := lockOf(t, lt.client(t, "i-b"))
			after.Revision = before.Revision
			if d := cmp.Diff(before, after); d != "" || len(after.Holders)+len(after.Queue)+len(after.LeaveQueue) != 0 {
				t.Errorf("seed %d: sending %d writes again has changed the lock (-before +after):\n%s", seed, len(all), d)
			}
		})
	}

	// The first attempt gets no response, so it can still succeed. The refusal of the second attempt
	// must therefore have the class NoResponse.
	lt := &lockTest{cl: cl, name: "late", group: "web", admin: admin(t, cl.Member("i-a"))}
	w := txnRecorder{lose: func(txn *pb.TxnRequest) bool { return len(txn.Compare) > 0 }}
	a := clientOf(t, cl.Member("i-a"), cl.ClientURLs(), func(c *Config) { c.Cluster, c.Group = lt.name, "web" }, w.dial)
	ctx, cluster := testContext(t), clusterID(t, a)
	lockOf(t, a)
	must(t, lt.client(t, "i-b").AcquireLock(ctx, claim(rebooting, 1, cluster)))
	count := 0
	w.lose = func(txn *pb.TxnRequest) bool { count++; return count == 1 }
	err := a.AcquireLock(ctx, claim(rebooting, 1, cluster))
	wantClass(t, "acquire a held slot after a lost response", err, NoResponse, ErrNoFreeSlot.Error())

	// AcquireLock returns errLockBusy if the lock changes before each of its attempts. If one of
	// these attempts got no response, it may still succeed, so the error must have the class
	// NoResponse.
	must(t, lt.client(t, "i-b").ReleaseLock(ctx, 0, lockOf(t, a).Holders[0].Revision))
	count, lost := 0, false
	w.lose = func(txn *pb.TxnRequest) bool {
		count++
		_, err := lt.admin.Put(ctx, a.keys().slots(), encode(wireSlots{wireVersion, 2 + count%2}))
		firstWrite := err == nil && !lost && len(txn.Compare) > 0 // a slow read is repeated, so its number is unknown
		lost = lost || firstWrite
		return firstWrite
	}
	err = a.AcquireLock(ctx, claim(rebooting, 1, cluster))
	wantClass(t, "acquire a lock that keeps changing after a lost response", err, NoResponse, errLockBusy.Error())
}
