package cloudconfig_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/config"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
	"github.com/quorumd/quorumd/test/kit/stacks"
)

// deployedConfig returns the configuration that the instances of a template get.
func deployedConfig(t *testing.T, o cloudconfig.Options) config.Config {
	t.Helper()
	d, _ := deployments(cloudconfig.CloudFormation)
	o.Binary = download()
	c, _, err := config.Parse("", []byte(stacks.Config(t, []byte(stacks.ValuesOf(d).UserData(template(t, o))))), nil)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// TestTemplateHasDefaultsOfInit also checks that a template leaves compaction to the agent, which knows whether a cluster is new.
func TestTemplateHasDefaultsOfInit(t *testing.T) {
	d, _ := deployments(cloudconfig.CloudFormation)
	for _, d.System = range []cloudconfig.System{cloudconfig.SystemFlatcar, cloudconfig.SystemFCOS} {
		want, _, err := config.Parse("", stacks.WithKey(cloudconfig.WithVolume(d.Config()), stacks.Key(d)), nil)
		if err != nil {
			t.Fatal(err)
		}
		want.Etcd.Compaction, want.Etcd.CorruptionChecks = 0, false
		for _, text := range []string{"", "{}", `{"log": {"level": "info"}}`, "  log: {level: info}\n...\n"} {
			o := cloudconfig.Options{Config: []byte(text)}
			if d.System == cloudconfig.SystemFCOS {
				o.UserData = cloudconfig.FCOS
			}
			got := deployedConfig(t, o)
			if diff := cmp.Diff([]any{want.Certificates, want.Backup, want.Etcd}, []any{got.Certificates, got.Backup, got.Etcd}); diff != "" {
				t.Errorf("%s with %q (-init +template):\n%s", d.System, text, diff)
			}
		}
	}
}

// TestTemplateKeepsChoices checks the configurations of existing clusters, whose clients and backups must stay as they are.
func TestTemplateKeepsChoices(t *testing.T) {
	const files = "etcd: {ca_file: /etc/ssl/certs/a, cert_file: /etc/ssl/certs/b, key_file: /etc/ssl/certs/c}"
	endpoint := cloudconfig.Own{Files: []cloudconfig.File{{Name: cloudconfig.EnvironmentFile, Content: []byte("AWS_ENDPOINT_URL_S3=https://s3.example.com\n")}}}
	for _, c := range []struct {
		config string
		own    cloudconfig.Own
		holds  func(config.Config) bool
	}{
		{config: "etcd.tls: off", holds: func(c config.Config) bool { return c.Certificates.CA == "" && c.Etcd.Plain }},
		{config: files, holds: func(c config.Config) bool { return c.Certificates.CA == "" }},
		{config: "certificates: {ca: /mine, kms_key: ''}", holds: func(c config.Config) bool { return c.Certificates.CA == "/mine" && c.Certificates.KMSKey == "" }},
		{config: "backup.url: ''", holds: func(c config.Config) bool { return c.Backup.URL == "" }},
		{config: "backup.keep: 0", holds: func(c config.Config) bool { return c.Backup.URL != "" && !c.Backup.Retention().On() }},
		{config: "backup.url: s3://mine/etcd", holds: func(c config.Config) bool { return !c.Backup.Keep.On() && !c.Backup.Log.On() && c.Backup.KMSKey != "" }},
		{config: "backup: {url: s3://mine, kms_key: alias/mine}", holds: func(c config.Config) bool { return c.Backup.KMSKey == "alias/mine" }},
		{config: "backup: {url: s3://mine, aes256: true}", holds: func(c config.Config) bool { return c.Backup.KMSKey == "" }},
		{config: "backup.url: s3://mine", own: endpoint, holds: func(c config.Config) bool { return c.Backup.KMSKey == "" }},
	} {
		if got := deployedConfig(t, cloudconfig.Options{Config: []byte(c.config), Own: c.own}); !c.holds(got) {
			t.Errorf("%s: got %+v and %+v", c.config, got.Certificates, got.Backup)
		}
	}
}

// TestNotesNameWhatIsMissing checks the warnings for plain user data.
func TestNotesNameWhatIsMissing(t *testing.T) {
	d, _ := deployments(cloudconfig.Terraform)
	complete := cloudconfig.WithVolume(d.Config())
	for text, want := range map[string][]string{
		"":     {"certificates.ca", "backup.url", "etcd.volume"},
		worker: nil,
		"certificates.ca: /ca\nbackup.url: s3://mine\n": {"backup.kms_key", "certificates.kms_key", "etcd.volume"},
		string(complete): {"only a template"},
		string(stacks.WithKey(complete, stacks.Key(d))): nil,
	} {
		got := cloudconfig.Options{Config: []byte(text)}.Notes(cloudconfig.Ignition)
		if len(got) != len(want) {
			t.Fatalf("%q: got %q, want notes about %q", text, got, want)
		}
		for i := range want {
			if !strings.Contains(got[i], want[i]) {
				t.Errorf("%q: got %q, want a note about %s", text, got[i], want[i])
			}
		}
	}
}

// TestKeyOutlivesTemplates checks each file that creates the key.
func TestKeyOutlivesTemplates(t *testing.T) {
	if p := valueAt(t, template(t, cloudconfig.Options{Binary: download()}), "Resources", "SecretsKey", "DeletionPolicy"); p != "Retain" {
		t.Errorf("the key has the policy %v, want Retain", p)
	}
	_, key, _ := strings.Cut(render(t, cloudconfig.Terraform, cloudconfig.Options{Binary: download()}), `resource "aws_kms_key"`)
	if key, _, _ = strings.Cut(key, "\n}"); !strings.Contains(key, "prevent_destroy = true") {
		t.Errorf("Terraform can destroy the key:%s", key)
	}
}
