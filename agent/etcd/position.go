package etcd

import (
	"context"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
)

// This file finds the node directly ahead of this one in the queue. A waiting node does not need to
// know any other node, and thousands of nodes can wait.
//
// A node that enters the queue also writes its entry to the queue's tail key. The previous value of
// this key is the entry directly ahead. New entries are added at the end of the queue. So the entry
// ahead changes only if its node leaves the queue.
//
// Only the first node acquires a slot. So when the node ahead has acquired a slot, this node is
// first.

// position is the position of this instance's entry in one queue.
type position struct {
	created int64 // create revision of this instance's entry; 0 if unknown
	head    bool  // the entry is first, and stays first
	// The instance and the create revision of the entry directly ahead, if head is false.
	ahead        model.InstanceID
	aheadCreated int64
}

type positions [len(queueNames)]position

func (c *Client) positions() positions {
	c.lockMu.Lock()
	defer c.lockMu.Unlock()
	return c.position
}

func (c *Client) positionIn(l queueName) *position {
	if l == leavingQueue {
		return &c.position[0]
	}
	return &c.position[1]
}

func (c *Client) savePosition(l queueName, st position) {
	c.lockMu.Lock()
	defer c.lockMu.Unlock()
	*c.positionIn(l) = st
}

// setFirst saves that the entry with this create revision is now first.
func (c *Client) setFirst(l queueName, created int64) {
	c.lockMu.Lock()
	defer c.lockMu.Unlock()
	if st := c.positionIn(l); st.created == created {
		st.head = true
	}
}

// locate finds the position of this instance's entry, and sets lv.head or lv.ahead. It returns
// false if the view does not contain the entry ahead. The caller must then search for this entry in
// etcd.
func (v *lockView) locate(lv *queueView, known position) bool {
	switch {
	case !lv.own.waits():
		return true
	case lv.all:
		v.locateInAll(lv)
		return true
	case known.created != lv.own.created:
		return false
	case known.head:
		lv.head = true
		return true
	}
	i := slices.IndexFunc(lv.entries, func(p queueEntry) bool { return p.instance == known.ahead && p.created == known.aheadCreated })
	if i < 0 {
		return false
	}
	p := lv.entries[i]
	if _, holds := v.holderOf(p.instance); holds && !p.waits() {
		lv.head = true
		return true
	}
	lv.ahead = p
	if !p.waits() {
		lv.staleAhead = p
	}
	return true
}

// locateInAll sets lv.head or lv.ahead if the view contains the whole queue.
func (v *lockView) locateInAll(lv *queueView) {
	for _, p := range lv.entries {
		if p.created >= lv.own.created {
			break
		}
		if _, holds := v.holderOf(p.instance); p.waits() {
			lv.ahead = p
		} else if !holds {
			lv.staleAhead = p
		}
	}
	lv.head = lv.ahead.created == 0
}

// findPositions finds the position of this instance's entry in each queue, and saves the view. It
// searches a queue in etcd if the view does not contain the entry ahead.
func (c *Client) findPositions(ctx context.Context, e *endpoint, v *lockView, known positions) error {
	for i, l := range queueNames {
		if !v.locate(v.queueOf(l), known[i]) {
			if err := c.findAhead(ctx, e, v, l); err != nil {
				return err
			}
		}
	}
	c.saveView(v)
	return nil
}

// findAhead searches etcd for the entry directly ahead of this instance's entry. This search is
// expensive, because etcd goes through the whole queue. It is necessary only after a restart, after
// a lost response, or if the node ahead has left the queue.
func (c *Client) findAhead(ctx context.Context, e *endpoint, v *lockView, l queueName) error {
	lv := v.queueOf(l)
	resp, err := e.cl.Get(ctx, c.keys().queuePrefix(l), clientv3.WithPrefix(), clientv3.WithLimit(1),
		clientv3.WithMaxCreateRev(lv.own.created-1), clientv3.WithSort(clientv3.SortByCreateRevision, clientv3.SortDescend))
	if err != nil {
		return err
	}
	if len(resp.Kvs) == 0 {
		lv.head = true
		return nil
	}
	kv := resp.Kvs[0]
	w, err := decodeWaiter(kv.Value)
	if err != nil {
		return &MalformedKeyError{string(kv.Key), err}
	}
	p := entryOf(w, kv)
	if _, holds := v.holderOf(p.instance); holds && !p.waits() {
		lv.head = true
		return nil
	}
	// If the node ahead has acquired a slot since the read, the next read will show that.
	lv.ahead = p
	return nil
}

// saveView saves a view for later calls, and wakes the goroutines that wait for a new view.
func (c *Client) saveView(v *lockView) {
	c.lockMu.Lock()
	defer c.lockMu.Unlock()
	if c.seen != nil && c.seen.rev > v.rev {
		return
	}
	c.seen = v
	for _, l := range queueNames {
		lv, st := v.queueOf(l), c.positionIn(l)
		switch {
		case lv.own.waits():
			head := lv.head || st.created == lv.own.created && st.head // the first entry stays first
			*st = position{created: lv.own.created, head: head, ahead: lv.ahead.instance, aheadCreated: lv.ahead.created}
		case st.created <= v.rev:
			*st = position{}
		}
	}
	close(c.nextRead)
	c.nextRead = make(chan struct{})
}

// latestView returns the lock as last read, or nil before the first read. The next read closes the
// returned channel.
func (c *Client) latestView() (*lockView, <-chan struct{}) {
	c.lockMu.Lock()
	defer c.lockMu.Unlock()
	return c.seen, c.nextRead
}

func (c *Client) seenView() *lockView {
	v, _ := c.latestView()
	return v
}

// seenSince waits until this client has read the lock at the revision rev or a later one. It
// returns nil after the timeout.
func (c *Client) seenSince(ctx context.Context, rev int64, bound time.Duration) *lockView {
	timer := time.NewTimer(bound)
	defer timer.Stop()
	for {
		v, news := c.latestView()
		if v != nil && v.rev >= rev {
			return v
		}
		select {
		case <-news:
		case <-timer.C:
			return nil
		case <-ctx.Done():
			return nil
		}
	}
}
