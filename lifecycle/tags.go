package lifecycle

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorumd/quorumd/agent/model"
)

// WriteTag writes the tag quorumd:cluster-id on the group. If the tag contains the id of another
// cluster, WriteTag changes nothing and returns [ErrTagDiffers].
//
// The caller must read the tag again before it relies on the tag. Another agent can write the tag
// at the same time, because Auto Scaling cannot compare and write in one step.
func (c *Client) WriteTag(ctx context.Context, value string) error {
	if value == "" || len(value) > 256 {
		return fmt.Errorf("write tag: invalid value: must have 1 to 256 characters, has %d", len(value))
	}
	group, g, err := c.readOwnGroup(ctx)
	id, _, _ := strings.Cut(value, " ")
	switch {
	case err != nil:
		return fmt.Errorf("write tag: %w", err)
	case g.TagValue() == value:
		return nil
	case g.ClusterTag != "" && g.ClusterTag != id:
		return fmt.Errorf("write tag %s: %w: %s", value, ErrTagDiffers, g.ClusterTag)
	}
	tag := clusterTag(group, value)
	tag.PropagateAtLaunch = aws.Bool(false)
	in := &autoscaling.CreateOrUpdateTagsInput{Tags: []types.Tag{tag}}
	if _, err := call(ctx, c, serviceAutoScaling, "CreateOrUpdateTags", c.asg.CreateOrUpdateTags, in); err != nil {
		return fmt.Errorf("write tag %s: %w", value, err)
	}
	return nil
}

// DeleteTag removes the tag quorumd:cluster-id from each group of the cluster whose tag contains
// the given id. It returns nil if no group has the tag, and [ErrTagDiffers] if the groups have only
// other ids.
func (c *Client) DeleteTag(ctx context.Context, value string) error {
	_, own, err := c.readOwnGroup(ctx)
	if err != nil {
		return fmt.Errorf("delete tag: %w", err)
	}
	clusterGroups, err := c.readClusterGroups(ctx, own.ClusterName)
	if err != nil {
		return fmt.Errorf("delete tag: %w", err)
	}
	var tags []types.Tag
	other := ""
	for _, g := range append(withoutGroup(clusterGroups, own.Name), own) {
		if g.ClusterTag == value {
			tags = append(tags, clusterTag(g.Name, g.TagValue()))
		} else if g.ClusterTag != "" {
			other = g.ClusterTag
		}
	}
	switch {
	case len(tags) == 0 && other != "":
		return fmt.Errorf("delete tag %s: %w: %s", value, ErrTagDiffers, other)
	case len(tags) == 0:
		return nil
	}
	in := &autoscaling.DeleteTagsInput{Tags: tags}
	if _, err := call(ctx, c, serviceAutoScaling, "DeleteTags", c.asg.DeleteTags, in); err != nil {
		return fmt.Errorf("delete tag %s: %w", value, err)
	}
	return nil
}

// ReplaceTag changes the cluster's id in the tags of all groups of the cluster. After a recovery,
// for example, the cluster has a new id. ReplaceTag overwrites the tags in one call and never
// deletes them, because a new node could start an empty cluster if it found no tag. If the tag of a
// group contains neither the old nor the new id, ReplaceTag changes nothing and returns
// [ErrTagDiffers].
//
// The caller must read the tag again before it relies on the tag, see [Client.WriteTag].
func (c *Client) ReplaceTag(ctx context.Context, old, replacement model.ClusterID) error {
	_, own, err := c.readOwnGroup(ctx)
	var clusterGroups []model.Group
	if err == nil {
		clusterGroups, err = c.readClusterGroups(ctx, own.ClusterName)
	}
	if err != nil {
		return fmt.Errorf("replace tag: %w", err)
	}
	if _, listed := own.Find(c.cfg.Instance); !listed && !slices.Contains(own.Detached, c.cfg.Instance) {
		own.Detached = append(own.Detached, c.cfg.Instance) // new nodes find a detached instance only by this tag
	}
	var tags []types.Tag
	var changed []string
	for _, g := range append(withoutGroup(clusterGroups, own.Name), own) {
		switch g.ClusterTag {
		case replacement.String():
		case old.String(), "":
			g.ClusterTag = replacement.String()
			tag := clusterTag(g.Name, g.TagValue())
			tag.PropagateAtLaunch = aws.Bool(false)
			tags, changed = append(tags, tag), append(changed, g.Name)
		default:
			return fmt.Errorf("replace tag %s with %s: %w: group %s has %s", old, replacement, ErrTagDiffers, g.Name, g.ClusterTag)
		}
	}
	if len(tags) == 0 {
		return nil
	}
	if _, err := call(ctx, c, serviceAutoScaling, "CreateOrUpdateTags", c.asg.CreateOrUpdateTags, &autoscaling.CreateOrUpdateTagsInput{Tags: tags}); err != nil {
		// Name the groups, because the role possibly has the permission only for its own group.
		return fmt.Errorf("replace tag %s with %s on %s: %w", old, replacement, strings.Join(changed, ", "), err)
	}
	return nil
}

// readOwnGroup reads only this instance's group, without its hooks.
func (c *Client) readOwnGroup(ctx context.Context) (name string, g model.Group, err error) {
	name, err = c.groupName(ctx)
	if err != nil {
		return "", model.Group{}, err
	}
	g, found, err := c.readGroup(ctx, name)
	if err == nil && !found {
		err = fmt.Errorf("read group %s: group does not exist", name)
	}
	return name, g, err
}

func clusterTag(group, value string) types.Tag {
	return types.Tag{ResourceId: &group, ResourceType: aws.String(tagResource), Key: aws.String(ClusterTag), Value: &value}
}
