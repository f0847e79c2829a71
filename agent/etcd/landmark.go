package etcd

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
)

// ErrNotReadable means that a revision is compacted, or that the agent's user may not read a key.
var ErrNotReadable = errors.New("etcd does not show the key at this revision")

// MemberKey returns the key that assigns a member to its node.
func (c *Client) MemberKey(id model.MemberID) string { return c.linkKey(id) }

// Created reads a key at a revision, or at the newest one for 0, through the member at a client URL. It returns the
// revision that has created the key, or 0 without the key, and the member's newest revision.
func (c *Client) Created(ctx context.Context, clientURL, key string, at int64) (created, newest int64, err error) {
	err = c.callMember(ctx, clientURL, c.timing.call, func(ctx context.Context, e *endpoint) error {
		r, err := e.cl.Get(ctx, key, clientv3.WithRev(at))
		if err != nil {
			return err
		}
		if newest = r.Header.Revision; len(r.Kvs) > 0 {
			created = r.Kvs[0].CreateRevision
		}
		return nil
	})
	switch {
	case err == nil, errors.Is(err, rpctypes.ErrFutureRev):
		return created, newest, nil
	case errors.Is(err, rpctypes.ErrCompacted), errors.Is(err, rpctypes.ErrPermissionDenied):
		err = ErrNotReadable
	}
	return 0, 0, fmt.Errorf("read %s: %w", key, err)
}
