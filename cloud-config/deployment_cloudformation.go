package cloudconfig

import (
	_ "embed"
	"slices"
	"strconv"
	"strings"

	"github.com/quorumd/quorumd/agent/model/shell"
)

//go:embed templates/deploy.sh.tmpl
var deployText string

// readID returns the script's command that reads the id of a resource of the first stack into a variable.
func readID(variable, resource string) string {
	return variable + `=$(aws cloudformation describe-stack-resource --region "$region" --stack-name "$base" --logical-resource-id ` + resource + ` \
	--output text --query StackResourceDetail.PhysicalResourceId)
`
}

// cloudFormationFiles returns two templates, and the script that deploys them. The bucket needs its
// own stack, because the binary must be in it before the first instance starts. Also, the rollback
// of the group could delete neither a bucket nor a zone to which the agents have written.
func (p plan) cloudFormationFiles() ([]File, error) {
	b := withTLSPolicy(withBucketKey(p.baseStack()), "RetainExceptOnCreate")
	base, err := b.render(generatedHead)
	if err != nil {
		return nil, err
	}
	s, err := p.groupStack()
	if err != nil {
		return nil, err
	}
	group, err := p.withOperatorParameters(s).render(generatedHead)
	if err != nil {
		return nil, err
	}
	var sums string
	var arguments []string
	for _, s := range p.checksums() {
		sums += s[1] + "  " + s[0] + "\n"
	}
	for _, v := range p.stackParameters() {
		arguments = append(arguments, shell.Quote(v[0]+"="+v[1]))
	}
	between := readID("key", "SecretsKey")
	arguments = append(arguments, `"SecretsKey=$key"`)
	if p.Zone == "" {
		between += readID("zone", "Zone")
		arguments = append(arguments, `"Zone=$zone"`)
	}
	if p.BinaryURL == "" {
		between += shell.Command("aws s3 cp --only-show-errors --region", p.Region, BinaryFile, p.BinarySource()) + "\n"
	}
	if p.bundle != nil {
		between += shell.Command("aws s3 cp --only-show-errors --region", p.Region, BundleFile, p.bundle.In(p.OwnURL())) + "\n"
	}
	return []File{
		{"base.yaml", 0o644, base},
		{"group.yaml", 0o644, group},
		{DeployScript, 0o755, p.fill(deployText, values{"Checksums": sums, "Between": between,
			"Arguments": strings.Join(argumentNames(b), " "), "Parameters": strings.Join(arguments, " \\\n\t")})},
		p.waitFile(),
	}, nil
}

// stackParameters returns the names and values of the parameters of the group's stack. The script
// passes each of them, because an update would otherwise keep the old value.
func (p plan) stackParameters() [][2]string {
	return [][2]string{
		{"ClusterName", p.Name}, {"Size", strconv.Itoa(p.Size)}, {"Vpc", p.VPC}, {"Subnets", strings.Join(p.Subnets, ",")},
		{"InstanceType", p.InstanceType}, {"DiskSize", strconv.Itoa(p.DiskGiB)}, {"DiskDevice", p.DiskDevice},
		{"SessionManager", strconv.FormatBool(p.SessionManager)}, {"KeyPair", p.KeyPair},
	}
}

// baseStack returns the resources that outlive the group.
func (p plan) baseStack() stack {
	s := stack{
		description: "What outlives the group of an etcd cluster: its backups, its key, its image and its DNS zone",
		parameters:  bucketParameters(),
		conditions:  object{{key: "HasNewBucket", value: equals("CreateBackupBucket", "true")}},
		resources: object{
			{key: "BackupBucket", value: backupBucket(p.Bucket(), backupPrefix, "RetainExceptOnCreate", p.config.Backup.Retention())},
			{key: "SecretsKey", value: stackKey(keyDescription+p.Name, "RetainExceptOnCreate"), note: "The backups and the CA need this key, so it stays when the stack is deleted."},
			{key: "Image", value: resource("AWS::SSM::Parameter", object{
				{key: "Name", value: p.ImageParameter()},
				{key: "Type", value: "String"},
				{key: "DataType", value: "aws:ec2:image"},
				{key: "Value", value: p.Image},
			}), note: "The agents write newer images to this parameter. A change of this resource would write the\nfirst image again."},
		},
	}
	if p.Zone == "" {
		s.resources = append(s.resources, pair{key: "Zone", value: resource("AWS::Route53::HostedZone", object{
			{key: "Name", value: p.DNSName},
			{key: "VPCs", value: []object{{{key: "VPCId", value: p.VPC}, {key: "VPCRegion", value: ref("AWS::Region")}}}},
		})})
		s.outputs = object{{key: "Zone", value: object{{key: "Value", value: ref("Zone")}}}}
	}
	return s
}

func (p plan) groupStack() (stack, error) {
	a := stackARNs()
	a.ownBucket, a.key = true, a.regionalARN("kms", "key/${SecretsKey}")
	marks := []mark{{secretsKeyMark, a.key}, {backupsKeyMark, object{{key: "Fn::If", value: []any{"Has" + bucketKey.name, ref(bucketKey.name), a.key}}}}}
	if p.Zone == "" {
		marks = append(marks, mark{zoneMark, ref("Zone")})
		a.zone = a.globalARN("route53", "hostedzone/${Zone}")
	}
	s, err := groupStack(p.options, stackUserData(p.userData, p.options.Config, marks...), p.config, a, nil)
	if err != nil {
		return s, err
	}
	// wait.sh starts the instance refresh. AWS would refuse that of CloudFormation if it has a desired
	// configuration, because the image comes from a parameter.
	s.resources = s.resources.with(nil, "Group", "UpdatePolicy")
	s.parameters = append(s.parameters, pair{key: "SecretsKey", value: parameter("String", "The id of the resource SecretsKey of base.yaml",
		pair{key: "AllowedPattern", value: "^[0-9a-f-]{36}$"})})
	s.outputs = s.outputs.with(object{{key: "Value", value: a.key}}, "KmsKey")
	if p.Zone == "" {
		s.parameters = append(s.parameters, pair{key: "Zone", value: parameter("String", "The output Zone of base.yaml",
			pair{key: "AllowedPattern", value: zoneIDPattern.String()})})
	}
	for _, o := range p.outputs() {
		s.outputs = append(s.outputs, pair{key: o.cloudFormation, value: object{{key: "Description", value: o.words}, {key: "Value", value: o.value}}})
	}
	for _, a := range p.accesses() {
		name := strings.ToUpper(a.name[:1]) + a.name[1:]
		s.resources = append(s.resources, accessResources(name, a)...)
		s.outputs = append(s.outputs, pair{key: name + "SecurityGroup", value: object{
			{key: "Description", value: a.words}, {key: "Value", value: getAtt(name+"Access", "GroupId")}}})
	}
	return s, nil
}

// accessResources returns a security group that reaches some ports of the members. Its own rules
// replace the default rule, which would let its machines connect to every address.
func accessResources(name string, a access) object {
	var egress []object
	var rules object
	for _, p := range a.ports {
		egress = append(egress, object{{key: "Description", value: a.name}, {key: "DestinationSecurityGroupId", value: members()},
			{key: "IpProtocol", value: "tcp"}, {key: "FromPort", value: p.number}, {key: "ToPort", value: p.number}})
		rules = append(rules, pair{key: name + "To" + p.name, value: openPort(a.name, getAtt(name+"Access", "GroupId"), p.number)})
	}
	return slices.Concat(object{{key: name + "Access", value: resource("AWS::EC2::SecurityGroup", object{
		{key: "GroupDescription", value: a.words},
		{key: "VpcId", value: ref("Vpc")},
		{key: "SecurityGroupEgress", value: egress},
	})}}, rules)
}
