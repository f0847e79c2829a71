package cloudconfig_test

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	cloudconfig "github.com/quorumd/quorumd/cloud-config"
)

// withoutRetention turns the retention off in the configuration of a deployment.
func withoutRetention(configuration []byte) []byte {
	return regexp.MustCompile(`(?m)(^  keep.*\n)+`).ReplaceAll(configuration, []byte("  keep: 0\n"))
}

// TestRetentionInTemplates checks each format with and without a retention. Only with it, the nodes
// may delete. No bucket deletes a backup because of its age, which the newest one can reach, too.
func TestRetentionInTemplates(t *testing.T) {
	for _, on := range []bool{false, true} {
		o := cloudconfig.Options{Group: "payments", Config: []byte("\nbackup:\n  url: s3://payments-backups/etcd\n")}
		if !on {
			o.Config = append(o.Config, "  keep: 0\n"...)
		}
		check := func(what, text string, hasBucket bool) {
			t.Helper()
			text = aboutLog.ReplaceAllString(text, "")
			has := func(words ...string) bool {
				return strings.Contains(text, words[0]) || strings.Contains(text, words[1])
			}
			got := [3]bool{strings.Contains(text, "s3:Delete"), has("ExpirationInDays", " days = "), has("ExpiredObjectDeleteMarker: true", "expired_object_delete_marker = true")}
			if want := [3]bool{on, false, hasBucket}; got != want {
				t.Errorf("%s, retention %t: the permission to delete, the rule for old backups, and the rule for delete markers exist: %v, want %v", what, on, got, want)
			}
		}
		check("IAM", render(t, cloudconfig.IAM, o), false)
		o.Group, o.Binary = "", download()
		for _, f := range []cloudconfig.Format{cloudconfig.Terraform, cloudconfig.CloudFormation} {
			check(string(f), render(t, f, o), f == cloudconfig.CloudFormation)
			d, _ := deployments(f)
			configuration := d.Config()
			if !on {
				configuration = withoutRetention(configuration)
			}
			files, err := d.Files(configuration, cloudconfig.ConfigFile)
			if err != nil {
				t.Fatal(err)
			}
			var all []byte
			for _, file := range files {
				all = append(all, file.Content...)
			}
			check("deployment with "+string(f), string(all), true)
		}
	}
}

// TestDeleteInPolicy checks that the nodes can delete only regular backups, and no old versions.
func TestDeleteInPolicy(t *testing.T) {
	o := cloudconfig.Options{Group: "payments", Region: "eu-central-1", Config: []byte("backup: {url: 's3://payments-backups/etcd', keep: 5}\n")}
	var p struct{ Statement []map[string]any }
	if err := json.Unmarshal([]byte(render(t, cloudconfig.IAM, o)), &p); err != nil {
		t.Fatal(err)
	}
	want := map[string]any{"Sid": "DeleteOldBackups", "Effect": "Allow", "Action": "s3:DeleteObject", "Resource": "arn:aws:s3:::payments-backups/etcd/snapshots/*"}
	if d := cmp.Diff(want, p.Statement[len(p.Statement)-1]); d != "" {
		t.Errorf("the last statement of the policy (-want +got):\n%s", d)
	}
}

// aboutLog matches the statement and the rule for the log in each format.
var aboutLog = regexp.MustCompile(`(?s)DeleteOldLog.*?log/\*|old-log.*?uploads-that`)

// TestLogInTemplates checks that a new deployment uploads its log, and can delete it. The bucket must delete
// no current segment.
func TestLogInTemplates(t *testing.T) {
	for _, f := range []cloudconfig.Format{cloudconfig.Terraform, cloudconfig.CloudFormation} {
		d, _ := deployments(f)
		files, err := d.Files(d.Config(), cloudconfig.ConfigFile)
		if err != nil {
			t.Fatal(err)
		}
		var found []string
		for _, file := range files {
			found = append(found, aboutLog.FindAllString(string(file.Content), -1)...)
		}
		text := strings.Join(found, "\n")
		if len(found) != 2 || !strings.Contains(text, "s3:DeleteObject") || !strings.Contains(text, "Noncurrent") && !strings.Contains(text, "noncurrent_days") ||
			strings.Contains(text, "InDays") || strings.Contains(text, " days = ") {
			t.Errorf("%s: want the permission to delete the log, and a rule only for its old versions; got:\n%s", f, text)
		}
	}
}
