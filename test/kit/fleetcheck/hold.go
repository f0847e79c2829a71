package fleetcheck

import (
	"context"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// LockFor acquires the members' lock for an instance. It names an operator as the reason, so the
// instance's agent does not release the lock. Call the function unlock to release it. If the
// instance no longer holds the lock, unlock returns an error.
func (o *Observer) LockFor(ctx context.Context, instance string) (unlock func() error, err error) {
	members, err := o.Members(ctx)
	if err != nil {
		return nil, err
	}
	if members[instance] == nil {
		return nil, fmt.Errorf("acquire the lock for %s: the instance is not a member; the members are %s", instance, members)
	}
	client, err := o.Client(o.Endpoints()...)
	if err != nil {
		return nil, err
	}
	key := "/quorumd/" + o.ClusterName + "/lock/members/holders/0"
	value := fmt.Sprintf(`{"version":1,"instance":%q,"boot":"another","member":"%x","cluster":"%x","reason":"operator","phase":"acting","since":%q}`,
		instance, members[instance].ID, o.Cluster(), time.Now().UTC().Format(time.RFC3339))
	taken, err := client.Txn(ctx).If(clientv3.Compare(clientv3.CreateRevision(key), "=", 0)).Then(clientv3.OpPut(key, value)).Commit()
	if err == nil && !taken.Succeeded {
		err = errors.New("the lock is not free")
	}
	if err != nil {
		return nil, errors.Join(err, client.Close())
	}
	return func() error {
		defer client.Close()
		resp, err := client.Txn(ctx).If(clientv3.Compare(clientv3.Value(key), "=", value)).Then(clientv3.OpDelete(key)).Commit()
		if err == nil && !resp.Succeeded {
			err = errors.New("the instance has already lost the lock")
		}
		return err
	}, nil
}
