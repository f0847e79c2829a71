//go:build terraform && linux

package terraform

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/config"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
	"github.com/quorumd/quorumd/test/world/iam"
)

// Images in testdata/images.json.
const (
	oldFlatcar    = "ami-000000a1"
	newestFlatcar = "ami-000000a2"
	armFlatcar    = "ami-000000a4"
	stableFCOS    = "ami-000000b1"
)

// manual returns the commands of the manual, with the ids of moto's default network.
type manual struct{ ids *strings.Replacer }

func newManual(t *testing.T, c cloud) manual {
	t.Helper()
	out, err := c.ec2.DescribeSubnets(t.Context(), &ec2.DescribeSubnetsInput{})
	must(t, err)
	s := out.Subnets
	return manual{strings.NewReplacer("vpc-...", *s[0].VpcId, "ami-...", oldFlatcar,
		"subnet-a", *s[0].SubnetId, "subnet-b", *s[1].SubnetId, "subnet-c", *s[2].SubnetId)}
}

// command returns the first command of a page that begins with this text.
func (m manual) command(t *testing.T, page, begin string) string {
	t.Helper()
	text, err := os.ReadFile("../../../" + page)
	must(t, err)
	line := regexp.MustCompile(`(?m)^    +` + regexp.QuoteMeta(begin) + `(.*\\\n)*.*`).Find(text)
	if line == nil {
		t.Fatalf("%s has no command that begins with %s", page, begin)
	}
	return m.ids.Replace(string(line))
}

const (
	install    = "docs/install.md"
	production = "docs/production.md"
)

// TestTemplatesOfCloudConfig runs the commands of docs/install.md, and checks the disk, the login and the defaults.
func TestTemplatesOfCloudConfig(t *testing.T) {
	for format, deploy := range map[string][]string{"cloudformation": {"aws cloudformation deploy"}, "terraform": {"terraform init", "terraform apply"}} {
		t.Run(format, func(t *testing.T) {
			r, c := newRig(t), newCloud()
			m := newManual(t, c)
			r.sh(t, m.command(t, install, "export URL=")+"\n"+m.command(t, install, "bin/quorumd cloud-config --format "+format))
			for _, begin := range deploy {
				r.sh(t, m.command(t, install, begin))
			}
			c.checkInstances(t, r, oldFlatcar, "", true)
			c.checkDefaults(t, r)
			if out := r.sh(t, m.command(t, install, "aws ec2 describe-images")); out != "\"/dev/xvda\"\n" {
				t.Errorf("the root device is %s, want /dev/xvda", out)
			}
			r.sh(t, m.command(t, install, "aws ssm put-parameter"))
		})
	}
}

// TestStackCreatedAgain checks that the backups and their key outlive a stack, and that the next one names the same bucket and CA.
func TestStackCreatedAgain(t *testing.T) {
	r, c := newRig(t), newCloud()
	m := newManual(t, c)
	deploy := m.command(t, install, "aws cloudformation deploy")
	r.sh(t, m.command(t, install, "export URL=")+"\n"+m.command(t, install, "bin/quorumd cloud-config --format cloudformation")+"\n"+deploy)
	first, key := configIn(t, *c.launchTemplate(t).UserData), onlyKey(t, r)
	backup := "s3://" + cloudconfig.Deployment{Name: groupName, Account: iam.Account, Region: region}.Bucket() + "/backups/clusters/a1"
	r.sh(t, "aws s3 cp etcd.yaml "+backup+"\naws cloudformation delete-stack --stack-name etcd")
	r.sh(t, deploy+" CreateBackupBucket=false\naws s3 ls "+backup)

	next := configIn(t, *c.launchTemplate(t).UserData)
	newKey := regexp.MustCompile(`arn:aws:kms:\S+`).FindString(next)
	if newKey == key || next != strings.ReplaceAll(first, key, newKey) {
		t.Errorf("the configurations must differ only in the key:\n%s\n%s", first, next)
	}
	r.sh(t, "aws kms list-keys | grep -F "+key)
}

// checkDefaults checks that the instances' configuration names the template's bucket and key, and that these exist.
func (c cloud) checkDefaults(t *testing.T, r rig) {
	t.Helper()
	cfg, _, err := config.Parse("user data", []byte(configIn(t, *c.launchTemplate(t).UserData)), nil)
	must(t, err)
	key, bucket := onlyKey(t, r), cloudconfig.Deployment{Name: groupName, Account: iam.Account, Region: region}.Bucket()
	got := []string{cfg.Certificates.CA, cfg.Certificates.KMSKey, cfg.Backup.URL, cfg.Backup.KMSKey}
	if d := cmp.Diff([]string{caParameter, key, "s3://" + bucket + "/backups", key}, got); d != "" {
		t.Errorf("the CA and the backups, each with its key (-want +got):\n%s", d)
	}
	r.sh(t, "aws s3api head-bucket --bucket "+bucket)
	policies := r.sh(t, printPolicies)
	for _, arn := range []string{key, "s3:::" + bucket + "/backups/*", "parameter" + caParameter} {
		if !strings.Contains(policies, arn) {
			t.Errorf("the role has no permission for %s:\n%s", arn, policies)
		}
	}
}
