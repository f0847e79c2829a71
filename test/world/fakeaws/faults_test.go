package fakeaws

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/google/go-cmp/cmp"
)

func (r *rig) fault(f Fault) string {
	r.t.Helper()
	id, err := r.cloud.AddFault(f)
	ok(r.t, err)
	return id
}

func (r *rig) describeGroups() error {
	_, err := r.asg.DescribeAutoScalingGroups(r.ctx, &autoscaling.DescribeAutoScalingGroupsInput{})
	return err
}

func TestFaults(t *testing.T) {
	for _, tc := range []struct {
		fault Fault
		// These are the expected error codes of DescribeAutoScalingGroups (asg), DescribeInstances
		// (ec2) and CompleteLifecycleAction (completion). "" means success, and "?" means an error
		// without a code.
		asg, ec2   string
		asgStatus  int
		ec2Status  int
		completion string
	}{
		{Fault{Kind: Outage}, "InternalFailure", "InternalError", 500, 500, "InternalFailure"},
		{Fault{Kind: Outage, Status: 503}, "ServiceUnavailable", "Unavailable", 503, 503, "ServiceUnavailable"},
		{Fault{Kind: Throttling}, "Throttling", "RequestLimitExceeded", 400, 503, "Throttling"},
		{Fault{Kind: AccessDenied}, "AccessDenied", "UnauthorizedOperation", 403, 403, "AccessDenied"},
		{Fault{Kind: AccessDenied, Action: "CompleteLifecycleAction"}, "", "", 200, 200, "AccessDenied"},
		{Fault{Kind: Outage, Service: "ec2"}, "", "InternalError", 200, 500, ""},
		{Fault{Kind: Outage, Service: "imds"}, "", "", 200, 200, ""},
		{Fault{Kind: Outage, Instance: "i-someone"}, "", "", 200, 200, ""},
		{Fault{Kind: Malformed}, "?", "?", 200, 200, "?"},
		{Fault{Kind: Cut}, "?", "?", 0, 0, "?"},
	} {
		t.Run(fmt.Sprintf("%s %s %s %d", tc.fault.Kind, tc.fault.Service, tc.fault.Action, tc.fault.Status), func(t *testing.T) {
			r := newRig(t, Config{}, groupWithHooks(1))
			id := r.fault(tc.fault)
			check := func(err error, code string) {
				t.Helper()
				switch code {
				case "":
					ok(t, err)
				case "?":
					if err == nil {
						t.Fatal("the call returned no error, although the fault must make it fail")
					}
				default:
					wantCode(t, err, code, "")
				}
			}
			check(r.describeGroups(), tc.asg)
			_, err := r.describe()
			check(err, tc.ec2)
			check(r.complete(1, "join", Continue), tc.completion)
			var status []int
			for _, call := range r.cloud.Calls()[:2] {
				status = append(status, call.Status)
			}
			if diff := cmp.Diff([]int{tc.asgStatus, tc.ec2Status}, status); diff != "" {
				t.Errorf("HTTP status (-want +got):\n%s", diff)
			}
			if !r.cloud.RemoveFault(id) {
				t.Error("RemoveFault did not find the fault")
			}
			if tc.completion != "" { // the fault prevented the completion
				r.wantStates("#1 Pending:Wait")
				ok(t, r.complete(1, "join", Continue))
			}
			r.wantStates("#1 InService")
		})
	}
}

func TestLostAnswer(t *testing.T) {
	r := newRig(t, Config{}, groupWithHooks(1))
	r.fault(Fault{Kind: LostAnswer, Times: 1})
	if err := r.complete(1, "join", Continue); err == nil {
		t.Error("the call returned no error, although its response was lost")
	}
	r.wantStates("#1 InService")
}

func TestFaultTimes(t *testing.T) {
	r := newRig(t, Config{}, groupWithoutHooks(1))
	r.fault(Fault{Kind: Throttling, Times: 2})
	for range 2 {
		wantCode(t, r.describeGroups(), "Throttling", "Rate exceeded")
	}
	ok(t, r.describeGroups())
	if fs := r.cloud.Faults(); len(fs) != 0 {
		t.Errorf("a fault with Times: 2 is still active after two requests: %v", fs)
	}
	if _, err := r.cloud.AddFault(Fault{Kind: "weather"}); err == nil {
		t.Error("AddFault returned no error for an unknown kind")
	}
}

func TestSeveralFaults(t *testing.T) {
	r := newRig(t, Config{}, groupWithoutHooks(1))
	first := r.fault(Fault{Kind: Throttling})
	r.fault(Fault{Kind: AccessDenied, Times: 1})
	wantCode(t, r.describeGroups(), "Throttling", "")
	r.cloud.RemoveFault(first)
	// The first response came from the first fault. So the second fault, which applies only once,
	// is still active.
	wantCode(t, r.describeGroups(), "AccessDenied", "")
	ok(t, r.describeGroups())
}

func TestLatency(t *testing.T) {
	r := newRig(t, Config{}, groupWithoutHooks(1))
	r.fault(Fault{Kind: Delay, Latency: 3 * time.Second})
	r.fault(Fault{Kind: Throttling, Latency: 2 * time.Second})
	done := make(chan error, 1)
	go func() { done <- r.describeGroups() }()
	ok(t, r.clock.AwaitTimers(r.ctx, 1))
	r.clock.Advance(5*time.Second - 1)
	select {
	case err := <-done:
		t.Fatalf("the response came before the latencies of both faults (5 s) had passed, with the error %v", err)
	default:
	}
	r.clock.Advance(1)
	wantCode(t, <-done, "Throttling", "")

	ctx, cancel := context.WithCancel(r.ctx)
	go func() {
		_, err := r.asg.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{})
		done <- err
	}()
	ok(t, r.clock.AwaitTimers(r.ctx, 1))
	cancel() // must end the delay
	if err := <-done; err == nil {
		t.Error("the delayed call returned no error after its context was canceled")
	}
}

func TestMetadataFaults(t *testing.T) {
	r := newRig(t, Config{}, groupWithoutHooks(2))
	one, two := metadataClient(r.serveMetadata(1)), metadataClient(r.serveMetadata(2))
	const path = "instance-id"
	// Fetch the tokens before the fault, because the SDK hides the status of a failed token
	// request.
	for _, c := range []*imds.Client{one, two} {
		_, err := r.read(c, path)
		ok(t, err)
	}
	for _, c := range []struct {
		fault  Fault
		status int
	}{
		{Fault{Kind: Outage}, 500}, {Fault{Kind: Outage, Status: 503}, 503},
		{Fault{Kind: Throttling}, 429}, {Fault{Kind: AccessDenied}, 403}, {Fault{Kind: Cut}, 0},
	} {
		c.fault.Service, c.fault.Instance = "imds", r.id(1)
		id := r.fault(c.fault)
		if _, err := r.read(one, path); err == nil || (c.status != 0 && !isStatus(err, c.status)) {
			t.Errorf("with the fault %s, the client got the error %v, want status %d (0 allows any error)", c.fault.Kind, err, c.status)
		}
		if _, err := r.read(two, path); err != nil {
			t.Errorf("the fault %s of one instance also affects the metadata of another instance: %v", c.fault.Kind, err)
		}
		r.cloud.RemoveFault(id)
	}
	r.fault(Fault{Kind: Malformed, Service: "imds", Action: "/latest/meta-data/"})
	if got, err := r.read(one, path); err != nil || !strings.Contains(got, "<html") {
		t.Errorf("with the fault malformed, the client got %q, error %v; want incomplete HTML", got, err)
	}
	r.cloud.ClearFaults()
	if got, err := r.read(one, path); err != nil || got != r.id(1) {
		t.Errorf("after ClearFaults, the client got %q, error %v; want the instance id", got, err)
	}
}

func TestStaleness(t *testing.T) {
	r := newRig(t, Config{}, groupWithHooks(1))
	r.cloud.SetStaleness(10 * time.Second)
	out, err := r.asg.DescribeAutoScalingGroups(r.ctx, &autoscaling.DescribeAutoScalingGroupsInput{})
	ok(t, err)
	if len(out.AutoScalingGroups) != 0 {
		t.Error("the group is listed, although responses are 10 s old and the group is new")
	}
	_, err = r.describe(r.id(1))
	wantCode(t, err, "InvalidInstanceID.NotFound", "")
	r.clock.Advance(20 * time.Second)
	r.wantStates("#1 Pending:Wait")
	ok(t, r.complete(1, "join", Continue)) // takes effect at once, although responses are stale
	r.clock.Advance(10*time.Second - 1)
	r.wantStates("#1 Pending:Wait")
	wantCode(t, r.complete(1, "join", Continue), "ValidationError", "No active Lifecycle Action")
	r.clock.Advance(1)
	r.wantStates("#1 InService")

	ok(t, r.ec2Terminate(r.id(1)))
	r.wantEC2("#1 running")
	r.cloud.SetStaleness(0)
	r.wantEC2("#1 terminated", "#2 running")
	r.clock.Advance(InstancesVisible)
	r.cloud.SetStaleness(time.Second) // EC2's list is also old, so it still contains the terminated instance
	r.clock.Advance(time.Second - 1)
	_, err = r.describe(r.id(1))
	ok(t, err)
	r.clock.Advance(1)
	_, err = r.describe(r.id(1))
	wantCode(t, err, "InvalidInstanceID.NotFound", "")
}

func TestCalls(t *testing.T) {
	r := newRig(t, Config{MaxCalls: 3}, groupWithHooks(1))
	for range 3 {
		ok(t, r.describeGroups())
		r.clock.Advance(time.Second)
	}
	wantCode(t, r.complete(1, "leave", Continue), "ValidationError", "")
	calls := r.cloud.Calls()
	if len(calls) != 3 {
		t.Fatalf("%d calls in the log, want 3", len(calls))
	}
	want := Call{At: epoch.Add(3 * time.Second), Service: "autoscaling", Action: "CompleteLifecycleAction", Group: "etcd",
		AccessKey: "AKIAOPERATOR", Status: 400, Code: "ValidationError"}
	if diff := cmp.Diff(want, calls[2]); diff != "" {
		t.Errorf("third call in the log (-want +got):\n%s", diff)
	}
}

func TestAdmin(t *testing.T) {
	r := newRig(t, Config{}, groupWithHooks(2))
	do := func(want int, method, path, body string) string {
		t.Helper()
		req, err := http.NewRequestWithContext(r.ctx, method, r.url+"/_fake/"+path, bytes.NewBufferString(body))
		ok(t, err)
		resp, err := http.DefaultClient.Do(req)
		ok(t, err)
		defer resp.Body.Close()
		b, err := io.ReadAll(resp.Body)
		ok(t, err)
		if resp.StatusCode != want {
			t.Errorf("%s %s: status %d, want %d: %s", method, path, resp.StatusCode, want, b)
		}
		return string(b)
	}
	do(200, "POST", "groups/etcd/limits", `{"min": 0, "max": 4}`)
	do(200, "POST", "groups/etcd/desired", `{"desired": 3}`)
	do(400, "POST", "groups/etcd/desired", `{"desired": 5}`)
	do(400, "POST", "groups/etcd/desired", `{"wanted": 3}`)
	do(400, "POST", "groups/other/desired", `{"desired": 3}`)
	do(200, "POST", "groups/etcd/suspend", `{"processes": ["Launch"]}`)
	do(200, "POST", "instances/"+r.id(1)+"/terminate", `{"decrement": true}`)
	do(200, "POST", "instances/"+r.id(2)+"/terminate", `{"via": "ec2"}`)
	do(200, "POST", "instances/"+r.id(3)+"/terminate", `{"via": "spot", "in": "2m"}`)
	do(400, "POST", "instances/"+r.id(3)+"/terminate", `{"via": "axe"}`)
	r.wantStates("#1 Terminating:Wait", "#3 Pending:Wait")
	do(200, "POST", "groups/etcd/resume", ``)
	r.wantStates("#1 Terminating:Wait", "#3 Pending:Wait", "#4 Pending:Wait")

	do(200, "POST", "instances/"+r.id(3)+"/metadata", `{"path": "events/recommendations/rebalance", "value": "{}"}`)
	if got, err := r.read(metadataClient(r.serveMetadata(3)), "events/recommendations/rebalance"); got != "{}" {
		t.Errorf("the metadata that the test has set is %q, error %v; want {}", got, err)
	}
	do(200, "DELETE", "instances/"+r.id(3)+"/metadata?path=events/recommendations/rebalance", "")

	var added map[string]string
	ok(t, json.Unmarshal([]byte(do(200, "POST", "faults", `{"kind": "throttling", "action": "SetDesiredCapacity", "latency": "0s"}`)), &added))
	wantCode(t, r.setDesired(1), "Throttling", "")
	if list := do(200, "GET", "faults", ""); !strings.Contains(list, `"action": "SetDesiredCapacity"`) {
		t.Errorf("the new fault is not in the list: %s", list)
	}
	do(200, "DELETE", "faults/"+added["id"], "")
	do(404, "DELETE", "faults/"+added["id"], "")
	do(400, "POST", "faults", `{"kind": "weather"}`)
	do(200, "POST", "faults", `{"kind": "outage"}`)
	do(200, "DELETE", "faults", "")
	ok(t, r.describeGroups())

	do(200, "POST", "staleness", `{"delay": "1m"}`)
	r.clock.Advance(30 * time.Second)
	ok(t, r.complete(3, "join", Continue))
	r.clock.Advance(30 * time.Second)
	if got := r.states()[1]; got != "#3 Pending:Wait" {
		t.Errorf("second instance in a stale response: %s, want #3 Pending:Wait", got)
	}
	if table := do(200, "GET", "timeline", ""); !strings.Contains(table, "+30.000s  etcd   "+r.id(3)+"  hook-completed") {
		t.Errorf("the completed hook is not in the timeline:\n%s", table)
	}
	var events []Event
	ok(t, json.Unmarshal([]byte(do(200, "GET", "events?since=3", "")), &events))
	if events[0].Seq != 4 {
		t.Errorf("the first event with since=3 is number %d, want 4", events[0].Seq)
	}
	for _, path := range []string{"state", "calls", ""} {
		do(200, "GET", path, "")
	}
	do(200, "DELETE", "groups/etcd?force=true", "")
	if len(r.cloud.Groups()) != 0 {
		t.Error("the group still exists")
	}
}
