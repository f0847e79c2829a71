package etcd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
)

func (k keys) restartRequests() string { return string(k) + "restart/" }
func (k keys) trial() string           { return string(k) + "trial" }

// beginTrial returns what a transaction must also do if it marks the slot h as in progress. See [model.Lock.Trial].
func (k keys) beginTrial(h model.Holder) []clientv3.Op {
	if h.Reason != model.LockForChange {
		return nil
	}
	return []clientv3.Op{clientv3.OpPut(k.trial(), string(h.Instance))}
}

// endTrial returns what a transaction must also do if it releases the slot h, or uses it for another purpose.
func (k keys) endTrial(h model.Holder) []clientv3.Op {
	if h.Reason != model.LockForChange || h.Phase != model.InProgress {
		return nil
	}
	return []clientv3.Op{clientv3.OpDelete(k.trial())}
}

// wireRestart is what etcd stores about a request of quorumd restart.
type wireRestart struct {
	Version int                `json:"version"`
	State   model.RequestState `json:"state"`
	Always  bool               `json:"always,omitempty"`
	Error   string             `json:"error,omitempty"`
}

// decodeRestart returns a failed request for a value that it cannot read, so that no member restarts.
func decodeRestart(instance string, kv *mvccpb.KeyValue) model.RestartRequest {
	var w wireRestart
	err := json.Unmarshal(kv.Value, &w)
	if err == nil {
		err = checkVersion(w.Version)
	}
	if err != nil {
		w = wireRestart{State: model.RequestFailed, Error: fmt.Sprintf("key %s: %v", kv.Key, err)}
	}
	return model.RestartRequest{Instance: model.InstanceID(instance), State: w.State, Always: w.Always, Err: w.Error, Revision: kv.ModRevision}
}

// ErrNoRequest means that etcd has not confirmed a request, for example because it has no quorum, or is full.
var ErrNoRequest = errors.New("etcd has not confirmed the request")

var errRequestsChanged = errors.New("the requests have changed at the same time; run the command again")

// RequestRestarts requests the restart of each voter with a pending change. If all is false, it requests the
// restart of this node's member, also without a change. It returns the instances, and whether it has joined
// requests that were already under way. Otherwise it replaces the earlier requests, and so forgets their failure.
func (c *Client) RequestRestarts(ctx context.Context, all bool) (ids []model.InstanceID, joined bool, err error) {
	return c.requestRestarts(ctx, all, !all, "")
}

// requestRestarts acts for an agent if round is set, and otherwise for an operator.
func (c *Client) requestRestarts(ctx context.Context, all, always bool, round string) (ids []model.InstanceID, joined bool, err error) {
	if ids, err = c.votersToRestart(ctx, all); err != nil {
		return nil, false, err
	}
	if joined, err = c.requestRestartsOf(ctx, ids, always, round); err != nil {
		return nil, false, err
	}
	return ids, joined, nil
}

func (c *Client) votersToRestart(ctx context.Context, all bool) (ids []model.InstanceID, err error) {
	members, err := c.Members(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoRequest, err)
	}
	for _, v := range model.VotersOf(members) {
		if all && v.Instance == "" {
			return nil, fmt.Errorf("the instance of member %s is unknown, so no agent would restart it; instead, run on one node after the other: quorumd restart", v.Member)
		}
		if all || v.Instance == c.cfg.Self.Instance {
			ids = append(ids, v.Instance)
		}
	}
	if len(ids) == 0 {
		return nil, errors.New("this node has no voter to restart; to see why, run: quorumd status")
	}
	slices.Sort(ids)
	return ids, nil
}

func (c *Client) requestRestartsOf(ctx context.Context, ids []model.InstanceID, always bool, round string) (joined bool, err error) {
	for range 3 { // another operator or an agent can be faster
		err = c.write(ctx, "", func(ctx context.Context, e *endpoint) (err error) {
			joined, err = c.openRestarts(ctx, e, ids, always, round)
			return err
		})
		if !errors.Is(err, errRequestsChanged) {
			break
		}
	}
	if errors.Is(err, errRequestsChanged) {
		return false, fmt.Errorf("request the restart: %w", err)
	}
	if err != nil {
		return false, fmt.Errorf("%w: %w", ErrNoRequest, err)
	}
	return joined, nil
}

// openRestarts opens the requests of some instances in one transaction. All requests have the same lease, so
// that a failure never ends before the requests that it stops.
func (c *Client) openRestarts(ctx context.Context, e *endpoint, ids []model.InstanceID, always bool, round string) (joined bool, err error) {
	prefix := c.keys().restartRequests()
	old, err := e.cl.Get(ctx, prefix, clientv3.WithPrefix())
	if err != nil {
		return false, err
	}
	states, lease := map[model.InstanceID]model.RequestState{}, clientv3.NoLease
	var open, failed bool
	for _, kv := range old.Kvs {
		r := decodeRestart(strings.TrimPrefix(string(kv.Key), prefix), kv)
		states[r.Instance], lease = r.State, clientv3.LeaseID(kv.Lease)
		open, failed = open || r.State == model.RequestOpen, failed || r.State == model.RequestFailed
	}
	var ops []clientv3.Op
	if round != "" {
		if ops, err = c.claimRound(ctx, e, round); len(ops) == 0 {
			return false, err
		}
		if failed { // only an operator continues, also after the failure has expired
			_, err = e.cl.Txn(ctx).Then(ops...).Commit()
			return false, err
		}
	}
	if joined = open && !failed; !joined {
		granted, err := e.cl.Grant(ctx, int64(model.RequestsLast.Seconds()))
		if err != nil {
			return false, err
		}
		for id := range states {
			if !slices.Contains(ids, id) {
				ops = append(ops, clientv3.OpDelete(prefix+string(id)))
			}
		}
		states, lease = nil, granted.ID
	}
	value := encode(wireRestart{Version: wireVersion, State: model.RequestOpen, Always: always})
	for _, id := range ids {
		if states[id] != model.RequestOpen { // its agent ends an open request by the revision
			ops = append(ops, clientv3.OpPut(prefix+string(id), value, clientv3.WithLease(lease)))
		}
	}
	unchanged := clientv3.Compare(clientv3.ModRevision(prefix), "<", old.Header.Revision+1).WithPrefix()
	resp, err := e.cl.Txn(ctx).If(unchanged).Then(ops...).Commit()
	if err == nil && !resp.Succeeded {
		err = errRequestsChanged
	}
	return joined, err
}

// EndRestartRequest stores the result of a request, unless the request has another revision by now. A full
// database stores nothing, so EndRestartRequest then deletes all requests, and no other member restarts.
func (c *Client) EndRestartRequest(ctx context.Context, r model.RestartRequest) error {
	prefix := c.keys().restartRequests()
	key := prefix + string(r.Instance)
	result := clientv3.OpPut(key, encode(wireRestart{Version: wireVersion, State: r.State, Always: r.Always, Error: r.Err}), clientv3.WithIgnoreLease())
	return c.write(ctx, "", func(ctx context.Context, e *endpoint) error {
		_, err := e.cl.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", r.Revision)).Then(result).Commit()
		if errors.Is(err, rpctypes.ErrNoSpace) {
			_, err = e.cl.Delete(ctx, prefix, clientv3.WithPrefix())
		}
		return err
	})
}
