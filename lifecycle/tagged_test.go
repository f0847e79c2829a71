package lifecycle_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/lifecycle"
	"github.com/quorumd/quorumd/test/world/fakeaws"
)

func TestTaggedGroup(t *testing.T) {
	r := newRig(t, groupWithoutHooks(2))
	if _, err := r.client.TaggedGroup(r.ctx, "quorumd:cluster-id"); !errors.Is(err, lifecycle.ErrNoTaggedGroup) || !strings.Contains(err.Error(), "found none") {
		t.Errorf("TaggedGroup while no group has the tag: got error %v, want ErrNoTaggedGroup", err)
	}
	r.ok(r.client.WriteTag(r.ctx, "c0ffee"))
	for _, tag := range []string{"quorumd:cluster-id", "quorumd:cluster-id=c0ffee"} {
		g, err := r.client.TaggedGroup(r.ctx, tag)
		r.ok(err)
		if g.Name != group || len(g.Instances) != 2 || g.ClusterTag != "c0ffee" {
			t.Errorf("TaggedGroup(%q): got %+v, want group %s with 2 instances and cluster c0ffee", tag, g, group)
		}
	}
	addresses, err := r.client.TaggedAddresses(r.ctx, "quorumd:cluster-id")
	r.ok(err)
	name, err := r.client.TaggedClusterName(r.ctx, "quorumd:cluster-id")
	r.ok(err)
	if !slices.Equal(addresses, []string{"10.0.0.10", "10.0.0.11"}) || name != group {
		t.Errorf("got addresses %v and cluster name %s, want 10.0.0.10, 10.0.0.11 and %s", addresses, name, group)
	}
	if _, err := r.client.TaggedGroup(r.ctx, "quorumd:cluster-id=beef"); !errors.Is(err, lifecycle.ErrNoTaggedGroup) {
		t.Errorf("TaggedGroup with a value that no group has: got error %v, want ErrNoTaggedGroup", err)
	}

	r.ok(r.cloud.AddGroup(fakeaws.GroupConfig{Name: "second", Max: 9, Tags: []fakeaws.Tag{{Key: "quorumd:cluster-id", Value: "beef"}}}))
	if _, err := r.client.TaggedGroup(r.ctx, "quorumd:cluster-id"); !errors.Is(err, lifecycle.ErrNoTaggedGroup) ||
		!strings.Contains(err.Error(), "etcd, second have it; specify the tag as KEY=VALUE") {
		t.Errorf("TaggedGroup while two groups have the tag: got error %v, want an error that names both", err)
	}
	if g, err := r.client.TaggedGroup(r.ctx, "quorumd:cluster-id=beef"); err != nil || g.Name != "second" {
		t.Errorf("TaggedGroup with the value of the second group: got %+v, error %v, want that group", g, err)
	}
}
