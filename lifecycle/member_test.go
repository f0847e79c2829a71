package lifecycle_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/lifecycle"
	"github.com/quorumd/quorumd/test/world/fakeaws"
)

const cluster model.ClusterID = 0xc0ffee

func TestTagged(t *testing.T) {
	r := newRig(t, groupWithoutHooks(5))
	ids := r.ids()
	check := func(name string, want map[model.InstanceID]model.TaggedInstance, calls ...string) {
		t.Helper()
		r.calls()
		got, err := r.client.Tagged(r.ctx, cluster)
		r.ok(err)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s: Tagged (-want +got):\n%s", name, diff)
		}
		if diff := cmp.Diff(calls, r.calls()); diff != "" {
			t.Errorf("%s: API calls (-want +got):\n%s", name, diff)
		}
	}
	running := func(n int, c model.ClusterID) model.TaggedInstance {
		i, _ := r.cloud.Instance(string(ids[n]))
		return model.TaggedInstance{State: model.InstanceRunning, Address: i.PrivateIP.String(), Cluster: c, Group: group}
	}
	want := map[model.InstanceID]model.TaggedInstance{ids[0]: running(0, 0)}
	check("no tags", want, "DescribeInstances", "DescribeInstances")

	r.ok(r.client.TagInstance(r.ctx, 0xbeef))
	want[ids[0]] = running(0, 0xbeef)
	check("tag of another cluster", want, "DescribeInstances", "DescribeInstances")

	r.ok(r.client.TagInstance(r.ctx, cluster))
	want[ids[0]] = running(0, cluster)
	r.ok(r.cloud.TagInstance(string(ids[1]), lifecycle.MemberTag, "c0ffee"))
	want[ids[1]] = running(1, cluster)
	r.ok(r.cloud.TagInstance(string(ids[2]), lifecycle.MemberTag, "c0ffee5")) // another cluster
	r.ok(r.cloud.TagInstance(string(ids[3]), lifecycle.MemberTag, "c0ffee edited by hand"))
	want[ids[3]] = running(3, cluster) // the edited tag still begins with the cluster's id
	check("three instances with the cluster's tag", want, "DescribeInstances")

	r.ok(r.cloud.KeepVolume(string(ids[0])))
	kept := running(0, cluster)
	kept.KeepsVolume = true
	want[ids[0]] = kept
	check("one instance keeps its volume", want, "DescribeInstances")

	r.ok(r.cloud.TerminateInstance(string(ids[1])))
	want[ids[1]] = model.TaggedInstance{State: model.InstanceTerminated, Cluster: cluster, Group: group}
	check("one tagged instance terminated", want, "DescribeInstances")
	r.clock.Advance(fakeaws.TagsVisible)
	delete(want, ids[1])
	check("EC2 no longer lists the tags of the terminated instance", want, "DescribeInstances")

	r.ok(r.cloud.TagInstance(string(ids[3]), lifecycle.MemberTag, "c0ffee,edited"))
	if got, err := r.client.Tagged(r.ctx, cluster); err == nil || !strings.Contains(err.Error(), string(ids[3])) {
		t.Errorf("Tagged with an invalid tag: got %v, error %v, want an error that names the instance", got, err)
	}
}

// TestRegion checks that Region returns the members of all clusters with their groups, and that an
// invalid tag of another cluster is no error.
func TestRegion(t *testing.T) {
	r := newRig(t, groupWithoutHooks(4))
	ids := r.ids()
	r.ok(r.cloud.Suspend(group, "Launch"))
	r.ok(r.cloud.AddGroup(groupOf("old", "", "beef")))
	for i, tag := range []string{"c0ffee", "beef", "invalid"} {
		r.ok(r.cloud.TagInstance(string(ids[i+1]), lifecycle.MemberTag, tag))
	}
	r.ok(r.cloud.TerminateInstance(string(ids[2])))
	got, err := r.client.Region(r.ctx)
	r.ok(err)
	want := map[model.InstanceID]model.RegionMember{
		ids[1]: {TaggedInstance: model.TaggedInstance{State: model.InstanceRunning, Address: "10.0.0.11", Cluster: cluster, Group: group}},
		ids[2]: {TaggedInstance: model.TaggedInstance{State: model.InstanceTerminated, Cluster: 0xbeef, Group: group}},
	}
	if diff := cmp.Diff(want, got.Members); diff != "" {
		t.Errorf("members (-want +got):\n%s", diff)
	}
	if len(got.Groups) != 1 || got.Groups[0].Name != "old" || got.Groups[0].ClusterTag != "beef" {
		t.Errorf("got the groups %+v, want only the group old with the cluster beef", got.Groups)
	}
}

// TestTaggedLate checks Tagged while EC2's list lacks the new tag of this instance. Tagged must
// return this instance without a cluster, so that the caller knows that the list is old.
func TestTaggedLate(t *testing.T) {
	n := 0
	client := clientOf(t, func(w http.ResponseWriter, r *http.Request) {
		body := "<DescribeInstancesResponse><reservationSet/></DescribeInstancesResponse>"
		if n++; r.FormValue("InstanceId.1") == me {
			body = strings.Replace(described(me, "running"), "</instanceState>",
				"</instanceState><tagSet><item><key>"+lifecycle.MemberTag+"</key><value>c0ffee</value></item></tagSet>", 1)
		}
		_, _ = w.Write([]byte(body))
	})
	got, err := client.Tagged(t.Context(), cluster)
	if diff := cmp.Diff(map[model.InstanceID]model.TaggedInstance{me: {State: model.InstanceRunning}}, got); diff != "" || err != nil || n != 2 {
		t.Errorf("Tagged: got error %v after %d API calls, want no error after 2 calls; result (-want +got):\n%s", err, n, diff)
	}

	r := newRig(t, groupWithoutHooks(1))
	r.clock.Advance(time.Minute)
	r.cloud.SetStaleness(5 * time.Second)
	r.ok(r.client.TagInstance(r.ctx, cluster))
	for _, want := range []model.ClusterID{0, cluster} {
		got, err := r.client.Tagged(r.ctx, cluster)
		if err != nil || got[r.self].Cluster != want {
			t.Errorf("Tagged: got %v, error %v; want cluster %s for this instance", got, err, want)
		}
		r.clock.Advance(5 * time.Second)
	}
}

// TestTaggedPages checks that Tagged reads all pages, and accepts no invalid response.
func TestTaggedPages(t *testing.T) {
	tagged := func(id string, more ...string) string {
		return strings.Replace(described(id, "running", more...), "</instanceState>",
			"</instanceState><tagSet><item><key>"+lifecycle.MemberTag+"</key><value>c0ffee</value></item></tagSet>", 1)
	}
	client, _ := scripted(t, map[string][]string{"DescribeInstances": {tagged(other, "<nextToken>page2</nextToken>"), tagged(me)}})
	if got, err := client.Tagged(t.Context(), cluster); err != nil || len(got) != 2 {
		t.Errorf("Tagged from two pages: got %v, error %v, want both instances", got, err)
	}
	for name, body := range invalidBodies {
		client, _ := scripted(t, map[string][]string{"DescribeInstances": {body}, "CreateTags": {body}})
		if got, err := client.Tagged(t.Context(), cluster); !errors.Is(err, lifecycle.ErrMalformed) {
			t.Errorf("Tagged after the response %q: got %v, error %v, want ErrMalformed", name, got, err)
		}
		if err := client.TagInstance(t.Context(), cluster); !errors.Is(err, lifecycle.ErrMalformed) {
			t.Errorf("TagInstance after the response %q: got error %v, want ErrMalformed", name, err)
		}
	}
}
