package lifecycle_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/lifecycle"
)

const (
	me    = "i-0123456789abcdef0"
	other = "i-0fedcba9876543210"
)

// script is an API server that returns prepared responses for each action. The test fails if the
// client calls another action.
type script struct {
	t         *testing.T
	mu        sync.Mutex
	responses map[string][]string // by action; the last response repeats
	requests  []string
}

func (s *script) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	action := r.FormValue("Action")
	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests = append(s.requests, strings.TrimSpace(action+" "+r.FormValue("NextToken")))
	of := s.responses[action]
	if len(of) == 0 {
		s.t.Errorf("the client called %s, for which the test has no response", action)
		w.WriteHeader(http.StatusInternalServerError)
		return
	}
	if len(of) > 1 {
		s.responses[action] = of[1:]
	}
	_, _ = w.Write([]byte(of[0]))
}

// scripted returns a client and its API server. By default the group has one instance. The
// parameter responses replaces the default responses to some actions.
func scripted(t *testing.T, responses map[string][]string) (*lifecycle.Client, *script) {
	t.Helper()
	s := &script{t: t, responses: map[string][]string{
		"DescribeAutoScalingInstances": {result("DescribeAutoScalingInstances", inGroup(me))},
		"DescribeAutoScalingGroups":    {result("DescribeAutoScalingGroups", groups(groupXML(member(me, "InService"))))},
		"DescribeLifecycleHooks":       {result("DescribeLifecycleHooks", "<LifecycleHooks/>")},
		"DescribeInstances":            {described(me, "running")},
	}}
	for k, v := range responses {
		s.responses[k] = v
	}
	return clientOf(t, s.ServeHTTP), s
}

func result(action, body string) string {
	return fmt.Sprintf("<%[1]sResponse><%[1]sResult>%[2]s</%[1]sResult></%[1]sResponse>", action, body)
}

func inGroup(id string) string {
	return "<AutoScalingInstances><member><InstanceId>" + id + "</InstanceId><AutoScalingGroupName>etcd</AutoScalingGroupName>" +
		"</member></AutoScalingInstances>"
}

func groups(g ...string) string {
	return "<AutoScalingGroups>" + strings.Join(g, "") + "</AutoScalingGroups>"
}

func groupXML(members string, more ...string) string {
	return "<member><AutoScalingGroupName>etcd</AutoScalingGroupName><AutoScalingGroupARN>arn</AutoScalingGroupARN>" +
		"<DesiredCapacity>1</DesiredCapacity><Instances>" + members + "</Instances>" + strings.Join(more, "") + "</member>"
}

func member(id, state string, more ...string) string {
	return "<member><InstanceId>" + id + "</InstanceId><LifecycleState>" + state + "</LifecycleState>" + strings.Join(more, "") + "</member>"
}

func hookOf(name string) string {
	return "<LifecycleHooks><member><LifecycleHookName>" + name + "</LifecycleHookName><HeartbeatTimeout>3600</HeartbeatTimeout>" +
		"<LifecycleTransition>autoscaling:EC2_INSTANCE_TERMINATING</LifecycleTransition></member></LifecycleHooks>"
}

func described(id, state string, more ...string) string {
	return "<DescribeInstancesResponse><reservationSet><item><instancesSet><item><instanceId>" + id + "</instanceId>" +
		"<instanceState><code>16</code><name>" + state + "</name></instanceState></item></instancesSet></item></reservationSet>" +
		strings.Join(more, "") + "</DescribeInstancesResponse>"
}

// invalidBodies are response bodies that AWS never sends with status 200.
var invalidBodies = map[string]string{
	"empty":              "",
	"HTML page":          "<html><body>please log in</body></html>",
	"other XML document": "<?xml version='1.0'?><Nothing/>",
	"text":               "OK",
	"JSON":               `{"AutoScalingGroups":[]}`,
	"binary":             "\x00\x01\x02",
	"partial group":      "<DescribeAutoScalingGroupsResponse><DescribeAutoScalingGroupsResult><AutoScalingGroups>",
	"partial instances":  "<DescribeInstancesResponse><reservationSet/",
}

// TestInvalidResponses checks that every method returns an error for an invalid response. Otherwise
// an empty response could look like a deleted group.
func TestInvalidResponses(t *testing.T) {
	for name, body := range invalidBodies {
		for _, action := range []string{"DescribeAutoScalingInstances", "DescribeAutoScalingGroups", "DescribeLifecycleHooks"} {
			client, _ := scripted(t, map[string][]string{action: {body}})
			if g, err := client.Group(t.Context()); !errors.Is(err, lifecycle.ErrMalformed) {
				t.Errorf("Group after the response %q to %s: got %+v, error %v, want ErrMalformed", name, action, g, err)
			}
		}
		for _, action := range []string{"RecordLifecycleActionHeartbeat", "CompleteLifecycleAction", "CreateOrUpdateTags", "DescribeInstances"} {
			client, _ := scripted(t, map[string][]string{action: {body}})
			var err error
			switch action {
			case "RecordLifecycleActionHeartbeat":
				err = client.Heartbeat(t.Context(), "join")
			case "CompleteLifecycleAction":
				err = client.Complete(t.Context(), "join", model.Continue)
			case "CreateOrUpdateTags":
				err = client.WriteTag(t.Context(), "c0ffee")
			default:
				_, err = client.Instances(t.Context(), []model.InstanceID{me})
			}
			if !errors.Is(err, lifecycle.ErrMalformed) {
				t.Errorf("response %q to %s: got error %v, want ErrMalformed", name, action, err)
			}
		}
	}
}

func TestMalformedGroup(t *testing.T) {
	good := groupXML(member(me, "InService"))
	for name, g := range map[string]string{
		"no ARN":                  strings.Replace(good, "<AutoScalingGroupARN>arn</AutoScalingGroupARN>", "", 1),
		"no desired capacity":     strings.Replace(good, "<DesiredCapacity>1</DesiredCapacity>", "", 1),
		"desired is not a number": strings.Replace(good, "<DesiredCapacity>1<", "<DesiredCapacity>many<", 1),
		"desired is negative":     strings.Replace(good, "<DesiredCapacity>1<", "<DesiredCapacity>-1<", 1),
		"instance without id":     groupXML(member(me, "InService") + member("", "InService")),
		"invalid instance id":     groupXML(member(me, "InService") + member("../etc", "InService")),
		"instance without state":  groupXML(member(me, "")),
		"duplicate instance":      groupXML(member(me, "InService") + member(me, "Terminating")),
	} {
		client, _ := scripted(t, map[string][]string{"DescribeAutoScalingGroups": {result("DescribeAutoScalingGroups", groups(g))}})
		if g, err := client.Group(t.Context()); err == nil {
			t.Errorf("Group accepted a response with %q: %+v", name, g)
		}
	}
	for name, h := range map[string]string{
		"no name":       "<LifecycleTransition>t</LifecycleTransition><HeartbeatTimeout>60</HeartbeatTimeout>",
		"no transition": "<LifecycleHookName>n</LifecycleHookName><HeartbeatTimeout>60</HeartbeatTimeout>",
		"no timeout":    "<LifecycleHookName>n</LifecycleHookName><LifecycleTransition>t</LifecycleTransition>",
	} {
		client, _ := scripted(t, map[string][]string{"DescribeLifecycleHooks": {
			result("DescribeLifecycleHooks", "<LifecycleHooks><member>"+h+"</member></LifecycleHooks>")}})
		if g, err := client.Group(t.Context()); !errors.Is(err, lifecycle.ErrMalformed) {
			t.Errorf("Group after a response with a hook with %s: got %+v, error %v, want ErrMalformed", name, g, err)
		}
	}
}

func TestMalformedInstances(t *testing.T) {
	for name, body := range map[string]string{
		"no instance":      "<DescribeInstancesResponse><reservationSet/></DescribeInstancesResponse>",
		"another instance": described(other, "running"),
		"without state":    strings.Replace(described(me, "running"), "<name>running</name>", "", 1),
		"without id":       described("", "running"),
		"endless tokens":   described(me, "running", "<nextToken>more</nextToken>"),
	} {
		client, _ := scripted(t, map[string][]string{"DescribeInstances": {body}})
		if got, err := client.Instances(t.Context(), []model.InstanceID{me}); !errors.Is(err, lifecycle.ErrMalformed) {
			t.Errorf("Instances after the response %q: got %v, error %v, want ErrMalformed", name, got, err)
		}
	}
}

// TestGlobalLimit checks a lifecycle hook for which Auto Scaling returns no global timeout.
// According to the documentation of AWS, the timeout is then 100 times the heartbeat timeout, but
// at most 48 h.
func TestGlobalLimit(t *testing.T) {
	client, _ := scripted(t, map[string][]string{"DescribeLifecycleHooks": {result("DescribeLifecycleHooks", hookOf("leave"))}})
	g, err := client.Group(t.Context())
	want := []model.Hook{{Name: "leave", Transition: model.TransitionTerminating, Timeout: time.Hour, Global: 48 * time.Hour}}
	if diff := cmp.Diff(want, g.Hooks); diff != "" || err != nil {
		t.Errorf("Group: error %v, hooks (-want +got):\n%s", err, diff)
	}
}

// TestUnknownStates checks that the client also returns states that quorumd does not know, such as
// Warmed:Frozen:Wait.
func TestUnknownStates(t *testing.T) {
	client, _ := scripted(t, map[string][]string{
		"DescribeAutoScalingGroups": {result("DescribeAutoScalingGroups", groups(groupXML(member(me, "Warmed:Frozen:Wait"))))},
		"DescribeInstances":         {described(me, "levitating")},
	})
	g, err := client.Group(t.Context())
	if diff := cmp.Diff([]model.GroupInstance{{ID: me, State: "Warmed:Frozen:Wait"}}, g.Instances); diff != "" || err != nil {
		t.Errorf("Group: error %v, instances (-want +got):\n%s", err, diff)
	}
	got, err := client.Instances(t.Context(), []model.InstanceID{me})
	if diff := cmp.Diff(map[model.InstanceID]model.Instance{me: {State: "levitating"}}, got); diff != "" || err != nil {
		t.Errorf("Instances: error %v, result (-want +got):\n%s", err, diff)
	}
}

// TestWeighted checks the field Weighted. It explains why the desired capacity is not a number of
// instances, for example because it counts vCPUs.
func TestWeighted(t *testing.T) {
	override := func(s string) string {
		return "<MixedInstancesPolicy><LaunchTemplate><Overrides><member>" + s + "</member></Overrides></LaunchTemplate></MixedInstancesPolicy>"
	}
	one := member(me, "InService")
	for name, c := range map[string]struct {
		group string
		want  string
	}{
		"default":              {groupXML(one), ""},
		"units":                {groupXML(one, "<DesiredCapacityType>units</DesiredCapacityType>"), ""},
		"types without weight": {groupXML(one, override("<InstanceType>m7g.medium</InstanceType>")), ""},
		"every weight is 1": {groupXML(member(me, "InService", "<WeightedCapacity>1</WeightedCapacity>"),
			override("<InstanceType>m7g.medium</InstanceType><WeightedCapacity>1</WeightedCapacity>")), ""},
		"weighted instance": {groupXML(member(me, "InService", "<WeightedCapacity>2</WeightedCapacity>")), "instance " + me + " has the weight 2"},
		"weighted type": {groupXML(one, override("<InstanceType>m7g.large</InstanceType><WeightedCapacity>2</WeightedCapacity>")),
			"instance type m7g.large has the weight 2"},
		"counts vCPUs": {groupXML(one, "<DesiredCapacityType>vcpu</DesiredCapacityType>"), "the desired capacity counts vcpu"},
	} {
		client, _ := scripted(t, map[string][]string{"DescribeAutoScalingGroups": {result("DescribeAutoScalingGroups", groups(c.group))}})
		if g, err := client.Group(t.Context()); g.Weighted != c.want || err != nil {
			t.Errorf("%s: Group returned Weighted %q, error %v, want %q", name, g.Weighted, err, c.want)
		}
	}
}

// TestPages checks that the client reads further pages of a response until it has found the
// instance or group, but at most 100 pages.
func TestPages(t *testing.T) {
	const next = "<NextToken>page2</NextToken>"
	client, s := scripted(t, map[string][]string{
		"DescribeAutoScalingInstances": {result("DescribeAutoScalingInstances", inGroup(other)+next),
			result("DescribeAutoScalingInstances", inGroup(me))},
		"DescribeAutoScalingGroups": {result("DescribeAutoScalingGroups", groups()+next),
			result("DescribeAutoScalingGroups", groups(groupXML(member(other, "InService")+member(me, "InService"))))},
		"DescribeInstances": {described(other, "running", "<nextToken>page2</nextToken>"), described(me, "running")},
	})
	g, err := client.Group(t.Context())
	if err != nil || len(g.Instances) != 2 || g.Instances[0].ID != me {
		t.Errorf("Group from two pages: got %+v, error %v, want both instances", g, err)
	}
	got, err := client.Instances(t.Context(), []model.InstanceID{other})
	if diff := cmp.Diff(map[model.InstanceID]model.Instance{other: {State: "running"}}, got); diff != "" || err != nil {
		t.Errorf("Instances: error %v, result (-want +got):\n%s", err, diff)
	}
	want := []string{"DescribeAutoScalingInstances", "DescribeAutoScalingInstances page2", "DescribeAutoScalingGroups",
		"DescribeAutoScalingGroups page2", "DescribeLifecycleHooks", "DescribeInstances", "DescribeInstances page2"}
	if diff := cmp.Diff(want, s.requests); diff != "" {
		t.Errorf("API calls (-want +got):\n%s", diff)
	}

	for _, action := range []string{"DescribeAutoScalingInstances", "DescribeAutoScalingGroups"} {
		client, s := scripted(t, map[string][]string{action: {result(action, next)}})
		if g, err := client.Group(t.Context()); !errors.Is(err, lifecycle.ErrMalformed) || len(s.requests) > 102 {
			t.Errorf("Group with endless pages of %s: got %+v, error %v after %d API calls, want ErrMalformed after at most 102", action, g, err, len(s.requests))
		}
	}
}

// TestMovedToAnotherGroup checks that the client finds the new group and its hooks after an
// operator has moved the instance to another group.
func TestMovedToAnotherGroup(t *testing.T) {
	moved := strings.ReplaceAll(groupXML(member(me, "InService")), ">etcd<", ">etcd2<")
	client, _ := scripted(t, map[string][]string{
		"DescribeAutoScalingInstances": {result("DescribeAutoScalingInstances", inGroup(me)),
			result("DescribeAutoScalingInstances", strings.ReplaceAll(inGroup(me), ">etcd<", ">etcd2<"))},
		"DescribeAutoScalingGroups": {result("DescribeAutoScalingGroups", groups(groupXML(member(me, "InService")))),
			result("DescribeAutoScalingGroups", groups(groupXML(member(other, "InService")))),
			result("DescribeAutoScalingGroups", groups(moved))},
		"DescribeLifecycleHooks": {result("DescribeLifecycleHooks", hookOf("old")), result("DescribeLifecycleHooks", hookOf("new"))},
	})
	for _, want := range []struct{ group, hook string }{{"etcd", "old"}, {"etcd2", "new"}, {"etcd2", "new"}} {
		g, err := client.Group(t.Context())
		if g.Name != want.group || err != nil || len(g.Hooks) != 1 || g.Hooks[0].Name != want.hook {
			t.Errorf("Group: got %+v, error %v; want group %s with hook %s", g, err, want.group, want.hook)
		}
	}
}

// TestResponseLimits checks that a response over 16 MB is an error, and that the client follows no
// redirects.
func TestResponseLimits(t *testing.T) {
	client, _ := scripted(t, map[string][]string{"DescribeInstances": {described(me, "running") + strings.Repeat(" ", 16<<20)}})
	if _, err := client.Instances(t.Context(), []model.InstanceID{me}); !errors.Is(err, lifecycle.ErrMalformed) {
		t.Errorf("Instances after a response of more than 16 MB: got error %v, want ErrMalformed", err)
	}
	n := 0
	client = clientOf(t, func(w http.ResponseWriter, r *http.Request) {
		n++
		http.Redirect(w, r, "/elsewhere", http.StatusTemporaryRedirect)
	})
	if _, err := client.Instances(t.Context(), []model.InstanceID{me}); err == nil || n != 1 {
		t.Errorf("Instances after a redirect: got error %v after %d API calls, want an error after 1", err, n)
	}
}

func TestNewClientInvalid(t *testing.T) {
	for _, c := range []lifecycle.ClientConfig{{}, {Instance: me}, {Region: "eu-central-1"}, {Instance: "infra0", Region: "eu-central-1"}} {
		if _, err := lifecycle.NewClient(t.Context(), c); err == nil {
			t.Errorf("NewClient accepted the invalid configuration %+v", c)
		}
	}
}

// TestConcurrentUse calls the methods concurrently, as the agent does. The race detector finds
// unsafe access.
func TestConcurrentUse(t *testing.T) {
	r := newRig(t, groupWithHooks(3))
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for _, o := range []int{0, 1, 2} {
				if err := operations[o].do(r, r.client); err != nil {
					t.Errorf("%s failed during concurrent calls: %v", operations[o].name, err)
				}
			}
			if _, err := r.meta.Target(r.ctx); err != nil {
				t.Errorf("Target: %v", err)
			}
			if _, err := r.meta.Spot(r.ctx); err != nil {
				t.Errorf("Spot: %v", err)
			}
		})
	}
	wg.Wait()
}
