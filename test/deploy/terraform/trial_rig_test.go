//go:build terraform && linux

package terraform

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/test/trial"
	"github.com/quorumd/quorumd/test/trial/account"
	"github.com/quorumd/quorumd/test/trial/plan"
)

// trialName replaces the random name, so that the resources of others can resemble it.
const trialName = plan.Prefix + "k3j5l2ab"

// trialRig runs make aws-trial in an account that has resources of others.
type trialRig struct {
	rig
	members *members
	before  string
	// fault can answer a request instead of moto. action is its name, or for S3 and Route 53 its method and its path.
	fault atomic.Pointer[func(action string, w http.ResponseWriter, pass func(http.ResponseWriter))]
	// wrap can change what the trial does with the account.
	wrap func(plan.Account) plan.Account
}

func testdata(t *testing.T, name string) string {
	path, err := filepath.Abs(filepath.Join("testdata", name))
	must(t, err)
	return path
}

func newTrialRig(t *testing.T) *trialRig {
	r := &trialRig{}
	r.rig, r.members = startRig(t, "python", testdata(t, "exact_moto.py")).withMembers(t)
	r.boto(t, "look-alikes "+trialName)
	r.before = r.boto(t, "list")
	r.write(t, "client", "the client's program")
	for _, variable := range os.Environ() { // the trial's programs would inherit the user's settings
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") || strings.HasPrefix(name, "TF_") {
			t.Setenv(name, "") // for the cleanup
			must(t, os.Unsetenv(name))
		}
	}
	for _, variable := range r.command(t, "sh").Env {
		name, value, _ := strings.Cut(variable, "=")
		if strings.HasPrefix(name, "AWS_ENDPOINT_URL") {
			value = r.withFaults(t, value)
		}
		t.Setenv(name, value)
	}
	return r
}

// withFaults returns the URL of a proxy for an endpoint.
func (r *trialRig) withFaults(t *testing.T, endpoint string) string {
	target, err := url.Parse(endpoint)
	must(t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport = direct.Transport
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body) // a killed program sends only a part, which moto refuses
		req.Body = io.NopCloser(bytes.NewReader(body))
		pass := func(w http.ResponseWriter) { proxy.ServeHTTP(w, req) }
		fault := r.fault.Load()
		if fault == nil {
			pass(w)
			return
		}
		action := req.Method + " " + req.URL.Path
		if _, name, found := strings.Cut(req.Header.Get("X-Amz-Target"), "."); found {
			action = name
		} else if form, _ := url.ParseQuery(string(body[:min(len(body), 1<<20)])); form.Has("Action") {
			action = form.Get("Action")
		}
		(*fault)(action, w, pass)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// onAction handles the requests with one action from now on.
func (r *trialRig) onAction(t *testing.T, action string, handle func(w http.ResponseWriter, pass func(http.ResponseWriter))) {
	fault := func(got string, w http.ResponseWriter, pass func(http.ResponseWriter)) {
		if got == action {
			handle(w, pass)
		} else {
			pass(w)
		}
	}
	r.fault.Store(&fault)
	t.Cleanup(func() { r.fault.Store(nil) })
}

func (r *trialRig) boto(t *testing.T, arguments string) string {
	t.Helper()
	return r.sh(t, "AWS_DEFAULT_REGION="+region+" python "+testdata(t, "trial_account.py")+" "+arguments)
}

// run runs the program without its mission, because moto boots no machine. It returns the screen and the report.
func (r *trialRig) run(ctx context.Context, t *testing.T, wantCode int, args ...string) (screen, report string) {
	t.Helper()
	var out strings.Builder
	dir := t.TempDir()
	code := trial.Main(ctx, trial.Env{In: strings.NewReader("yes\n"), Out: &out,
		Args: append([]string{"--steps", "none", "--dir", dir, "--quorumd", *quorumd, "--agent", *quorumd, "--client", filepath.Join(r.dir, "client")}, args...),
		AWS:  func(ctx context.Context, _ string) (aws.Config, error) { return config.LoadDefaultConfig(ctx) },
		Account: func(s plan.Spec) plan.Account {
			s.Name = trialName
			a := account.New(s)
			if a.Pause = time.Millisecond; r.wrap != nil {
				return r.wrap(a)
			}
			return a
		}})
	if files, _ := filepath.Glob(filepath.Join(dir, "*", "report.*")); len(files) == 1 {
		text, err := os.ReadFile(files[0])
		must(t, err)
		report = string(text)
	}
	if t.Logf("%s", &out); code != wantCode || strings.Contains(report, "123456789012") {
		t.Errorf("got the exit code %d, want %d and no id of the account in:\n%s", code, wantCode, report)
	}
	return out.String(), report
}

// checkUnchanged checks that the trial has left nothing, and has touched nothing else.
func (r *trialRig) checkUnchanged(t *testing.T) {
	t.Helper()
	if d := cmp.Diff(strings.Split(r.before, "\n"), strings.Split(r.boto(t, "list"), "\n")); d != "" {
		t.Fatalf("the account (-before +after):\n%s", d)
	}
}

func checkHas(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}
