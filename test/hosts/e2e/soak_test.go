//go:build e2e && systems && linux

package e2e

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.yaml.in/yaml/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	cloudconfig "github.com/quorumd/quorumd/cloud-config"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/kit/seeds"
	"github.com/quorumd/quorumd/test/kit/soakjudge"
	"github.com/quorumd/quorumd/test/world/moto"
)

var (
	prometheusProgram = flag.String("prometheus", "", "the program prometheus, for TestSoak")
	chosenScenes      = flag.String("scenes", "", "the scenes of TestSoak in their order, with commas between them (default: all)")
)

const (
	soakName   = "payments" // does not begin with etcd
	soakLength = 40 * time.Minute
	forScene   = 20 * time.Minute
)

// soak is one cluster with its monitoring, and the record of its life.
type soak struct {
	*Fleet
	rand    *rand.Rand
	client  *fleetcheck.Writer
	reads   reads
	servers []prometheus
	dir     string // for the evidence

	record   soakjudge.Record
	scene    soakjudge.Scene      // the one that runs
	pending  []soakjudge.Injected // the events of that scene
	shown    map[string]bool      // the violations that are already printed
	founders map[string]bool      // the instances that have started a cluster
}

// TestSoak lets clusters of quorumd init live through seeded events, and judges what they report.
func TestSoak(t *testing.T) {
	if *prometheusProgram == "" {
		t.Fatal("the flag -prometheus is required: run make soak")
	}
	deployment := filepath.Join(t.TempDir(), soakName)
	initWithMoto(t, deployment)
	for _, seed := range []string{"1", "2"} {
		t.Run(seed, func(t *testing.T) {
			t.Parallel()
			random := seeds.Rand(t.Name())
			plan, err := planScenes(random, *chosenScenes)
			if err != nil {
				t.Fatal(err)
			}
			s := newSoak(t, deployment, seed, random)
			s.say("the scenes are %s, and the evidence is in %s", strings.Join(plan, ","), s.dir)
			defer s.conclude() // also after a scene that has failed
			end := time.Now().Add(soakLength)
			s.play("start", (*soak).start)
			for _, name := range plan {
				s.play(name, soakScenes[name])
			}
			s.play("idle", func(s *soak, ctx context.Context) {
				s.wait(ctx, soakjudge.Lag(slowInterval)-soakjudge.Spread) // a page for the last scene needs this time
				if *chosenScenes == "" {
					s.wait(ctx, time.Until(end))
				}
			})
		})
	}
}

// initWithMoto runs quorumd init. It needs moto, because the emulated AWS has no networks.
func initWithMoto(t *testing.T, dir string) {
	aws := moto.Start(t)
	program, errBuild := buildAgent()
	zone, errZone := aws.AddZone("example.com")
	if err := errors.Join(errBuild, errZone); err != nil {
		result.Fatal(t, err)
	}
	ec2 := func(method, arguments, query string) string {
		values, err := aws.Boto("ec2", method, arguments, query)
		if err != nil {
			result.Fatal(t, err)
		}
		return strings.Join(values, ",")
	}
	// In moto, only the image of an instance has both a chosen name and an architecture.
	base := ec2("describe_images", "{}", "Images[?Architecture=='x86_64'] | [0].ImageId")
	instance := ec2("run_instances", fmt.Sprintf(`{"ImageId": %q, "MinCount": 1, "MaxCount": 1}`, base), "Instances[0].InstanceId")
	image := ec2("create_image", fmt.Sprintf(`{"InstanceId": %q, "Name": "Flatcar-stable-4230.2.0-hvm"}`, instance), "ImageId")
	cmd := exec.CommandContext(t.Context(), program, "init", soakName, "--dir", dir, "--region", region,
		"--vpc", ec2("describe_vpcs", "{}", "Vpcs[0].VpcId"), "--subnets", ec2("describe_subnets", "{}", "Subnets[].SubnetId"), "--zone", zone, "--image", image)
	cmd.Env = append(slices.Clone(staticKeys), "HOME="+t.TempDir(), "AWS_ENDPOINT_URL="+aws.URL)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("quorumd init: %v\n%s", err, out)
	}
}

// staticKeys keep an AWS SDK away from instance metadata.
var staticKeys = []string{"AWS_ACCESS_KEY_ID=AKIAOPERATOR", "AWS_SECRET_ACCESS_KEY=fake", "AWS_EC2_METADATA_DISABLED=true"}

func newSoak(t *testing.T, deployment, seed string, random *rand.Rand) *soak {
	var settings struct {
		Backup struct{ URL string }
		Image  struct{ Parameter string }
	}
	config, errRead := os.ReadFile(filepath.Join(deployment, "quorumd.yaml"))
	errYAML := yaml.Unmarshal(config, &settings)
	store, errURL := url.Parse(settings.Backup.URL)
	dir, errDir := emptyCacheDir("soak", seed)
	if err := errors.Join(errRead, errYAML, errURL, errDir); err != nil {
		t.Fatal(err)
	}
	// The scenes lose the data with the machines.
	f := newIssued(t, Config{Name: soakName, Agent: string(cloudconfig.WithoutVolume(config)), UsualLog: true, Bucket: store.Host,
		Hook: 5 * time.Minute, NewAddresses: true, Provision: addUpdateService})
	f.Cloud.SetParameter(settings.Image.Parameter, "ami-0fa4eaa5000000001")
	f.Writer.Stop() // the fleet allows its own writer no loss
	s := &soak{Fleet: f, rand: random, dir: dir, shown: map[string]bool{}, founders: map[string]bool{},
		client: fleetcheck.StartWriter(fleetcheck.WriterConfig{Endpoints: f.Endpoints, Client: f.eagerClient, Prefix: "soak/", Pause: 500 * time.Millisecond})}
	t.Cleanup(s.client.Stop)
	s.readEachMember()
	for i, interval := range []time.Duration{fastInterval, slowInterval} {
		s.servers = append(s.servers, f.startPrometheus(filepath.Join(deployment, "monitoring"), dir, 9090+i, interval))
	}
	return s
}

// eagerClient tries each member twice a second. gRPC's pauses grow to two minutes, which would lengthen each outage.
func (f *Fleet) eagerClient(endpoints ...string) (*clientv3.Client, error) {
	const pause = 500 * time.Millisecond
	return f.clientWith(endpoints, grpc.WithConnectParams(grpc.ConnectParams{
		Backoff: backoff.Config{BaseDelay: pause, Multiplier: 1, MaxDelay: pause}, MinConnectTimeout: 3 * time.Second}))
}

func (s *soak) say(format string, args ...any) {
	s.t.Helper()
	s.t.Logf("%s seed %s: %s", time.Now().UTC().Format(time.TimeOnly), filepath.Base(s.dir), fmt.Sprintf(format, args...))
}

// play runs a scene until the cluster has settled, and prints the new violations.
func (s *soak) play(name string, run func(*soak, context.Context)) {
	s.say("---- %s", name)
	ctx := s.Within(forScene)
	s.scene = soakjudge.Scene{Name: name, Span: soakjudge.Span{From: time.Now()}}
	run(s, ctx)
	s.settle(ctx)
	s.wait(ctx, soakjudge.Spread)
	s.scene.Lost = s.newlyLost(ctx)
	s.endScene()
	for _, v := range s.judge() {
		if !s.shown[v] {
			s.shown[v] = true
			s.say("FOUND %s", v)
		}
	}
}

// expect notes an event that the test is about to cause.
func (s *soak) expect(e soakjudge.Injected) {
	e.From = time.Now()
	s.pending = append(s.pending, e)
}

func (s *soak) endScene() {
	s.scene.To = time.Now()
	for _, e := range append(s.pending, s.joins()...) {
		e.To = s.scene.To
		s.record.Injected = append(s.record.Injected, e)
	}
	s.record.Scenes = append(s.record.Scenes, s.scene)
	s.pending = nil
}

func (s *soak) settle(ctx context.Context) {
	s.t.Helper()
	_, err := s.Observer.Settle(ctx)
	s.must(err)
}

// newlyLost returns the number of acknowledged writes that were lost since the last finished scene.
func (s *soak) newlyLost(ctx context.Context) int {
	client, err := s.Client(s.Endpoints()...)
	s.must(err)
	defer client.Close()
	lost := &fleetcheck.LostError{}
	if err := s.client.Check(ctx, client); !errors.As(err, &lost) {
		s.must(err)
	}
	n := len(lost.Writes)
	for _, earlier := range s.record.Scenes {
		n -= earlier.Lost
	}
	return n
}

// conclude prints all alerts and warnings, and fails the test for each violation.
func (s *soak) conclude() {
	if isUnfinished := s.scene.To.IsZero(); isUnfinished {
		s.endScene()
	}
	violations := s.judge()
	s.saveLogs(s.dir)
	s.say("%d acknowledged writes; the evidence is in %s\n%s", s.client.Acked(), s.dir, strings.Join(s.record.Timeline(), "\n"))
	for _, v := range violations {
		result.Error(s.t, errors.New(v))
	}
	s.must(s.CheckHooks(0, nil))
}
