package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
)

// AddLearner adds a learner for an instance, and saves the instance's peer URL in the join key. If
// the learner already exists and has not started yet, AddLearner returns its id. If another member
// has the same URL, AddLearner returns an error.
func (c *Client) AddLearner(ctx context.Context, instance model.InstanceID, peerURL string) (model.MemberID, error) {
	id, err := c.addLearner(ctx, instance, peerURL)
	if err != nil {
		return 0, fmt.Errorf("add learner %s: %w", instance, err)
	}
	return id, nil
}

func (c *Client) addLearner(ctx context.Context, instance model.InstanceID, peerURL string) (model.MemberID, error) {
	before, via, err := read(ctx, c, c.readRoster)
	if err != nil {
		return 0, err
	}
	// Check the member list before writing the join key. The list may contain a learner of a
	// terminated instance with the same address. If that learner has never started, the new key would
	// assign it to this instance.
	if m, ok := memberAt(before.MemberList, peerURL); ok {
		if m.Name == "" && m.Learner && before.Instance(m) == instance {
			return m.ID, nil
		}
		return 0, fmt.Errorf("peer URL %s belongs to member %s: %w", peerURL, m.ID, errRefused)
	}
	err = c.writeJoinKey(ctx, via, instance, peerURL, before.joins[instance].mod)
	if errors.Is(err, rpctypes.ErrNoSpace) { // members still leave, so new ones must join without the key
		err = c.deleteOldJoins(ctx, before, instance, peerURL)
	}
	if err != nil {
		return 0, err
	}
	urls := []string{peerURL}
	if peerURL == c.cfg.Self.PeerURL {
		urls = c.cfg.Self.PeerURLs()
	}
	var id model.MemberID
	err = c.write(ctx, via, func(ctx context.Context, e *endpoint) error {
		resp, err := e.cl.MemberAddAsLearner(ctx, urls)
		switch {
		case err == nil:
			id = model.MemberID(resp.Member.ID)
			return nil
		case errors.Is(err, rpctypes.ErrPeerURLExist), errors.Is(err, rpctypes.ErrMemberExist), errors.Is(err, rpctypes.ErrTooManyLearners):
			// The URL was not in the member list before. So an earlier attempt may have added the
			// learner, although its response was lost.
			now, lerr := c.readRoster(ctx, e)
			if lerr != nil {
				return lerr
			}
			if m, ok := memberAt(now.MemberList, peerURL); ok && m.Name == "" && m.Learner {
				id = m.ID
				return nil
			}
		}
		return err
	})
	return id, err
}

// writeJoinKey writes an instance's join key, if the key still has the revision mod.
func (c *Client) writeJoinKey(ctx context.Context, via string, instance model.InstanceID, peerURL string, mod int64) error {
	key := c.joinKey(instance)
	return c.write(ctx, via, func(ctx context.Context, e *endpoint) error {
		resp, err := e.cl.Txn(ctx).
			If(clientv3.Compare(clientv3.ModRevision(key), "=", mod)).
			Then(clientv3.OpPut(key, peerURL)).
			Else(clientv3.OpGet(key)).Commit()
		if err != nil {
			return err
		}
		if kvs := resp.Responses[0].GetResponseRange().GetKvs(); !resp.Succeeded && (len(kvs) != 1 || string(kvs[0].Value) != peerURL) {
			return fmt.Errorf("key %s has changed: %w", key, errRefused)
		}
		return nil
	})
}

// LinkInstance saves in etcd to which instance a member belongs.
func (c *Client) LinkInstance(ctx context.Context, id model.MemberID, instance model.InstanceID) error {
	if err := c.linkInstance(ctx, id, instance); err != nil {
		return fmt.Errorf("link member %s to %s: %w", id, instance, err)
	}
	return nil
}

func (c *Client) linkInstance(ctx context.Context, id model.MemberID, instance model.InstanceID) error {
	seen, via, err := read(ctx, c, c.readRoster)
	if err != nil || seen.Instances[id] == instance {
		return err
	}
	if _, ok := seen.Find(id); !ok {
		return fmt.Errorf("not in the member list: %w", errRefused)
	}
	return c.write(ctx, via, func(ctx context.Context, e *endpoint) error {
		resp, err := e.cl.Txn(ctx).
			If(clientv3.Compare(clientv3.ModRevision(c.linkKey(id)), "=", seen.links[id])).
			Then(clientv3.OpPut(c.linkKey(id), string(instance))).Commit()
		if err == nil && !resp.Succeeded {
			return fmt.Errorf("key %s has changed: %w", c.linkKey(id), errRefused)
		}
		return err
	})
}

func memberAt(l model.MemberList, peerURL string) (model.Member, bool) {
	for _, m := range l.Members {
		if slices.Contains(m.PeerURLs, peerURL) {
			return m, true
		}
	}
	return model.Member{}, false
}

// Promote makes a learner a voter. It returns nil if the member is already a voter.
func (c *Client) Promote(ctx context.Context, id model.MemberID) error {
	err := c.write(ctx, "", func(ctx context.Context, e *endpoint) error {
		_, err := e.cl.MemberPromote(ctx, uint64(id))
		if errors.Is(err, rpctypes.ErrMemberNotLearner) {
			return nil
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("promote member %s: %w", id, err)
	}
	return nil
}

// Remove removes a member, and deletes quorumd's keys about the member. It never sends the request
// to the removed member itself. Remove returns nil if the member no longer exists. It returns
// [ErrNowVoter] if which.Learner is true, but the member has become a voter.
func (c *Client) Remove(ctx context.Context, which model.RemoveMember) error {
	if err := c.remove(ctx, which); err != nil {
		return fmt.Errorf("remove member %s: %w", which.Member, err)
	}
	return nil
}

func (c *Client) remove(ctx context.Context, which model.RemoveMember) error {
	id, instance := which.Member, which.Instance
	// Read quorumd's keys before the member is removed. If the instance then writes its join key
	// again, deleteKey keeps the new key.
	seen, err := c.readThroughOther(ctx, which, false)
	if err != nil {
		return err
	}
	if m, ok := seen.Find(id); ok && which.Learner && !m.Learner {
		return ErrNowVoter
	}
	after, err := c.readThroughOther(ctx, which, true) // removes the member
	if err != nil {
		return err
	}
	// Delete the link key. No other member needs it, because etcd never reuses a member id.
	if mod := seen.links[id]; mod != 0 {
		if err := c.deleteKey(ctx, c.linkKey(id), mod); err != nil {
			return err
		}
	}
	j := seen.joins[instance]
	if instance == "" || j.mod == 0 {
		return nil
	}
	if _, taken := memberAt(after.MemberList, j.url); taken {
		return nil // the instance has already added a new member with this URL
	}
	return c.deleteKey(ctx, c.joinKey(instance), j.mod)
}

// saveRemoval saves an operator's removal before it begins, because etcd forgets the name of a removed member.
func (c *Client) saveRemoval(ctx context.Context, e *endpoint, which model.RemoveMember) error {
	if which.Node == "" {
		return nil
	}
	_, err := e.cl.Put(ctx, c.removalPrefix()+which.Member.String(), string(which.Node))
	if errors.Is(err, rpctypes.ErrNoSpace) || errors.Is(err, rpctypes.ErrCorrupt) {
		return nil // the alarm can need this removal to end
	}
	return err
}

// deleteKey deletes a key, if it still has the revision mod.
func (c *Client) deleteKey(ctx context.Context, key string, mod int64) error {
	return c.write(ctx, "", func(ctx context.Context, e *endpoint) error {
		_, err := e.cl.Txn(ctx).
			If(clientv3.Compare(clientv3.ModRevision(key), "=", mod)).
			Then(clientv3.OpDelete(key)).Commit()
		if errors.Is(err, rpctypes.ErrNoSpace) || errors.Is(err, rpctypes.ErrCorrupt) {
			return nil // the member itself is already removed, and its remaining key does no harm
		}
		return err
	})
}

// readThroughOther reads the member list and quorumd's keys through any member except which.Member.
// If remove is true, readThroughOther first removes which.Member.
func (c *Client) readThroughOther(ctx context.Context, which model.RemoveMember, remove bool) (roster, error) {
	var out roster
	err := c.write(ctx, "", func(ctx context.Context, e *endpoint) error {
		st, err := e.maint.Status(ctx, e.url)
		if err != nil {
			return err
		}
		if model.MemberID(st.Header.MemberId) == which.Member {
			return fmt.Errorf("%w: this is the member to remove", errSkipped)
		}
		if got := model.ClusterID(st.Header.ClusterId); got != which.Cluster {
			return fmt.Errorf("%w: this is a member of cluster %s, not %s", errSkipped, got, which.Cluster)
		}
		if remove {
			if err := c.saveRemoval(ctx, e, which); err != nil {
				return err
			}
			_, err := e.cl.MemberRemove(ctx, uint64(which.Member))
			if err != nil && !errors.Is(err, rpctypes.ErrMemberNotFound) {
				return err
			}
		}
		out, err = c.readRoster(ctx, e)
		return err
	})
	return out, err
}
