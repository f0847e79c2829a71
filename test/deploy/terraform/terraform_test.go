//go:build terraform && linux

package terraform

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	cloudconfig "github.com/quorumd/quorumd/cloud-config"
	"github.com/quorumd/quorumd/lifecycle"
)

const (
	imageParameter = "/quorumd/etcd/image"
	caParameter    = "/quorumd/etcd/ca"
)

// usersFile is a file of a user next to the generated one. It has its own provider block, and uses
// every name of the generated file.
const usersFile = `
provider "aws" {}

output "names" {
  value = [
    var.name, var.size, var.vpc, var.subnets, var.image, var.instance_type, local.max_size, local.max_percentage,
    data.aws_partition.current.id, data.aws_region.current.id, data.aws_caller_identity.current.id,
    aws_iam_role.etcd.id, aws_iam_role_policy.etcd.id, aws_iam_instance_profile.etcd.id, aws_security_group.etcd.id,
    keys(aws_vpc_security_group_ingress_rule.etcd), keys(aws_vpc_security_group_egress_rule.etcd),
    aws_launch_template.etcd.id, aws_autoscaling_group.etcd.id,
  ]
}
`

// usersOverride sets the key pair and the disk without the variables, which earlier files lack.
const usersOverride = `
resource "aws_launch_template" "etcd" {
  key_name = "my-key"
  block_device_mappings {
    device_name = "/dev/xvda"
    ebs { volume_size = 50 }
  }
}
`

// generate returns the Terraform file for a group whose agents write everything that they can.
func generate(t *testing.T, setting string) string {
	t.Helper()
	out, err := cloudconfig.Render(cloudconfig.Terraform, cloudconfig.Options{
		Binary: cloudconfig.Download{Present: true},
		Config: []byte("backup: {url: 's3://backups/etcd'}\n" +
			"endpoint: {name: etcd.example.com, zone: Z0123456789ABCDEFGHIJ}\n" +
			"image: {parameter: " + imageParameter + "}\n" +
			"certificates: {ca: " + caParameter + "}\n" + setting),
	})
	must(t, err)
	return string(out)
}

// advice returns the top-level block of a page in docs that begins with this text.
func advice(t *testing.T, page, begin string) string {
	t.Helper()
	text, err := os.ReadFile("../../../docs/" + page)
	must(t, err)
	for _, indent := range []string{" {4}", " {7}"} { // the second is that of a numbered step
		if block := regexp.MustCompile(`(?ms)^` + indent + regexp.QuoteMeta(begin) + `.*?^` + indent + `}\n`).Find(text); block != nil {
			return string(block)
		}
	}
	t.Fatalf("docs/%s has no block that begins with %s", page, begin)
	return ""
}

func edit(t *testing.T, text, old, replacement string) string {
	t.Helper()
	if strings.Count(text, old) != 1 {
		t.Fatalf("the file does not contain %q exactly once", old)
	}
	return strings.Replace(text, old, replacement, 1)
}

// TestApply changes one group step by step, because each apply takes several seconds.
func TestApply(t *testing.T) {
	r, c := newRig(t), newCloud()
	generated := generate(t, cloudconfig.NoVolumeLine) // usersOverride replaces all volumes, see TestVolumeRefusals
	unprotected := edit(t, generated, "[initial_lifecycle_hook, tag]", "[initial_lifecycle_hook]")
	const tagBlock = "\n  tag {\n"
	withTag := func(file, key, value string) string {
		return edit(t, file, tagBlock, tagBlock+`key = "`+key+"\"\nvalue = \""+value+"\"\npropagate_at_launch = false\n}"+tagBlock)
	}
	step := func(name string, want group, run func(t *testing.T)) {
		ok := t.Run(name, func(t *testing.T) {
			run(t)
			want.Tags["Name"] = groupName
			if d := cmp.Diff(want, c.group(t)); d != "" {
				t.Errorf("group (-want +got):\n%s", d)
			}
		})
		if !ok {
			t.FailNow() // the next step needs the result of this one
		}
	}
	type tags = map[string]string
	const id = lifecycle.ClusterTag

	step("a new group gets the tags of the file", group{3, tags{"quorumd:cluster": "payments"}}, func(t *testing.T) {
		r.write(t, "terraform.tfvars.json", c.variables(t))
		r.write(t, "etcd.tf", withTag(generated, "quorumd:cluster", "payments"))
		r.write(t, "user.tf", usersFile)
		r.write(t, "image.tf", edit(t, advice(t, "install.md", `resource "aws_ssm_parameter"`), "ami-...", "ami-00000000000000001"))
		r.write(t, "user_override.tf", usersOverride)
		c.createKeyPair(t, "my-key")
		r.terraform(t, "init")
		r.terraform(t, "apply", "-auto-approve")
		if l := c.launchTemplate(t); l.KeyName == nil || len(l.BlockDeviceMappings) != 1 || l.UserData == nil {
			t.Errorf("the launch template lacks the key pair, the disk or the user data: %+v", l)
		}
	})
	// This step proves that the other steps can fail.
	step("without ignore_changes, apply deletes the tag", group{3, tags{}}, func(t *testing.T) {
		c.writeClusterTag(t, "a1")
		r.write(t, "etcd.tf", unprotected)
		r.terraform(t, "apply", "-auto-approve")
	})
	step("another size and another tag", group{5, tags{id: "a1", "team": "payments"}}, func(t *testing.T) {
		c.writeClusterTag(t, "a1")
		instance := c.writeMemberTag(t, "member")
		ssm(t, "PutParameter", parameter{Name: caParameter, Value: "ca", Type: "SecureString"})
		ssm(t, "PutParameter", parameter{Name: imageParameter, Value: "ami-0123456789abcdef0", Type: "String", DataType: "aws:ec2:image", Overwrite: true})
		r.write(t, "etcd.tf", generated)
		r.write(t, "tag.tf", advice(t, "groups.md", `resource "aws_autoscaling_group_tag"`))
		r.terraform(t, "apply", "-auto-approve", "-var", "size=5")
		got := []string{c.memberTag(t, instance), ssm(t, "GetParameter", parameter{Name: imageParameter}), ssm(t, "GetParameter", parameter{Name: caParameter})}
		if d := cmp.Diff([]string{"member", "ami-0123456789abcdef0", "kms:alias/aws/ssm:ca"}, got); d != "" {
			t.Errorf("the member's tag, the image, and the CA as moto encrypts it (-want +got):\n%s", d)
		}
	})
	step("a group at zero, with a new id between plan and apply", group{3, tags{id: "b2"}}, func(t *testing.T) {
		c.scale(t, 0)
		c.suspendLaunches(t)
		r.write(t, "tag.tf", "")
		r.terraform(t, "plan", "-out", "saved.plan")
		c.writeClusterTag(t, "b2")
		r.terraform(t, "apply", "saved.plan")
		if s := c.describe(t).SuspendedProcesses; len(s) > 0 {
			t.Errorf("%s is still suspended, but docs/install.md says that apply resumes it", *s[0].ProcessName)
		}
	})
	step("an old id in the file", group{3, tags{id: "b2"}}, func(t *testing.T) {
		r.write(t, "etcd.tf", withTag(generated, id, "a1"))
		r.terraform(t, "apply", "-auto-approve")
	})
	step("an existing group with ignore_tags", group{5, tags{id: "b2", "team": "search"}}, func(t *testing.T) {
		r.write(t, "etcd.tf", withTag(unprotected, "team", "search"))
		r.write(t, "user.tf", advice(t, "groups.md", `provider "aws"`))
		r.terraform(t, "apply", "-auto-approve", "-var", "size=5")
	})
	step("a replacement gets the tags of the file, and no copy of the id", group{3, tags{"quorumd:cluster": "payments"}}, func(t *testing.T) {
		r.write(t, "etcd.tf", edit(t, withTag(generated, "quorumd:cluster", "payments"), "its data.\n    prevent_destroy = true", "its data."))
		r.write(t, "user.tf", usersFile)
		r.terraform(t, "apply", "-auto-approve", "-replace", "aws_autoscaling_group.etcd")
	})
}
