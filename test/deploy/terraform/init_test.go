//go:build terraform && linux

package terraform

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/google/go-cmp/cmp"

	cloudconfig "github.com/quorumd/quorumd/cloud-config"
	"github.com/quorumd/quorumd/lifecycle"
	"github.com/quorumd/quorumd/test/kit/stacks"
	"github.com/quorumd/quorumd/test/world/iam"
)

// printPolicies prints the policies of the only role.
const printPolicies = `role=$(aws iam list-roles --output text --query 'Roles[0].RoleName')
for name in $(aws iam list-role-policies --role-name "$role" --output text --query PolicyNames); do
	aws iam get-role-policy --role-name "$role" --policy-name "$name"
done`

// checkInstances checks the image, the disks and the login of new instances.
func (c cloud) checkInstances(t *testing.T, r rig, image, keyPair string, sessions bool) {
	t.Helper()
	l := c.launchTemplate(t)
	got := []string{aws.ToString(l.ImageId), aws.ToString(l.KeyName)}
	for _, m := range l.BlockDeviceMappings {
		got = append(got, fmt.Sprint(*m.DeviceName, " ", m.Ebs.VolumeType, " ", *m.Ebs.VolumeSize, " ", *m.Ebs.Encrypted))
	}
	policies := r.sh(t, printPolicies)
	got = append(got, fmt.Sprint(strings.Contains(policies, "ssmmessages:OpenDataChannel")))
	if d := cmp.Diff([]string{image, keyPair, "/dev/xvda gp3 50 true", "/dev/xvdf gp3 20 true", fmt.Sprint(sessions)}, got); d != "" {
		t.Errorf("image, key pair, disk and Session Manager (-want +got):\n%s", d)
	}
	c.checkVolume(t, r)
}

// onlyKey returns the ARN of the key that a template has created.
func onlyKey(t *testing.T, r rig) string {
	t.Helper()
	// moto cannot describe a key of a stack. The keys of AWS have an alias.
	ofAWS := r.sh(t, "aws kms list-aliases --output text --query 'Aliases[].TargetKeyId'")
	found := slices.DeleteFunc(strings.Fields(r.sh(t, "aws kms list-keys --output text --query 'Keys[].KeyArn'")),
		func(arn string) bool { return strings.Contains(ofAWS, filepath.Base(arn)) })
	if len(found) != 1 {
		t.Fatalf("got the keys %q, want one", found)
	}
	return found[0]
}

// checkDeployment checks that the instances get the user data of the directory with the id of the
// real zone, and that the things which this user data names exist. It returns the deployment.
func (c cloud) checkDeployment(t *testing.T, r rig) cloudconfig.Deployment {
	t.Helper()
	var d cloudconfig.Deployment
	must(t, json.Unmarshal(r.read(t, "etcd/init.json"), &d))
	d.Zone = filepath.Base(strings.TrimSpace(r.sh(t, "aws route53 list-hosted-zones --output text --query 'HostedZones[].Id'")))
	want, err := d.UserData(stacks.WithKey(cloudconfig.WithVolume(d.Config()), onlyKey(t, r)))
	must(t, err)
	got, err := base64.StdEncoding.DecodeString(*c.launchTemplate(t).UserData)
	must(t, err)
	if diff := cmp.Diff(string(want), string(got)); diff != "" {
		t.Errorf("user data (-want +got):\n%s", diff)
	}
	r.sh(t, "aws s3 cp "+d.BinarySource()+" - | cmp - bin/quorumd")
	policies := r.sh(t, printPolicies)
	for _, arn := range []string{"route53:::hostedzone/" + d.Zone, "s3:::" + strings.TrimPrefix(d.BinarySource(), "s3://")} {
		if !regexp.MustCompile(regexp.QuoteMeta(arn) + `["']`).MatchString(policies) {
			t.Errorf("the role has no permission for %s:\n%s", arn, policies)
		}
	}
	c.checkPorts(t)
	return d
}

// checkPorts checks from which security groups the members can be reached.
func (c cloud) checkPorts(t *testing.T) {
	t.Helper()
	out, err := c.ec2.DescribeSecurityGroups(t.Context(), &ec2.DescribeSecurityGroupsInput{})
	must(t, err)
	descriptions, got := map[string]string{}, []string(nil)
	for _, g := range out.SecurityGroups {
		descriptions[*g.GroupId] = *g.Description
	}
	for _, g := range out.SecurityGroups {
		if *g.GroupId != c.launchTemplate(t).SecurityGroupIds[0] {
			continue
		}
		for _, p := range g.IpPermissions {
			for _, source := range p.UserIdGroupPairs {
				words := strings.Fields(descriptions[*source.GroupId])
				got = append(got, fmt.Sprint(*p.FromPort, " ", words[len(words)-1]))
			}
			for _, source := range p.IpRanges {
				got = append(got, fmt.Sprint(*p.FromPort, " ", *source.CidrIp))
			}
		}
	}
	slices.Sort(got)
	want := []string{"22 pair", "2379 agents", "2379 etcd", "2380 agents", "2381 metrics", "2382 agents", "9382 metrics"}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("open ports, with the last word of the source's description (-want +got):\n%s", d)
	}
}

// writeAsAgents writes everything that the agents write. The result checks that it is still there.
func (c cloud) writeAsAgents(t *testing.T, r rig, d cloudconfig.Deployment) (checkKept func()) {
	t.Helper()
	c.writeClusterTag(t, "a1")
	c.writeMemberTag(t, "member")
	ssm(t, "PutParameter", parameter{Name: caParameter, Value: "ca", Type: "SecureString"})
	ssm(t, "PutParameter", parameter{Name: imageParameter, Value: "ami-000000a3", Type: "String", DataType: "aws:ec2:image", Overwrite: true})
	backup := "s3://" + d.Bucket() + "/backups/clusters/a1"
	r.sh(t, "aws s3 cp etcd/quorumd.yaml "+backup+"\naws route53 change-resource-record-sets --hosted-zone-id "+d.Zone+
		" --change-batch 'Changes=[{Action=UPSERT,ResourceRecordSet={Name="+d.DNSName+",Type=A,TTL=10,ResourceRecords=[{Value=10.0.0.1}]}}]'")
	return func() {
		t.Helper()
		r.sh(t, "aws s3 ls "+backup+"\naws route53 list-resource-record-sets --hosted-zone-id "+d.Zone+" | grep -F 10.0.0.1")
		got := []string{ssm(t, "GetParameter", parameter{Name: imageParameter}), ssm(t, "GetParameter", parameter{Name: caParameter})}
		if d := cmp.Diff([]string{"ami-000000a3", "kms:alias/aws/ssm:ca"}, got); d != "" {
			t.Errorf("the image, and the CA as moto encrypts it (-want +got):\n%s", d)
		}
	}
}

// TestInitTerraform follows the manual from init to the deletion of the cluster.
func TestInitTerraform(t *testing.T) {
	r, c := newRig(t), newCloud()
	m := newManual(t, c)
	r.sh(t, m.command(t, production, "bin/quorumd init"))
	r.sh(t, m.command(t, production, "terraform -chdir=etcd init")+"\nterraform -chdir=etcd fmt -check -diff -recursive")
	apply := m.command(t, production, "terraform -chdir=etcd apply")

	r.whileJoining(t).fails(t, apply, 1, "etcd has not formed")
	created := *c.describe(t).AutoScalingGroupARN
	if out := r.sh(t, apply); !strings.Contains(out, "3 of 3 members") || !strings.Contains(out, `"https://etcd.quorumd.internal:2379"`) {
		t.Errorf("the second apply must wait for the members, and print the endpoint:\n%s", out)
	}
	d := c.checkDeployment(t, r)
	c.checkInstances(t, r, "resolve:ssm:"+imageParameter, "", true)
	if image := ssm(t, "GetParameter", parameter{Name: imageParameter}); image != newestFlatcar {
		t.Errorf("the first image is %s, want %s", image, newestFlatcar)
	}
	// TestSystemsTrial judges the requests of a fleet by the policies of CloudFormation.
	policies := r.state(t, "etcd").policies(t, "module.cluster.")
	key := onlyKey(t, r)
	sameKey := cmp.Transformer("key", func(word string) string { return strings.ReplaceAll(word, key, stacks.Key(d)) })
	if want := iam.OfStacks(t, d); !cmp.Equal(slices.Concat(want.Role, want.Bucket), slices.Concat(policies.Role, policies.Bucket), sameInIAM, sameKey) {
		t.Errorf("policies (-CloudFormation +Terraform):\n%s", cmp.Diff(want, policies, sameInIAM, sameKey))
	}
	judgeRole(t, policies, d, "", "", key)
	r.sh(t, "aws s3api get-bucket-versioning --bucket "+d.Bucket()+" | grep Enabled")
	r.sh(t, m.command(t, production, "aws ec2 describe-instances")+" | grep -c running | grep -x 3")
	r.sh(t, m.command(t, production, "aws ec2 describe-volumes"))

	checkKept := c.writeAsAgents(t, r, d)
	r.sh(t, "terraform -chdir=etcd plan -detailed-exitcode")

	// The size changes first, because moto cannot launch instances from a template's second version.
	update := m.command(t, nodesPage, "bin/quorumd init etcd --update") + "\n" + apply
	refreshing, nodes := r.withMembers(t)
	refreshing.sh(t, update)
	nodes.check(t, "11111", 0)
	r.write(t, "etcd/quorumd.yaml", string(r.read(t, "etcd/quorumd.yaml"))+"log: {level: debug}\n")
	r.fails(t, apply, 1, "has changed")
	refreshing.sh(t, update)
	nodes.check(t, "22222", 1)
	if diff := cmp.Diff(group{5, map[string]string{"Name": groupName, lifecycle.ClusterTag: "a1"}}, c.group(t)); diff != "" || *c.describe(t).AutoScalingGroupARN != created {
		t.Errorf("the group must be the one of the first apply, with another size (-want +got):\n%s", diff)
	}

	destroy := m.command(t, production, "terraform -chdir=etcd destroy")
	r.fails(t, destroy, 1, "prevent_destroy")
	r.write(t, "etcd/module/destroy_override.tf", advice(t, "production.md", `resource "aws_autoscaling_group"`))
	r.sh(t, destroy)
	checkKept()
	r.fails(t, "terraform -chdir=etcd destroy", 1, "prevent_destroy")
	r.write(t, "etcd/module/key_override.tf", "resource \"aws_kms_key\" \"quorumd_secrets\" {\n  lifecycle { prevent_destroy = false }\n}\n")
	r.fails(t, "terraform -chdir=etcd destroy", 1, "BucketNotEmpty")
	r.sh(t, "aws kms describe-key --key-id "+key+" --output text --query KeyMetadata.KeyState | grep -x Enabled")
	r.sh(t, m.command(t, production, "terraform -chdir=etcd state rm"))
	r.sh(t, "aws s3 ls s3://"+d.Bucket()+"/backups/clusters/a1")
}

// TestInitEncrypted deploys a new cluster with encrypted backups. Its nodes create the key, so no file has one.
func TestInitEncrypted(t *testing.T) {
	r, c := newRig(t), newCloud()
	m := newManual(t, c)
	r.sh(t, m.command(t, production, "bin/quorumd init")+" --encrypt-backups")
	r.sh(t, m.command(t, production, "terraform -chdir=etcd init")+"\n"+m.command(t, production, "terraform -chdir=etcd apply"))
	r.sh(t, "grep -F 'key_parameter: /quorumd/etcd/backup-key' etcd/quorumd.yaml")
	r.fails(t, "grep -rI AGE-SECRET-KEY-1 etcd", 1, "")
	if policies := r.sh(t, printPolicies); strings.Count(policies, "parameter/quorumd/etcd/backup-key") != 3 {
		t.Errorf("the role must be allowed to create the key, to read it, and to decrypt it:\n%s", policies)
	}
}

// TestInitCloudFormation follows the manual from init to a second creation of the cluster.
func TestInitCloudFormation(t *testing.T) {
	r, c := newRig(t), newCloud()
	m := newManual(t, c)
	c.createKeyPair(t, "my key")
	r.sh(t, m.command(t, production, "bin/quorumd init etcd --format cloudformation")+" --system fcos --key-pair 'my key'")
	// In an update, moto takes each default for a change, and then fails on a resource whose condition is false.
	deploy := m.command(t, production, "etcd/deploy.sh") + " PermissionsBoundary= RolePath= Policies= SecurityGroups= DiskKmsKey= BucketKmsKey= ClientCidr="

	r.whileJoining(t).fails(t, deploy, 1, "etcd has not formed")
	d := c.checkDeployment(t, r)
	c.checkInstances(t, r, "resolve:ssm:"+imageParameter, "my key", false)
	if image := ssm(t, "GetParameter", parameter{Name: imageParameter}); image != stableFCOS {
		t.Errorf("the first image is %s, want %s", image, stableFCOS)
	}
	checkKept := c.writeAsAgents(t, r, d)
	// Unlike AWS, moto refuses a change set if the template has the same text as before. It also has no
	// outputs after a change set.
	const touch = "echo \"# $$\" | tee -a etcd/base.yaml etcd/group.yaml\n"
	if out := r.sh(t, touch+deploy); !strings.Contains(out, "3 of 3 members") {
		t.Errorf("the second run must wait for the members:\n%s", out)
	}
	if id := c.group(t).Tags[lifecycle.ClusterTag]; id != "a1" {
		t.Errorf("the group's tag is %q after the second run, want a1", id)
	}
	r.sh(t, m.command(t, production, "aws cloudformation delete-stack"))
	checkKept()

	r.write(t, "etcd/quorumd.yaml", string(r.read(t, "etcd/quorumd.yaml"))+"log: {level: debug}\n")
	r.fails(t, deploy, 2, "has changed")
	r.sh(t, m.command(t, nodesPage, "bin/quorumd init etcd --update")+"\n"+touch+deploy)
	if size := c.group(t).Capacity; size != 5 {
		t.Errorf("the new group has the size %d, want 5", size)
	}
	checkKept()
}

// TestInitBadInput checks the mistakes that only AWS can reveal.
func TestInitBadInput(t *testing.T) {
	r, c := newRig(t), newCloud()
	m := newManual(t, c)
	create := func(line string) string { return strings.TrimSpace(r.sh(t, m.ids.Replace(line)+" --output text")) }
	vpc := create("aws ec2 create-vpc --cidr-block 10.0.0.0/16 --query Vpc.VpcId")
	var subnets []string
	for i, zone := range "abca" {
		out, err := c.ec2.CreateSubnet(t.Context(), &ec2.CreateSubnetInput{VpcId: &vpc, CidrBlock: aws.String(fmt.Sprintf("10.0.%d.0/24", i)), AvailabilityZone: aws.String(region + string(zone))})
		must(t, err)
		subnets = append(subnets, *out.Subnet.SubnetId)
	}
	zone := filepath.Base(create("aws route53 create-hosted-zone --name example.com --caller-reference 1 --query HostedZone.Id"))
	create("aws route53 change-resource-record-sets --hosted-zone-id " + zone +
		" --change-batch 'Changes=[{Action=UPSERT,ResourceRecordSet={Name=www.example.com,Type=A,TTL=10,ResourceRecords=[{Value=10.0.0.1}]}}]'")
	private := filepath.Base(create("aws route53 create-hosted-zone --name example.net --caller-reference 2 --query HostedZone.Id " +
		"--hosted-zone-config Comment=other,PrivateZone=true --vpc VPCRegion=" + region + ",VPCId=" + vpc))
	create("aws autoscaling create-auto-scaling-group --auto-scaling-group-name taken --min-size 0 --max-size 0 --vpc-zone-identifier subnet-a --instance-id " +
		create("aws ec2 run-instances --image-id ami-... --query 'Instances[0].InstanceId'"))

	network := m.ids.Replace(" --vpc vpc-... --subnets subnet-a,subnet-b,subnet-c ")
	for args, want := range map[string]string{
		"etcd --vpc " + vpc + " --subnets " + strings.Join(slices.Delete(slices.Clone(subnets), 2, 3), ","): "only in us-east-1a and us-east-1b",
		"etcd --vpc " + vpc + " --subnets " + strings.Join(subnets, ","):                                    "--enable-dns-hostnames",
		"taken" + network:                                                       "group taken exists already",
		"etcd" + network + "--vpc " + vpc:                                       "not to " + vpc,
		"etcd" + network + "--subnets subnet-00000000":                          "invalid --subnets for account",
		"etcd" + network + "--image " + armFlatcar:                              "is for arm64, but the binary",
		"etcd" + network + "--image " + stableFCOS:                              "a release of flatcar",
		"etcd" + network + "--image ami-00000000":                               "invalid --image for account",
		"etcd" + network + "--instance-type m7g.large":                          "is for arm64, but the binary",
		"etcd" + network + "--instance-type m7g.large --image " + oldFlatcar:    "is for arm64, but the image",
		"etcd" + network + "--instance-type m99.large":                          "--instance-type",
		"etcd" + network + "--key-pair nobody":                                  "invalid --key-pair for account",
		"etcd" + network + "--zone " + private:                                  "cannot resolve the private zone example.net",
		"etcd" + network + "--zone Z0":                                          "invalid --zone for account",
		"etcd" + network + "--zone " + zone + " --dns-name etcd.notexample.com": "must be a name in the zone example.com",
		"etcd" + network + "--zone " + zone + " --dns-name www.example.com":     "has a record of the type A already",
	} {
		r.fails(t, "bin/quorumd init --dir out "+args, 2, want)
		if _, err := os.Stat(filepath.Join(r.dir, "out")); err == nil {
			t.Fatalf("quorumd init %s has written a directory", args)
		}
	}

	// With a URL, the instance type chooses the architecture. The module needs no zone and no upload.
	r.sh(t, "bin/quorumd init etcd"+network+"--zone "+zone+" --instance-type m7g.large --binary-url s3://tools/quorumd --binary-sha256 "+strings.Repeat("1", 64))
	r.sh(t, "grep -F "+armFlatcar+" etcd/quorumd_inputs.tf\ngrep -F etcd.example.com etcd/quorumd.yaml\nterraform -chdir=etcd init\nterraform -chdir=etcd plan")
	r.fails(t, "bin/quorumd init etcd --update --instance-type m7i.large", 2, "is for x86_64, but the image")
	r.sh(t, "bin/quorumd init etcd --update --etcd-version 3.5.35 2>&1 | grep -F 'undo an unfinished upgrade'")
	r.fails(t, "bin/quorumd init etcd --update --etcd-version 3.7.3", 2, "first upgrade to 3.6")
}
