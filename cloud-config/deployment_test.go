package cloudconfig_test

import (
	"encoding/base64"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"

	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

// deployments returns one deployment that creates everything itself, and one that is given a zone
// and a URL.
func deployments(f cloudconfig.Format) (own, given cloudconfig.Deployment) {
	own = cloudconfig.Deployment{Name: "payments", Format: f, System: cloudconfig.SystemFlatcar, Region: "eu-central-1", Account: "123456789012",
		VPC: "vpc-0000000a", Subnets: []string{"subnet-0000000a", "subnet-0000000b", "subnet-0000000c"}, DNSName: "payments.quorumd.internal",
		Size: 3, InstanceType: "m7i.large", Image: "ami-0000000a", DiskDevice: "/dev/xvda", DiskGiB: 50, SessionManager: true, BinarySHA256: agentSum}
	given = own
	given.System, given.SessionManager, given.KeyPair = cloudconfig.SystemFCOS, false, "my key"
	given.Zone, given.BinaryURL = "Z0123456789ABCDEFGHIJ", download().URL
	return own, given
}

// writeDeployment writes the files of a deployment to a new directory.
func writeDeployment(t *testing.T, d cloudconfig.Deployment, configuration []byte) (dir string) {
	t.Helper()
	files, err := d.Files(configuration, cloudconfig.ConfigFile)
	if err != nil {
		t.Fatal(err)
	}
	dir = t.TempDir()
	for _, f := range files {
		if err := os.WriteFile(filepath.Join(dir, f.Name), f.Content, f.Mode); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// deploymentTemplates returns the paths of the CloudFormation templates of all deployments.
func deploymentTemplates(t *testing.T) (paths []string) {
	t.Helper()
	own, given := deployments(cloudconfig.CloudFormation)
	for _, d := range []cloudconfig.Deployment{own, given} {
		dir := writeDeployment(t, d, d.Config())
		paths = append(paths, filepath.Join(dir, "base.yaml"), filepath.Join(dir, "group.yaml"))
	}
	return paths
}

// TestDeploymentFilesAreComplete checks that no placeholder remains, that sh can parse the scripts,
// and that the AWS CLI can deploy the templates without a bucket for them.
func TestDeploymentFilesAreComplete(t *testing.T) {
	placeholder := regexp.MustCompile(`\{\{\.\w+\}\}`)
	for _, f := range []cloudconfig.Format{cloudconfig.Terraform, cloudconfig.CloudFormation} {
		own, given := deployments(f)
		for _, d := range []cloudconfig.Deployment{own, given} {
			files, err := d.Files(d.Config(), cloudconfig.ConfigFile)
			if err != nil {
				t.Fatal(err)
			}
			for _, file := range files {
				text := string(file.Content)
				if placeholder.MatchString(text) || len(text) > 51200 {
					t.Errorf("%s has a placeholder, or more than 51200 bytes:\n%s", file.Name, text)
				}
				if strings.HasSuffix(file.Name, ".sh") {
					if out, err := exec.CommandContext(t.Context(), "sh", "-n", "-c", text).CombinedOutput(); err != nil {
						t.Errorf("%s: %v: %s", file.Name, err, out)
					}
				}
			}
		}
	}
}

// evaluate returns the value of an expression of CloudFormation whose only parameter is Zone.
func evaluate(t *testing.T, v any, zone string) (text string) {
	t.Helper()
	m, isFunction := v.(map[string]any)
	switch {
	case !isFunction:
		return v.(string)
	case m["Ref"] == "Zone":
		return zone
	case m["Fn::Base64"] != nil:
		return base64.StdEncoding.EncodeToString([]byte(evaluate(t, m["Fn::Base64"], zone)))
	}
	for _, part := range valueAt(t, m, "Fn::Join").([]any)[1].([]any) {
		text += evaluate(t, part, zone)
	}
	return text
}

// TestDeploymentUserData checks that the launch template has the user data that UserData returns for
// the real zone, also with comments that have a meaning in YAML or CloudFormation.
func TestDeploymentUserData(t *testing.T) {
	const tail = "# ${Zone} and 100% \"ours\", with a space at the end \r\nlog: {level: debug}"
	own, given := deployments(cloudconfig.CloudFormation)
	for _, d := range []cloudconfig.Deployment{own, given} {
		text, err := os.ReadFile(filepath.Join(writeDeployment(t, d, append(d.Config(), tail...)), "group.yaml"))
		if err != nil {
			t.Fatal(err)
		}
		var doc map[string]any
		if err := yaml.Unmarshal(text, &doc); err != nil {
			t.Fatal(err)
		}
		d.Zone = given.Zone
		want, err := d.UserData(append(d.Config(), tail...))
		if err != nil {
			t.Fatal(err)
		}
		got := evaluate(t, valueAt(t, doc, "Resources", "LaunchTemplate", "Properties", "LaunchTemplateData", "UserData", "Fn::Base64"), d.Zone)
		if diff := cmp.Diff(string(want), got); diff != "" {
			t.Errorf("user data for %s (-want +got):\n%s", d.System, diff)
		}
	}
}

// TestLongestBucketName checks that each valid name gives a bucket that S3 accepts.
func TestLongestBucketName(t *testing.T) {
	d, _ := deployments(cloudconfig.Terraform)
	for d.Region = "us-isof-south-1"; d.Check() == nil; d.Name += "x" {
		if len(d.Bucket()) > 63 {
			t.Fatalf("the bucket %s has more than 63 characters", d.Bucket())
		}
	}
	if len(d.Name) != 27 {
		t.Errorf("the shortest invalid name has %d characters, want 27", len(d.Name))
	}
}
