package cloudconfig

import (
	"cmp"
	"slices"

	"github.com/quorumd/quorumd/agent/config"
)

// Default names of the lifecycle hooks.
const (
	launchHook    = "quorumd-launch"
	terminateHook = "quorumd-terminate"
	// hookTimeout is the heartbeat timeout of the hooks in seconds. The agent sends a heartbeat after
	// a third of this time. AWS limits the total time to a hundred times this value, but at most 48
	// hours.
	hookTimeout = 300
)

// securityGroupDescriptions are the descriptions that the releases have given to the members'
// security group. The first one is for new stacks. Never change them, because CloudFormation
// replaces a security group to change its description.
var securityGroupDescriptions = []string{
	"Traffic between etcd members, and between their agents",
	"etcd members and their agents, between themselves",
}

// Intrinsic functions of CloudFormation.
func ref(name string) object { return object{{key: "Ref", value: name}} }
func sub(text string) object { return object{{key: "Fn::Sub", value: text}} }
func getAtt(name, attr string) object {
	return object{{key: "Fn::GetAtt", value: []string{name, attr}}}
}
func findInMap(m, second string) object {
	return object{{key: "Fn::FindInMap", value: []any{m, ref("Size"), second}}}
}

// renderCloudFormation returns a template that creates a complete etcd cluster in an existing VPC.
// Do not put the user data into Fn::Sub, because Fn::Sub would replace each ${...} in it.
func renderCloudFormation(f Format, userData string, c config.Config) ([]byte, error) {
	a := arns{"${AWS::Partition}", "${AWS::Region}", "${AWS::AccountId}", func(s string) any { return sub(s) }}
	policy, err := rolePolicy(a.regionalARN("autoscaling", "autoScalingGroup:*:autoScalingGroupName/${ClusterName}"),
		a.regionalARN("ec2", "instance/*"), ref("AWS::Region"), configRights(c, a)...)
	if err != nil {
		return nil, err
	}
	bucket, prefix := backupLocation(c)
	agents := role(policy)
	if bucket != "" {
		agents = append(agents, afterBucket())
	}
	resources := object{
		{key: "Role", value: agents},
		{key: "InstanceProfile", value: resource("AWS::IAM::InstanceProfile", object{{key: "Roles", value: []any{ref("Role")}}})},
		{key: "MembersSecurityGroup", value: resource("AWS::EC2::SecurityGroup", object{
			{key: "GroupDescription", value: ref("SecurityGroupDescription")},
			{key: "VpcId", value: ref("Vpc")},
		}), note: "Clients of etcd outside this security group need an additional rule."},
	}
	rules := ingress(c)
	resources = append(resources, rules...)
	resources = append(resources,
		pair{key: "LaunchTemplate", value: launchTemplate(userData, c.Image)},
		pair{key: "Group", value: group(c, rules)})
	inputs, conditions := parameters(f, c.Image), object(nil)
	if bucket != "" {
		inputs = append(inputs, backupParameters()...)
		conditions = object{{key: "Conditions", value: object{{key: "HasNewBucket", value: object{
			{key: "Fn::Equals", value: []any{ref("CreateBackupBucket"), "true"}}}}}}}
		resources = append(resources, pair{key: "BackupBucket", value: backupBucket(bucket, prefix)})
	}
	out, err := yamlOf(slices.Concat(object{
		{key: "AWSTemplateFormatVersion", value: "2010-09-09"},
		{key: "Description", value: "An etcd cluster in an Auto Scaling group, managed by quorumd"},
		{key: "Parameters", value: inputs},
		{key: "Mappings", value: mappings(), note: "Surge is the largest number of instances: one more than the size, so that a new member can\nvote before the old one leaves. Percent is the same number in percent of the size."},
	}, conditions, object{
		{key: "Resources", value: resources},
		{key: "Outputs", value: object{
			{key: "GroupName", value: object{{key: "Value", value: ref("Group")}}},
			{key: "SecurityGroup", value: object{{key: "Value", value: getAtt("MembersSecurityGroup", "GroupId")}}},
		}},
	}))
	return slices.Concat([]byte("# aws cloudformation deploy --capabilities CAPABILITY_IAM --template-file ...\n"), out), err
}

func resource(kind string, properties object) object {
	return object{{key: "Type", value: kind}, {key: "Properties", value: properties}}
}

// imageDescription returns the description of the image that this user data needs.
func imageDescription(f Format) string {
	switch f.system() {
	case flatcar:
		return "AMI of Flatcar Container Linux"
	case fedoraCoreOS:
		return "AMI of Fedora CoreOS"
	}
	return "AMI of a systemd Linux with cloud-init"
}

// imageReference returns the ImageId of a launch template, for example resolve:ssm:/payments/image.
// At each launch, EC2 reads the AMI's id from this SSM parameter.
func imageReference(i config.Image) string { return "resolve:ssm:" + i.Parameter }

func parameters(f Format, i config.Image) object {
	parameter := func(kind, words string, more ...pair) object {
		return append(object{{key: "Type", value: kind}, {key: "Description", value: words}}, more...)
	}
	all := object{
		{key: "ClusterName", value: parameter("String", "Name of the group and of its cluster. DO NOT CHANGE IT LATER, because another name creates another group",
			pair{key: "AllowedPattern", value: groupPattern.String()})},
		{key: "Size", value: parameter("Number", "Number of members, which must be odd. An even number tolerates no more failures than the odd number below it",
			pair{key: "Default", value: 3}, pair{key: "AllowedValues", value: []int{1, 3, 5, 7}})},
		{key: "Vpc", value: parameter("AWS::EC2::VPC::Id", "VPC of the members")},
		{key: "Subnets", value: parameter("List<AWS::EC2::Subnet::Id>", "Subnets in three availability zones, so that etcd survives the loss of one. They need access to the AWS APIs")},
	}
	if i.Parameter == "" {
		all = append(all, pair{key: "Image", value: parameter("AWS::EC2::Image::Id", imageDescription(f))})
	}
	return append(all, pair{key: "InstanceType", value: parameter("String", "Instance type. etcd needs a disk with fast fsync and a CPU that is not burstable",
		pair{key: "Default", value: "m7i.large"})},
		pair{key: "SecurityGroupDescription", value: parameter("String", "In an update, this must be the description that the members' security group has. Another text replaces the security group, and new members cannot reach the old ones",
			pair{key: "Default", value: securityGroupDescriptions[0]}, pair{key: "AllowedValues", value: securityGroupDescriptions})})
}

func mappings() object {
	size := func(surge, percent int) object {
		return object{{key: "Surge", value: surge}, {key: "Percent", value: percent}}
	}
	return object{{key: "Sizes", value: object{
		{key: "1", value: size(2, 200)}, {key: "3", value: size(4, 134)},
		{key: "5", value: size(6, 120)}, {key: "7", value: size(8, 115)},
	}}}
}

func role(policy object) object {
	return resource("AWS::IAM::Role", object{
		{key: "AssumeRolePolicyDocument", value: object{
			{key: "Version", value: "2012-10-17"},
			{key: "Statement", value: []object{{
				{key: "Effect", value: "Allow"},
				{key: "Principal", value: object{{key: "Service", value: "ec2.amazonaws.com"}}},
				{key: "Action", value: "sts:AssumeRole"},
			}}},
		}},
		{key: "Policies", value: []object{{
			{key: "PolicyName", value: "quorumd"},
			{key: "PolicyDocument", value: policy},
		}}, note: "The policy contains ClusterName instead of a reference to the group. A reference would be\ncircular, because the group needs the launch template, and the launch template needs this role."},
	})
}

// ingress returns the rules that open the ports of etcd and of the agents, but only between
// instances in the same security group.
func ingress(c config.Config) object {
	var out object
	for _, p := range []struct {
		name, words string
		port        int
	}{
		{"ClientIngress", "etcd clients: members and agents", c.Etcd.ClientPort},
		{"PeerIngress", "etcd peers", c.Etcd.PeerPort},
		{"AgentIngress", "quorumd agents, read-only", c.Listen.AgentPort()},
	} {
		out = append(out, pair{key: p.name, value: resource("AWS::EC2::SecurityGroupIngress", object{
			{key: "Description", value: p.words},
			{key: "GroupId", value: getAtt("MembersSecurityGroup", "GroupId")},
			{key: "SourceSecurityGroupId", value: getAtt("MembersSecurityGroup", "GroupId")},
			{key: "IpProtocol", value: "tcp"},
			{key: "FromPort", value: p.port},
			{key: "ToPort", value: p.port},
		})})
	}
	return out
}

// skipMatching reports whether an instance refresh can skip instances that are up to date. AWS refuses
// such a refresh if the launch template takes its image from an SSM parameter.
func skipMatching(i config.Image) bool { return i.Parameter == "" }

func launchTemplate(userData string, i config.Image) object {
	var image any = ref("Image")
	if i.Parameter != "" {
		image = imageReference(i)
	}
	return resource("AWS::EC2::LaunchTemplate", object{{key: "LaunchTemplateData", value: object{
		{key: "ImageId", value: image},
		{key: "InstanceType", value: ref("InstanceType")},
		{key: "IamInstanceProfile", value: object{{key: "Arn", value: getAtt("InstanceProfile", "Arn")}}},
		{key: "SecurityGroupIds", value: []any{getAtt("MembersSecurityGroup", "GroupId")}},
		{key: "MetadataOptions", value: object{
			{key: "HttpEndpoint", value: "enabled"},
			{key: "HttpTokens", value: "required"},
			{key: "HttpPutResponseHopLimit", value: 1},
		}, note: "Metadata contains the role's credentials. So only IMDSv2 is allowed, and containers with\ntheir own network cannot read metadata."},
		{key: "UserData", value: object{{key: "Fn::Base64", value: userData}}},
	}}})
}

// group returns the Auto Scaling group. It contains the lifecycle hooks, because separate hooks
// would be created too late for the first instances. It depends on the security group's rules,
// because the first members must reach each other.
func group(c config.Config, rules object) object {
	hook := func(name, transition string) object {
		return object{
			{key: "LifecycleHookName", value: name},
			{key: "LifecycleTransition", value: "autoscaling:EC2_INSTANCE_" + transition},
			{key: "HeartbeatTimeout", value: hookTimeout},
			{key: "DefaultResult", value: "ABANDON"},
		}
	}
	var before []string
	for _, r := range rules {
		before = append(before, r.key)
	}
	properties := object{
		{key: "AutoScalingGroupName", value: ref("ClusterName")},
		{key: "VPCZoneIdentifier", value: ref("Subnets")},
		{key: "LaunchTemplate", value: object{
			{key: "LaunchTemplateId", value: ref("LaunchTemplate")},
			{key: "Version", value: getAtt("LaunchTemplate", "LatestVersionNumber")},
		}},
		{key: "MinSize", value: "0", note: "A minimum of Size would prevent Standby and detaching. Both lower the desired capacity."},
		{key: "DesiredCapacity", value: ref("Size")},
		{key: "MaxSize", value: findInMap("Sizes", "Surge")},
		{key: "HealthCheckType", value: "EC2"},
		{key: "LifecycleHookSpecificationList", value: []object{
			hook(cmp.Or(c.Lifecycle.LaunchHook, launchHook), "LAUNCHING"),
			hook(cmp.Or(c.Lifecycle.TerminateHook, terminateHook), "TERMINATING"),
		}},
		{key: "Tags", value: []object{{
			{key: "Key", value: "Name"}, {key: "Value", value: ref("ClusterName")}, {key: "PropagateAtLaunch", value: true}}}},
	}
	return append(object{
		{key: "Type", value: "AWS::AutoScaling::AutoScalingGroup"},
		{key: "DependsOn", value: before},
		{key: "DeletionPolicy", value: "Delete"},
		{key: "UpdateReplacePolicy", value: "Retain",
			note: "Another ClusterName creates another group. The old one keeps running with its data,\noutside this stack."},
		{key: "UpdatePolicy", value: object{{key: "AutoScalingInstanceRefresh", value: object{
			{key: "Strategy", value: "Rolling"},
			{key: "Preferences", value: object{
				{key: "MinHealthyPercentage", value: 100},
				{key: "MaxHealthyPercentage", value: findInMap("Sizes", "Percent")},
				{key: "InstanceWarmup", value: 0},
				{key: "SkipMatching", value: skipMatching(c.Image)},
			}},
		}}}, note: "An update replaces one instance at a time and launches the new one first. The launch hook\n" +
			"completes when the new member votes, so no warmup is necessary. Never use\n" +
			"ReplaceRootVolume, because it would delete the data before the member has left."},
	}, pair{key: "Properties", value: properties})
}
