package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
)

// WatchRestarts are the restarts that end the open watches of a revoked application.
type WatchRestarts struct {
	Instances []model.InstanceID
	Joined    bool
	// Again is set if an earlier request is among them. It can skip its member, so the caller must ask again after its end.
	Again bool
}

// EndWatches requests the restart of each voter that has not restarted since the revocation of name.
func (c *Client) EndWatches(ctx context.Context, name string) (w WatchRestarts, err error) {
	if w.Instances, err = c.votersToRestart(ctx, true); err != nil {
		return w, err
	}
	states, err := c.restartsSince(ctx, name)
	if err != nil {
		return w, err
	}
	w.Instances = slices.DeleteFunc(w.Instances, func(id model.InstanceID) bool { return states[id] == model.RequestRestarted })
	if len(w.Instances) == 0 {
		return w, nil
	}
	if w.Joined, err = c.requestRestartsOf(ctx, w.Instances, true, ""); err != nil || !w.Joined {
		return w, err
	}
	states, err = c.restartsSince(ctx, name)
	w.Again = slices.ContainsFunc(w.Instances, func(id model.InstanceID) bool { return states[id] == "" })
	return w, err
}

// restartsSince returns the states of the requests that were opened after the revocation of name, and that also
// restart a member without a pending change.
func (c *Client) restartsSince(ctx context.Context, name string) (map[model.InstanceID]model.RequestState, error) {
	prefix := c.keys().restartRequests()
	states, _, err := read(ctx, c, func(ctx context.Context, e *endpoint) (map[model.InstanceID]model.RequestState, error) {
		revoked, err := e.cl.Get(ctx, c.revokedPrefix()+name)
		if err != nil || len(revoked.Kvs) == 0 {
			return nil, err
		}
		since := revoked.Kvs[0].ModRevision
		now, err := e.cl.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithMinModRev(since))
		if err != nil {
			return nil, err
		}
		then, err := e.cl.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithRev(since))
		isCompacted, wasOpen := errors.Is(err, rpctypes.ErrCompacted), map[string]bool{}
		if err != nil && !isCompacted {
			return nil, err
		}
		if !isCompacted {
			for _, kv := range then.Kvs {
				wasOpen[string(kv.Key)] = decodeRestart("", kv).State == model.RequestOpen
			}
		}
		states := map[model.InstanceID]model.RequestState{}
		for _, kv := range now.Kvs {
			r := decodeRestart(strings.TrimPrefix(string(kv.Key), prefix), kv)
			// The result of a request that was open at the revocation can be that of a restart before it.
			if r.Always && (r.State == model.RequestOpen || !isCompacted && !wasOpen[string(kv.Key)]) {
				states[r.Instance] = r.State
			}
		}
		return states, nil
	})
	if err != nil {
		return nil, fmt.Errorf("read the requests for restarts: %w", err)
	}
	return states, nil
}
