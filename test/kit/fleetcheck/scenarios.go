package fleetcheck

import (
	"context"
	"errors"
	"fmt"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/fakeaws"
)

// Each function in this file changes a settled fleet of three instances, which must then settle again.

// ReplaceLeader terminates the leader's instance, and kills its agent while it waits for the replacement.
func ReplaceLeader(ctx context.Context, o *Observer) error {
	leader, err := o.Leader(ctx)
	if err != nil {
		return err
	}
	if err := o.Cloud.TerminateInGroup(leader, false); err != nil {
		return err
	}
	if err := o.AwaitReason(ctx, leader, string(model.ConcernLeave), string(model.AwaitReplacement)); err != nil {
		return err
	}
	return o.KillAgent(leader)
}

// UpdateAll installs an update on all machines, which must reboot one after the other.
func UpdateAll(ctx context.Context, o *Observer) error {
	reboots, err := o.WatchReboots(ctx)
	if err != nil {
		return err
	}
	all := ids(o.Instances())
	for _, id := range all {
		err = errors.Join(err, o.Update(ctx, id))
	}
	return errors.Join(err, reboots.Wait(ctx, all...))
}

// StoppedPool is [WarmPool] with stopped instances.
func StoppedPool(ctx context.Context, o *Observer) error {
	return WarmPool(ctx, o, fakeaws.PoolStopped)
}

// WarmPool tests a group of three instances with a warm pool, in four steps:
//   - The group launches an instance into the warm pool. The instance must not join the cluster.
//   - The new instance enters service, and must join the cluster.
//   - An instance returns to the warm pool, and must leave the cluster.
//   - The returned instance enters service again, and must join as a new member.
func WarmPool(ctx context.Context, o *Observer, state string) error {
	group := o.Cloud.Groups()[0].Name
	n := len(o.Cloud.Events())
	if err := o.Cloud.PutWarmPool(group, fakeaws.WarmPool{MaxPrepared: 4, State: state, Reuse: true}); err != nil {
		return err
	}
	fresh, err := o.awaitPooled(ctx, n, state)
	if err != nil {
		return err
	}
	four, err := o.outOfPool(ctx, group, fresh)
	if err != nil {
		return err
	}
	n = len(o.Cloud.Events())
	if err := o.Cloud.SetDesired(group, 3); err != nil {
		return err
	}
	back, err := o.awaitPooled(ctx, n, state)
	if err != nil {
		return err
	}
	again, err := o.outOfPool(ctx, group, back)
	if err != nil {
		return err
	}
	if again[back].ID == four[back].ID {
		return fmt.Errorf("%s has the same member %x as before it returned to the warm pool, want a new member", back, again[back].ID)
	}
	return errors.Join(o.Cloud.DeleteWarmPool(group, true), o.Cloud.SetDesired(group, 3))
}

// awaitPooled waits until an instance has entered the warm pool, and checks that the instance is
// not a member of the cluster.
func (o *Observer) awaitPooled(ctx context.Context, n int, state string) (string, error) {
	e, err := o.AwaitEvent(ctx, n, fakeaws.EnteredPool, "")
	if err != nil {
		return "", err
	}
	members, err := o.Settle(ctx)
	if err == nil && members[e.Instance] != nil {
		err = fmt.Errorf("%s is in the warm pool, but the members are %s", e.Instance, members)
	}
	if err == nil && state == fakeaws.PoolStopped && o.BootID(e.Instance) != "" {
		err = fmt.Errorf("%s runs in a warm pool of stopped instances", e.Instance)
	}
	return e.Instance, err
}

// outOfPool scales the group to four instances, and waits until the given instance has left the
// warm pool and entered service.
func (o *Observer) outOfPool(ctx context.Context, group, id string) (Members, error) {
	n := len(o.Cloud.Events())
	if err := o.Cloud.SetDesired(group, 4); err != nil {
		return nil, err
	}
	if _, err := o.AwaitEvent(ctx, n, fakeaws.InService, id); err != nil {
		return nil, err
	}
	return o.Settle(ctx)
}
