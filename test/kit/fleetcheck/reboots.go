package fleetcheck

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
)

// LockHolder is a holder of the lock, as stored in etcd.
type LockHolder struct {
	Instance, Boot, Reason, Phase string
	released                      bool // whether the holder has released the lock
}

func (h LockHolder) rebooting() bool {
	return h.Acting() && (h.Reason == string(model.LockForReboot) || h.Reason == string(model.LockForFleetLock))
}

// Acting reports whether the holder can be down at any moment.
func (h LockHolder) Acting() bool { return h.Phase == string(model.InProgress) }

// holdersPrefix returns the prefix of the keys under which etcd stores the holders of the lock.
func (o *Observer) holdersPrefix() string {
	return "/quorumd/" + o.ClusterName + "/lock/" + model.MembersGroup + "/holders/"
}

// Holder returns the holder of the members' lock. If the lock is free, it returns the zero
// LockHolder. Holder tries each member until one responds.
func (o *Observer) Holder(ctx context.Context) (h LockHolder, err error) {
	for _, url := range o.Endpoints() {
		var failed error
		if h, failed = o.holderAt(ctx, url); failed == nil {
			return h, nil
		}
		err = errors.Join(err, failed)
	}
	return h, err
}

func (o *Observer) holderAt(ctx context.Context, url string) (h LockHolder, err error) {
	client, err := o.Client(url)
	if err != nil {
		return h, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	found, err := client.Get(ctx, o.holdersPrefix(), clientv3.WithPrefix())
	if err != nil || len(found.Kvs) == 0 {
		return h, err
	}
	return h, json.Unmarshal(found.Kvs[0].Value, &h)
}

// Reboots records the reboots of a fleet, and the nodes that hold the lock at that time. It cannot
// check the exact order of a boot and a change of the lock, because it reads them at different
// times.
type Reboots struct {
	o      *Observer
	cancel context.CancelFunc
	tasks  sync.WaitGroup

	mu      sync.Mutex
	holders []LockHolder        // holders of the lock, the oldest first
	boots   map[string][]string // boot ids of each instance, the oldest first
	errs    []error
}

// WatchReboots starts to record the reboots of all current instances. The recording ends with ctx
// or with a call of Wait.
func (o *Observer) WatchReboots(ctx context.Context) (*Reboots, error) {
	client, err := o.Client(o.Endpoints()...)
	if err != nil {
		return nil, err
	}
	now, err := client.Get(ctx, o.holdersPrefix(), clientv3.WithPrefix())
	if err != nil {
		return nil, errors.Join(err, client.Close())
	}
	ctx, cancel := context.WithCancel(ctx)
	r := &Reboots{o: o, cancel: cancel, boots: map[string][]string{}}
	for _, inst := range o.Instances() {
		r.boots[inst.ID] = nil
	}
	events := client.Watch(ctx, o.holdersPrefix(), clientv3.WithPrefix(), clientv3.WithPrevKV(), clientv3.WithRev(now.Header.Revision+1))
	r.tasks.Go(func() {
		defer client.Close()
		for resp := range events {
			if err := resp.Err(); err != nil && ctx.Err() == nil {
				r.fail(fmt.Errorf("watch the lock: %w", err))
			}
			for _, e := range resp.Events {
				r.lockChanged(ctx, e)
			}
		}
	})
	r.tasks.Go(func() { r.watchPower(ctx, slices.Sorted(maps.Keys(r.boots))) })
	return r, nil
}

func (r *Reboots) fail(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.errs = append(r.errs, err)
}

// watchPower records every boot, and checks that two machines are never off at the same time.
func (r *Reboots) watchPower(ctx context.Context, ids []string) {
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for reported := false; ; {
		var off []string
		for _, id := range ids {
			boot := r.o.BootID(id)
			if boot == "" {
				off = append(off, id)
				continue
			}
			r.mu.Lock()
			if b := r.boots[id]; len(b) == 0 || b[len(b)-1] != boot {
				r.boots[id] = append(b, boot)
			}
			r.mu.Unlock()
		}
		if len(off) > 1 && !reported {
			reported = true
			r.fail(fmt.Errorf("the machines of %v are off at the same time", off))
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// lockChanged records a change of the lock. If a node holds the lock for a reboot, it also checks
// two rules. The node's member must not be the leader when the node is about to reboot. And the
// node must not release the lock before it has rebooted.
func (r *Reboots) lockChanged(ctx context.Context, e *clientv3.Event) {
	value := e.Kv.Value
	if e.Type == clientv3.EventTypeDelete {
		if e.PrevKv == nil {
			r.fail(fmt.Errorf("the lock's key %s was deleted, and its last value is unknown", e.Kv.Key))
			return
		}
		value = e.PrevKv.Value
	}
	var h LockHolder
	if err := json.Unmarshal(value, &h); err != nil {
		r.fail(err)
		return
	}
	h.released = e.Type == clientv3.EventTypeDelete
	r.mu.Lock()
	if n := len(r.holders); n > 0 && !r.holders[n-1].released {
		r.holders[n-1] = h
	} else {
		r.holders = append(r.holders, h)
	}
	_, known := r.boots[h.Instance]
	r.mu.Unlock()
	switch {
	case !known || !h.rebooting():
	case !h.released:
		r.tasks.Go(func() { r.mustNotLead(ctx, h) })
	default:
		if boot := r.o.BootID(h.Instance); boot == h.Boot || boot == "" {
			r.fail(fmt.Errorf("%s released the lock before it had rebooted: boot id %q, then %q", h.Instance, h.Boot, boot))
		}
	}
}

// mustNotLead checks that the member of the lock's holder has transferred its leadership before the
// instance reboots. After the reboot, the member can lead again.
func (r *Reboots) mustNotLead(ctx context.Context, h LockHolder) {
	leader, err := r.o.Leader(ctx)
	if err == nil && leader == h.Instance && r.o.BootID(h.Instance) == h.Boot {
		r.fail(fmt.Errorf("%s is about to reboot while its member is the leader", h.Instance))
	}
}

// Wait waits until the given instances have rebooted, the lock is free, and no agent requires a
// reboot. Each of these instances must have acquired the lock once and rebooted once. All other
// instances must not have rebooted.
func (r *Reboots) Wait(ctx context.Context, ids ...string) error {
	defer r.tasks.Wait()
	defer r.cancel()
	err := Until(ctx, 50*time.Millisecond, fmt.Sprintf("%v to reboot, and the lock to be free", ids), func(context.Context) error {
		r.mu.Lock()
		defer r.mu.Unlock()
		if len(r.errs) > 0 {
			return nil
		}
		var missing error
		for _, id := range ids {
			if r.rebootCount(id) == 0 {
				missing = errors.Join(missing, fmt.Errorf("%s has not rebooted", id))
			}
		}
		if n := len(r.holders); n > 0 && !r.holders[n-1].released {
			missing = errors.Join(missing, fmt.Errorf("the lock is held by %+v", r.holders[n-1]))
		}
		return missing
	})
	if err == nil {
		err = r.o.awaitNoReboots(ctx)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err = errors.Join(append(r.errs, err)...); err != nil {
		return fmt.Errorf("%w\nthe holders of the lock were %+v", err, r.holders)
	}
	for id, boots := range r.boots {
		want := 0
		if slices.Contains(ids, id) {
			want = 1
		}
		if len(boots) != want+1 || r.rebootCount(id) != want {
			err = errors.Join(err, fmt.Errorf("%s had the boot ids %v, and held the lock for a reboot %d times; want %d reboots", id, boots, r.rebootCount(id), want))
		}
	}
	return err
}

// rebootCount returns how many times an instance has acquired the lock for a reboot and released
// the lock again.
func (r *Reboots) rebootCount(id string) (n int) {
	for _, h := range r.holders {
		if h.Instance == id && h.rebooting() && h.released {
			n++
		}
	}
	return n
}

// awaitNoReboots waits until the lock is free and no agent requires a reboot.
func (o *Observer) awaitNoReboots(ctx context.Context) error {
	return Until(ctx, 50*time.Millisecond, "the lock to be free, and no agent to require a reboot", func(ctx context.Context) error {
		for _, inst := range o.Instances() {
			s, err := o.Status(ctx, inst.ID)
			if err != nil {
				return err
			}
			if got := s.Reason(string(model.ConcernReboot)); got != string(model.Idle) {
				return fmt.Errorf("the agent of %s reports the reason %q for the concern reboot", inst.ID, got)
			}
		}
		h, err := o.Holder(ctx)
		if err == nil && h.Instance != "" {
			err = fmt.Errorf("the lock is held by %+v", h)
		}
		return err
	})
}
