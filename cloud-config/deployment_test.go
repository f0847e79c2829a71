package cloudconfig_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"

	"github.com/quorumd/quorumd/agent/config"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
	"github.com/quorumd/quorumd/test/kit/stacks"
)

// deployments returns one deployment that creates everything itself, and one that is given a zone
// and a URL.
func deployments(f cloudconfig.Format) (own, given cloudconfig.Deployment) {
	own = cloudconfig.Deployment{Name: "payments", Format: f, System: cloudconfig.SystemFlatcar, Region: "eu-central-1", Account: "123456789012",
		VPC: "vpc-0000000a", Subnets: []string{"subnet-0000000a", "subnet-0000000b", "subnet-0000000c"}, DNSName: "payments.quorumd.internal",
		Size: 3, InstanceType: "m7i.large", Image: "ami-0000000a", DiskDevice: "/dev/xvda", DiskGiB: 50, SessionManager: true, BinarySHA256: agentSum}
	own.Module = f == cloudconfig.Terraform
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
	given.DataDiskGiB, given.Own.Files = 20, []cloudconfig.File{{Name: "note"}}
	for _, d := range []cloudconfig.Deployment{own, given} {
		configuration := cloudconfig.WithVolume(d.Config())
		if d.Zone != "" {
			configuration = cloudconfig.WithEncryption(configuration, config.BackupEncryption{KeyParameter: d.BackupKeyParameter()})
		}
		dir := writeDeployment(t, d, configuration)
		paths = append(paths, filepath.Join(dir, "base.yaml"), filepath.Join(dir, "group.yaml"))
	}
	return append(paths, filepath.Join(writeDeployment(t, own, withoutRetention(own.Config())), "base.yaml"))
}

// TestDeploymentFilesAreComplete checks that no placeholder remains, that sh can parse the scripts,
// and that the AWS CLI can deploy the templates without a bucket for them.
func TestDeploymentFilesAreComplete(t *testing.T) {
	placeholder := regexp.MustCompile(`\{\{\.\w+\}\}`)
	for _, f := range []cloudconfig.Format{cloudconfig.Terraform, cloudconfig.CloudFormation} {
		own, given := deployments(f)
		for _, d := range []cloudconfig.Deployment{own, given} {
			files, err := d.Files(cloudconfig.WithVolume(d.Config()), cloudconfig.ConfigFile)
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
		want, err := d.UserData(stacks.WithKey(append(d.Config(), tail...), stacks.Key(d)))
		if err != nil {
			t.Fatal(err)
		}
		got := stacks.ValuesOf(d).UserData(doc)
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

// TestDeploymentKeepsSharedKeys checks the keys whose change would separate new instances from the
// running members, or from the hooks of their group.
func TestDeploymentKeepsSharedKeys(t *testing.T) {
	d, _ := deployments(cloudconfig.Terraform)
	for key, value := range map[string]string{"cluster": "other", "etcd.client_port": "12379", "etcd.peer_port": "12380", "etcd.metrics_port": "12381",
		"listen.agents": ":12382", "lifecycle.launch_hook": "mine", "lifecycle.terminate_hook": "mine"} {
		text := string(d.Config())
		switch section, name, nested := strings.Cut(key, "."); {
		case !nested:
			text += key + ": " + value + "\n"
		case strings.Contains(text, section+":\n"):
			text = strings.Replace(text, section+":\n", section+":\n  "+name+": "+value+"\n", 1)
		default:
			text += section + ":\n  " + name + ": " + value + "\n"
		}
		if _, err := d.Files([]byte(text), cloudconfig.ConfigFile); err == nil || !strings.Contains(err.Error(), key+": must stay") {
			t.Errorf("got the error %v for %s: %s, want a refusal of this key", err, key, value)
		}
	}
}

// TestModuleRefusesFixedValues checks the configurations with which two clusters of one module would
// share a name or their backups. A directory of release 636d9e95 has one cluster, so it accepts them.
func TestModuleRefusesFixedValues(t *testing.T) {
	d, _ := deployments(cloudconfig.Terraform)
	for text, want := range map[string]string{
		string(d.Config()) + "cluster: payments\n":                                                  "cluster: remove this key",
		strings.Replace(string(d.Config()), "/quorumd/payments/ca", `"/quorumd/payments/\x63a"`, 1): "without escapes",
	} {
		for _, d.Module = range []bool{true, false} {
			_, err := d.Files([]byte(text), cloudconfig.ConfigFile)
			if (err != nil) != d.Module || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("module %t: got the error %v, want %q only for a module", d.Module, err, want)
			}
		}
	}
}

// TestDeploymentEtcdVersion checks the versions to which a deployment of etcd 3.5 or 3.6 can change.
func TestDeploymentEtcdVersion(t *testing.T) {
	for _, c := range []struct {
		from, to, image string
		warns, fails    bool
	}{
		{from: "3.5.35", to: "3.6.16"},
		{from: "3.6.16", to: "3.6.4"},
		{from: "3.6.16", to: "3.5.35", warns: true},
		{from: "3.5.35", to: "3.7.3", fails: true},
		{from: "3.5.35", image: "mirror.example.com/etcd:v3.7.3@sha256:" + agentSum, fails: true},
		{from: "3.4.30", to: "3.4.30", fails: true},
		{from: "3.7.3", to: "3.8.0", fails: true},
	} {
		before, _ := deployments(cloudconfig.Terraform)
		d := before
		before.EtcdVersion, d.EtcdVersion, d.EtcdImage = c.from, c.to, c.image
		warning, err := d.CheckEtcdAfter(before)
		if err = errors.Join(err, d.Check()); (warning != "") != c.warns || (err != nil) != c.fails {
			t.Errorf("%+v: got the warning %q and the error %v", c, warning, err)
		}
	}
}

// TestDeploymentCompacts checks that a new cluster does not fill up with history.
func TestDeploymentCompacts(t *testing.T) {
	d, _ := deployments(cloudconfig.Terraform)
	cfg, _, err := config.Parse("quorumd.yaml", d.Config(), nil)
	if err != nil {
		t.Fatal(err)
	}
	if cfg.Etcd.Compaction == 0 || cfg.Defrag.FreePercent == 0 {
		t.Errorf("a new cluster has the compaction %s and defrag.free_percent %d, want both on", cfg.Etcd.Compaction, cfg.Defrag.FreePercent)
	}
}

func TestEndpointFollowsTLS(t *testing.T) {
	for _, f := range []cloudconfig.Format{cloudconfig.Terraform, cloudconfig.CloudFormation} {
		d, _ := deployments(f)
		for mode, want := range map[string]string{"off": "http", "optional": "https", "required": "https"} {
			files, err := d.Files(append(d.Config(), "etcd.tls: "+mode+"\n"...), cloudconfig.ConfigFile)
			var got []string
			for _, file := range files {
				for _, m := range regexp.MustCompile(`(\w+)://\S+:2379`).FindAllSubmatch(file.Content, -1) {
					if strings.Contains(file.Name, "outputs") || file.Name == "group.yaml" {
						got = append(got, string(m[1]))
					}
				}
			}
			if err != nil || strings.Join(got, " ") != want {
				t.Errorf("%s with etcd.tls: %s: got the schemes %q and the error %v, want %s", f, mode, got, err, want)
			}
		}
	}
}
