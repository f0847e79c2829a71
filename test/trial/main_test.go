package trial

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/quorumd/quorumd/test/trial/plan"
	"github.com/quorumd/quorumd/test/world/fakeaws"
)

// world is an account in which each method takes a minute. AWS refuses all other requests, so the client never replies.
type world struct {
	fails string // the method that fails
	left  []string

	spec  plan.Spec
	calls []string
	out   strings.Builder
}

func (w *world) call(ctx context.Context, method string) error {
	select {
	case <-ctx.Done():
		w.calls = append(w.calls, method+" (stopped)")
		return ctx.Err()
	case <-time.After(time.Minute):
	}
	if w.calls = append(w.calls, method); method == w.fails {
		return errors.New("no luck in " + method)
	}
	return nil
}

func (w *world) Check(ctx context.Context) (plan.Offer, error) {
	return plan.Offer{Account: "999988887777", Creates: []string{"a VPC"}, DollarsPerHour: 0.4}, w.call(ctx, "check")
}
func (w *world) Prepare(ctx context.Context) (string, error)  { return "bucket", w.call(ctx, "prepare") }
func (w *world) Deploy(ctx context.Context) (string, error)   { return "", w.call(ctx, "deploy") }
func (w *world) Update(ctx context.Context) error             { return w.call(ctx, "update") }
func (w *world) DeleteGroup(ctx context.Context) error        { return w.call(ctx, "delete group") }
func (w *world) Delete(ctx context.Context) ([]string, error) { return w.left, w.call(ctx, "delete") }

func (w *world) run(ctx context.Context, input string, args ...string) int {
	refuse := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) })
	return Main(ctx, Env{Args: args, In: strings.NewReader(input), Out: &w.out,
		AWS: func(_ context.Context, region string) (aws.Config, error) {
			return aws.Config{Region: region, Credentials: aws.AnonymousCredentials{}, HTTPClient: &http.Client{Transport: fakeaws.Transport{Handler: refuse}}}, nil
		},
		Account: func(s plan.Spec) plan.Account { w.spec = s; return w }})
}

func TestRuns(t *testing.T) {
	const all, stopped, quick = "check, prepare, deploy, delete group, delete", "check, prepare, deploy, delete", "--yes --steps=none"
	for name, c := range map[string]struct {
		world       world
		args, input string
		// ctrlC is the number of the minute in whose middle the user interrupts the program.
		ctrlC         int
		code          int
		calls         string
		shows, report string
	}{
		"yes":                     {args: "--steps=none", input: "yes\n", calls: all, shows: "$0.40 an hour", report: "The trial has passed."},
		"another answer":          {input: "y\n", code: ExitNotBegun, calls: "check", shows: "Nothing was created."},
		"no answer":               {code: ExitNotBegun, calls: "check", shows: "a VPC"},
		"an unfit account":        {world: world{fails: "check"}, args: quick, code: ExitNotBegun, calls: "check", shows: "no luck"},
		"a failure":               {world: world{fails: "prepare"}, args: "--yes", code: ExitFailed, calls: "check, prepare, delete", report: "no luck in prepare"},
		"something is left":       {world: world{left: []string{"vpc-1"}}, args: quick, code: ExitFailed, calls: all, shows: "To try again", report: "vpc-1"},
		"Ctrl-C during the check": {args: quick, ctrlC: 1, code: ExitNotBegun, calls: "check (stopped)"},
		"Ctrl-C during prepare":   {args: quick, ctrlC: 2, code: ExitFailed, calls: "check, prepare (stopped), delete", report: `interrupted in the step "prepare"`},
		"Ctrl-C during deploy":    {args: "--yes", ctrlC: 3, code: ExitFailed, calls: "check, prepare, deploy (stopped), delete", report: `interrupted in the step "deploy"`},
		"Ctrl-C in the mission":   {args: "--yes", ctrlC: 4, code: ExitFailed, calls: stopped, report: `interrupted in the step "start"`},
		"Ctrl-C during delete":    {args: quick, ctrlC: 5, calls: all, report: "The trial has passed."},
		"the limit":               {args: quick + " --limit=90s", code: ExitFailed, calls: "check, prepare, deploy (stopped), delete", report: "the trial has reached its limit of 1m30s"},
		"the limit of a step":     {args: "--yes --step-limit=2m", code: ExitFailed, calls: stopped, report: "the step has reached its limit of 2m0s"},
		"the second command":      {args: "--delete=quorumd-trial-k3j5l2ab", calls: "delete", shows: "Nothing of quorumd-trial-k3j5l2ab is left in eu-west-1"},
		"a foreign name":          {args: "--delete=etcd", code: ExitNotBegun, shows: `invalid name "etcd"`},
		"an empty name":           {args: "--yes --delete=", code: ExitNotBegun, shows: `invalid name ""`},
		"an unknown step":         {args: "--steps=reboots", code: ExitNotBegun, shows: "replace,resize,reboot,"},
		"a VPC without subnets":   {args: "--vpc=vpc-1", code: ExitNotBegun, shows: "--subnets"},
		"no region":               {args: "--region=", code: ExitNotBegun, shows: "AWS_REGION"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			synctest.Test(t, func(t *testing.T) {
				ctx, interrupt := context.WithCancel(t.Context())
				defer interrupt()
				if c.ctrlC > 0 {
					time.AfterFunc(time.Duration(c.ctrlC)*time.Minute-30*time.Second, interrupt)
				}
				w := &c.world
				code := w.run(ctx, c.input, strings.Fields(fmt.Sprintf("--region=eu-west-1 --dir=%s %s", dir, c.args))...)
				if calls := strings.Join(w.calls, ", "); code != c.code || calls != c.calls || !strings.Contains(w.out.String(), c.shows) {
					t.Errorf("got the exit code %d after %q, want %d after %q, and %q in:\n%s", code, calls, c.code, c.calls, c.shows, &w.out)
				}
				report, err := os.ReadFile(filepath.Join(w.spec.Dir, "report.md"))
				if (err == nil) != (c.report != "") || !strings.Contains(string(report), c.report) {
					t.Errorf("want %q in the report (%v):\n%s", c.report, err, report)
				}
			})
		})
	}
}
