package fakeaws

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/test/kit/bubble"
)

// TestRealClockSynctest checks that RealClock uses the clock of a synctest bubble, so that tests do
// not wait.
func TestRealClockSynctest(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cloud, err := New(Config{Timing: Timing{Boot: 30 * time.Second}})
		ok(t, err)
		g := groupWithHooks(1)
		g.Hooks[0].DefaultResult = Continue
		ok(t, cloud.AddGroup(g))
		start := time.Now()
		e, err := cloud.AwaitEvent(t.Context(), func(e Event) bool { return e.Kind == InService })
		ok(t, err)
		if got := e.At.Sub(start); got != 90*time.Second {
			t.Errorf("the instance was in service after %s, want 90 s", got)
		}
		asg, _ := clients("http://aws", "eu-central-1", "AKIA", &http.Client{Transport: Transport{cloud.Handler()}})
		_, err = cloud.AddFault(Fault{Kind: Delay, Latency: time.Hour})
		ok(t, err)
		out, err := asg.DescribeAutoScalingGroups(t.Context(), &autoscaling.DescribeAutoScalingGroupsInput{})
		ok(t, err)
		if got := out.AutoScalingGroups[0].Instances[0].LifecycleState; got != "InService" {
			t.Errorf("lifecycle state %s, want InService", got)
		}
		if got := time.Since(start); got != time.Hour+90*time.Second {
			t.Errorf("the delayed response came %s after the start of the test, want 1h1m30s", got)
		}
		_, err = cloud.AddFault(Fault{Kind: Cut})
		ok(t, err)
		if _, err := asg.DescribeAutoScalingGroups(t.Context(), &autoscaling.DescribeAutoScalingGroupsInput{}); err == nil {
			t.Error("the call returned no error, although its connection was cut")
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := asg.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{}); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a call with a late response returned the error %v, want DeadlineExceeded", err)
		}
		ok(t, cloud.Close())
	})
}

// host is a Driver that logs its calls and can fail.
type host struct {
	mu        sync.Mutex
	log       []string
	failStart int
	failStop  int
	instances []Instance
}

func (h *host) Start(ctx context.Context, inst Instance) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.instances = append(h.instances, inst)
	h.log = append(h.log, "start "+inst.ID)
	if h.failStart > 0 {
		h.failStart--
		return errors.New("no capacity")
	}
	return ctx.Err()
}

func (h *host) Stop(ctx context.Context, id string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.log = append(h.log, "stop "+id)
	if h.failStop > 0 {
		h.failStop--
		return errors.New("stuck")
	}
	return ctx.Err()
}

func (h *host) seen() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.log)
}

func (r *rig) await(kind EventKind, instance string) {
	r.t.Helper()
	_, err := r.cloud.AwaitEvent(r.ctx, func(e Event) bool { return e.Kind == kind && (instance == "" || e.Instance == instance) })
	ok(r.t, err)
}

func TestDriver(t *testing.T) {
	h := &host{}
	var listening sync.Map
	r := newRig(t, Config{Driver: h, ListenMetadata: func(_ context.Context, inst Instance) (net.Listener, error) {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err == nil {
			listening.Store(inst.ID, "http://"+ln.Addr().String())
		}
		return ln, err
	}}, groupWithoutHooks(2))
	one, two := r.id(1), r.id(2)
	r.await(InService, one)
	r.await(InService, two)
	for _, inst := range h.instances {
		if url, _ := listening.Load(inst.ID); inst.MetadataURL != url || inst.PrivateIP.String() == "" || inst.Group != "etcd" {
			t.Errorf("the driver started %+v, want an instance with an address, a group and metadata at %v", inst, url)
		}
	}
	inst, _ := r.cloud.Instance(one)
	if got, err := r.read(metadataClient(inst.MetadataURL), "instance-id"); err != nil || got != one {
		t.Errorf("instance-id from metadata: %q, error %v; want %s", got, err, one)
	}
	ok(t, r.terminate(1, true))
	r.await(LeftGroup, one)
	if _, err := r.read(metadataClient(inst.MetadataURL), "instance-id"); err == nil {
		t.Error("the metadata service still responds after the machine stopped")
	}
	if status, body := r.send("GET", inst.MetadataURL+"/"); !strings.Contains(body, "connection refused") {
		t.Errorf("the listener is still open after the machine stopped: %d %s", status, body)
	}
	if got, want := h.seen()[2:], []string{"stop " + one}; !slices.Equal(got, want) {
		t.Errorf("calls of the driver after one termination: %v, want %v", got, want)
	}
	ok(t, r.cloud.Close()) // stops the other machine
	if got, want := h.seen()[2:], []string{"stop " + one, "stop " + two}; !slices.Equal(got, want) {
		t.Errorf("calls of the driver after Close: %v, want %v", got, want)
	}
	if err := r.cloud.AddGroup(GroupConfig{Name: "late"}); !errors.Is(err, ErrClosed) {
		t.Errorf("AddGroup after Close returned the error %v, want ErrClosed", err)
	}
}

func TestDriverFailures(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		h := &host{failStart: 1, failStop: 2}
		cloud, err := New(Config{Driver: h, Timing: Timing{Retry: 7 * time.Second}})
		ok(t, err)
		start := time.Now()
		ok(t, cloud.AddGroup(groupWithoutHooks(1)))
		_, err = cloud.AwaitEvent(t.Context(), func(e Event) bool { return e.Kind == LeftGroup })
		ok(t, err)
		var got []string
		for _, e := range cloud.Events() {
			got = append(got, e.At.Sub(start).String()+" "+string(e.Kind))
		}
		// The first Start and the first two Stops fail. Timing.Retry is 7 s, so the replacement is
		// launched after 7 s, and the first instance is terminated after 14 s.
		want := []string{"0s group-created", "0s launched", "0s launch-failed", "0s notice", "0s shutting-down",
			"0s stop-failed", "7s launched", "7s stop-failed", "7s running", "7s in-service", "14s terminated", "14s left-group"}
		slices.Sort(got)
		slices.Sort(want) // the order of events at the same time is random
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("events (-want +got):\n%s", diff)
		}
		ok(t, cloud.Close())
	})
}

// TestTerminateDuringStart terminates an instance while its machine is starting.
func TestTerminateDuringStart(t *testing.T) {
	started := make(chan struct{})
	h := driverFuncs{
		start: func(ctx context.Context, _ Instance) error { close(started); <-ctx.Done(); return ctx.Err() },
		stop:  func(context.Context, string) error { return nil },
	}
	r := newRig(t, Config{Driver: h}, GroupConfig{Name: "etcd", Max: 1, Desired: 1})
	<-started
	r.wantStates("#1 Pending")
	ok(t, r.terminate(1, true))
	r.await(LeftGroup, r.id(1))
	r.wantStates()
}

type driverFuncs struct {
	start func(context.Context, Instance) error
	stop  func(context.Context, string) error
}

func (d driverFuncs) Start(ctx context.Context, i Instance) error { return d.start(ctx, i) }
func (d driverFuncs) Stop(ctx context.Context, id string) error   { return d.stop(ctx, id) }

func TestAddresses(t *testing.T) {
	first, last := netip.MustParseAddr("127.0.0.2"), netip.MustParseAddr("127.0.0.3")
	for _, reuse := range []bool{true, false} {
		r := newRig(t, Config{IPs: NewIPPool(first, last, reuse)}, groupWithoutHooks(2))
		ok(t, r.terminate(1, false))
		var live []string
		g, _ := r.cloud.Group("etcd")
		for _, inst := range g.Instances {
			live = append(live, inst.PrivateIP.String())
		}
		want := []string{"127.0.0.3", "127.0.0.2"}
		if !reuse {
			want = want[:1] // the pool has no address for the replacement
			r.await(LaunchFailed, "")
		}
		if diff := cmp.Diff(want, live); diff != "" {
			t.Errorf("addresses with reuse=%v (-want +got):\n%s", reuse, diff)
		}
	}
}

func TestSameSeedSameIDs(t *testing.T) {
	var runs [2][]string
	for i := range runs {
		r := newRig(t, Config{}, groupWithHooks(2))
		for range i * 3 { // API calls must not change the ids of later instances
			ok(t, r.describeGroups())
		}
		ok(t, r.setDesired(3))
		for _, inst := range r.cloud.Instances() {
			runs[i] = append(runs[i], inst.ID+" "+inst.Hooks[0].Token)
			if !instanceID.MatchString(inst.ID) {
				t.Errorf("instance id %s has the wrong format", inst.ID)
			}
		}
	}
	if diff := cmp.Diff(runs[0], runs[1]); diff != "" {
		t.Error("two clouds with the same seed have different ids (-first +second):\n" + diff)
	}
}

func TestSubscribe(t *testing.T) {
	r := newRig(t, Config{}, groupWithoutHooks(1))
	got := make(chan EventKind, 100)
	var cancel func()
	cancel = r.cloud.Subscribe(func(e Event) {
		_ = r.cloud.Events() // must not deadlock
		if got <- e.Kind; e.Kind == LeftGroup {
			cancel()
		}
	})
	ok(t, r.terminate(1, true))
	var all []string
	for len(all) == 0 || all[len(all)-1] != string(LeftGroup) {
		all = append(all, string(<-got))
	}
	if got, want := strings.Join(all, " "), "group-created launched running in-service notice shutting-down "+
		"desired-changed terminated left-group"; got != want {
		t.Errorf("events %s, want %s", got, want)
	}
	ok(t, r.setDesired(1))
	ok(t, r.cloud.Close())
	if len(got) != 0 {
		t.Error("the subscription called its function after cancel")
	}
	if _, err := r.cloud.AwaitEvent(r.ctx, func(Event) bool { return false }); !errors.Is(err, ErrClosed) {
		t.Errorf("AwaitEvent on a closed Cloud returned the error %v, want ErrClosed", err)
	}
}

func TestEventString(t *testing.T) {
	e := Event{At: epoch, Kind: HookCompleted, Group: "etcd", Instance: "i-1", Hook: "leave", Result: Continue, By: "i-1"}
	if got, want := e.String(), "10:00:00.000 etcd i-1 hook-completed leave CONTINUE by i-1"; got != want {
		t.Errorf("text of the event: %q, want %q", got, want)
	}
	e = Event{At: epoch, Kind: HookOpened, Hook: "leave", Deadline: epoch.Add(time.Minute), Note: "why"}
	if got, want := e.String(), "10:00:00.000 hook-opened leave until 10:01:00.000 (why)"; got != want {
		t.Errorf("text of the event: %q, want %q", got, want)
	}
}

func TestConfigErrors(t *testing.T) {
	r := newRig(t, Config{}, groupWithoutHooks(0))
	for _, g := range []GroupConfig{
		{}, {Name: "etcd"}, {Name: "x", Min: 2, Max: 3, Desired: 1}, {Name: "x", Hooks: []Hook{{Name: "h"}}},
		{Name: "x", Hooks: []Hook{{Name: "h", Transition: Launching}, {Name: "h", Transition: Terminating}}},
		{Name: "x", Hooks: []Hook{{Name: "h", Transition: Launching, DefaultResult: "PERHAPS"}}},
	} {
		if err := r.cloud.AddGroup(g); err == nil {
			t.Errorf("AddGroup returned no error for %+v", g)
		}
	}
	for _, re := range []ReplacementTime{ReplaceAtOnce, ReplaceAfterTermination} {
		if got, err := ParseReplacementTime(re.String()); got != re || err != nil {
			t.Errorf("ParseReplacementTime(%s) returned %v, error %v; want the same value", re, got, err)
		}
	}
	if _, err := ParseReplacementTime("never"); err == nil {
		t.Error("ParseReplacementTime returned no error for an unknown value")
	}
}

// TestConcurrentCallers calls the Cloud from several goroutines, for the race detector.
func TestConcurrentCallers(t *testing.T) {
	r := newRig(t, Config{Driver: &host{}}, groupWithHooks(3))
	var wg sync.WaitGroup
	for n := 1; n <= 3; n++ {
		id := r.id(n)
		wg.Go(func() {
			r.await(HookOpened, id)
			_, err := r.asg.CompleteLifecycleAction(r.ctx, &autoscaling.CompleteLifecycleActionInput{
				AutoScalingGroupName: aws.String("etcd"), LifecycleHookName: aws.String("join"),
				InstanceId: &id, LifecycleActionResult: aws.String(Continue)})
			if err != nil {
				t.Error(err)
			}
		})
		wg.Go(func() {
			if err := r.describeGroups(); err != nil {
				t.Error(err)
			}
			r.clock.Advance(time.Millisecond)
		})
	}
	wg.Wait()
	r.wantStates("#1 InService", "#2 InService", "#3 InService")
}

func TestManualClock(t *testing.T) {
	c := NewManualClock(epoch)
	var log []string
	note := func(s string) func() {
		return func() { log = append(log, c.Now().Sub(epoch).String()+" "+s) }
	}
	c.AfterFunc(2*time.Second, note("b"))
	c.AfterFunc(time.Second, func() {
		note("a")()
		c.AfterFunc(time.Second, note("c")) // due at the same time as b, but added later
	})
	stopped := c.AfterFunc(time.Second, note("never"))
	if !stopped.Stop() || stopped.Stop() {
		t.Error("Stop must return true at the first call, and false at the second")
	}
	c.AfterFunc(4*time.Second, note("d"))
	c.Advance(3 * time.Second)
	if diff := cmp.Diff([]string{"1s a", "2s b", "2s c"}, log); diff != "" {
		t.Errorf("calls of the timers (-want +got):\n%s", diff)
	}
	if got := c.Now().Sub(epoch); got != 3*time.Second || c.Timers() != 1 {
		t.Errorf("after Advance(3s), the clock shows +%s and has %d timers; want +3s and 1 timer", got, c.Timers())
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := c.AwaitTimers(ctx, 2); !errors.Is(err, context.Canceled) {
		t.Errorf("AwaitTimers returned the error %v, want Canceled", err)
	}
}
