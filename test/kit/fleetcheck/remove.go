package fleetcheck

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/test/world/fakeaws"
)

// Remove removes the member of an instance, as an operator can. The instance must then join again
// as a new member. The request goes to the other members, because the removed member can exit
// before it responds. Remove repeats the request, because etcd refuses it for some seconds after
// members have connected to each other.
func (o *Observer) Remove(ctx context.Context, id string) error {
	before, err := o.Members(ctx)
	if err != nil {
		return err
	}
	m := before[id]
	if m == nil {
		return fmt.Errorf("%s has no member: the members are %s", id, before)
	}
	o.ExpectNewMember(id)
	own := func(inst fakeaws.Instance) bool { return inst.ID == id }
	endpoints := o.Endpoints()
	if i := slices.IndexFunc(o.Instances(), own); i >= 0 {
		url := o.ClientURL(o.Instances()[i])
		endpoints = slices.DeleteFunc(endpoints, func(e string) bool { return e == url })
	}
	client, err := o.Client(endpoints...)
	if err != nil {
		return err
	}
	defer client.Close()
	return Until(ctx, 250*time.Millisecond, "etcd to remove the member of "+id, func(ctx context.Context) error {
		return removeMember(ctx, client, m.ID)
	})
}

func removeMember(ctx context.Context, client *clientv3.Client, id uint64) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	_, err := client.MemberRemove(ctx, id)
	if errors.Is(err, rpctypes.ErrMemberNotFound) {
		return nil // an earlier request succeeded, but its response was lost
	}
	return err
}
