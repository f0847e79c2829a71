//go:build terraform && linux

package terraform

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	cloudconfig "github.com/quorumd/quorumd/cloud-config"
	"github.com/quorumd/quorumd/test/kit/ownpart"
	"github.com/quorumd/quorumd/test/kit/stacks"
)

// beforeVolumes is the last release without etcd.volume.
const beforeVolumes = "2a3e840c"

// volumes describes the volumes of new instances besides the root volume, their tags, and the key in their quorumd.yaml.
func (c cloud) volumes(t *testing.T) (all []string) {
	t.Helper()
	l := c.launchTemplate(t)
	for _, m := range l.BlockDeviceMappings {
		if *m.DeviceName != "/dev/xvda" {
			all = append(all, fmt.Sprintf("%s %s %d encrypted=%t ends=%t", *m.DeviceName, m.Ebs.VolumeType, *m.Ebs.VolumeSize, *m.Ebs.Encrypted, *m.Ebs.DeleteOnTermination))
		}
	}
	for _, s := range l.TagSpecifications {
		for _, tag := range s.Tags {
			all = append(all, fmt.Sprintf("%s %s=%s", s.ResourceType, *tag.Key, *tag.Value))
		}
	}
	return append(all, regexp.MustCompile(`etcd\.volume.*`).FindAllString(configIn(t, *l.UserData), -1)...)
}

// configIn returns the quorumd.yaml in a launch template's user data for Ignition.
func configIn(t *testing.T, userData string) string {
	t.Helper()
	data, err := base64.StdEncoding.DecodeString(userData)
	must(t, err)
	return stacks.Config(t, data)
}

const secondVolume = "/dev/xvdf gp3 20 encrypted=true ends=true"

// checkVolume checks that new instances get etcd's volume, and the permissions for it.
func (c cloud) checkVolume(t *testing.T, r rig) {
	t.Helper()
	if d := cmp.Diff([]string{secondVolume, "volume quorumd:volumes=" + groupName, cloudconfig.VolumeLine}, c.volumes(t)); d != "" {
		t.Errorf("etcd's volume (-want +got):\n%s", d)
	}
	if policies := r.sh(t, printPolicies); !strings.Contains(policies, "aws:ResourceTag/quorumd:volumes") {
		t.Errorf("the role has no permission for the volumes:\n%s", policies)
	}
}

// initBeforeVolumes writes a directory with the release beforeVolumes, and returns the path of that release.
func (r rig) initBeforeVolumes(t *testing.T, c cloud, flags string) string {
	t.Helper()
	old := buildRelease(t, beforeVolumes)
	r.sh(t, strings.Replace(newManual(t, c).command(t, production, "bin/quorumd init"), "bin/quorumd", old, 1)+flags)
	return old
}

const (
	upgrade  = "bin/quorumd init etcd --update --binary bin/quorumd"
	applyDir = "terraform -chdir=etcd apply"
)

// TestVolumeByUpdate gives a deployed cluster the volumes, with one round of replacements.
func TestVolumeByUpdate(t *testing.T) {
	r, nodes := newRig(t).withMembers(t)
	c := newCloud()
	r.initBeforeVolumes(t, c, "")
	r.sh(t, "terraform -chdir=etcd init\n"+applyDir)
	if got := c.volumes(t); got != nil {
		t.Fatalf("release %s has the volumes %q", beforeVolumes, got)
	}
	before := r.state(t, "etcd")

	r.warns(t, upgrade+"\nterraform -chdir=etcd fmt -check -diff -recursive")
	r.sh(t, applyDir)
	c.checkVolume(t, r)
	nodes.check(t, "222", 1)
	after := r.state(t, "etcd")
	for address, attributes := range before {
		isNew := slices.Contains([]string{"module.cluster.terraform_data.formed", "module.cluster.aws_s3_object.binary"}, address)
		if id := after[address]["id"]; id != attributes["id"] && !isNew {
			t.Errorf("%s had the id %v, and has %v", address, attributes["id"], id)
		}
	}
	r.warns(t, upgrade)
	r.checkNoChanges(t, "terraform -chdir=etcd plan")
}

// TestVolumeByUpdateOfStack compares an updated directory with a new one of the same configuration, and deploys it. When
// moto updates a stack, it keeps the old policies of the role.
func TestVolumeByUpdateOfStack(t *testing.T) {
	r, c := newRig(t), newCloud()
	c.createKeyPair(t, "operator")
	const flags = " --format cloudformation --system fcos --key-pair operator"
	r.initBeforeVolumes(t, c, flags)
	r.warns(t, upgrade)
	r.sh(t, "grep -c 'kms_key: \\|^etcd.volume: ' etcd/quorumd.yaml | grep -x 3")
	r.sh(t, newManual(t, c).command(t, production, "bin/quorumd init")+flags+" --dir new\n"+
		"cp new/quorumd.yaml etcd\n"+upgrade+"\ndiff -r etcd new\netcd/deploy.sh")
	c.checkVolume(t, r)
}

// TestOwnVolumeAfterUpdate checks that an update leaves the operator's volume of docs/install.md alone.
func TestOwnVolumeAfterUpdate(t *testing.T) {
	r, nodes := newRig(t).withMembers(t)
	c := newCloud()
	old := r.initBeforeVolumes(t, c, "")
	ownpart.Run(t, r.dir, map[string]string{"etcd/own.bu": ownpart.Example(t, "filesystems")}, ownpart.Example(t, "--output etcd/own.ign"))
	r.sh(t, strings.Replace(ownpart.Example(t, "--data-disk-size"), "bin/quorumd", old, 1)+"terraform -chdir=etcd init\n"+applyDir+"\ncp etcd/generated.ign before.ign")

	r.warns(t, upgrade, "own.ign provides /var/lib/etcd")
	r.sh(t, applyDir+"\ncmp etcd/generated.ign before.ign")
	nodes.check(t, "222", 1)
	if d := cmp.Diff([]string{secondVolume}, c.volumes(t)); d != "" {
		t.Errorf("the operator's volume (-want +got):\n%s", d)
	}
}

// TestVolumeRefusals checks that Terraform plans no launch template whose instances would never find their volume.
func TestVolumeRefusals(t *testing.T) {
	r, c := newRig(t), newCloud()
	r.write(t, "terraform.tfvars.json", c.variables(t))
	r.write(t, "etcd.tf", generate(t, ""))
	r.sh(t, "terraform init\nterraform plan")
	r.fails(t, "terraform plan -var instance_type=m4.large", 1, "must be a type with Nitro")
	for _, override := range []string{usersOverride, `resource "aws_launch_template" "etcd" {
  tag_specifications {
    resource_type = "volume"
    tags          = { team = "payments" }
  }
}`} {
		r.write(t, "user_override.tf", override)
		r.fails(t, "terraform plan", 1, "lacks the volume /dev/xvdf")
	}
}
