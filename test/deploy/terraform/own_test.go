//go:build terraform && linux

package terraform

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/test/kit/ownpart"
	"github.com/quorumd/quorumd/test/kit/testca"
)

// addOwnPart adds the examples of the manual and a secret. The command deploy must refuse them until the update.
func (r rig) addOwnPart(t *testing.T, deploy string, refusal int) {
	t.Helper()
	ca, err := testca.New("company")
	must(t, err)
	ownpart.Write(t, r.dir, ca.PEM)
	r.sh(t, "echo PASSWORD=hunter2 >etcd/agent.env; touch etcd/files/.hidden etcd/files/old~ etcd/files/Z; ln -s Z etcd/files/pre-reboot.d-link")
	r.fails(t, deploy, refusal, "files/ has changed")
	if out := r.sh(t, ownpart.Example(t, "--data-disk-size")); strings.Count(out, "Warning") != 2 ||
		!strings.Contains(out, "insecure plaintext HTTP proxy") || !strings.Contains(out, "has removed etcd.volume") {
		t.Errorf("init must print only the warnings that the manual explains:\n%s", out)
	}
}

// checkOwnPart checks that a new instance gets its second volume, and can download the operator's part.
func (c cloud) checkOwnPart(t *testing.T, r rig) {
	t.Helper()
	l := c.launchTemplate(t)
	data, err := base64.StdEncoding.DecodeString(*l.UserData)
	must(t, err)
	m := regexp.MustCompile(`"(s3://(\S+/own-)\w+\.ign)",\s+"verification": \{\s+"hash": "sha256-(\w+)"`).FindStringSubmatch(string(data))
	if m == nil || !strings.Contains(string(data), "proxy.example.com") || strings.Contains(string(data), "agent.env") {
		t.Fatalf("the user data must have the download and the proxy, but no file of the operator:\n%s", data)
	}
	r.sh(t, "aws s3 cp "+m[1]+" got; cmp got etcd/generated.ign; sha256sum got | grep "+m[3])
	if policies := r.sh(t, printPolicies); !strings.Contains(policies, ":::"+m[2]+"*.ign") {
		t.Errorf("the role cannot read %s:\n%s", m[1], policies)
	}
	r.fails(t, "grep -rF -e etcd.volume: -e quorumd:volumes -I etcd", 1, "")
	var volumes []string
	for _, v := range l.BlockDeviceMappings {
		volumes = append(volumes, fmt.Sprintf("%s %d %t", *v.DeviceName, *v.Ebs.VolumeSize, *v.Ebs.Encrypted))
	}
	if d := cmp.Diff([]string{"/dev/xvda 50 true", "/dev/xvdf 20 true"}, volumes); d != "" {
		t.Errorf("volumes (-want +got):\n%s", d)
	}
}

// TestOwnPartTerraform deploys the operator's part, changes it, and removes it.
func TestOwnPartTerraform(t *testing.T) {
	r, c := newRig(t), newCloud()
	m := newManual(t, c)
	r.sh(t, m.command(t, production, "bin/quorumd init")+"\nterraform -chdir=etcd init")
	const apply = "terraform -chdir=etcd apply"
	r.addOwnPart(t, apply, 1)
	refreshing, nodes := r.withMembers(t)
	refreshing.sh(t, "terraform -chdir=etcd fmt -check -diff -recursive\n"+apply)
	c.checkOwnPart(t, r)
	r.fails(t, "grep -e hunter2 -e /etc/quorumd/agent.env etcd/terraform.tfstate etcd/module/*", 1, "")

	refreshing.sh(t, "echo true >>etcd/files/"+ownpart.Script+"\nbin/quorumd init etcd --update\n"+apply)
	nodes.check(t, "222", 1)
	refreshing.sh(t, "rm -r etcd/files etcd/own.ign etcd/agent.env\nbin/quorumd init etcd --update --data-disk-size 0\n"+apply)
	nodes.check(t, "333", 2)
	c.checkVolume(t, r)
}

func TestOwnPartCloudFormation(t *testing.T) {
	r, c := newRig(t), newCloud()
	r.sh(t, newManual(t, c).command(t, production, "bin/quorumd init etcd --format cloudformation"))
	r.addOwnPart(t, "etcd/deploy.sh", 2)
	r.sh(t, "etcd/deploy.sh")
	c.checkOwnPart(t, r)
}
