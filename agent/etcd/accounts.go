package etcd

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// This file has the calls that package grants needs.

// authWithin limits a call about users. It is long, because etcd needs much processor time to hash a password.
const authWithin = 15 * time.Second

// ServingMember returns the client URL of a member that has a quorum.
func (c *Client) ServingMember(ctx context.Context) (string, error) {
	_, url, err := c.readNothing(ctx)
	return url, err
}

// WithAuth lets f read or change users and roles through one member. f must be safe to repeat. Each of its calls
// adds an entry to etcd's log.
func (c *Client) WithAuth(ctx context.Context, clientURL string, f func(context.Context, clientv3.Auth) error) error {
	return c.callMember(ctx, clientURL, authWithin, func(ctx context.Context, e *endpoint) error { return f(ctx, e.cl) })
}

// KeysFrom returns the names of the first keys of a range.
func (c *Client) KeysFrom(ctx context.Context, from, end string, limit int64) (names []string, err error) {
	r, _, err := read(ctx, c, func(ctx context.Context, e *endpoint) (*clientv3.GetResponse, error) {
		return e.cl.Get(ctx, from, clientv3.WithRange(end), clientv3.WithKeysOnly(), clientv3.WithLimit(limit))
	})
	if err != nil {
		return nil, fmt.Errorf("read the names of keys: %w", err)
	}
	for _, kv := range r.Kvs {
		names = append(names, string(kv.Key))
	}
	return names, nil
}

// Revocation is what stays of a revoked application. Its certificate would work again for a new user with its name.
type Revocation struct {
	Time time.Time `json:"time"`
	// Expires is the end of its newest certificate, if that is known.
	Expires time.Time `json:"expires,omitzero"`
}

func (c *Client) revokedPrefix() string { return c.prefix() + "revoked/" }

// Revocations returns the revoked applications by their names. A damaged value still counts.
func (c *Client) Revocations(ctx context.Context) (map[string]Revocation, error) {
	r, _, err := read(ctx, c, func(ctx context.Context, e *endpoint) (*clientv3.GetResponse, error) {
		return e.cl.Get(ctx, c.revokedPrefix(), clientv3.WithPrefix())
	})
	if err != nil {
		return nil, fmt.Errorf("read the revoked applications: %w", err)
	}
	all := map[string]Revocation{}
	for _, kv := range r.Kvs {
		var one Revocation
		_ = json.Unmarshal(kv.Value, &one)
		all[strings.TrimPrefix(string(kv.Key), c.revokedPrefix())] = one
	}
	return all, nil
}

// SaveRevocation also deletes the dates of the application's certificate, so that no agent warns about its end.
func (c *Client) SaveRevocation(ctx context.Context, name string, r Revocation) error {
	return c.write(ctx, "", func(ctx context.Context, e *endpoint) error {
		_, err := e.cl.Txn(ctx).Then(clientv3.OpPut(c.revokedPrefix()+name, encode(r)), clientv3.OpDelete(c.certificatePrefix()+name)).Commit()
		return err
	})
}

// ForgetRevocation deletes what [Client.SaveRevocation] has written.
func (c *Client) ForgetRevocation(ctx context.Context, name string) error {
	return c.write(ctx, "", func(ctx context.Context, e *endpoint) error {
		_, err := e.cl.Delete(ctx, c.revokedPrefix()+name)
		return err
	})
}
