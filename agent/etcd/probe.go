package etcd

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
)

// Probe returns the health of the member at a client URL. In the result, Serves is true if the
// member completes a linearizable read, which needs quorum. Learners refuse such reads, so Serves
// is always false for them. An error means that the member's health is unknown.
//
// Probe reads the alarms from etcd's status. A separate request for the alarms would write to the
// raft log of all members.
func (c *Client) Probe(ctx context.Context, clientURL string) (model.Health, error) {
	var h model.Health
	var st *clientv3.StatusResponse
	url := normalize(clientURL)
	e, err := c.acquire(url)
	if err != nil {
		return h, fmt.Errorf("probe: %w", err)
	}
	defer c.release(e)
	// The status and the read have a limit each, because on a slow disk, both wait for a sync.
	ctx, cancel := context.WithTimeout(ctx, 2*c.timing.probe)
	defer cancel()
	began := time.Now()
	err = e.do(ctx, c.timing.probe, func(ctx context.Context, e *endpoint) (err error) {
		if st, err = e.maint.Status(ctx, url); err == nil {
			h = health(st)
		}
		return err
	})
	if err != nil {
		c.timeRead(e, began, err, false)
	} else if !h.Learner {
		began = time.Now()
		rerr := c.probeRead(ctx, e)
		h.Serves = rerr == nil
		c.timeRead(e, began, rerr, h.Leader != 0)
		if Classify(rerr) == Inconclusive {
			err = rerr
		}
	}
	if err == nil {
		c.addSpace(ctx, e, st, &h)
		h.V2Keys = c.hasV2Keys(ctx, e, h.Version)
		h.Downgrading = c.downgradeEnabled(ctx, e, st, h.Serves)
	}
	if ctx.Err() != context.Canceled { // a canceled probe does not show whether the endpoint responds
		c.recordProbe(e, err, h.Serves && h.Leader == h.Member)
	}
	if err != nil {
		return model.Health{}, fmt.Errorf("probe: %w", err)
	}
	return h, nil
}

// probeRead makes a small linearizable read.
func (c *Client) probeRead(ctx context.Context, e *endpoint) error {
	return e.do(ctx, c.timing.probe, func(ctx context.Context, e *endpoint) error {
		_, err := e.cl.Get(ctx, c.keys().slots(), clientv3.WithCountOnly())
		return err
	})
}

// recordProbe records whether an endpoint responds, and whether it is the leader. It does not
// change c.last, because agents regularly probe all members.
func (c *Client) recordProbe(e *endpoint, err error, leads bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e.failed = err != nil
	switch {
	case err == nil && leads:
		c.leaderURL = e.url
	case c.leaderURL == e.url:
		c.leaderURL = ""
	}
}

func health(st *clientv3.StatusResponse) model.Health {
	h := model.Health{
		Cluster:   model.ClusterID(st.Header.ClusterId),
		Member:    model.MemberID(st.Header.MemberId),
		Leader:    model.MemberID(st.Leader),
		Learner:   st.IsLearner,
		Term:      st.RaftTerm,
		Committed: st.RaftIndex,
		Applied:   st.RaftAppliedIndex,
		Version:   st.Version,
		Revision:  st.Header.Revision,
		DBSize:    st.DbSize,
		DBInUse:   st.DbSizeInUse,
	}
	for _, e := range st.Errors {
		alarm, own := alarmOf(e, st.Header.MemberId)
		h.Corrupt = h.Corrupt || own && alarm == "CORRUPT"
		h.CorruptAlarm = h.CorruptAlarm || alarm == "CORRUPT"
		h.NoSpace = h.NoSpace || own && alarm == "NOSPACE"
		h.ReadOnly = h.ReadOnly || alarm == "NOSPACE"
	}
	return h
}

// alarmOf returns the alarm in an error text of etcd's status. For example, "memberID:42
// alarm:NOSPACE" contains the alarm NOSPACE. alarmOf also reports whether the given member has
// raised the alarm.
func alarmOf(line string, member uint64) (string, bool) {
	var id, alarm string
	for _, f := range strings.Fields(strings.ReplaceAll(line, ": ", ":")) {
		if v, ok := strings.CutPrefix(f, "memberID:"); ok {
			id = v
		}
		if v, ok := strings.CutPrefix(f, "alarm:"); ok {
			alarm = v
		}
	}
	n, err := strconv.ParseUint(id, 10, 64)
	return alarm, err == nil && n == member && alarm != ""
}
