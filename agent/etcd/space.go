package etcd

import (
	"context"
	"errors"
	"math"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
)

// A member's metrics are large, and its quota changes only when it restarts. So the agent reads
// them rarely, except during the NOSPACE alarm, when it waits for a higher quota.
const (
	quotaEvery        = 5 * time.Minute
	quotaEveryInAlarm = 5 * time.Second
)

// knownCompaction is the last result of oldestRevision.
type knownCompaction struct {
	cluster  model.ClusterID
	revision int64
}

// addSpace adds what the agents need to free a full database. What cannot be read stays 0, because
// the member's health is known without it.
func (c *Client) addSpace(ctx context.Context, e *endpoint, st *clientv3.StatusResponse, h *model.Health) {
	if c.cfg.Group != model.MembersGroup {
		return // workers do not use it, and there can be thousands of them
	}
	if h.Quota = st.DbSizeQuota; h.Quota == 0 { // the status of etcd 3.5 has no quota
		h.Quota = c.quotaOf(ctx, e, h.ReadOnly)
	}
	if h.Quota < 0 { // a negative value turns the quota off
		h.Quota = math.MaxInt64
	}
	if h.ReadOnly && h.Serves {
		h.Compacted = c.compacted(ctx, e, *h)
	}
}

// quotaOf returns the quota in a member's metrics, or 0 if it is unknown.
func (c *Client) quotaOf(ctx context.Context, e *endpoint, alarm bool) int64 {
	c.mu.Lock()
	restarted := e.failed
	c.mu.Unlock()
	maxAge := quotaEvery
	switch {
	case restarted:
		maxAge = 0
	case alarm:
		maxAge = quotaEveryInAlarm
	}
	return e.quota.get(maxAge, func() (int64, error) {
		bytes, err := c.requestQuota(ctx, e.url)
		if err != nil {
			c.cfg.Log.Debug("quota unknown", "endpoint", e.url, "error", err)
		}
		return bytes, err
	})
}

// requestQuota uses the client port, because the metrics port is only open on the member's own node.
func (c *Client) requestQuota(ctx context.Context, clientURL string) (int64, error) {
	m, err := c.requestMetrics(ctx, clientURL)
	if err != nil {
		return 0, err
	}
	return m.quotaBytes()
}

// quotaBytes returns -1 for each negative quota.
func (m memberMetrics) quotaBytes() (int64, error) {
	if !m.quota.Known {
		return 0, errors.New("the metrics have no number for " + quotaMetric)
	}
	return int64(max(-1, min(m.quota.Value, 1<<62))), nil
}

// compacted returns the oldest revision that a member still has, or 0 if that is unknown. etcd's
// status does not contain it, and its size in use does not show a compaction either: that size
// changes only after later writes, and counts half-empty pages as full.
func (c *Client) compacted(ctx context.Context, e *endpoint, h model.Health) int64 {
	c.mu.Lock()
	known := c.compaction
	c.mu.Unlock()
	if known.cluster != h.Cluster || known.revision > h.Revision {
		known = knownCompaction{h.Cluster, 1}
	}
	err := e.do(ctx, c.timing.probe, func(ctx context.Context, e *endpoint) (err error) {
		known.revision, err = oldestRevision(known.revision, h.Revision, func(revision int64) error {
			_, err := e.cl.Get(ctx, c.keys().slots(), clientv3.WithRev(revision), clientv3.WithCountOnly(), clientv3.WithSerializable())
			return err
		})
		return err
	})
	if err != nil {
		return 0
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.compaction = known
	return known.revision
}

// oldestRevision returns the first revision from low to high that is not compacted. It needs one
// read if that is still low. After an error, it returns a revision at which a new search can begin.
func oldestRevision(low, high int64, read func(revision int64) error) (int64, error) {
	for next := low; low < high; next = low + (high-low)/2 {
		switch err := read(next); {
		case err == nil:
			high = next
		case errors.Is(err, rpctypes.ErrCompacted):
			low = next + 1
		default:
			return low, err
		}
	}
	return low, nil
}

// deleteOldJoins replaces the write of a join key during the NOSPACE alarm, when etcd only deletes
// keys. The key of an earlier instance with the same address would assign the new learner to that
// instance.
func (c *Client) deleteOldJoins(ctx context.Context, r roster, instance model.InstanceID, peerURL string) error {
	for id, j := range r.joins {
		if id != instance && j.url == peerURL {
			if err := c.deleteKey(ctx, c.joinKey(id), j.mod); err != nil {
				return err
			}
		}
	}
	return nil
}
