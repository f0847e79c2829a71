package lifecycle_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/fakeaws"
)

func TestInstances(t *testing.T) {
	r := newRig(t, groupWithoutHooks(3))
	ids := r.ids()
	r.ok(r.cloud.Suspend(group, "Launch")) // no replacements in this test
	r.ok(r.cloud.TerminateInstance(string(ids[2])))
	want := map[model.InstanceID]model.Instance{
		ids[0]: {State: model.InstanceRunning, Address: "10.0.0.10", Zone: "eu-central-1a"},
		ids[1]: {State: model.InstanceRunning, Address: "10.0.0.11", Zone: "eu-central-1b"},
		ids[2]: {State: model.InstanceTerminated, Zone: "eu-central-1c"},
	}
	for id, i := range want {
		i.Group, i.Launched = group, time.Date(2026, 11, 22, 10, 0, 0, 0, time.UTC)
		want[id] = i
	}
	check := func(name string, request []model.InstanceID, want map[model.InstanceID]model.Instance, calls ...string) {
		t.Helper()
		r.calls()
		got, err := r.client.Instances(r.ctx, request)
		r.ok(err)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s: instances (-want +got):\n%s", name, diff)
		}
		if diff := cmp.Diff(calls, r.calls()); diff != "" {
			t.Errorf("%s: API calls (-want +got):\n%s", name, diff)
		}
	}
	check("request for known ids", ids, want, "DescribeInstances")
	check("request with duplicates and other names", []model.InstanceID{ids[1], ids[1], "infra0", ""},
		map[model.InstanceID]model.Instance{ids[1]: want[ids[1]]}, "DescribeInstances")
	check("empty request", nil, map[model.InstanceID]model.Instance{}, "DescribeInstances")

	notFound := model.Instance{State: model.InstanceNotFound}
	want["i-00000000000000001"], want["i-00000002"] = notFound, notFound
	check("request for known and unknown ids", append(ids[:3:3], "i-00000002", "i-00000000000000001"), want,
		"DescribeInstances InvalidInstanceID.NotFound", "DescribeInstances")
	check("request for an unknown id", []model.InstanceID{"i-00000002"}, map[model.InstanceID]model.Instance{"i-00000002": notFound},
		"DescribeInstances InvalidInstanceID.NotFound", "DescribeInstances")

	r.clock.Advance(fakeaws.InstancesVisible + time.Minute) // EC2 no longer lists the terminated instance
	want[ids[2]] = notFound
	delete(want, "i-00000002")
	delete(want, "i-00000000000000001")
	check("request for an instance that was terminated long ago", ids, want, "DescribeInstances InvalidInstanceID.NotFound", "DescribeInstances")
}

// TestOneInstanceFailsNoOther checks an instance that EC2 leaves out without an error, and an instance
// in a zone with an outage.
func TestOneInstanceFailsNoOther(t *testing.T) {
	r := newRig(t, groupWithoutHooks(3))
	ids := r.ids()
	r.ok(r.cloud.Suspend(group, "Launch"))
	r.ok(r.cloud.TerminateInstance(string(ids[2])))
	r.cloud.ForgetTerminated()
	check := func(name string, want ...model.InstanceState) {
		t.Helper()
		all, err := r.client.Instances(r.ctx, ids)
		r.ok(err)
		if diff := cmp.Diff(want, []model.InstanceState{all[ids[0]].State, all[ids[1]].State, all[ids[2]].State}); diff != "" {
			t.Errorf("%s: states (-want +got):\n%s", name, diff)
		}
	}
	for _, omit := range []bool{false, true} {
		r.cloud.OmitUnknownInstances(omit)
		r.cloud.SetZoneOutage("eu-central-1b", false)
		check("all zones work", model.InstanceRunning, model.InstanceRunning, model.InstanceNotFound)
		r.cloud.SetZoneOutage("eu-central-1b", true)
		check("one zone is down", model.InstanceRunning, model.InstanceUnknown, model.InstanceNotFound)
	}
	if region, err := r.client.Region(r.ctx); err == nil || region.MembersErr == "" {
		t.Errorf("Region during the outage: got %+v, error %v, want an error, and the field MembersErr", region, err)
	}
	_, unknown := r.newClients(asUnknownInstance)
	if got, err := unknown.Instances(r.ctx, ids); err == nil {
		t.Errorf("Instances returned %v although EC2 leaves out the client's own instance, want an error", got)
	}
}

// TestUnhealthyAndRetained checks a group with a maintenance policy and a lifecycle policy. It keeps an
// unhealthy instance until the replacement is in service, and retains it after its hook has expired.
func TestUnhealthyAndRetained(t *testing.T) {
	r := newRig(t, fakeaws.GroupConfig{Name: group, Desired: 2, Maintenance: &fakeaws.MaintenancePolicy{MinHealthy: 100, MaxHealthy: 150}, Retain: true, Hooks: []fakeaws.Hook{
		{Name: "join", Transition: fakeaws.Launching, HeartbeatTimeout: time.Minute, DefaultResult: fakeaws.Continue},
		{Name: "leave", Transition: fakeaws.Terminating, HeartbeatTimeout: time.Minute},
	}})
	hung := r.ids()[1]
	r.clock.Advance(time.Minute)
	r.ok(r.cloud.SetHealth(string(hung), false, false))
	for _, want := range []model.LifecycleState{model.StateInService, model.StateTerminatingWait, "Terminating:Retained"} {
		g, err := r.client.Group(r.ctx)
		r.ok(err)
		if i, _ := g.Find(hung); i.State != want || !i.Unhealthy || len(g.Instances) != 3 {
			t.Errorf("the group lists %+v, want three instances, and %s as unhealthy in the state %s", g.Instances, hung, want)
		}
		r.clock.Advance(time.Minute)
	}
}

// TestNotFoundNeedsSuccess checks that the method Instances reports another instance as not found
// only if EC2 knows the client's own instance.
func TestNotFoundNeedsSuccess(t *testing.T) {
	r := newRig(t, groupWithoutHooks(1))
	request := []model.InstanceID{"i-00000002"}
	_, err := r.client.Instances(r.ctx, request) // succeeds, because EC2 knows this client's instance
	r.ok(err)

	// If the client uses the wrong region or account, EC2 does not know the client's own instance.
	_, unknown := r.newClients(asUnknownInstance)
	if got, err := unknown.Instances(r.ctx, request); err == nil {
		t.Errorf("Instances returned %v although EC2 does not know the client's own instance, want an error", got)
	}
	if got, err := unknown.Instances(r.ctx, r.ids()); err == nil {
		t.Errorf("Instances returned %v although EC2 does not know the client's own instance, want an error", got)
	}
}

// TestNotFoundThenOutage checks that Instances returns an error if EC2 rejects an instance id, and
// then fails at the requests that contain only the client's own instance id.
func TestNotFoundThenOutage(t *testing.T) {
	n := 0
	client := clientOf(t, func(w http.ResponseWriter, _ *http.Request) {
		if n++; n == 1 {
			w.WriteHeader(http.StatusBadRequest)
			_, _ = w.Write([]byte(notFoundXML("The instance ID 'i-00000002' does not exist")))
			return
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	})
	if got, err := client.Instances(t.Context(), []model.InstanceID{"i-00000002"}); err == nil || n != 3 {
		t.Errorf("Instances: got %v after %d API calls, want an error after 3", got, n)
	}
}

// TestNotFoundOtherID checks that Instances returns an error if EC2 rejects an id that the client
// has not requested.
func TestNotFoundOtherID(t *testing.T) {
	client := clientOf(t, func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusBadRequest)
		_, _ = w.Write([]byte(notFoundXML("The instance ID 'i-99999999' does not exist")))
	})
	if got, err := client.Instances(t.Context(), []model.InstanceID{"i-00000002"}); err == nil {
		t.Errorf("Instances returned %v although EC2 rejected an id that was not requested, want an error", got)
	}
}

func notFoundXML(message string) string {
	return `<Response><Errors><Error><Code>InvalidInstanceID.NotFound</Code><Message>` + message +
		`</Message></Error></Errors><RequestID>r</RequestID></Response>`
}
