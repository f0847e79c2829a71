package lifecycle

import (
	"context"

	"github.com/quorumd/quorumd/agent/model"
)

// Calls implements the agent's interfaces for AWS. Its fields are single methods of a
// *Client. If an interface contained the client itself, the linker would keep every
// operation of the AWS SDK's clients, and the binary would be twice as large.
type Calls struct {
	group     func(context.Context) (model.Group, error)
	instances func(context.Context, []model.InstanceID) (map[model.InstanceID]model.Instance, error)
	heartbeat func(context.Context, string) error
	complete  func(context.Context, string, model.HookResult) error
	writeTag  func(context.Context, string) error
	deleteTag func(context.Context, string) error

	replaceTag  func(ctx context.Context, old, replacement model.ClusterID) error
	tagInstance func(context.Context, model.ClusterID) error
	tagged      func(context.Context, model.ClusterID) (map[model.InstanceID]model.TaggedInstance, error)
	region      func(context.Context) (model.Region, error)
}

// Calls returns the methods of c that the agent's loop needs.
func (c *Client) Calls() Calls {
	return Calls{group: c.Group, instances: c.Instances, heartbeat: c.Heartbeat, complete: c.Complete, writeTag: c.WriteTag,
		deleteTag: c.DeleteTag, replaceTag: c.ReplaceTag, tagInstance: c.TagInstance, tagged: c.Tagged, region: c.Region}
}

// Group calls [Client.Group].
func (a Calls) Group(ctx context.Context) (model.Group, error) { return a.group(ctx) }

// Instances calls [Client.Instances].
func (a Calls) Instances(ctx context.Context, ids []model.InstanceID) (map[model.InstanceID]model.Instance, error) {
	return a.instances(ctx, ids)
}

// Heartbeat calls [Client.Heartbeat].
func (a Calls) Heartbeat(ctx context.Context, hook string) error { return a.heartbeat(ctx, hook) }

// Complete calls [Client.Complete].
func (a Calls) Complete(ctx context.Context, hook string, r model.HookResult) error {
	return a.complete(ctx, hook, r)
}

// WriteTag calls [Client.WriteTag].
func (a Calls) WriteTag(ctx context.Context, v string) error { return a.writeTag(ctx, v) }

// DeleteTag calls [Client.DeleteTag].
func (a Calls) DeleteTag(ctx context.Context, v string) error { return a.deleteTag(ctx, v) }

// ReplaceTag calls [Client.ReplaceTag].
func (a Calls) ReplaceTag(ctx context.Context, old, replacement model.ClusterID) error {
	return a.replaceTag(ctx, old, replacement)
}

// TagInstance calls [Client.TagInstance].
func (a Calls) TagInstance(ctx context.Context, id model.ClusterID) error {
	return a.tagInstance(ctx, id)
}

// Tagged calls [Client.Tagged].
func (a Calls) Tagged(ctx context.Context, id model.ClusterID) (map[model.InstanceID]model.TaggedInstance, error) {
	return a.tagged(ctx, id)
}

// Region calls [Client.Region].
func (a Calls) Region(ctx context.Context) (model.Region, error) { return a.region(ctx) }
