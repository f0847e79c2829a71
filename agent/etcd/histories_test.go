package etcd

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/kit/seeds"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

var histories = flag.Int("histories", 20, "number of lock histories to record and check")

const (
	historyClients = 20
	// parallelHistories is how many histories run at the same time. They share a cluster, but use
	// different keys.
	parallelHistories = 4
	// checkWithin limits the check of one history, which normally takes milliseconds.
	checkWithin = time.Minute
)

// TestHistories checks that the lock is linearizable. 20 clients use a lock in parallel, while
// members are killed and paused, and requests are lost or delayed. The test records the operations
// of the clients as a history. All results must be possible for a lock that handles one operation
// at a time.
func TestHistories(t *testing.T) {
	t.Parallel()
	n := *histories
	seed := seeds.Of(t.Name())
	t.Logf("seed %d", seed)
	r := newRig(t)
	var undecided, operations, unknown atomic.Int64
	r.runAll(n, func(i int) {
		h := r.record(t, seed, i, network{})
		operations.Add(int64(len(h.ops)))
		unknown.Add(int64(h.lost))
		if h.broken != "" {
			t.Errorf("history %d of seed %d: %s", i, seed, h.broken)
		}
		switch h.check() {
		case porcupine.Illegal:
			t.Errorf("history %d of seed %d (%d slots): the operations have no valid order\n%s", i, seed, h.slots, h)
		case porcupine.Unknown:
			undecided.Add(1)
			t.Logf("history %d of seed %d (%d slots): no valid order found within %s\n%s", i, seed, h.slots, checkWithin, h)
		}
	})
	t.Logf("%d histories, %d operations, %d with unknown results, %d faults of members", n, operations.Load(), unknown.Load(), r.faults)
	if undecided.Load() > 0 {
		result.Fatal(t, result.As(result.NotJudged, fmt.Errorf("the check of %d histories did not end within %s", undecided.Load(), checkWithin)))
	}
	if operations.Load() < int64(historyClients*n) || unknown.Load() < int64(n) || r.faults < n/20 {
		result.Fatal(t, result.As(result.NotJudged, errors.New("too few operations or faults to prove anything")))
	}
}

// TestHistoriesOfBrokenLock proves that TestHistories can find errors. It removes comparisons from
// the lock's transactions, so that two clients can overwrite each other's changes. At least one
// history must then fail the check.
func TestHistoriesOfBrokenLock(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	var missed []error
	for name, broken := range map[string]func(*pb.Compare) bool{
		"anything": func(*pb.Compare) bool { return true },
		"the holder's revision": func(c *pb.Compare) bool {
			return c.Target == pb.Compare_MOD && keyKind(c.Key) == "holders" && c.GetModRevision() != 0
		},
		"whether the slot is free": func(c *pb.Compare) bool {
			return keyKind(c.Key) == "turn" || keyKind(c.Key) == "holders" && c.GetModRevision() == 0
		},
	} {
		seed := seeds.Of(name)
		var caught, tried atomic.Int64
		r.runAll(60, func(i int) {
			if caught.Load() > 0 {
				return
			}
			tried.Add(1)
			if h := r.record(t, seed, i, network{leaveOut: broken}); h.check() == porcupine.Illegal {
				caught.Add(1)
			}
		})
		if caught.Load() == 0 {
			missed = append(missed, fmt.Errorf("the check accepted 60 histories of seed %d, although the lock did not compare %s", seed, name))
		}
		t.Logf("without comparing %s: recorded %d histories", name, tried.Load())
	}
	// The scheduler decides whether two clients overlap, so one attempt can miss the error.
	if len(missed) > 0 {
		result.Fatal(t, result.As(result.NotJudged, errors.Join(missed...)))
	}
}

// keyKind returns the part of a key after the lock's group, such as "holders" for
// /quorumd/x/lock/web/holders/0.
func keyKind(key []byte) string {
	parts := strings.Split(string(key), "/") // "", quorumd, cluster, lock, group, kind
	if len(parts) < 6 {
		return ""
	}
	return parts[5]
}

// rig is the etcd cluster on which a test records its histories.
type rig struct {
	cl     *etcdproc.Cluster
	admin  *clientv3.Client
	random *rand.Rand // selects the kills and pauses
	faults int        // number of kills and pauses
}

func newRig(t *testing.T) *rig {
	cl := etcdproc.Start(t, abc, etcdproc.Options{
		Args: []string{"--heartbeat-interval", "20", "--election-timeout", "200"}, // so that the cluster recovers faster
	})
	c, err := clientv3.New(clientv3.Config{Endpoints: cl.ClientURLs(), Logger: zap.NewNop()})
	must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return &rig{cl: cl, admin: c, random: seeds.Rand(t.Name() + " faults")}
}

// runAll calls f with each number from 0 to n-1, with several calls at the same time. Until all
// calls have returned, runAll also kills or pauses one member after another.
func (r *rig) runAll(n int, f func(i int)) {
	var wg sync.WaitGroup
	var next atomic.Int64
	done := make(chan struct{})
	for range parallelHistories {
		wg.Go(func() {
			for i := next.Add(1); i <= int64(n); i = next.Add(1) {
				f(int(i - 1))
			}
		})
	}
	go func() { wg.Wait(); close(done) }()
	members := r.cl.Members()
	wait := func(d time.Duration) bool {
		select {
		case <-done:
			return false
		case <-time.After(d):
			return true
		}
	}
	for wait(300 * time.Millisecond) {
		m := members[r.random.IntN(len(members))]
		r.faults++
		if r.random.IntN(2) == 0 {
			m.Kill()
			m.StartExisting(members...)
		} else {
			m.Pause()
			wait(time.Duration(100+r.random.IntN(600)) * time.Millisecond)
			m.Resume()
		}
		m.WaitHealthy()
	}
}

// network simulates faults between a client and etcd.
type network struct {
	rng      *rand.Rand
	mu       *sync.Mutex            // guards rng
	late     *sync.WaitGroup        // waits for the requests that arrive late
	leaveOut func(*pb.Compare) bool // selects comparisons to remove from transactions
}

func (n network) intercept(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if txn, ok := req.(*pb.TxnRequest); ok && n.leaveOut != nil {
		kept := slices.DeleteFunc(slices.Clone(txn.Compare), n.leaveOut)
		req = &pb.TxnRequest{Compare: kept, Success: txn.Success, Failure: txn.Failure}
	}
	n.mu.Lock()
	dice, delay := n.rng.IntN(100), time.Duration(n.rng.IntN(300))*time.Millisecond
	n.mu.Unlock()
	switch {
	case dice < 2: // the request is lost
		return status.Error(codes.Unavailable, "request lost")
	case dice < 4: // the response is lost
		if err := invoke(ctx, method, req, reply, cc, opts...); err != nil {
			return err
		}
		return status.Error(codes.Unavailable, "response lost")
	case dice < 6: // the request arrives late
		// The caller has already returned when the delayed call ends. So remove the options that would
		// write the call's results into the caller's variables.
		opts := slices.DeleteFunc(slices.Clone(opts), func(o grpc.CallOption) bool {
			switch o.(type) {
			case grpc.PeerCallOption, grpc.HeaderCallOption, grpc.TrailerCallOption:
				return true
			}
			return false
		})
		n.late.Go(func() {
			time.Sleep(delay)
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
			defer cancel()
			_ = invoke(ctx, method, req, reflect.New(reflect.TypeOf(reply).Elem()).Interface(), cc, opts...)
		})
		return status.Error(codes.DeadlineExceeded, "request delayed")
	}
	return invoke(ctx, method, req, reply, cc, opts...)
}

// history contains the recorded operations of all clients on one lock.
type history struct {
	began time.Time
	slots int
	mu    sync.Mutex
	ops   []porcupine.Operation
	lost  int // number of recorded operations with an unknown result
	// refused contains the calls of AcquireLock that returned a refusal. They must not have changed
	// the lock.
	refused []porcupine.Operation
	broken  string // the error if a refused call has changed the lock
}

// do records one operation.
func (h *history) do(client int, in opInput, f func() opOutput) opOutput {
	called := time.Since(h.began)
	out := f()
	returned := time.Since(h.began)
	if out.result == opUnknown {
		returned = time.Hour
	}
	op := porcupine.Operation{ClientId: client, Input: in, Call: int64(called), Output: out, Return: int64(returned)}
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case in.kind == opAcquire && (out.result == opRefused || out.result == opFull):
		h.refused = append(h.refused, op)
	case out.result == opUnknown && in.kind != opRead:
		h.lost++
	}
	if out.result == opUnknown && in.kind == opRead || out.result == opRefused && in.kind == opAcquire {
		// This operation has changed nothing, and the model cannot check its result.
		return out
	}
	h.ops = append(h.ops, op)
	return out
}

func (h *history) check() porcupine.CheckResult {
	return porcupine.CheckOperationsTimeout(semaphoreModel(h.slots), h.ops, checkWithin)
}

func (h *history) String() (s string) {
	slices.SortFunc(h.ops, func(a, b porcupine.Operation) int { return int(a.Call - b.Call) })
	for _, op := range h.ops {
		s += fmt.Sprintf("%9.3f %9.3f ms %+v: %+v\n", float64(op.Call)/1e6, float64(op.Return)/1e6, op.Input, op.Output)
	}
	return s
}

// record lets clients use a lock for a short time, and returns the history of their operations.
func (r *rig) record(t *testing.T, seed uint64, number int, net network) *history {
	h := &history{began: time.Now(), slots: 1 + 2*(number%2)}
	name := fmt.Sprintf("h%x-%d", seed, number)
	var late, wg sync.WaitGroup
	setup := r.client(t, name, historyClients, network{})
	defer func() { _ = setup.Close() }()
	for h.slots > 1 && setup.SetSlots(t.Context(), h.slots) != nil && t.Context().Err() == nil {
	}
	cluster := model.ClusterID(0)
	for cluster == 0 && t.Context().Err() == nil {
		if list, err := setup.Members(t.Context()); err == nil {
			cluster = list.Cluster
		}
	}
	h.began = time.Now()
	for i := range historyClients {
		rng := rand.New(rand.NewPCG(seed, uint64(number*historyClients+i)))
		c := r.client(t, name, i, network{rng: rng, mu: &sync.Mutex{}, late: &late, leaveOut: net.leaveOut})
		u := &user{h: h, c: c, i: i, id: c.cfg.Self.Instance, cluster: cluster, rng: rand.New(rand.NewPCG(seed, uint64(number*historyClients+i)+1<<32))}
		wg.Go(func() {
			defer func() { _ = c.Close() }()
			u.run(t.Context())
		})
	}
	wg.Wait()
	late.Wait()
	(&user{h: h, c: setup, i: historyClients, id: "i-99"}).read(t.Context())
	// holderWrites can fail, because the test kills members. Repeat it, because the check can take
	// too long without its result.
	for t.Context().Err() == nil {
		if written, err := r.holderWrites(t.Context(), setup); err == nil {
			h.resolve(written)
			break
		}
	}
	return h
}

// holderWrite is one change of a holder's key, read from etcd.
type holderWrite struct {
	rev   int64  // revision of the change
	from  int64  // revision before the change by MarkInProgress, or 0
	why   string // LockClaim.Why of the call, which is unique in these tests
	ended int64  // last revision of the deleted key, or 0 if this change is not a deletion
}

// holderWrites reads all changes of holders' keys from etcd.
func (r *rig) holderWrites(ctx context.Context, c *Client) (all []holderWrite, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	// When the watch returns this write, it has also returned all earlier changes.
	put, err := r.admin.Put(ctx, string(c.keys())+"end", "")
	if err != nil {
		return nil, err
	}
	for resp := range r.admin.Watch(ctx, string(c.keys()), clientv3.WithPrefix(), clientv3.WithRev(1), clientv3.WithPrevKV()) {
		if err := resp.Err(); err != nil {
			return nil, err
		}
		for _, ev := range resp.Events {
			if ev.Kv.ModRevision == put.Header.Revision {
				return all, nil
			}
			if keyKind(ev.Kv.Key) != "holders" {
				continue
			}
			if ev.Type == clientv3.EventTypeDelete {
				all = append(all, holderWrite{rev: ev.Kv.ModRevision, ended: ev.PrevKv.GetModRevision()})
				continue
			}
			h, from, err := decodeHolder(ev.Kv.Value)
			if err != nil {
				return nil, err
			}
			all = append(all, holderWrite{rev: ev.Kv.ModRevision, from: from, why: h.Why})
		}
	}
	return nil, ctx.Err()
}

// resolve looks up in etcd's data what happened to the operations without a response. It adds the
// revision of each operation that etcd has applied, and removes the others. Without this
// information, the check would have to try all possible times of these operations, which takes too
// long.
func (h *history) resolve(all []holderWrite) {
	for _, op := range h.refused {
		if revs := writesOf(op.Input.(opInput), all); len(revs) > 0 {
			h.broken = fmt.Sprintf("%+v was refused (%s), but wrote a holder at the revisions %d", op.Input, op.Output.(opOutput).refusal, revs)
		}
	}
	var known []porcupine.Operation
	for _, op := range h.ops {
		in, out := op.Input.(opInput), op.Output.(opOutput)
		if (in.kind == opAcquire || in.kind == opMark) && (out.result == opUnknown || out.result == opDone) {
			revs := writesOf(in, all)
			switch {
			case len(revs) > 0:
				// After a lost response, AcquireLock tries again. If the slot was released in between,
				// AcquireLock acquires it a second time. So add an operation for each acquisition.
				out.result = opDone
				for _, rev := range revs[:len(revs)-1] {
					out.token = rev
					op.Output = out
					known = append(known, op)
				}
				out.token = revs[len(revs)-1]
			case out.result == opUnknown:
				continue
			default: // the client already held the lock, so this operation wrote nothing
				out.token = 0
			}
			op.Output = out
		}
		if in.kind == opRelease && out.result != opRefused {
			i := slices.IndexFunc(all, func(w holderWrite) bool { return w.ended == in.token })
			if i < 0 && out.result == opUnknown {
				continue
			}
			if i >= 0 {
				out.rev = all[i].rev
				op.Output = out
			}
		}
		known = append(known, op)
	}
	h.ops = known
}

// writesOf returns the revisions at which the call of AcquireLock or MarkInProgress changed a
// holder's key.
func writesOf(in opInput, all []holderWrite) (revs []int64) {
	for _, w := range all {
		mine := w.from == 0 && w.why == in.why
		if in.kind == opMark {
			mine = w.from == in.token
		}
		if mine && w.ended == 0 {
			revs = append(revs, w.rev)
		}
	}
	if in.kind == opMark {
		// Ignore further changes, because MarkInProgress sets the phase only once.
		revs = revs[:min(1, len(revs))]
	}
	return revs
}

func (r *rig) client(t *testing.T, name string, i int, net network) *Client {
	id := fmt.Sprintf("i-%02d", i)
	cfg := Config{Cluster: name, Group: "web", Self: model.Self{Instance: model.InstanceID(id), Boot: "boot"}}
	if net.rng != nil {
		cfg.DialOptions = []grpc.DialOption{grpc.WithChainUnaryInterceptor(net.intercept)}
	}
	c, err := New(cfg)
	if err != nil {
		t.Error(err)
	}
	c.timing.call, c.timing.stagger, c.timing.retry = 400*time.Millisecond, 150*time.Millisecond, 20*time.Millisecond
	c.timing.leave, c.timing.share = 400*time.Millisecond, 50*time.Millisecond
	urls := r.cl.ClientURLs()
	c.SetEndpoints(append(slices.Clone(urls[i%3:]), urls[:i%3]...))
	return c
}

// user simulates a node that sometimes needs the lock.
type user struct {
	h        *history
	c        *Client
	i        int // number of this client in the history
	id       model.InstanceID
	cluster  model.ClusterID
	rng      *rand.Rand
	attempts int // number of calls to acquire a slot
}

func (u *user) run(ctx context.Context) {
	for range 3 {
		time.Sleep(time.Duration(u.rng.IntN(30)) * time.Millisecond)
		switch u.rng.IntN(10) {
		case 0:
			u.removeLock(ctx)
		case 1, 2, 3, 4:
			u.waitInQueue(ctx)
		default:
			u.useSlot(ctx)
		}
	}
}

// waitInQueue enters the queue, and tries up to two times to acquire a slot. Before each attempt,
// it waits until KeepQueued reports a change of the lock, but at most 200 ms.
func (u *user) waitInQueue(ctx context.Context) {
	qctx, stop := context.WithCancel(ctx)
	woken, done := make(chan struct{}, 1), make(chan struct{})
	go func() {
		defer close(done)
		_ = u.c.KeepQueued(qctx, model.KeepQueued{Reason: model.LockForReboot}, func() {
			select {
			case woken <- struct{}{}:
			default:
			}
		})
	}()
	for range 2 {
		select {
		case <-woken:
		case <-time.After(200 * time.Millisecond):
		}
		if u.useSlot(ctx) {
			break
		}
	}
	stop()
	<-done
}

// useSlot acquires a slot, sometimes changes its phase or reason, and releases it. It reports
// whether it held the slot.
func (u *user) useSlot(ctx context.Context) bool {
	out := u.acquire(ctx, model.LockForReboot, 0, u.rng.IntN(4) == 0)
	if out.result == opUnknown {
		time.Sleep(time.Duration(u.rng.IntN(100)) * time.Millisecond)
		out.token = u.own(u.read(ctx))
	}
	token := out.token
	if token == 0 {
		return false
	}
	if u.rng.IntN(2) == 0 {
		if out := u.mark(ctx, token); out.token != 0 {
			token = out.token
		}
	}
	if u.rng.IntN(8) == 0 { // pause while holding the lock
		time.Sleep(time.Duration(u.rng.IntN(150)) * time.Millisecond)
	}
	if u.rng.IntN(4) == 0 {
		if out := u.acquire(ctx, model.LockForLeave, token, true); out.token != 0 {
			token = out.token
		}
	}
	for range 3 {
		out := u.release(ctx, u.id, token)
		if out.result == opDone {
			break
		}
		if seen := u.own(u.read(ctx)); seen != 0 {
			token = seen
		}
	}
	return true
}

func (u *user) acquire(ctx context.Context, why model.LockReason, token int64, inProgress bool) opOutput {
	u.attempts++
	id := fmt.Sprintf("attempt %d of %s", u.attempts, u.id) // writesOf finds the call by this text
	claim := model.LockClaim{Reason: why, Phase: model.Reserved, Cluster: u.cluster, Revision: token, Why: id}
	if inProgress {
		claim.Phase = model.InProgress
	}
	in := opInput{kind: opAcquire, client: u.id, token: token, inProgress: inProgress, why: id}
	return u.h.do(u.i, in, func() opOutput {
		return u.call(ctx, func(ctx context.Context) error { return u.c.AcquireLock(ctx, claim) })
	})
}

func (u *user) mark(ctx context.Context, token int64) opOutput {
	in := opInput{kind: opMark, client: u.id, token: token}
	return u.h.do(u.i, in, func() opOutput {
		return u.call(ctx, func(ctx context.Context) error { return u.c.MarkInProgress(ctx, token) })
	})
}

func (u *user) release(ctx context.Context, owner model.InstanceID, token int64) opOutput {
	slot := u.slotOf(owner)
	if slot < 0 {
		u.read(ctx)
		if slot = u.slotOf(owner); slot < 0 {
			return opOutput{result: opDone} // the owner holds no slot, as far as this client knows
		}
	}
	in := opInput{kind: opRelease, client: u.id, owner: owner, token: token}
	return u.h.do(u.i, in, func() opOutput {
		out := u.call(ctx, func(ctx context.Context) error { return u.c.ReleaseLock(ctx, slot, token) })
		out.token = 0
		return out
	})
}

// slotOf returns the slot that an instance held at the last read, or -1.
func (u *user) slotOf(owner model.InstanceID) int {
	for _, h := range u.c.LastRead().Holders {
		if h.Instance == owner {
			return h.Slot
		}
	}
	return -1
}

// removeLock releases another client's lock, as an operator can do.
func (u *user) removeLock(ctx context.Context) {
	if holders := u.read(ctx).holders; len(holders) > 0 {
		h := holders[u.rng.IntN(len(holders))]
		u.release(ctx, h.owner, h.token)
	}
}

func (u *user) read(ctx context.Context) opOutput {
	return u.h.do(u.i, opInput{kind: opRead, client: u.id}, func() opOutput {
		l, err := u.c.Lock(ctx)
		if err != nil {
			return opOutput{result: opUnknown}
		}
		out := opOutput{result: opDone, rev: l.Revision}
		for _, h := range l.Holders {
			out.holders = append(out.holders, slotHolder{owner: h.Instance, inProgress: h.Phase == model.InProgress, token: h.Revision})
		}
		slices.SortFunc(out.holders, byOwner)
		return out
	})
}

func (u *user) own(out opOutput) int64 {
	for _, h := range out.holders {
		if h.owner == u.id {
			return h.token
		}
	}
	return 0
}

// call runs an operation, and returns its result with the new token. One in twelve operations gets
// a timeout of less than 8 ms, so that some responses are lost.
func (u *user) call(ctx context.Context, do func(context.Context) error) opOutput {
	if u.rng.IntN(12) == 0 {
		var cut context.CancelFunc
		ctx, cut = context.WithTimeout(ctx, time.Duration(u.rng.IntN(8000))*time.Microsecond)
		defer cut()
	}
	err := do(ctx)
	switch {
	case err == nil:
		out := opOutput{result: opDone}
		for _, h := range u.c.LastRead().Holders {
			if h.Instance == u.id {
				out.token = h.Revision
			}
		}
		return out
	case Classify(err) != Refused:
		return opOutput{result: opUnknown}
	case errors.Is(err, ErrNoFreeSlot):
		return opOutput{result: opFull, refusal: err.Error()}
	}
	return opOutput{result: opRefused, refusal: err.Error()}
}
