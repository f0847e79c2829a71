package etcd

import (
	"context"
	"slices"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// testFIFO checks that nodes acquire the lock in the order of the queue, and that a release wakes
// only the next node.
func testFIFO(t *testing.T, lt *lockTest) {
	names := []string{"i-1", "i-2", "i-3"}
	holder := lt.client(t, "i-0")
	ctx, cluster := testContext(t), clusterID(t, holder)
	must(t, holder.AcquireLock(ctx, claim(model.LockForLeave, 1, cluster)))
	type waiter struct {
		c     *Client
		calls func() int32
		stop  func() error
	}
	var ws []waiter
	for _, n := range names {
		c := lt.client(t, n)
		calls, stop := queued(t, c, model.LockForLeave)
		ws = append(ws, waiter{c, calls.Load, stop})
	}
	if got := waiters(lockOf(t, holder).LeaveQueue); got != "i-1 i-2 i-3" {
		t.Fatalf("the queue is %q, want i-1 i-2 i-3", got)
	}
	if err := ws[1].c.AcquireLock(ctx, claim(model.LockForLeave, 1, cluster)); err == nil {
		t.Fatal("i-2 acquired the slot, although i-0 holds it")
	}
	for i, w := range ws {
		before := make([]int32, len(ws))
		for j := range ws {
			before[j] = ws[j].calls()
		}
		l := lockOf(t, holder)
		must(t, holder.ReleaseLock(ctx, 0, l.Holders[0].Revision))
		eventually(t, names[i]+" is woken", func() bool { return w.calls() > before[i] })
		for j := i + 1; j < len(ws); j++ {
			if got := ws[j].calls(); got != before[j] {
				t.Errorf("the release of the slot must wake only %s, but also woke %s", names[i], names[j])
			}
			if err := ws[j].c.AcquireLock(ctx, claim(model.LockForLeave, 1, cluster)); err == nil {
				t.Fatalf("%s acquired the slot although it was not first", names[j])
			}
		}
		must(t, w.c.AcquireLock(ctx, claim(model.LockForLeave, 1, cluster)))
		// The holder must have no waiting entry, although its KeepQueued still runs.
		l = lockOf(t, holder)
		if got := waiters(l.LeaveQueue); len(l.LeaveQueue) != len(ws)-i-1 {
			t.Errorf("the queue is %q while %s holds the lock, want only the nodes that still wait", got, names[i])
		}
		must(t, w.stop())
		if l := lockOf(t, holder); len(l.Holders) != 1 || l.Holders[0].Instance != model.InstanceID(names[i]) {
			t.Fatalf("the holders are %+v after %s has left the queue, want only that node", l.Holders, names[i])
		}
	}
}

// testLeavingFirst checks that leaving nodes acquire the lock before all others.
func testLeavingFirst(t *testing.T, lt *lockTest) {
	a, b := lt.client(t, "i-a"), lt.client(t, "i-b")
	ctx, cluster := testContext(t), clusterID(t, a)
	aCalls, _ := queued(t, a, rebooting)
	_, stop := queued(t, b, model.LockForLeave)
	l := lockOf(t, a)
	if waiters(l.Queue) != "i-a" || waiters(l.LeaveQueue) != "i-b" {
		t.Fatalf("the queues are %+v, want i-a in the main queue and i-b in that of leaving nodes", l)
	}
	wantClass(t, "acquire the lock for a reboot ahead of a leaving node", a.AcquireLock(ctx, claim(rebooting, 1, cluster)), Refused)
	// i-a was woken once, because it became the first node of its queue. Leaving nodes that enter
	// their queue or acquire the slot must not wake i-a again. Only the release of a slot must wake
	// it.
	eventually(t, "i-a is woken as the first node", func() bool { return aCalls.Load() == 1 })
	must(t, b.AcquireLock(ctx, claim(model.LockForLeave, 2, cluster)))
	must(t, stop())
	before := aCalls.Load()
	must(t, a.ReleaseLock(ctx, 0, lockOf(t, a).Holders[0].Revision))
	eventually(t, "i-a is woken", func() bool { return aCalls.Load() > before })
	must(t, a.AcquireLock(ctx, claim(rebooting, 1, cluster)))

	// If a slot is acquired and released before i-c reads the lock again, i-c must still be woken.
	c := lt.client(t, "i-c")
	cCalls, _ := queued(t, c, rebooting)
	must(t, a.ReleaseLock(ctx, 0, lockOf(t, a).Holders[0].Revision))
	eventually(t, "i-c is woken", func() bool { return cCalls.Load() > 0 })
	before = cCalls.Load()
	if l := lockOf(t, c); len(l.Holders) != 0 || waiters(l.Queue) != "i-c" && waiters(l.Queue) != "i-c i-a" {
		t.Errorf("the lock is %+v, want no holder and i-c first", l)
	}
	must(t, b.AcquireLock(ctx, claim(model.LockForLeave, 2, cluster)))
	must(t, b.ReleaseLock(ctx, 0, lockOf(t, b).Holders[0].Revision))
	eventually(t, "i-c is woken again", func() bool { return cCalls.Load() > before })
}

// testLeaseLoss checks that the entry is added again if the lease expires, and that the lease is
// revoked when the last call to KeepQueued ends.
func testLeaseLoss(t *testing.T, lt *lockTest) {
	c := lt.client(t, "i-a")
	c.timing.renew = 200 * time.Millisecond
	ctx := testContext(t)
	_, stop := queued(t, c, model.LockForLeave)
	_, stopOther := queued(t, c, rebooting)
	first, lost := lockOf(t, c).LeaveQueue[0].Revision, c.lease.current()
	ttl, err := lt.admin.TimeToLive(ctx, lost)
	must(t, err)
	if ttl.GrantedTTL < 60 {
		t.Errorf("the lease is valid for %d s, want at least 60 s", ttl.GrantedTTL)
	}
	_, err = lt.admin.Revoke(ctx, lost)
	must(t, err)
	eventually(t, "both entries exist again", func() bool {
		lockOf(t, c)
		// Read the entries directly. For workers, Lock may still return the deleted entry.
		v := c.seenView()
		return v.leaving.own.created > first && v.queue.own.created > first
	})
	again := c.lease.current()
	// The end of this call must not revoke the lease, because the entry in the queue of leaving
	// nodes still needs it.
	must(t, stopOther())
	if l := lockOf(t, c); len(l.LeaveQueue) != 1 || len(l.Queue) != 0 {
		t.Errorf("after leaving the main queue: got the lock %+v, want one entry in the queue of leaving nodes", l)
	}
	must(t, stop())
	if l := lockOf(t, c); len(l.LeaveQueue)+len(l.Queue) != 0 {
		t.Errorf("after leaving both queues: got the lock %+v, want no entries", l)
	}
	if ttl, err := lt.admin.TimeToLive(ctx, again); err == nil && ttl.TTL > 0 {
		t.Errorf("the lease is still valid for %d s, want it revoked", ttl.TTL)
	}
}

// usersOf returns how many KeepQueued calls use the entry in a queue.
func (l *lease) usersOf(queueName queueName) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.users[queueName]
}

// testOtherReason lets an instance wait for the lock for two reasons. After the wait for one reason
// has ended, the instance must keep its queue entry.
func testOtherReason(t *testing.T, lt *lockTest) {
	c := lt.client(t, "i-a")
	_, stop := queued(t, c, rebooting)
	entry := lockOf(t, c).Queue[0].Revision
	_, stopOther := keep(t, c, model.LockForFleetLock)
	eventually(t, "both KeepQueued calls use the queue entry", func() bool { return c.lease.usersOf(mainQueue) == 2 })
	must(t, stop())
	if l := lockOf(t, c); len(l.Queue) != 1 || l.Queue[0].Revision != entry {
		t.Errorf("after the wait for the first reason has ended: got the queue %+v, want the unchanged entry", l.Queue)
	}
	must(t, stopOther())
	if l := lockOf(t, c); len(l.Queue) != 0 {
		t.Errorf("after both calls have ended, the queue is %+v, want it empty", l.Queue)
	}
}

// testAgentRestarts checks that an agent keeps its position in the queue after a restart, and gives
// its entry a new lease.
func testAgentRestarts(t *testing.T, lt *lockTest) {
	before := lt.client(t, "i-a")
	ctx := testContext(t)
	_, err := lt.admin.Grant(ctx, 60)
	must(t, err)
	old, err := lt.admin.Grant(ctx, 60)
	must(t, err)
	_, err = lt.admin.Put(ctx, before.keys().entry(leavingQueue, "i-a"),
		encode(wireWaiter{Version: 1, Instance: "i-a"}), clientv3.WithLease(old.ID))
	must(t, err)
	rev := lockOf(t, before).LeaveQueue[0].Revision
	other := lt.client(t, "i-b")
	_, _ = queued(t, other, model.LockForLeave)

	after := lt.client(t, "i-a")
	_, stop := queued(t, after, model.LockForLeave)
	eventually(t, "the entry has a new lease", func() bool {
		resp, err := lt.admin.Get(ctx, after.keys().entry(leavingQueue, "i-a"))
		return err == nil && len(resp.Kvs) == 1 && resp.Kvs[0].Lease != int64(old.ID) &&
			resp.Kvs[0].Lease == int64(after.lease.current())
	})
	if l := lockOf(t, after); l.LeaveQueue[0].Revision != rev || waiters(l.LeaveQueue) != "i-a i-b" {
		t.Errorf("after a restart of the agent, the queue is %+v, want i-a at revision %d, and then i-b", l.LeaveQueue, rev)
	}
	must(t, stop())
}

// testAgentStops checks which queue entries remain when an agent stops. An entry in the main queue
// must remain, so that the agent keeps its position after a restart. The entry of a leaving node
// must be deleted, because it would block all other nodes.
func testAgentStops(t *testing.T, lt *lockTest) {
	a, b := lt.client(t, "i-a"), lt.client(t, "i-b")
	run := func(c *Client, task model.KeepQueued) (stop func(cause error)) {
		ctx, cancel := context.WithCancelCause(t.Context())
		done := make(chan error, 1)
		go func() { done <- c.KeepQueued(ctx, task, func() {}) }()
		eventually(t, string(c.cfg.Self.Instance)+" is queued", func() bool {
			l := lockOf(t, c)
			return slices.ContainsFunc(append(l.LeaveQueue, l.Queue...), func(w model.Waiter) bool { return w.Instance == c.cfg.Self.Instance })
		})
		return func(cause error) { cancel(cause); must(t, <-done) }
	}
	fleetlock := model.KeepQueued{Reason: model.LockForFleetLock, Client: "a client"}
	stop := run(a, fleetlock)
	first := lockOf(t, a).Queue[0]
	stopB := run(b, model.KeepQueued{Reason: rebooting})
	stop(model.ErrAgentStopping)

	a = lt.client(t, "i-a") // the agent after its restart
	l := lockOf(t, a)
	if len(l.Queue) == 0 || l.Queue[0] != first || first.Client != "a client" || first.Boot != "boot-of-i-a" {
		t.Fatalf("after the agent has stopped, the queue is %+v, want the unchanged entry %+v first", l.Queue, first)
	}
	stop = run(a, fleetlock)
	eventually(t, "the new agent uses the entry", func() bool {
		own := readLockOf(t, a).queue.own
		return own.lease == a.lease.current() && own.waits()
	})
	if l := lockOf(t, a); l.Queue[0] != first {
		t.Errorf("after a restart of the agent, the queue is %+v, want the unchanged entry %+v first", l.Queue, first)
	}
	// If the agent now waits for another FleetLock client, the entry must keep its position. Only the
	// client in the entry must change.
	stopC := run(a, model.KeepQueued{Reason: model.LockForFleetLock, Client: "another client"})
	stop(model.ErrStillQueued)
	eventually(t, "the entry has the other client", func() bool { return lockOf(t, a).Queue[0].Client == "another client" })
	if l := lockOf(t, a); l.Queue[0].Revision != first.Revision {
		t.Errorf("after the client was changed, the queue is %+v, want the first entry at revision %d", l.Queue, first.Revision)
	}
	stopC(model.ErrStillQueued)
	stopC = run(a, fleetlock)
	eventually(t, "the entry has the first client again", func() bool { return lockOf(t, a).Queue[0].Client == "a client" })
	if l := lockOf(t, a); l.Queue[0].Revision != first.Revision {
		t.Errorf("after the client was changed back, the queue is %+v, want the first entry at revision %d", l.Queue, first.Revision)
	}
	stopB(nil)
	stopC(nil)
	// For workers, Lock may still return the deleted entry, but without its client.
	for _, w := range lockOf(t, a).Queue {
		if w.Client != "" || w.Boot != "" {
			t.Errorf("Lock returned a deleted entry with a client or a boot id: %+v", w)
		}
	}
	if own := readLockOf(t, a).queue.own; own.mod != 0 {
		t.Errorf("the node has left the queue, but its entry %+v still exists", own)
	}
	run(a, model.KeepQueued{Reason: model.LockForLeave})(model.ErrAgentStopping)
	if own := readLockOf(t, a).leaving.own; own.mod != 0 {
		t.Errorf("the agent has stopped, but its entry %+v still blocks the queue of leaving nodes", own)
	}
}

// testEntryDeleted checks that KeepQueued adds its entry again after an operator has deleted it. A
// node does not watch its own entry, so KeepQueued notices the deletion only when it reads the lock
// again.
func testEntryDeleted(t *testing.T, lt *lockTest) {
	c := lt.client(t, "i-a")
	c.timing.renew, c.timing.reread = 100*time.Millisecond, 100*time.Millisecond
	_, _ = queued(t, c, model.LockForLeave)
	_, err := lt.admin.Delete(testContext(t), c.keys().entry(leavingQueue, "i-a"))
	must(t, err)
	eventually(t, "a deleted entry exists again", func() bool { return len(lockOf(t, c).LeaveQueue) == 1 })
}

// TestQueueSurvivesItsMember kills the member that a waiting node uses. KeepQueued must continue
// with another member and still report a released slot.
func TestQueueSurvivesItsMember(t *testing.T) {
	t.Parallel()
	cl := etcdproc.Start(t, abc, etcdproc.Options{})
	waiter, holder := clientOf(t, cl.Member("i-c"), cl.ClientURLs()), clientOf(t, cl.Member("i-b"), cl.ClientURLs())
	ctx, cluster := t.Context(), clusterID(t, holder)
	lead(t, holder, cl.Member("i-c"))
	holder.setLast(cl.Member("i-c").ClientURL)
	must(t, holder.AcquireLock(ctx, claim(model.LockForLeave, 1, cluster)))
	waiter.setLast(cl.Member("i-a").ClientURL)
	calls, stop := queued(t, waiter, model.LockForLeave)
	cl.Member("i-a").Kill()
	must(t, holder.ReleaseLock(ctx, 0, lockOf(t, holder).Holders[0].Revision))
	eventually(t, "the waiter is woken", func() bool { return calls.Load() > 0 })
	must(t, waiter.AcquireLock(ctx, claim(model.LockForLeave, 1, cluster)))
	must(t, stop())

	// If no member responds, KeepQueued must return an error after its timeout.
	must(t, waiter.ReleaseLock(ctx, 0, lockOf(t, waiter).Holders[0].Revision))
	waiter.timing.leave, waiter.timing.call = time.Second, 500*time.Millisecond
	_, stop = keep(t, waiter, model.LockForLeave)
	// Read with the holder, because the waiter's timeouts are too short for a busy machine.
	eventually(t, "the waiter is queued", func() bool { return len(lockOf(t, holder).LeaveQueue) == 1 })
	cl.Member("i-b").Pause()
	cl.Member("i-c").Pause()
	promptly(t, "leaving the queue without etcd", func() {
		// If the kill interrupted a handshake, the error is inconclusive.
		if err := stop(); Classify(err) != NoResponse && Classify(err) != Inconclusive {
			t.Errorf("leave the queue without etcd: got %s, want the class NoResponse or Inconclusive", describe(err))
		}
	})
	cctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	waiter.timing.call = testTimeout
	promptly(t, "a call limited by its context", func() {
		wantClass(t, "read the lock without etcd", errOf(waiter.Lock(cctx)), NoResponse)
	})
}
