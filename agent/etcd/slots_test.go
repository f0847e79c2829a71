package etcd

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/model"
)

// testEmptyQueue checks that a single transaction acquires a free slot if the queue is empty.
func testEmptyQueue(t *testing.T, lt *lockTest) {
	a, b := lt.client(t, "i-a"), lt.client(t, "i-b")
	ctx, cluster := testContext(t), clusterID(t, a)
	inProgress := model.LockClaim{
		Reason: model.LockForFleetLock, Phase: model.InProgress, Member: 1, Cluster: cluster, Client: "978a225b", Why: "an update",
	}
	must(t, a.AcquireLock(ctx, inProgress))
	must(t, a.AcquireLock(ctx, inProgress))
	l := lockOf(t, b)
	if h := l.Holders[0]; h.Phase != model.InProgress || h.Client != "978a225b" || h.Why != "an update" || l.LastAcquired != h.Revision {
		t.Errorf("after a claim in progress, the lock is %+v, want the client and the reason of the claim", l)
	}
	if d := cmp.Diff(l.Holders, a.LastRead().Holders); d != "" {
		t.Errorf("after AcquireLock, LastRead returned other holders than a new read of the lock (-read +LastRead):\n%s", d)
	}
	// To change the client of its lock, an instance must send the lock's revision. Otherwise an old
	// request that arrives late could change the lock.
	other := inProgress
	other.Client = "another"
	wantError(t, "claim the lock for another client without its revision", a.AcquireLock(ctx, other), ErrLockChanged)
	must(t, a.AcquireLock(ctx, at(l.Holders[0].Revision, other)))
}

// testSlots changes the number of slots while nodes wait. A new slot or a released slot must wake
// the next node. If there are fewer slots than holders, the next node must wait until enough
// holders have released theirs.
func testSlots(t *testing.T, lt *lockTest) {
	a := lt.client(t, "i-0")
	ctx, cluster := testContext(t), clusterID(t, a)
	if lt.group == model.MembersGroup {
		wantClass(t, "set two slots for members", a.SetSlots(ctx, 2), Refused)
		_, err := lt.admin.Put(ctx, a.keys().slots(), `{"version":1,"slots":2}`)
		must(t, err)
		if l := lockOf(t, a); l.Slots != 1 {
			t.Errorf("the lock of the members has %d slots, want 1", l.Slots)
		}
		return
	}
	for _, n := range []int{0, -1, MaxSlots + 1} {
		wantClass(t, fmt.Sprintf("set %d slots", n), a.SetSlots(ctx, n), Refused)
	}
	must(t, a.SetSlots(ctx, 2))
	must(t, a.SetSlots(ctx, 2))
	var cs []*Client
	var calls []func() int32
	for i := range 5 {
		c := lt.client(t, fmt.Sprintf("i-%d", i+1))
		c.timing.reread = 200 * time.Millisecond // to read a new number of slots soon
		n, _ := queued(t, c, rebooting)
		cs, calls = append(cs, c), append(calls, n.Load)
		if i < 2 {
			must(t, c.AcquireLock(ctx, claim(rebooting, 0, cluster)))
		}
	}
	acquire := func(i int) error { return cs[i].AcquireLock(ctx, claim(rebooting, 0, cluster)) }
	wantHolders := func(want ...string) {
		t.Helper()
		var got []string
		for _, h := range lockOf(t, a).Holders {
			got = append(got, fmt.Sprintf("%d %s", h.Slot, h.Instance))
		}
		if d := cmp.Diff(want, got); d != "" {
			t.Errorf("the slots with their holders (-want +got):\n%s", d)
		}
	}
	release := func(i int) {
		t.Helper()
		for _, h := range lockOf(t, cs[i]).Holders {
			if h.Instance == cs[i].cfg.Self.Instance {
				must(t, cs[i].ReleaseLock(ctx, h.Slot, h.Revision))
			}
		}
	}
	woken := func(i int, f func()) {
		t.Helper()
		before := calls[i]()
		f()
		eventually(t, fmt.Sprintf("i-%d is woken", i+1), func() bool { return calls[i]() > before })
	}
	wantHolders("0 i-1", "1 i-2")
	wantError(t, "acquire a slot while both slots are held", acquire(2), ErrNoFreeSlot)
	// The release of any slot must wake the next node, not only the release by the node directly
	// ahead.
	woken(2, func() { release(0) })
	wantError(t, "acquire a slot without being first", acquire(3), ErrNotFirst)
	must(t, acquire(2))
	wantHolders("0 i-3", "1 i-2")
	if !readLockOf(t, cs[3]).queue.head { // agents also read the lock after each call to onChange
		t.Error("i-4 is not first in the queue, although all nodes ahead of it have acquired slots")
	}
	woken(3, func() { must(t, a.SetSlots(ctx, 3)) })
	must(t, acquire(3))
	wantHolders("0 i-3", "1 i-2", "2 i-4")
	must(t, a.SetSlots(ctx, 1))
	release(2)
	release(1)
	wantError(t, "acquire a slot after the number of slots was reduced to one", acquire(4), ErrNoFreeSlot)
	wantHolders("2 i-4")
	woken(4, func() { release(3) })
	must(t, acquire(4))
	wantHolders("0 i-5")
}

// testMoreSlots adds slots while two nodes wait. When the first one acquires a slot, the second one
// must be woken immediately.
func testMoreSlots(t *testing.T, lt *lockTest) {
	if lt.group == model.MembersGroup {
		return // members always have one slot
	}
	h := lt.client(t, "i-h")
	ctx, cluster := testContext(t), clusterID(t, h)
	must(t, h.AcquireLock(ctx, claim(rebooting, 0, cluster)))
	var cs []*Client
	var calls []func() int32
	for i := range 2 {
		c := lt.client(t, fmt.Sprintf("i-%d", i))
		c.timing.reread = time.Hour
		n, _ := queued(t, c, rebooting)
		cs, calls = append(cs, c), append(calls, n.Load)
	}
	must(t, h.SetSlots(ctx, 3))
	for _, c := range cs { // every agent reads the lock from time to time
		lockOf(t, c)
	}
	before := calls[1]()
	must(t, cs[0].AcquireLock(ctx, claim(rebooting, 0, cluster)))
	eventually(t, "i-1 is woken", func() bool { return calls[1]() > before })
	must(t, cs[1].AcquireLock(ctx, claim(rebooting, 0, cluster)))
}

// testGroups checks that the locks of different groups are independent, and that Locks returns the
// locks of all groups.
func testGroups(t *testing.T, lt *lockTest) {
	a := lt.client(t, "i-a")
	lt.group = "other"
	b, c := lt.client(t, "i-b"), lt.client(t, "i-c")
	ctx, cluster := testContext(t), clusterID(t, a)
	must(t, a.AcquireLock(ctx, claim(rebooting, 1, cluster)))
	must(t, b.AcquireLock(ctx, claim(rebooting, 0, cluster)))
	must(t, b.SetSlots(ctx, 2))
	must(t, c.AcquireLock(ctx, claim(model.LockForLeave, 0, cluster)))
	for i := range 3 {
		lt.queue(t, lt.client(t, fmt.Sprintf("i-%d", 3-i)), rebooting)
	}
	own, other := lockOf(t, a), lockOf(t, b)
	all, err := a.Locks(ctx)
	must(t, err)
	if len(all) != 2 {
		t.Fatalf("Locks returned %+v, want two locks", all)
	}
	if all[0].Group > all[1].Group {
		t.Errorf("the groups %s and %s are not sorted", all[0].Group, all[1].Group)
	}
	for _, l := range all {
		want := own
		if l.Group == "other" {
			want = other
			if waiters(l.Queue) != "i-3 i-2 i-1" || len(l.Holders) != 2 {
				t.Errorf("the lock of the workers is %+v, want two holders and the queue i-3 i-2 i-1", l)
			}
			want.Queue = l.Queue // Lock does not return the whole queue
		}
		want.Revision = l.Revision
		if d := cmp.Diff(want, l); d != "" {
			t.Errorf("%s: Lock and Locks differ (-Lock +Locks):\n%s", l.Group, d)
		}
	}
}

// testNodeAheadLeaves removes both nodes ahead of i-3 from the queue. i-2 leaves the queue, and the
// lease of i-1 expires. i-3 must then be first, and acquire the next slot. i-4 must still wait for
// i-3.
func testNodeAheadLeaves(t *testing.T, lt *lockTest) {
	h := lt.client(t, "i-h")
	ctx, cluster := testContext(t), clusterID(t, h)
	// Delete an entry, but not the queue's tail, which still names this entry.
	lt.queue(t, lt.client(t, "i-0"), rebooting)
	_, err := lt.admin.Delete(ctx, h.keys().entry(mainQueue, "i-0"))
	must(t, err)
	must(t, h.AcquireLock(ctx, claim(model.LockForLeave, 1, cluster)))
	var cs []*Client
	var calls []func() int32
	var stops []func() error
	for i := range 4 {
		c := lt.client(t, fmt.Sprintf("i-%d", i+1))
		n, stop := queued(t, c, rebooting)
		cs, calls, stops = append(cs, c), append(calls, n.Load), append(stops, stop)
	}
	must(t, stops[1]()) // i-2 leaves the queue
	id := cs[0].lease.current()
	if ahead := readLockOf(t, cs[2]).queue.ahead; ahead.instance != "i-1" {
		t.Errorf("the entry ahead of i-3 is %+v, want i-1", ahead)
	}
	cs[0].lease.drop(id) // simulate a failed agent, whose lease expires
	_, err = lt.admin.Revoke(ctx, id)
	must(t, err)
	must(t, stops[0]())
	if v := readLockOf(t, cs[2]); !v.queue.head {
		t.Errorf("i-3 must be first after i-1 and i-2 have left the queue, but the queue is %+v", v.queue)
	}
	before := calls[3]()
	must(t, h.ReleaseLock(ctx, 0, lockOf(t, h).Holders[0].Revision))
	eventually(t, "i-3 is woken", func() bool { return calls[2]() > 0 })
	wantError(t, "acquire a slot without being first", cs[3].AcquireLock(ctx, claim(rebooting, 1, cluster)), ErrNotFirst)
	must(t, cs[2].AcquireLock(ctx, claim(rebooting, 1, cluster)))
	must(t, stops[2]())
	must(t, cs[2].ReleaseLock(ctx, 0, cs[2].LastRead().Holders[0].Revision))
	eventually(t, "i-4 is woken", func() bool { return calls[3]() > before })
	must(t, cs[3].AcquireLock(ctx, claim(rebooting, 1, cluster)))
	must(t, stops[3]())
	must(t, cs[3].ReleaseLock(ctx, 0, cs[3].LastRead().Holders[0].Revision))
	if l := lockOf(t, h); len(l.Queue) != 0 {
		t.Errorf("the queue is %+v, want it empty", l.Queue)
	}
	// After the only waiting node has left the queue, another node must be able to acquire the slot.
	_, stop := queued(t, cs[0], rebooting)
	must(t, stop())
	must(t, h.AcquireLock(ctx, claim(rebooting, 1, cluster)))
}
