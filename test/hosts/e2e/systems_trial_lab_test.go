//go:build e2e && systems && linux

package e2e

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"

	"github.com/quorumd/quorumd/test/kit/checkout"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/trial"
	"github.com/quorumd/quorumd/test/trial/plan"
	"github.com/quorumd/quorumd/test/world/clients"
	"github.com/quorumd/quorumd/test/world/distros"
	"github.com/quorumd/quorumd/test/world/fakeaws"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// labAccount gives the trial a fleet, because the emulated group can deploy no template. The tests of
// test/deploy/terraform deploy them on moto.
type labAccount struct {
	t *testing.T
	// image is the value of --etcd-image. before has what the test does when a step begins.
	image  string
	before map[string]func(*Fleet)

	spec     plan.Spec
	fleet    *Fleet
	userData []byte
	deleted  bool
}

// labSettings shorten a wait, and accept what the hosts suffer because they share one machine.
var labSettings = []string{"lifecycle.zero_wait: 20s", "accepted_warnings: [CPUStarved, DiskSlow]"}

// runTrial returns the exit code and the report, which stays below .cache/trial.
func (a *labAccount) runTrial(flags ...string) (int, string) {
	dir, err := emptyCacheDir("trial", strings.ReplaceAll(a.t.Name(), "/", "_"))
	if err != nil {
		a.t.Fatal(err)
	}
	code := trial.Main(a.t.Context(), trial.Env{
		Args: append([]string{"--dir", dir, "--step-limit=15m"}, flags...), In: strings.NewReader("yes\n"), Out: a,
		AWS: func(context.Context, string) (aws.Config, error) {
			return aws.Config{Region: region, Credentials: credentials.NewStaticCredentialsProvider("AKIAOPERATOR", "fake", ""),
				HTTPClient: &http.Client{Transport: fakeaws.Transport{Handler: a}}}, nil
		},
		Account: func(s plan.Spec) plan.Account { a.spec = s; return a },
	})
	report, err := os.ReadFile(filepath.Join(a.spec.Dir, "report.md"))
	if err != nil {
		a.t.Fatal(err)
	}
	return code, string(report)
}

// Write gets the output of the program.
func (a *labAccount) Write(text []byte) (int, error) {
	if words := strings.Fields(string(text)); len(words) > 1 {
		if inject := a.before[strings.TrimSuffix(words[1], ":")]; inject != nil {
			inject(a.fleet)
		}
	}
	return a.t.Output().Write(text)
}

// ServeHTTP gets the program's requests to AWS. It adds the two that need a machine.
func (a *labAccount) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f := a.fleet
	if r.Host = r.URL.Host; strings.Contains(r.Host, ".s3.") {
		f.Internet.S3.ServeHTTP(w, r)
		return
	}
	body, _ := io.ReadAll(r.Body) // it is in memory
	r.Body = io.NopCloser(bytes.NewReader(body))
	form, _ := url.ParseQuery(string(body)) // the emulator reports an invalid one
	if h := f.hostNow(form.Get("InstanceId")); h != nil && form.Get("Action") == "GetConsoleOutput" {
		console, _ := h.Console() // a retired host has none
		fmt.Fprintf(w, "<GetConsoleOutputResponse><output>%s</output></GetConsoleOutputResponse>", base64.StdEncoding.EncodeToString(console))
		return
	}
	for name, ids := range form {
		if strings.HasPrefix(name, "InstanceId.") && form.Get("SkipOsShutdown") == "true" {
			f.Excuse(ids[0])
			f.hostNow(ids[0]).PowerOff()
		}
	}
	f.Cloud.Handler().ServeHTTP(w, r)
}

func (a *labAccount) Check(context.Context) (plan.Offer, error) {
	return plan.Offer{Account: "123456789012", Creates: []string{"hosts of the lab"}}, nil
}

func (a *labAccount) Prepare(ctx context.Context) (bucket string, err error) {
	system := map[string]*distros.System{"flatcar": distros.Flatcar, "fcos": distros.FedoraCoreOS}[a.spec.System]
	provision := map[string]func(*systemdlab.Host) error{"flatcar": addUpdatesWithAbort, "fcos": raiseOOMScore}[a.spec.System]
	f := newIssued(a.t, Config{Name: a.spec.Name, System: system, Volumes: true, NewAddresses: true, NoGroup: true, Hook: 5 * time.Minute,
		UserData: func(f *Fleet) []byte { a.userData = f.initUserData(a.image, labSettings...); return nil },
		Provision: func(h *systemdlab.Host) error { // on EC2, the template sets the name and the key pair
			return errors.Join(provision(h), a.fleet.Cloud.TagInstance(h.Spec.Hostname, "Name", a.spec.Name),
				h.WriteFile("/home/core/.ssh/authorized_keys", []byte(a.spec.PublicKey+"\n"), 0o644))
		}})
	// The fleet's writer needs other keys than the trial's client.
	f.Writer.Stop()
	f.Writer = fleetcheck.StartWriter(fleetcheck.WriterConfig{Endpoints: f.Endpoints, Client: f.Client, Prefix: "fleet/", Pause: time.Second})
	a.fleet, bucket = f, a.spec.Name+plan.ClientSuffix
	program, err := checkout.Build(ctx, "./test/trial/client", os.Stderr)
	f.must(err)
	f.must(f.Internet.S3.AddBucket(ctx, bucket))
	f.must(clients.ServeDNS(f.Lab, f.cfg.address(5), dnsName, f.Cloud.AddressRecord))
	h, err := f.Lab.AddHost(systemdlab.HostSpec{Name: "client", Addr: f.cfg.address(4)})
	f.must(err)
	h.Bind(program, "/srv/client")
	f.must(h.WriteFile("/etc/resolv.conf", fmt.Appendln(nil, "nameserver", f.cfg.address(5)), 0o644))
	f.must(distros.Debian.Boot(ctx, h, f.Internet))
	_, err = h.Exec(ctx, "systemd-run", "-E", "AWS_ACCESS_KEY_ID=AKIACLIENT", "-E", "AWS_SECRET_ACCESS_KEY=fake", "/srv/client", region, bucket)
	return bucket, err
}

func (a *labAccount) Deploy(ctx context.Context) (string, error) {
	a.fleet.addGroup(a.userData)
	return "https://" + dnsName + ":2379", a.awaitService(ctx, "")
}

func (a *labAccount) Update(ctx context.Context) error {
	const version = "2"
	if _, err := a.fleet.Cloud.StartRefresh(a.spec.Name, fakeaws.RefreshConfig{MinHealthy: new(100), MaxHealthy: new(134), TemplateVersion: version}); err != nil {
		return err
	}
	return a.awaitService(ctx, version)
}

// awaitService waits as a deployment does. An empty version matches each launch template.
func (a *labAccount) awaitService(ctx context.Context, version string) error {
	return fleetcheck.Until(ctx, time.Second, "the deployment", func(context.Context) error {
		n := 0
		for _, i := range a.fleet.Instances() {
			if i.Lifecycle == fakeaws.LifecycleInService && (version == "" || i.TemplateVersion == version) {
				n++
			}
		}
		if n < plan.Size {
			return fmt.Errorf("%d of %d members are in service", n, plan.Size)
		}
		return nil
	})
}

func (a *labAccount) DeleteGroup(ctx context.Context) error {
	if err := a.fleet.Cloud.DeleteGroup(a.spec.Name, false); err != nil {
		return err
	}
	_, err := a.fleet.AwaitEvent(ctx, 0, fakeaws.GroupDeleted, "")
	return err
}

// Delete leaves the hosts, which end with the test.
func (a *labAccount) Delete(context.Context) ([]string, error) {
	a.deleted = true
	return nil, nil
}
