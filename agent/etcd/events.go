package etcd

import (
	"context"
	"fmt"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/model"
)

func (c *Client) eventPrefix() string { return c.prefix() + "events/" }

// eventsChanged is written with each event. The agents read it with the member list, so an idle one reads no event.
func (c *Client) eventsChanged() string { return c.prefix() + "events-changed" }

// maxEvents is far above the number of events that agents keep.
const maxEvents = 2000

// StoredEvents is the result of one linearizable read.
type StoredEvents struct {
	Cluster model.ClusterID
	// Revision is [model.MemberList.EventsRevision].
	Revision int64
	// Values has the events by their id, which follows Prefix in the key.
	Prefix string
	Values map[string][]byte

	url string // of the member that has responded
}

// ReadEvents reads the cluster's events.
func (c *Client) ReadEvents(ctx context.Context) (StoredEvents, error) {
	r, url, err := read(ctx, c, func(ctx context.Context, e *endpoint) (*clientv3.TxnResponse, error) {
		return e.cl.Txn(ctx).Then(clientv3.OpGet(c.eventsChanged()), clientv3.OpGet(c.eventPrefix(), clientv3.WithPrefix(), clientv3.WithLimit(maxEvents))).Commit()
	})
	if err != nil {
		return StoredEvents{}, err
	}
	keys := r.Responses[1].GetResponseRange()
	if keys.GetMore() {
		return StoredEvents{}, fmt.Errorf("another program has written more than %d keys below %s: delete all of them, and the agents write their events again", maxEvents, c.eventPrefix())
	}
	s := StoredEvents{Cluster: model.ClusterID(r.Header.ClusterId), Revision: lastChange(r.Responses[0].GetResponseRange().GetKvs()),
		Prefix: c.eventPrefix(), Values: map[string][]byte{}, url: url}
	for _, kv := range keys.GetKvs() {
		s.Values[strings.TrimPrefix(string(kv.Key), s.Prefix)] = kv.Value
	}
	return s, nil
}

func lastChange(keys []*mvccpb.KeyValue) (revision int64) {
	for _, kv := range keys {
		revision = max(revision, kv.ModRevision)
	}
	return revision
}

// WriteEvents writes values by their id, and deletes those that are nil. It does nothing if another agent has written
// since the read, so the caller must read again.
func (c *Client) WriteEvents(ctx context.Context, after StoredEvents, changes map[string][]byte) error {
	ops := []clientv3.Op{clientv3.OpPut(c.eventsChanged(), string(c.cfg.Self.Instance))}
	for id, value := range changes {
		if value == nil {
			ops = append(ops, clientv3.OpDelete(c.eventPrefix()+id))
		} else {
			ops = append(ops, clientv3.OpPut(c.eventPrefix()+id, string(value)))
		}
	}
	return c.callEndpoint(ctx, after.url, c.timing.call, func(ctx context.Context, e *endpoint) error {
		_, err := e.cl.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(c.eventsChanged()), "=", after.Revision)).Then(ops...).Commit()
		return err
	})
}
