package fakeaws

import (
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
)

func (r *rig) tag(n int, key, value string) error {
	_, err := r.ec2.CreateTags(r.ctx, &ec2.CreateTagsInput{Resources: []string{r.id(n)}, Tags: []types.Tag{{Key: &key, Value: &value}}})
	return err
}

// wantTagged checks how many instances have the tag key with a value that matches the pattern.
func (r *rig) wantTagged(key, pattern string, want int) {
	r.t.Helper()
	out, err := r.ec2.DescribeInstances(r.ctx, &ec2.DescribeInstancesInput{Filters: filterOf("tag:"+key, pattern)})
	ok(r.t, err)
	if len(out.Reservations) != want {
		r.t.Errorf("filter %s=%s found %d instances, want %d", key, pattern, len(out.Reservations), want)
	}
}

func TestCreateTags(t *testing.T) {
	r := newRig(t, Config{}, groupWithoutHooks(2))
	ok(t, r.tag(1, "member", "c0ffee"))
	ok(t, r.tag(1, "member", "c0ffee 3.17"))
	ok(t, r.tag(2, "member", "c0ffee1"))
	r.wantTagged("member", "c0ffee*", 2)
	r.wantTagged("member", "c0ffee", 0)
	r.wantTagged("member", "c0ffee 3.17", 1)

	wantCode(t, r.tag(1, "member", strings.Repeat("x", 257)), "InvalidParameterValue", "256")
	_, err := r.ec2.CreateTags(r.ctx, &ec2.CreateTagsInput{Resources: []string{r.id(1)}, DryRun: aws.Bool(true),
		Tags: []types.Tag{{Key: aws.String("member"), Value: aws.String("x")}}})
	wantCode(t, err, "DryRunOperation", "")
	r.wantTagged("member", "x", 0)
	for n := range maxTags - 1 {
		ok(t, r.tag(1, "other"+strings.Repeat("x", n), ""))
	}
	wantCode(t, r.tag(1, "one more", ""), "TagLimitExceeded", "")
	ok(t, r.tag(1, "member", "c0ffee")) // the limit must not prevent a change of an existing tag
}

// TestTagsInTime checks that SetStaleness also delays new tags, and that EC2 stops listing the tags
// of a terminated instance after TagsVisible.
func TestTagsInTime(t *testing.T) {
	r := newRig(t, Config{}, groupWithoutHooks(2))
	r.clock.Advance(time.Minute)
	r.cloud.SetStaleness(5 * time.Second)
	ok(t, r.tag(1, "member", "c0ffee"))
	r.wantTagged("member", "*", 0)
	r.clock.Advance(5 * time.Second)
	r.wantTagged("member", "*", 1)
	r.cloud.SetStaleness(0)

	ok(t, r.ec2Terminate(r.id(1)))
	r.wantTagged("member", "*", 1)
	r.clock.Advance(TagsVisible)
	r.wantTagged("member", "*", 0)
	got, err := r.describe(r.id(1))
	ok(t, err)
	if got[0].State.Name != types.InstanceStateNameTerminated || len(got[0].Tags) != 0 {
		t.Errorf("state %s, tags %v; want terminated without tags", got[0].State.Name, got[0].Tags)
	}
}

// TestGroupTag checks that the tag with the group's name follows an instance's membership in the
// group, and that it outlasts the termination.
func TestGroupTag(t *testing.T) {
	r := newRig(t, Config{}, groupWithoutHooks(1))
	id := r.id(1)
	ok(t, r.tag(1, "member", "c0ffee"))
	ok(t, r.cloud.DetachInstances("etcd", []string{id}, true))
	r.wantTagged(groupTag, "*", 0)
	r.wantTagged("member", "c0ffee", 1)
	ok(t, r.cloud.AttachInstances("etcd", []string{id}))
	r.wantTagged(groupTag, "etcd", 1)
	ok(t, r.cloud.SetDesired("etcd", 0))
	r.wantEC2("#1 terminated")
	r.wantTagged(groupTag, "etcd", 1)
	r.wantTagged("member", "c0ffee", 1)
}
