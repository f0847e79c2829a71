package account

import (
	"context"
	"errors"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorumd/quorumd/agent/model"
)

// This file finds and deletes the resources of Auto Scaling and EC2. Without a size for its pages, EC2 returns all that match.

func (a *Account) findGroup(ctx context.Context) ([]string, error) {
	out, err := a.groups.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{a.spec.Name}})
	if err != nil {
		return nil, err
	}
	return each(out.AutoScalingGroups, func(g asgtypes.AutoScalingGroup) *string { return g.AutoScalingGroupName }), nil
}

// removeGroup waits for no hook, because the agents may be broken.
func (a *Account) removeGroup(ctx context.Context, name string) error {
	return failure(a.groups.DeleteAutoScalingGroup(ctx, &autoscaling.DeleteAutoScalingGroupInput{AutoScalingGroupName: &name, ForceDelete: aws.Bool(true)}))
}

func (a *Account) findInstances(ctx context.Context) ([]string, error) {
	alive := filter("instance-state-name", "pending", "running", "stopping", "stopped", "shutting-down")
	tagged, errTagged := a.instances(ctx, slices.Concat(alive, a.tagged()))
	nodes, errNodes := a.instances(ctx, slices.Concat(alive, filter("tag:aws:autoscaling:groupName", a.spec.Name)))
	ids := each(slices.Concat(tagged, nodes), func(i ec2types.Instance) *string { return i.InstanceId })
	slices.Sort(ids)
	return slices.Compact(ids), errors.Join(errTagged, errNodes)
}

func (a *Account) removeInstance(ctx context.Context, id string) error {
	return failure(a.ec2.TerminateInstances(ctx, &ec2.TerminateInstancesInput{InstanceIds: []string{id}}))
}

// findVolumes returns the volumes of the nodes. That of the client ends with its instance.
func (a *Account) findVolumes(ctx context.Context) ([]string, error) {
	out, err := a.ec2.DescribeVolumes(ctx, &ec2.DescribeVolumesInput{Filters: filter("tag:"+model.VolumesTagKey, a.spec.Name)})
	if err != nil {
		return nil, err
	}
	// A volume can stay in the state "deleting" for many minutes, but costs nothing then.
	kept := slices.DeleteFunc(out.Volumes, func(v ec2types.Volume) bool {
		return v.State == ec2types.VolumeStateDeleting || v.State == ec2types.VolumeStateDeleted
	})
	return each(kept, func(v ec2types.Volume) *string { return v.VolumeId }), nil
}

func (a *Account) removeVolume(ctx context.Context, id string) error {
	return failure(a.ec2.DeleteVolume(ctx, &ec2.DeleteVolumeInput{VolumeId: &id}))
}

func (a *Account) findTemplates(ctx context.Context) (ids []string, err error) {
	for pages := ec2.NewDescribeLaunchTemplatesPaginator(a.ec2, &ec2.DescribeLaunchTemplatesInput{Filters: a.tagged()}); pages.HasMorePages(); {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return ids, err
		}
		ids = append(ids, each(page.LaunchTemplates, func(t ec2types.LaunchTemplate) *string { return t.LaunchTemplateId })...)
	}
	return ids, nil
}

func (a *Account) removeTemplate(ctx context.Context, id string) error {
	return failure(a.ec2.DeleteLaunchTemplate(ctx, &ec2.DeleteLaunchTemplateInput{LaunchTemplateId: &id}))
}

func (a *Account) findKeyPairs(ctx context.Context) ([]string, error) {
	out, err := a.ec2.DescribeKeyPairs(ctx, &ec2.DescribeKeyPairsInput{Filters: filter("key-name", a.spec.Name)})
	if err != nil {
		return nil, err
	}
	return each(out.KeyPairs, func(k ec2types.KeyPairInfo) *string { return k.KeyName }), nil
}

func (a *Account) removeKeyPair(ctx context.Context, name string) error {
	return failure(a.ec2.DeleteKeyPair(ctx, &ec2.DeleteKeyPairInput{KeyName: &name}))
}

func (a *Account) findSecurityGroups(ctx context.Context) ([]string, error) {
	out, err := a.ec2.DescribeSecurityGroups(ctx, &ec2.DescribeSecurityGroupsInput{Filters: a.tagged()})
	if err != nil {
		return nil, err
	}
	return each(out.SecurityGroups, func(g ec2types.SecurityGroup) *string { return g.GroupId }), nil
}

// removeSecurityGroup first removes the rules, because the groups name each other. So it can fail at the first attempt.
func (a *Account) removeSecurityGroup(ctx context.Context, id string) error {
	out, err := a.ec2.DescribeSecurityGroupRules(ctx, &ec2.DescribeSecurityGroupRulesInput{Filters: filter("group-id", id)})
	if err != nil {
		return err
	}
	for _, r := range out.SecurityGroupRules {
		switch rule := []string{*r.SecurityGroupRuleId}; {
		case r.ReferencedGroupInfo == nil:
		case aws.ToBool(r.IsEgress):
			err = errors.Join(err, failure(a.ec2.RevokeSecurityGroupEgress(ctx, &ec2.RevokeSecurityGroupEgressInput{GroupId: &id, SecurityGroupRuleIds: rule})))
		default:
			err = errors.Join(err, failure(a.ec2.RevokeSecurityGroupIngress(ctx, &ec2.RevokeSecurityGroupIngressInput{GroupId: &id, SecurityGroupRuleIds: rule})))
		}
	}
	return errors.Join(err, failure(a.ec2.DeleteSecurityGroup(ctx, &ec2.DeleteSecurityGroupInput{GroupId: &id})))
}

func (a *Account) findSubnets(ctx context.Context) ([]string, error) {
	out, err := a.ec2.DescribeSubnets(ctx, &ec2.DescribeSubnetsInput{Filters: a.tagged()})
	if err != nil {
		return nil, err
	}
	return each(out.Subnets, func(s ec2types.Subnet) *string { return s.SubnetId }), nil
}

func (a *Account) removeSubnet(ctx context.Context, id string) error {
	return failure(a.ec2.DeleteSubnet(ctx, &ec2.DeleteSubnetInput{SubnetId: &id}))
}

func (a *Account) findGateways(ctx context.Context) ([]string, error) {
	out, err := a.ec2.DescribeInternetGateways(ctx, &ec2.DescribeInternetGatewaysInput{Filters: a.tagged()})
	if err != nil {
		return nil, err
	}
	return each(out.InternetGateways, func(g ec2types.InternetGateway) *string { return g.InternetGatewayId }), nil
}

func (a *Account) removeGateway(ctx context.Context, id string) error {
	out, err := a.ec2.DescribeInternetGateways(ctx, &ec2.DescribeInternetGatewaysInput{InternetGatewayIds: []string{id}})
	if err != nil {
		return err
	}
	for _, g := range out.InternetGateways {
		for _, use := range g.Attachments {
			if _, err := a.ec2.DetachInternetGateway(ctx, &ec2.DetachInternetGatewayInput{InternetGatewayId: &id, VpcId: use.VpcId}); err != nil {
				return err
			}
		}
	}
	return failure(a.ec2.DeleteInternetGateway(ctx, &ec2.DeleteInternetGatewayInput{InternetGatewayId: &id}))
}

func (a *Account) findVPCs(ctx context.Context) ([]string, error) {
	out, err := a.ec2.DescribeVpcs(ctx, &ec2.DescribeVpcsInput{Filters: a.tagged()})
	if err != nil {
		return nil, err
	}
	return each(out.Vpcs, func(v ec2types.Vpc) *string { return v.VpcId }), nil
}

func (a *Account) removeVPC(ctx context.Context, id string) error {
	return failure(a.ec2.DeleteVpc(ctx, &ec2.DeleteVpcInput{VpcId: &id}))
}
