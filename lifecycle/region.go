package lifecycle

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorumd/quorumd/agent/policy"
)

// Region reads the groups and the instances of all clusters in this account and region. It ignores
// an instance whose tag quorumd:member is invalid, so that a mistake in one cluster does not stop
// the others. If it can read only the groups, it returns them with the field MembersErr, and the
// error.
func (c *Client) Region(ctx context.Context) (policy.Region, error) {
	groups, err := c.foundedGroups(ctx)
	if err != nil {
		return policy.Region{}, err
	}
	r := policy.Region{Groups: groups, Members: map[policy.InstanceID]policy.RegionMember{}}
	in := &ec2.DescribeInstancesInput{Filters: []types.Filter{{Name: aws.String("tag-key"), Values: []string{MemberTag}}}}
	err = c.eachInstance(ctx, in, func(id policy.InstanceID, i policy.Instance, a *types.Instance) error {
		if tag, err := memberTag(a); err == nil && tag != 0 {
			r.Members[id] = policy.RegionMember{TaggedInstance: tagged(i, a, tag)}
		}
		return nil
	})
	if err != nil {
		err = fmt.Errorf("read instances with tag %s: %w", MemberTag, err)
		return policy.Region{Groups: groups, MembersErr: err.Error()}, err
	}
	return r, nil
}
