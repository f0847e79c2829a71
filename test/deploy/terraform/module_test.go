//go:build terraform && linux

package terraform

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	cloudconfig "github.com/quorumd/quorumd/cloud-config"
	"github.com/quorumd/quorumd/test/kit/checkout"
	"github.com/quorumd/quorumd/test/kit/stacks"
)

// state has the attributes of each resource in Terraform's state, by its address.
type state map[string]map[string]any

func (r rig) state(t *testing.T, dir string) state {
	t.Helper()
	var file struct {
		Resources []struct {
			Module, Mode, Type, Name string
			Instances                []struct {
				Key        json.RawMessage `json:"index_key"`
				Attributes map[string]any
			}
		}
	}
	must(t, json.Unmarshal(r.read(t, filepath.Join(dir, "terraform.tfstate")), &file))
	s := state{}
	for _, res := range file.Resources {
		for _, i := range res.Instances {
			address := strings.TrimPrefix(res.Module+"."+res.Type+"."+res.Name, ".")
			if i.Key != nil {
				address += "[" + string(i.Key) + "]"
			}
			if res.Mode == "managed" {
				s[address] = i.Attributes
			}
		}
	}
	return s
}

// text returns an attribute as JSON, or as it is if it is a string.
func (s state) text(t *testing.T, address, attribute string) string {
	t.Helper()
	if s[address] == nil {
		t.Fatalf("the state has no %s", address)
	}
	if text, ok := s[address][attribute].(string); ok {
		return text
	}
	text, err := json.Marshal(s[address][attribute])
	must(t, err)
	return string(text)
}

// company is the code of a platform team. Its default provider has a region that the module must not use.
const company = `
provider "aws" { region = "eu-west-1" }
provider "aws" {
  alias  = "production"
  region = "us-east-1"
}
resource "aws_kms_key" "own" { provider = aws.production }
resource "aws_s3_bucket" "shared" {
  provider = aws.production
  bucket   = "shared"
}
resource "aws_security_group" "own" { provider = aws.production }
resource "aws_iam_policy" "own" {
  provider = aws.production
  policy   = jsonencode({ Version = "2012-10-17", Statement = [{ Effect = "Allow", Action = "*", Resource = "*" }] })
}
variable "tagged" {
  type    = bool
  default = false
}
variable "egress" {
  type    = map(string)
  default = { vpc = "10.0.0.0/16" }
}
variable "buckets" {
  type    = map(string)
  default = { search = "shared" }
}
`

// settings has each variable of the manual's table, with values that the first plan does not know.
const settings = `
      name                 = each.key
      tags                 = var.tagged ? { team = each.key } : {}
      permissions_boundary = aws_iam_policy.own.arn
      role_path            = "/platform/"
      policies             = { logs = aws_iam_policy.own.arn }
      security_groups      = [aws_security_group.own.id]
      disk_kms_key         = aws_kms_key.own.arn
      bucket_kms_key       = aws_kms_key.own.arn
      bucket               = lookup(var.buckets, each.key, null)
      client_cidrs         = ["10.20.0.0/16"]
      egress               = var.egress
      depends_on           = [aws_s3_bucket.shared]
`

// TestModule deploys two clusters with the manual's for_each. One of them uses an existing bucket.
func TestModule(t *testing.T) {
	r, nodes := newRig(t).withMembers(t)
	m := newManual(t, newCloud())
	r.sh(t, m.command(t, production, "bin/quorumd init"))
	call := edit(t, m.ids.Replace(advice(t, "production.md", `module "etcd"`)), "\n      name            = each.key\n", settings)
	r.write(t, "main.tf", company+call)
	r.sh(t, "terraform init")
	r.sh(t, "mkdir .aws\nprintf '[profile production]\\naws_access_key_id=test\\naws_secret_access_key=test\\n' >.aws/config")
	r.sh(t, "terraform apply")
	r.checkNoChanges(t, "terraform plan")

	t.Log("a change on which the module depends replaces nothing")
	r.write(t, "main.tf", edit(t, company, `bucket   = "shared"`, "bucket = \"shared\"\ntags = { a = 1 }")+call)
	if plan := r.sh(t, "terraform plan -refresh=false"); !strings.Contains(plan, ", 0 to destroy") || strings.Contains(plan, "aws_launch_template.etcd will") {
		t.Errorf("the plan must destroy nothing, and keep the launch templates:\n%s", plan)
	}
	r.write(t, "main.tf", company+call)
	r.fails(t, `terraform plan -refresh=false -var 'buckets={search="other"}'`, 1, "These values of a cluster cannot change")

	r.fails(t, `terraform plan -refresh=false -var 'egress={}'`, 1, "must reach at least S3")

	t.Log("the manual's moved block renames the module")
	renamed := edit(t, call, `module "etcd"`, `module "kv"`)
	r.write(t, "main.tf", company+renamed+"\n"+advice(t, "production.md", "moved {"))
	if plan := r.sh(t, "terraform get\nterraform plan -refresh=false"); !strings.Contains(plan, "0 to add, 0 to change, 0 to destroy") {
		t.Errorf("the plan must change nothing:\n%s", plan)
	}
	r.write(t, "main.tf", company+call)
	r.sh(t, "terraform get")

	// This is only a plan, because moto cannot change such rules.
	plan := r.sh(t, `terraform plan -refresh=false -var 'egress={a="pl-0000000a", b="sg-0000000b", c="fd00::/8"}'`)
	for _, want := range []string{`prefix_list_id += "pl-0000000a"`, `referenced_security_group_id += "sg-0000000b"`, `cidr_ipv6 += "fd00::/8"`} {
		if !regexp.MustCompile(want).MatchString(plan) {
			t.Errorf("the plan lacks %s:\n%s", want, plan)
		}
	}

	// The tags come last, because moto reports those of a launch template wrongly. No plan is then empty.
	t.Log("new tags replace the members of both clusters, and need no binary")
	r.sh(t, "rm etcd/quorumd\nterraform apply -var tagged=true")
	nodes.check(t, "222222", 2)
	s := r.state(t, ".")
	for name, store := range map[string]string{"payments": "", "search": "shared/"} {
		t.Run(name, func(t *testing.T) { s.checkCluster(t, r, name, store) })
	}
}

// sameApply creates what the module needs in the same apply, so the first plan knows none of these values.
const sameApply = `
provider "aws" {}
resource "aws_s3_bucket" "backups" { bucket_prefix = "backups" }
resource "aws_eip" "office" {}
resource "aws_vpc" "own" { cidr_block = "10.9.0.0/16" }
resource "aws_subnet" "own" {
  count      = 3
  vpc_id     = aws_vpc.own.id
  cidr_block = "10.9.${count.index}.0/24"
}
module "etcd" {
  source          = "./etcd/module"
  name            = "payments"
  first_image     = "ami-000000a1"
  vpc             = aws_vpc.own.id
  subnets         = aws_subnet.own[*].id
  bucket          = aws_s3_bucket.backups.id
  client_cidrs    = ["10.20.0.0/16"]
  client_networks = { office = "${aws_eip.office.public_ip}/32" }
}
`

// TestModuleInSameApply deploys the module together with its bucket, its network, and the address of a client.
func TestModuleInSameApply(t *testing.T) {
	r, _ := newRig(t).withMembers(t)
	r.sh(t, newManual(t, newCloud()).command(t, production, "bin/quorumd init"))
	r.write(t, "main.tf", sameApply)
	r.sh(t, "terraform fmt -check -diff -recursive etcd\nterraform init") // init warns about the local provider
	if out := r.sh(t, "terraform apply"); strings.Contains(out, "Warning:") {
		t.Errorf("Terraform warns:\n%s", out)
	}
	s := r.state(t, ".")
	for _, c := range [][3]string{
		{"aws_s3_object.binary", "bucket", s.text(t, "aws_s3_bucket.backups", "id")},
		{`aws_vpc_security_group_ingress_rule.etcd_clients["office"]`, "cidr_ipv4", s.text(t, "aws_eip.office", "public_ip") + "/32"},
		{`aws_vpc_security_group_ingress_rule.etcd_clients["10.20.0.0/16"]`, "cidr_ipv4", "10.20.0.0/16"},
	} {
		if got := s.text(t, "module.etcd."+c[0], c[1]); got != c[2] {
			t.Errorf("%s.%s is %s, want %s", c[0], c[1], got, c[2])
		}
	}
	if s["module.etcd.aws_s3_bucket.etcd[0]"] != nil {
		t.Error("the module has created a bucket of its own")
	}
	// The provider of the tests is older than the deprecation of this attribute, so it does not warn yet.
	r.sh(t, "! grep -r --include '*.tf' 'aws_region[.]current[.]' etcd")
}

// checkNoChanges checks that a plan is empty, except that moto loses the description of a new rule that
// names a security group.
func (r rig) checkNoChanges(t *testing.T, plan string) {
	t.Helper()
	const lost = `^ *(~ resource "aws_vpc_security_group_(in|e)gress_rule"|\+ description |~ update in-place)`
	out := r.sh(t, plan)
	for _, change := range regexp.MustCompile(`(?m)^ *[-+~/]+ .*`).FindAllString(out, -1) {
		if !regexp.MustCompile(lost).MatchString(change) {
			t.Fatalf("the plan has the change %q:\n%s", change, out)
		}
	}
}

// checkCluster checks one cluster of TestModule. store is the existing bucket with a slash, or empty.
func (s state) checkCluster(t *testing.T, r rig, name, store string) {
	module := `module.etcd["` + name + `"].`
	var d cloudconfig.Deployment
	must(t, json.Unmarshal(r.read(t, "etcd/init.json"), &d))
	d.Name, d.DNSName, d.Zone = name, name+".quorumd.internal", s.text(t, module+"aws_route53_zone.etcd", "zone_id")
	inStore := strings.NewReplacer("s3://", "s3://"+store, "init "+name, "init etcd")
	key, ownKey := s.text(t, "aws_kms_key.own", "arn"), s.text(t, module+"aws_kms_key.quorumd_secrets", "arn")
	configuration := edit(t, string(stacks.WithKey(cloudconfig.WithVolume(d.Config()), ownKey)), "backup.kms_key: "+ownKey, "backup.kms_key: "+key)
	want, err := d.UserData([]byte(inStore.Replace(configuration)))
	must(t, err)
	got, err := base64.StdEncoding.DecodeString(s.text(t, module+"aws_launch_template.etcd", "user_data"))
	must(t, err)
	if diff := cmp.Diff(inStore.Replace(string(want)), string(got)); diff != "" {
		t.Errorf("user data (-want +got):\n%s", diff)
	}
	r.sh(t, "aws s3 ls "+inStore.Replace(d.BinarySource()))

	policy, group := s.text(t, "aws_iam_policy.own", "arn"), s.text(t, "aws_security_group.own", "id")
	judgeRole(t, s.policies(t, module), d, store, key, ownKey)
	checks := [][3]string{
		{"aws_autoscaling_group.etcd", "arn", ":" + region + ":"},
		{"aws_autoscaling_group.etcd", "tag", `"value":"` + name + `"`},
		{"aws_launch_template.etcd", "image_id", "resolve:ssm:" + d.ImageParameter()},
		{"aws_launch_template.etcd", "tag_specifications", `{"resource_type":"volume","tags":{"quorumd:volumes":"` + name + `","team":"` + name + `"}}`},
		{"aws_launch_template.etcd", "block_device_mappings", key},
		{"aws_launch_template.etcd", "vpc_security_group_ids", group},
		{"aws_iam_role.etcd", "permissions_boundary", policy},
		{"aws_iam_role.etcd", "arn", ":role/platform/"},
		{"aws_iam_role_policy.etcd", "policy", key},
		{`aws_iam_role_policy_attachment.etcd_further["logs"]`, "policy_arn", policy},
		{`aws_vpc_security_group_ingress_rule.etcd_clients["10.20.0.0/16"]`, "from_port", "2379"},
		{`aws_vpc_security_group_egress_rule.etcd["vpc"]`, "cidr_ipv4", "10.0.0.0/16"},
		{`aws_vpc_security_group_egress_rule.etcd_members["etcd peers"]`, "to_port", "2380"},
	}
	if store == "" {
		checks = append(checks, [3]string{"aws_s3_bucket_server_side_encryption_configuration.etcd_key[0]", "rule", key})
	}
	for _, c := range checks {
		if got := s.text(t, module+c[0], c[1]); !strings.Contains(got, c[2]) {
			t.Errorf("%s.%s is %s, want it to contain %s", c[0], c[1], got, c[2])
		}
	}
	for address, attributes := range s {
		local, inModule := strings.CutPrefix(address, module)
		_, hasTags := attributes["tags"]
		switch {
		case !inModule:
		case store != "" && strings.HasPrefix(local, "aws_s3_bucket"):
			t.Errorf("%s must not exist with an existing bucket", local)
		case attributes["cidr_ipv4"] == "0.0.0.0/0" || attributes["cidr_ipv6"] == "::/0":
			t.Errorf("%s is open to all addresses", local)
		case local == "aws_s3_object.binary": // it gets no tags, because an object can have only 10
		case local == "aws_launch_template.etcd": // moto does not report its own tags
		case hasTags && !strings.Contains(s.text(t, address, "tags"), name):
			t.Errorf("%s lacks the tag", local)
		}
	}
}

// TestUpdateOfDirectory deploys a directory of release 636d9e95, with files of the operator, and updates it.
func TestUpdateOfDirectory(t *testing.T) {
	r, nodes := newRig(t).withMembers(t)
	c := newCloud()
	m := newManual(t, c)
	r.sh(t, strings.Replace(m.command(t, production, "bin/quorumd init"), "bin/quorumd", buildRelease(t, "636d9e95"), 1))
	r.write(t, "etcd/main.tf", advice(t, "groups.md", `resource "aws_autoscaling_group_tag"`)+"output \"mine\" { value = [aws_s3_bucket.etcd.id, aws_route53_zone.etcd.id, var.image] }\n")
	r.write(t, "etcd/mine_override.tf", "resource \"aws_launch_template\" \"etcd\" { description = \"mine\" }\n")
	r.sh(t, "terraform -chdir=etcd init\nterraform -chdir=etcd apply")
	c.writeClusterTag(t, "a1")
	before := r.state(t, "etcd")

	r.warns(t, "bin/quorumd init etcd --update", "bucket_requires_tls = false", "binary is too old")
	r.warns(t, "bin/quorumd init etcd --update\nterraform -chdir=etcd fmt -check -diff group.tf cluster.tf outputs.tf quorumd_inputs.tf", "binary is too old")
	out := r.sh(t, "terraform -chdir=etcd apply")
	changes := regexp.MustCompile(`# (\S+) (?:must be replaced|will be destroyed)`).FindAllStringSubmatch(out, -1)
	if len(changes) != 1 || changes[0][1] != "terraform_data.formed" {
		t.Errorf("the update must replace only terraform_data.formed:\n%s", out)
	}
	after := r.state(t, "etcd")
	for address, attributes := range before {
		if id := after[address]["id"]; id != attributes["id"] && address != "terraform_data.formed" {
			t.Errorf("%s had the id %v, and has %v", address, attributes["id"], id)
		}
	}
	// The members are replaced once, because that release did not limit Docker's log, and had no KMS key.
	was, is := before.userData(t), after.userData(t)
	key, old := after.text(t, "aws_kms_key.quorumd_secrets", "arn"), configIn(t, before.text(t, "aws_launch_template.etcd", "user_data"))
	encode := func(text string) []byte { return base64.StdEncoding.AppendEncode(nil, []byte(text)) }
	was.Storage = bytes.Replace(was.Storage, encode(old), encode(old+"backup.kms_key: "+key+"\ncertificates.kms_key: "+key+"\n"), 1)
	is.Systemd.Units = slices.DeleteFunc(is.Systemd.Units, func(u ignitionUnit) bool { return u.Name == "docker.service" })
	was.edit("20-quorumd-stop.conf", "[Service]\n", "[Service]\nEnvironment=HTTP_PROXY= HTTPS_PROXY= http_proxy= https_proxy=\n")
	was.edit("quorumd.service", " setrlimit\n", " setrlimit setpriority\n")
	was.edit("quorumd-doctor.service", "ProtectSystem=strict\nReadWritePaths=/var/lib\n", "ProtectSystem=full\n")
	if diff := cmp.Diff(was, is); diff != "" {
		t.Errorf("the update has changed more of the user data than these units and the key (-before +after):\n%s", diff)
	}
	nodes.check(t, "222", 1)
	if id := c.group(t).Tags["quorumd:cluster-id"]; id != "a1" {
		t.Errorf("the group's tag is %q, want a1", id)
	}
	r.checkNoChanges(t, "terraform -chdir=etcd plan")
}

// ignition has the parts of Flatcar's user data.
type ignition struct {
	Ignition, Storage json.RawMessage
	Systemd           struct{ Units []ignitionUnit }
}

type ignitionUnit struct {
	Name, Contents string
	Enabled, Mask  bool
	Dropins        []struct{ Name, Contents string }
}

// edit replaces a text in the unit or the drop-in with this name.
func (c *ignition) edit(name, old, text string) {
	for i := range c.Systemd.Units {
		u := &c.Systemd.Units[i]
		if u.Name == name {
			u.Contents = strings.Replace(u.Contents, old, text, 1)
		}
		for j, d := range u.Dropins {
			if d.Name == name {
				u.Dropins[j].Contents = strings.Replace(d.Contents, old, text, 1)
			}
		}
	}
}

// userData returns the user data of a directory without a module. It fails for a part that type ignition lacks.
func (s state) userData(t *testing.T) (config ignition) {
	t.Helper()
	d := json.NewDecoder(base64.NewDecoder(base64.StdEncoding, strings.NewReader(s.text(t, "aws_launch_template.etcd", "user_data"))))
	d.DisallowUnknownFields()
	must(t, d.Decode(&config))
	return config
}

// buildRelease returns the binary of a release. It shares the directory of package releases.
func buildRelease(t *testing.T, name string) string {
	t.Helper()
	root, err := checkout.Root()
	must(t, err)
	commit, err := exec.CommandContext(t.Context(), "git", "rev-parse", "--verify", name+"^{commit}").Output()
	must(t, err)
	binary := filepath.Join(root, ".cache/releases", strings.TrimSpace(string(commit)), "bin/quorumd")
	if _, err := os.Stat(binary); err != nil {
		t.Fatalf("%v: run make terraform-check, which builds this release", err)
	}
	return binary
}

// TestStackParameters deploys the templates with each parameter of the manual.
func TestStackParameters(t *testing.T) {
	r, c := newRig(t), newCloud()
	m := newManual(t, c)
	r.sh(t, m.command(t, production, "bin/quorumd init etcd --format cloudformation"))
	r.fails(t, "etcd/deploy.sh Boundary=arn:x", 2, "invalid argument Boundary=")
	const key = "arn:aws:kms:us-east-1:123456789012:key/1234"
	made := strings.Fields(r.sh(t, `aws iam create-policy --policy-name boundary --output text --query Policy.Arn --policy-document `+
		`'{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "*", "Resource": "*"}]}'`+
		"\naws ec2 create-security-group --group-name own --description own --output text --query GroupId"))
	r.sh(t, fmt.Sprintf("%s RolePath=/platform/ Policies=%s SecurityGroups=%s DiskKmsKey=%s BucketKmsKey=%[4]s", m.command(t, production, "etcd/deploy.sh PermissionsBoundary="), made[0], made[1], key))
	l := c.launchTemplate(t)
	if !slices.Contains(l.SecurityGroupIds, made[1]) || len(l.SecurityGroupIds) != 2 {
		t.Errorf("the launch template has the groups %v, want two with %s", l.SecurityGroupIds, made[1])
	}
	c.checkVolume(t, r)
	for _, m := range l.BlockDeviceMappings {
		if m.Ebs.KmsKeyId == nil || *m.Ebs.KmsKeyId != key {
			t.Errorf("%s lacks the key %s", *m.DeviceName, key)
		}
	}
	out := r.sh(t, printPolicies+"\naws iam get-role --role-name $role\naws ec2 describe-security-groups")
	for _, want := range []string{key, "role/platform/", `"PermissionsBoundaryArn": "` + made[0], "10.20.0.0/16"} {
		if !strings.Contains(out, want) {
			t.Errorf("the role and the security groups lack %s:\n%s", want, out)
		}
	}
}
