package etcd

import (
	"context"
	"fmt"
	"slices"
	"sync"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
)

// MoveLeader transfers leadership to a voter. Only the leader can do that, so MoveLeader first
// finds the leader among the endpoints. It returns nil if the voter is already the leader.
func (c *Client) MoveLeader(ctx context.Context, to model.MemberID) error {
	if err := c.moveLeader(ctx, to); err != nil {
		return fmt.Errorf("move leader to %s: %w", to, err)
	}
	return nil
}

func (c *Client) moveLeader(ctx context.Context, to model.MemberID) error {
	url, leader, err := c.leader(ctx)
	if err != nil || leader == to {
		return err
	}
	return c.callEndpoint(ctx, url, c.timing.call, func(ctx context.Context, e *endpoint) error {
		_, err := e.cl.MoveLeader(ctx, uint64(to))
		return err
	})
}

// leader requests the status of all endpoints in parallel. It returns the member that reports
// itself as the leader. During an election, several members can report that. Then leader returns
// the one with the highest term.
func (c *Client) leader(ctx context.Context) (url string, id model.MemberID, err error) {
	urls := c.order()
	if len(urls) == 0 {
		return "", 0, errNoEndpoints
	}
	states := make([]*clientv3.StatusResponse, len(urls))
	errs := make([]error, len(urls))
	var wg sync.WaitGroup
	for i, u := range urls {
		wg.Go(func() {
			errs[i] = c.callEndpoint(ctx, u, c.timing.probe, func(ctx context.Context, e *endpoint) (err error) {
				states[i], err = e.maint.Status(ctx, u)
				return err
			})
		})
	}
	wg.Wait()
	var term uint64
	for i, st := range states {
		if errs[i] == nil && st.Leader != 0 && st.Leader == st.Header.MemberId && st.RaftTerm > term {
			url, id, term = urls[i], model.MemberID(st.Leader), st.RaftTerm
		}
	}
	if url != "" {
		return url, id, nil
	}
	errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	errs = append(errs, errNoLeaderFound)
	return "", 0, joinErrors(errs)
}

var errNoLeaderFound = fmt.Errorf("no endpoint is the leader: %w", context.DeadlineExceeded)
