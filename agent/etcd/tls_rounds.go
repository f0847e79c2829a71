package etcd

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
)

// UpdatePeerURL changes the scheme of the peer URLs of this node's voter.
func (c *Client) UpdatePeerURL(ctx context.Context, a model.UpdatePeerURL) error {
	if err := c.updatePeerURL(ctx, a); err != nil {
		return fmt.Errorf("change the peer URL of member %s to %s: %w", a.Member, a.Scheme, err)
	}
	return nil
}

func (c *Client) updatePeerURL(ctx context.Context, a model.UpdatePeerURL) error {
	seen, via, err := read(ctx, c, c.readRoster)
	if err != nil {
		return err
	}
	m, listed := seen.Find(a.Member)
	if !listed || m.Learner { // some versions of etcd would promote a learner
		return fmt.Errorf("it is no voter: %w", errRefused)
	}
	for i, u := range m.PeerURLs {
		m.PeerURLs[i] = model.WithScheme(a.Scheme, u)
	}
	if self := c.cfg.Self.Instance; seen.Instance(m) != self { // the join key has only the old URL
		if err := c.linkInstance(ctx, m.ID, self); err != nil {
			return err
		}
	}
	return c.write(ctx, via, func(ctx context.Context, e *endpoint) error {
		_, err := e.cl.MemberUpdate(ctx, uint64(m.ID), m.PeerURLs)
		return err
	})
}

// roundKey has the last round that an agent has requested.
func (c *Client) roundKey() string { return c.prefix() + "tls-round" }

// RequestRound requests the restart of all voters, unless an agent has already done that for this round.
func (c *Client) RequestRound(ctx context.Context, a model.RequestRound) error {
	_, _, err := c.requestRestarts(ctx, true, false, a.Round)
	return err
}

// claimRound returns the write that marks a round as requested, or none if it already is.
func (c *Client) claimRound(ctx context.Context, e *endpoint, round string) ([]clientv3.Op, error) {
	last, err := e.cl.Get(ctx, c.roundKey())
	if err != nil || len(last.Kvs) > 0 && string(last.Kvs[0].Value) == round {
		return nil, err
	}
	return []clientv3.Op{clientv3.OpPut(c.roundKey(), round)}, nil
}

// HasAuthentication reports whether a member says that authentication is on, or refuses the question.
func (c *Client) HasAuthentication(ctx context.Context) (bool, error) {
	on, _, err := read(ctx, c, func(ctx context.Context, e *endpoint) (bool, error) {
		st, err := e.cl.AuthStatus(ctx)
		return err == nil && st.Enabled, err
	})
	if errors.Is(err, rpctypes.ErrPermissionDenied) || errors.Is(err, rpctypes.ErrUserEmpty) {
		return true, nil
	}
	return on, err
}
