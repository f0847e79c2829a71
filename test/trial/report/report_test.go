package report

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func start(t *testing.T) (r *Report, read func() string) {
	path := filepath.Join(t.TempDir(), "report.md")
	return New(path, io.Discard), func() string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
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
	for want, result := range map[string]error{
		"The trial has passed.":              nil,
		`has FAILED in the step "grow"`:      fmt.Errorf("wait: %w", context.DeadlineExceeded),
		`was interrupted in the step "grow"`: fmt.Errorf("wait: %w", context.Canceled),
	} {
		r, read := start(t)
		r.Fact("quorumd", "v1.2.3\n")
		r.Skip("login", "no agent")
		err := r.Step("grow", func() error {
			checkHas(t, read(), "was killed", "| has not ended |")
			return result
		})
		if !errors.Is(err, result) || r.Step("clean", func() error { return nil }) != nil {
			t.Errorf("a step returns %v, want %v", err, result)
		}
		if err := r.Close(); (err == nil) != (result == nil) {
			t.Errorf("Close returns %v after %v", err, result)
		}
		checkHas(t, read(), want, "* quorumd: v1.2.3\n", "skipped: no agent", "| 0s | passed |")
		if result != nil {
			checkHas(t, read(), result.Error())
		}
	}
}

func TestUnwritable(t *testing.T) {
	if err := New(filepath.Join(t.TempDir(), "missing", "report.md"), io.Discard).Close(); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("got %v, want the error of the file", err)
	}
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
		"key AGE-SECRET-KEY-1QQQQ":                                                    "1QQQQ",
		"proxy http://me:open-sesame@proxy:3128":                                      "sesame",
		"a: -----BEGIN EC PRIVATE KEY-----\na: MHcC\na: -----END EC PRIVATE KEY-----": "MHcC",
		"-----BEGIN PRIVATE KEY-----" + strings.Repeat("\nMHcC", 500):                 "MHcC",
		"User: role/jo@example.com is not authorized":                                 "jo@example.com",
	} {
		r, read := start(t)
		r.Fact("fact", text)
		_ = r.Step("step", func() error { return errors.New(text) })
		r.Attach("journal", text)
		r.Hide("", "jo", "role/jo@example.com")
		if got := read(); strings.Contains(got, secret) || strings.Contains(got, "example.com") || !strings.Contains(got, hidden) {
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
	r, read := start(t)
	r.Attach("journal", journal.String())
	checkHas(t, read(), "\n0 retry failed\nAccessDenied: ec2:AttachVolume on vol-0123456789abcdef0\n", "4999 retry failed\n")
	if size := len(read()); size > 5000 {
		t.Errorf("the report has %d bytes", size)
	}
}
