//go:build terraform && linux

package terraform

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	cloudconfig "github.com/quorumd/quorumd/cloud-config"
	"github.com/quorumd/quorumd/test/world/iam"
)

var trivy = flag.String("trivy", "", "the binary of trivy")

// policies returns the policies that Terraform has created in a module.
func (s state) policies(t *testing.T, module string) iam.Policies {
	t.Helper()
	read := func(addresses ...string) (all []iam.Statement) {
		for _, a := range addresses {
			if s[module+a] != nil {
				var document struct{ Statement []iam.Statement }
				must(t, json.Unmarshal([]byte(s.text(t, module+a, "policy")), &document))
				all = append(all, document.Statement...)
			}
		}
		return all
	}
	return iam.Policies{Key: read("aws_kms_key.quorumd_secrets"), Role: read("aws_iam_role_policy.etcd", "aws_iam_role_policy.etcd_session_manager[0]"), Bucket: read("aws_s3_bucket_policy.etcd_tls[0]")}
}

// sameInIAM ignores the order of lists, and the difference between a value and a list with only this value.
var sameInIAM = cmp.Transformer("words", func(s iam.Statement) []string {
	text, _ := json.Marshal(s) // cannot fail, because s was JSON or YAML before
	return slices.Sorted(slices.Values(regexp.MustCompile(`"[^"]*"`).FindAllString(string(text), -1)))
})

// judgeRole lets the evaluator of IAM judge the role of a cluster. store is its existing bucket with a
// slash, or empty. key is the bucket's KMS key, or empty. ownKey is that of the deployment.
func judgeRole(t *testing.T, p iam.Policies, d cloudconfig.Deployment, store, key, ownKey string) {
	t.Run("role", func(t *testing.T) {
		c := iam.Cluster{Name: d.Name, Region: d.Region, Zone: d.Zone, DNSName: d.DNSName, Binary: "bin/quorumd-" + d.BinarySHA256, BucketKey: key, Key: ownKey}
		c.Bucket, c.Prefix, _ = strings.Cut(store+d.Bucket()+"/", "/")
		needed, forbidden := c.Needed(), c.Forbidden()
		if found := p.Mistakes(t, needed, forbidden); found != nil {
			t.Fatalf("the policies are wrong:\n%s", strings.Join(found, "\n"))
		}
		unnoticed, tried := p.Unnoticed(t, needed, forbidden)
		if unnoticed != nil {
			t.Errorf("the role has a permission that no request needs, or the lists do not notice these damages:\n%s", strings.Join(unnoticed, "\n"))
		}
		t.Logf("%d requests are allowed, %d are denied, and %d of %d damages are noticed", len(needed), len(forbidden), tried-len(unnoticed), tried)
	})
}

// TestScanner checks that trivy finds nothing high or critical, except what the manual and a comment explain.
func TestScanner(t *testing.T) {
	r := newRig(t)
	m := newManual(t, newCloud())
	r.sh(t, m.command(t, production, "bin/quorumd init etcd --format cloudformation")+" --dir all/stacks\n"+m.command(t, production, "bin/quorumd init")+" --dir all/module")
	// This is how release 636d9e95 has saved a directory.
	r.sh(t, `mkdir all/flat; cp all/module/quorumd* all/flat; sed 's/"version": 3/"version": 1/; s/"module": true/"module": false/' all/module/init.json >all/flat/init.json
		bin/quorumd init etcd --update --dir all/flat`)
	if got := r.findings(t, "all"); got != nil {
		t.Errorf("trivy reports %v", got)
	}

	t.Log("without the comments, trivy reports exactly the findings of the manual")
	for _, block := range regexp.MustCompile(`(?m)^(.*)\n.*trivy:ignore.*`).FindAllStringSubmatch(r.sh(t, "grep -rhI -B1 trivy:ignore all"), -1) {
		if !strings.HasPrefix(strings.TrimSpace(block[1]), "# ") {
			t.Errorf("this exception has no reason:\n%s", block[0])
		}
	}
	r.sh(t, "sed -i /trivy:ignore/d $(grep -rlI trivy:ignore all)")
	page, err := os.ReadFile("../../../" + production)
	must(t, err)
	if d := cmp.Diff(regexp.MustCompile(`AWS-\d+`).FindAllString(string(page), -1), r.findings(t, "all")); d != "" {
		t.Errorf("findings (-manual +trivy):\n%s", d)
	}

	t.Log("the settings of the manual remove them")
	r.write(t, "strict.tfvars", m.command(t, production, "egress =")+"\nbucket_kms_key = \"arn:aws:kms:us-east-1:123456789012:key/1234\"\n")
	if got := r.findings(t, "all", "--misconfig-scanners", "terraform", "--tf-vars", filepath.Join(r.dir, "strict.tfvars")); got != nil {
		t.Errorf("trivy still reports %v", got)
	}
}

// findings returns the ids of trivy's findings of the levels high and critical, sorted.
func (r rig) findings(t *testing.T, args ...string) (ids []string) {
	t.Helper()
	r.sh(t, *trivy+" config --skip-check-update --skip-version-check --disable-telemetry --severity HIGH,CRITICAL --format json --output report.json "+strings.Join(args, " "))
	var report struct {
		Results []struct{ Misconfigurations []struct{ ID string } }
	}
	must(t, json.Unmarshal(r.read(t, "report.json"), &report))
	if len(report.Results) == 0 {
		t.Fatal("trivy has scanned no file")
	}
	for _, file := range report.Results {
		for _, finding := range file.Misconfigurations {
			ids = append(ids, finding.ID)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}
