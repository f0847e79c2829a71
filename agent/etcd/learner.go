package etcd

import (
	"context"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// extendEvery is how often extendLog adds an entry. Most learners are promoted before the first one.
const extendEvery = 2 * time.Second

// extendLog regularly adds an entry to the raft log while this node's member is a learner.
//
// A learner that has received a snapshot raises its applied index only with the next entry. Until
// then, it refuses its own request to publish its URLs with "too many requests", and never serves.
// A cluster without writes has no next entry, and that is usual after a restore or a recovery. A
// request for the alarms goes through the log, and changes no data.
func (c *Client) extendLog(ctx context.Context, members []model.Member, url string) {
	learns := slices.ContainsFunc(members, func(m model.Member) bool { return m.Learner && slices.Contains(m.PeerURLs, c.cfg.Self.PeerURL) })
	if !c.extendIsDue(learns) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, c.timing.probe)
	defer cancel()
	_ = c.write(ctx, url, func(ctx context.Context, e *endpoint) error { // ignore the error, because a later call tries again
		_, err := e.maint.AlarmList(ctx)
		return err
	})
}

// extendIsDue reports whether this node's member has been a learner for another interval.
func (c *Client) extendIsDue(learns bool) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch now := time.Now(); {
	case !learns:
		c.extended = time.Time{}
	case c.extended.IsZero():
		c.extended = now
	case now.Sub(c.extended) >= extendEvery:
		c.extended = now
		return true
	}
	return false
}
