package cloudconfig_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/config"
	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

// TestMistakes checks that Render rejects invalid options with a message that says what to change.
func TestMistakes(t *testing.T) {
	good := download()
	with := func(change func(o *cloudconfig.Options)) cloudconfig.Options {
		o := cloudconfig.Options{Binary: good}
		change(&o)
		return o
	}
	from := func(url, sum string) cloudconfig.Options {
		return cloudconfig.Options{Binary: cloudconfig.Download{URL: url, SHA256: sum}}
	}
	tests := []struct {
		name    string
		format  cloudconfig.Format
		options cloudconfig.Options
		want    string // the error must contain each line
	}{
		{"unknown format", "ignitoin", cloudconfig.Options{}, `invalid format "ignitoin": must be one of butane, ignition`},
		{"no options", cloudconfig.Ignition, cloudconfig.Options{}, "--binary-url is required"},
		{"http URL without a checksum", cloudconfig.Ignition, from("http://a/b", ""), "--binary-sha256 is required"},
		{"https URL without a checksum", cloudconfig.Butane, from("https://a/b", ""), "--binary-sha256 is required"},
		{"short checksum", cloudconfig.Ignition, from("https://a/b", "abc"), `invalid --binary-sha256 "abc"`},
		{"checksum in upper case", cloudconfig.FCOS, from("https://a/b", strings.Repeat("A", 64)), "64 lower-case"},
		{"invalid checksum of a file URL", cloudconfig.CloudConfig, from("file:///b", "abc"), "invalid --binary-sha256"},
		{"file URL for Ignition", cloudconfig.Ignition, from("file:///b", agentSum), "Ignition needs"},
		{"unknown scheme", cloudconfig.Ignition, from("ftp://a/b", agentSum), "must begin with https://, http://, s3:// or file://"},
		{"S3 without Ignition", cloudconfig.CloudConfig, from("s3://bucket/quorumd", agentSum), "only Ignition reads from S3"},
		{"S3 without a key", cloudconfig.Ignition, from("s3://bucket/", agentSum), "must be s3://BUCKET/KEY"},
		{"S3 with a wildcard", cloudconfig.Terraform, from("s3://bucket/*", agentSum), "must be s3://BUCKET/KEY"},
		{"S3 without a checksum", cloudconfig.FCOS, from("s3://bucket/quorumd", ""), "--binary-sha256 is required"},
		{"no scheme", cloudconfig.Ignition, from("a/b", agentSum), "must begin with"},
		{"no host", cloudconfig.Ignition, from("https:///b", agentSum), "must have a host"},
		{"file URL with a host", cloudconfig.CloudConfig, from("file://a/b", ""), "must be a local file"},
		{"password in the URL", cloudconfig.Ignition, from("https://u:p@a/b", agentSum), "must not contain a user name"},
		{"quotation mark in the URL", cloudconfig.CloudConfig, from("https://a/b';reboot;'", agentSum), "must be a URL"},
		{"line break in the URL", cloudconfig.CloudConfig, from("https://a/b\nc", agentSum), "must be a URL"},
		{"binary present, with a URL", cloudconfig.Ignition, with(func(o *cloudconfig.Options) { o.Binary.Present = true }), "--binary-present cannot be used together"},
		{"cloud-init without etcd", cloudconfig.CloudInit, with(func(*cloudconfig.Options) {}), "--etcd-url is required"},
		{"etcd's binary for a system that runs its image", cloudconfig.Ignition, with(func(o *cloudconfig.Options) { o.Etcd.Present = true }), "use --etcd-version"},
		{"etcd's version for a system that runs its binary", cloudconfig.CloudInit,
			with(func(o *cloudconfig.Options) { o.Etcd.Present = true; o.EtcdVersion = "3.6.16" }), "cloud-init does not use these flags: remove --etcd-version"},
		{"invalid version", cloudconfig.FCOS, with(func(o *cloudconfig.Options) { o.EtcdVersion = "v3.6" }), `invalid --etcd-version "v3.6"`},
		{"group for Ignition", cloudconfig.Ignition, with(func(o *cloudconfig.Options) { o.Group, o.Account = "g", "1" }), "ignition does not use these flags: remove --account, --group"},
		{"user-data format for Ignition", cloudconfig.Ignition, with(func(o *cloudconfig.Options) { o.UserData = "fcos" }), "ignition does not use these flags: remove --user-data"},
		{"unknown user-data format", cloudconfig.CloudFormation, with(func(o *cloudconfig.Options) { o.UserData = "butane" }), `invalid --user-data "butane"`},
		{"template without etcd", cloudconfig.CloudFormation, with(func(o *cloudconfig.Options) { o.UserData = "cloud-init" }), "--etcd-url is required"},
		{"IAM policy without a group", cloudconfig.IAM, cloudconfig.Options{}, "--group is required"},
		{"IAM policy with invalid values", cloudconfig.IAM, cloudconfig.Options{Group: "*", Region: "Frankfurt", Account: "1"},
			"invalid --group \"*\"\ninvalid --region \"Frankfurt\"\ninvalid --account \"1\""},
		{"IAM policy with other flags", cloudconfig.IAM, with(func(o *cloudconfig.Options) { o.Group = "g" }), "iam only accepts"},
		{"invalid configuration", cloudconfig.Ignition, with(func(o *cloudconfig.Options) { o.Config = []byte("a: b\n"); o.ConfigName = "my.yaml" }), "my.yaml:1: a: unknown key"},
		{"wildcard in the prefix of the backups", cloudconfig.IAM, cloudconfig.Options{Group: "g", Config: []byte("backup:\n  url: s3://backups/*\n")},
			"quorumd.yaml:2: backup.url: a generated policy cannot name a prefix"},
		{"directory outside of the sandbox", cloudconfig.Ignition, with(func(o *cloudconfig.Options) { o.Config = []byte("\nstate_dir: /srv/q\n") }), "quorumd.yaml:2: state_dir: invalid path"},
		{"issued certificates that etcd's container cannot read", cloudconfig.FCOS, with(func(o *cloudconfig.Options) { o.Config = []byte("certificates: {ca: /ca}\n") }),
			"certificates.dir: invalid path \"/etc/ssl/certs/etcd\": must be a directory below /etc/etcd/"},
		{"directories that the sandbox cannot write", cloudconfig.Ignition,
			with(func(o *cloudconfig.Options) {
				o.Config = []byte("state_dir: /srv/x\netcd: {data_dir: /data/etcd}\nsystemd: {boot_id_file: /x}\n")
			}),
			"state_dir: invalid path \"/srv/x\"\netcd.data_dir: invalid path \"/data/etcd\"\nsystemd: is only for tests"},
		{"paths with an unusual form", cloudconfig.FCOS,
			with(func(o *cloudconfig.Options) {
				o.Config = []byte("state_dir: /var/lib/y/../x\netcd: {data_dir: '/var/lib/a b'}\ncertificates: {ca: /ca, dir: /etc/etcd/../etcd/tls}\n")
			}),
			"state_dir: invalid path \"/var/lib/y/../x\": must be written as /var/lib/x\n" +
				"etcd.data_dir: invalid path \"/var/lib/a b\": must contain only letters\n" +
				"certificates.dir: invalid path \"/etc/etcd/../etcd/tls\": must be written as /etc/etcd/tls"},
		{"worker with etcd", cloudconfig.CloudInit,
			with(func(o *cloudconfig.Options) { o.Etcd.Present = true; o.Config = []byte(worker) }), "a worker runs no etcd"},
		{"worker with a version of etcd", cloudconfig.FCOS,
			with(func(o *cloudconfig.Options) { o.EtcdVersion = "3.6.16"; o.Config = []byte(worker) }), "a worker runs no etcd"},
		{"template for workers", cloudconfig.CloudFormation, with(func(o *cloudconfig.Options) { o.Config = []byte(worker) }), "creates a group of etcd members"},
		{"configuration with the marker for the end of the user data", cloudconfig.Terraform, with(func(o *cloudconfig.Options) { o.UserData = "cloud-config"; o.Config = []byte("# END_OF_USER_DATA\n") }), "must not contain END_OF_USER_DATA"},
		{"etcd's unit with another name on Flatcar", cloudconfig.CloudConfig, with(func(o *cloudconfig.Options) { o.Config = []byte("etcd: {unit: etcd.service}\n") }), "must be etcd-member.service"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			out, err := cloudconfig.Render(tt.format, tt.options)
			if mistake := (cloudconfig.Error{}); !errors.As(err, &mistake) || out != nil {
				t.Fatalf("Render returned %d bytes and error %v, want no output and an Error", len(out), err)
			}
			for line := range strings.SplitSeq(tt.want, "\n") {
				if !strings.Contains(err.Error(), line) {
					t.Errorf("the error is %q, must contain %q", err, line)
				}
			}
		})
	}
}

// TestConfigErrors checks that Render returns a config.Errors for an invalid configuration. The
// command uses this type to show where the mistakes are.
func TestConfigErrors(t *testing.T) {
	_, err := cloudconfig.Render(cloudconfig.Ignition, cloudconfig.Options{Binary: download(), Config: []byte("log: {level: x}\n")})
	var errs config.Errors
	if !errors.As(err, &errs) || len(errs) != 1 {
		t.Errorf("Render with an invalid log level: got error %v, want a config.Errors with one error", err)
	}
}

// TestUnitName checks that etcd's unit can have another name on Fedora CoreOS.
func TestUnitName(t *testing.T) {
	o := cloudconfig.Options{Binary: cloudconfig.Download{Present: true}, Config: []byte("etcd: {unit: etcd.service}\n")}
	var paths []string
	for path := range fromIgnition(t, render(t, cloudconfig.FCOS, o)) {
		if strings.Contains(path, "etcd") && !strings.Contains(path, "quorumd.yaml") {
			paths = append(paths, path)
		}
	}
	want := map[string]bool{"/etc/containers/systemd/etcd.container": true, systemDir + "quorumd-etcd-image.service": true, systemDir + "etcd.service.d/10-quorumd-guard.conf": true}
	got := map[string]bool{}
	for _, p := range paths {
		got[p] = true
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("paths of etcd's files (-want +got):\n%s", d)
	}
}
