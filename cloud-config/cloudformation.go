package cloudconfig

import (
	"cmp"
	"slices"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/model"
)

// Default names of the lifecycle hooks.
const (
	launchHook    = model.DefaultLaunchHook
	terminateHook = model.DefaultTerminateHook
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
func equals(parameter, value string) object {
	return object{{key: "Fn::Equals", value: []any{ref(parameter), value}}}
}
func differs(parameter, value string) object {
	return object{{key: "Fn::Not", value: []any{equals(parameter, value)}}}
}
func onlyIf(condition string, value any) object {
	return object{{key: "Fn::If", value: []any{condition, value, ref("AWS::NoValue")}}}
}
func findInMap(m, second string) object {
	return object{{key: "Fn::FindInMap", value: []any{m, ref("Size"), second}}}
}

// stack contains the sections of a CloudFormation template.
type stack struct {
	description                                          string
	parameters, mappings, conditions, resources, outputs object
}

// render returns the template as YAML, below the comment head.
func (s stack) render(head string) ([]byte, error) {
	doc := object{{key: "AWSTemplateFormatVersion", value: "2010-09-09"}, {key: "Description", value: s.description}}
	for _, section := range []struct {
		key, note string
		value     object
	}{
		{"Parameters", "", s.parameters},
		{"Mappings", "Surge is the largest number of instances: one more than the size, so that a new member can\nvote before the old one leaves. Percent is the same number in percent of the size.", s.mappings},
		{"Conditions", "", s.conditions}, {"Resources", "", s.resources}, {"Outputs", "", s.outputs},
	} {
		if len(section.value) > 0 {
			doc = append(doc, pair{key: section.key, value: section.value, note: section.note})
		}
	}
	out, err := yamlOf(doc)
	return slices.Concat([]byte(head), out), err
}

// renderCloudFormation returns a template that creates a complete etcd cluster in an existing VPC.
func renderCloudFormation(o Options, userData string, c config.Config) ([]byte, error) {
	names, a := namesIn("${ClusterName}", "${AWS::AccountId}", "${AWS::Region}"), stackARNs()
	a.key, a.ownBucket = getAtt("SecretsKey", "Arn"), c.Backup.URL == unnamed.backupURL()
	c.Backup.URL, c.Certificates.CA = names.Replace(c.Backup.URL), names.Replace(c.Certificates.CA)
	bucket, prefix := backupLocation(c)
	key := stackKey(sub(keyDescription+"${ClusterName}"), "Retain")
	var roleAttributes object
	if bucket != "" {
		roleAttributes = object{afterBucket("The group needs this role, so no instance starts before the bucket is created. If the bucket\n" +
			"exists already, nodes could otherwise restore its backup, and the rollback would terminate them.")}
		key = append(key, afterBucket("If the bucket exists already, the rollback leaves no key behind."))
	}
	s, err := groupStack(o, stackUserData(userData, o.Config, mark{backupsKeyMark, a.key}, mark{secretsKeyMark, a.key},
		mark{unnamed.Bucket(), sub(names.Replace(unnamed.Bucket()))}, mark{unnamed.Name, ref("ClusterName")}), c, a, roleAttributes)
	if err != nil {
		return nil, err
	}
	s.resources = append(s.resources, pair{key: "SecretsKey", value: key, note: "The backups and the CA need this key, so it stays when the stack is deleted."})
	s.outputs = s.outputs.with(object{{key: "Value", value: a.key}}, "KmsKey")
	if needsShortName(o.Config) {
		s.parameters = s.parameters.with(namePattern.String(), "ClusterName", "AllowedPattern").with(shortNameRule+otherNameAdvice, "ClusterName", "ConstraintDescription")
	}
	if bucket != "" {
		s.parameters = append(s.parameters, bucketParameters()...)
		s.conditions = append(s.conditions, pair{key: "HasNewBucket", value: equals("CreateBackupBucket", "true")})
		s.resources = append(s.resources, pair{key: "BackupBucket", value: backupBucket(bucket, prefix, "Retain", c.Backup.Retention())})
	}
	if a.ownBucket { // another bucket can have a policy of the operator
		s.resources = s.resources.with(sub(bucket), "BackupBucket", "Properties", "BucketName")
		s = withTLSPolicy(s, "Retain")
	}
	return s.render("# aws cloudformation deploy --capabilities CAPABILITY_IAM --template-file ...\n")
}

// groupStack returns the group with its role, security group and launch template. userData is a
// string, or a function of CloudFormation that returns one. Do not put the user data into Fn::Sub,
// because Fn::Sub would replace each ${...} in it.
func groupStack(o Options, userData any, c config.Config, a arns, roleAttributes object) (stack, error) {
	policy, err := rolePolicy(c, a.regionalARN("autoscaling", "autoScalingGroup:*:autoScalingGroupName/${ClusterName}"),
		a.regionalARN("ec2", "instance/*"), ref("AWS::Region"), optionalRights(o, c, a)...)
	if err != nil {
		return stack{}, err
	}
	rules := ingress(c)
	return stack{
		description: "An etcd cluster in an Auto Scaling group, managed by quorumd",
		parameters:  slices.Concat(parameters(o.userData(), c.Image), diskParameters(), loginParameters()),
		mappings:    mappings(),
		conditions:  slices.Concat(diskConditions(), loginConditions()),
		resources: slices.Concat(object{
			{key: "Role", value: append(role(policy), roleAttributes...)},
			{key: "InstanceProfile", value: resource("AWS::IAM::InstanceProfile", object{{key: "Roles", value: []any{ref("Role")}}})},
			{key: "MembersSecurityGroup", value: resource("AWS::EC2::SecurityGroup", object{
				{key: "GroupDescription", value: ref("SecurityGroupDescription")},
				{key: "VpcId", value: ref("Vpc")},
			}), note: "Clients of etcd outside this security group need an additional rule."},
		}, rules, loginResources(), object{
			{key: "LaunchTemplate", value: launchTemplate(userData, c.Image)},
			{key: "Group", value: group(c, rules)},
		}),
		outputs: object{
			{key: "GroupName", value: object{{key: "Value", value: ref("Group")}}},
			{key: "SecurityGroup", value: object{{key: "Value", value: members()}}},
		},
	}.withVolume(c), nil
}

func stackARNs() arns {
	return arns{partition: "${AWS::Partition}", region: "${AWS::Region}", account: "${AWS::AccountId}", group: ref("ClusterName"), text: func(s string) any { return sub(s) }}
}

// members returns the id of the members' security group.
func members() object { return getAtt("MembersSecurityGroup", "GroupId") }

func parameter(kind, words string, more ...pair) object {
	return append(object{{key: "Type", value: kind}, {key: "Description", value: words}}, more...)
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
	all := object{
		{key: "ClusterName", value: parameter("String", "Name of the group and of its cluster. DO NOT CHANGE IT LATER, because another name creates another group",
			pair{key: "AllowedPattern", value: stackGroupPattern.String()})},
		// The size is a string, because it is a key of the mappings.
		{key: "Size", value: parameter("String", "Number of members, which must be odd. An even number tolerates no more failures than the odd number below it",
			pair{key: "Default", value: "3"}, pair{key: "AllowedValues", value: []string{"1", "3", "5", "7"}})},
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
		out = append(out, pair{key: p.name, value: openPort(p.words, members(), p.port)})
	}
	return out
}

// openPort returns the rule that opens a port of the members for the security group source.
func openPort(words string, source object, port int) object {
	return resource("AWS::EC2::SecurityGroupIngress", object{
		{key: "Description", value: words},
		{key: "GroupId", value: members()},
		{key: "SourceSecurityGroupId", value: source},
		{key: "IpProtocol", value: "tcp"},
		{key: "FromPort", value: port},
		{key: "ToPort", value: port},
	})
}

// skipMatching reports whether an instance refresh can skip instances that are up to date. AWS refuses
// such a refresh if the launch template takes its image from an SSM parameter.
func skipMatching(i config.Image) bool { return i.Parameter == "" }

// inLaunchTemplate returns the path of a key of the launch template, below the stack's resources.
func inLaunchTemplate(key string) []string {
	return []string{"LaunchTemplate", "Properties", "LaunchTemplateData", key}
}

func launchTemplate(userData any, i config.Image) object {
	var image any = ref("Image")
	if i.Parameter != "" {
		image = imageReference(i)
	}
	return resource("AWS::EC2::LaunchTemplate", object{{key: "LaunchTemplateData", value: object{
		{key: "ImageId", value: image},
		{key: "InstanceType", value: ref("InstanceType")},
		{key: "IamInstanceProfile", value: object{{key: "Arn", value: getAtt("InstanceProfile", "Arn")}}},
		{key: "SecurityGroupIds", value: []any{members()}},
		{key: "KeyName", value: onlyIf("HasKeyPair", ref("KeyPair"))},
		{key: "BlockDeviceMappings", value: stackDisks(rootVolume(), nil)},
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
		{key: "InstanceMaintenancePolicy", value: object{
			{key: "MinHealthyPercentage", value: 0},
			{key: "MaxHealthyPercentage", value: 100},
		}, note: "An unhealthy instance must end without waiting for its replacement, which cannot join while\n" +
			"etcd is down. This overrides the account's setting launchBeforeTerminate. An update has its\n" +
			"own percentages."},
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
