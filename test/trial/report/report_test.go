package report

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/test/trial/plan"
)

func written(t *testing.T, r plan.Record) string {
	t.Helper()
	var b strings.Builder
	if err := Write(&b, r); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func checkHas(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("the report lacks %q:\n%s", part, text)
		}
	}
}

func TestVerdicts(t *testing.T) {
	for verdict, want := range map[plan.Verdict]string{
		plan.Passed:      "The trial has passed.",
		plan.NotRun:      "has run only 1 of its 2 steps",
		plan.Failed:      `has FAILED in the step "grow"`,
		plan.Interrupted: `was interrupted in the step "grow"`,
	} {
		checkHas(t, written(t, plan.Record{Ended: true, Versions: map[string]string{"quorumd": "v1.2.3\n"}, Left: []string{"VPC vpc-1"},
			Steps: []plan.Step{{Name: "grow", Verdict: verdict, Detail: "3 of 4 voters"}, {Name: "delete", Verdict: plan.Passed, Took: 61200 * time.Millisecond}}}),
			want, "* quorumd: v1.2.3\n", "3 of 4 voters", "| 1m1s | passed |", "VPC vpc-1")
	}
	checkHas(t, written(t, plan.Record{Steps: []plan.Step{{Name: "grow", Verdict: plan.Passed}}}), "was killed")
}

func TestSecrets(t *testing.T) {
	for text, secret := range map[string]string{
		"arn:aws:iam::210987654321:role/x":                                            "210987654321",
		"s3://quorumd-trial-210987654321-us-east-1":                                   "210987654321",
		"arn%3Aaws%3Aiam%3A%3A210987654321%3Arole":                                    "210987654321",
		"Credential=ASIAABCDEFGHIJKLMNOP/2027":                                        "ABCDEFGH",
		`{"SecretAccessKey":"abc/def+ghi"}`:                                           "def+ghi",
		"?X-Amz-Security-Token=abc%2Fdefghi&":                                         "defghi",
		"Encoded authorization failure message: abc-def_ghi":                          "def_ghi",
		`"ETCD_INITIAL_CLUSTER_TOKEN","variable-value":"quorumd-fae7d93f"`:            "fae7d93f",
		"key AGE-SECRET-KEY-1QQQQ":                                                    "1QQQQ",
		"proxy http://me:open-sesame@proxy:3128":                                      "sesame",
		"a: -----BEGIN EC PRIVATE KEY-----\na: MHcC\na: -----END EC PRIVATE KEY-----": "MHcC",
		"-----BEGIN PRIVATE KEY-----" + strings.Repeat("\nMHcC", 500):                 "MHcC",
		"bucket_999988887777x":                                                        "999988887777",
		"open /home/jo/trial/etcd":                                                    "/jo",
		"sts::1:assumed-role/admin/jo@example.com is not authorized":                  "jo@example.com",
	} {
		got := written(t, plan.Record{Spec: plan.Spec{Dir: "/home/jo/trial"}, Account: "999988887777", Versions: map[string]string{"a": text}, Left: []string{text},
			Steps: []plan.Step{{Verdict: plan.Passed, Detail: text}, {Verdict: plan.Failed, Detail: text}}, Evidence: []plan.Evidence{{Text: text}}})
		if strings.Contains(got, secret) || strings.Count(got, hidden) != 5 {
			t.Errorf("the report shows %q:\n%s", secret, got)
		}
	}
}

func TestLongEvidenceKeepsTheCause(t *testing.T) {
	var journal strings.Builder
	for i := range 5000 {
		fmt.Fprintf(&journal, "%d \x1b[0;32mretry\x1b[0m failed\r\n", i)
		if i == 2000 {
			journal.WriteString("AccessDenied: ec2:AttachVolume on vol-0123456789abcdef0\n")
		}
	}
	got := written(t, plan.Record{Evidence: []plan.Evidence{{Title: "journal", Text: journal.String()}}})
	checkHas(t, got, "\n0 retry failed\nAccessDenied: ec2:AttachVolume on vol-0123456789abcdef0\n", "4999 retry failed\n")
	if size := len(got); size > 5000 {
		t.Errorf("the report has %d bytes", size)
	}
}
