package etcd

import (
	"context"
	"crypto/rand"
	"fmt"
	"regexp"

	clientv3 "go.etcd.io/etcd/client/v3"
)

var markPattern = regexp.MustCompile(`^/quorumd/[^/]+/mark/[A-Z2-7]{26,}$`)

// IsMark reports whether a key is that of a mark, see [Client.Mark].
func IsMark(key []byte) bool { return markPattern.Match(key) }

// Mark deletes a random key that does not exist, through the member at a client URL. That adds an entry
// to the log, but no revision. Messages and the manual call this entry a checkpoint.
// Mark returns the key, and the member's exact revision at this entry.
func (c *Client) Mark(ctx context.Context, clientURL string) (key string, revision int64, err error) {
	err = c.callMember(ctx, clientURL, c.timing.call, func(ctx context.Context, e *endpoint) error {
		key = c.prefix() + "mark/" + rand.Text() // a refused attempt can be in the log, too
		r, err := e.cl.Delete(ctx, key)
		if err == nil {
			revision = r.Header.Revision
		}
		return err
	})
	if err != nil {
		return "", 0, fmt.Errorf("add a checkpoint to etcd's log: %w", err)
	}
	return key, revision, nil
}

// CatchUp returns when the member at a client URL has applied each entry that was committed before the call. It
// needs a quorum, and adds no entry to the log.
func (c *Client) CatchUp(ctx context.Context, clientURL string) error {
	return c.callMember(ctx, clientURL, c.timing.call, func(ctx context.Context, e *endpoint) error {
		_, err := e.cl.Get(ctx, c.keys().slots(), clientv3.WithCountOnly())
		return err
	})
}
