package agent

import (
	"errors"
	"maps"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/policy"
)

// TestPausePerSource checks that a failure of EC2 does not pause the reads of the group, and that a
// successful read of the group does not end the pause of EC2.
func TestPausePerSource(t *testing.T) {
	now := time.Now()
	a := &Agent{now: func() time.Time { return now }}
	a.recordAWSResult(policy.SourceInstances, errors.New("unavailable"))
	if !a.awsReady(policy.SourceGroup) {
		t.Error("the reads of the group pause after a failed read of the instances")
	}
	a.recordAWSResult(policy.SourceGroup, nil)
	if a.awsReady(policy.SourceInstances) {
		t.Error("the reads of the instances do not pause after a failure")
	}
	if now = now.Add(awsMaxPause); !a.awsReady(policy.SourceInstances) {
		t.Errorf("the reads of the instances still pause after %s", awsMaxPause)
	}
}

// TestUnknownInstanceKeepsAddress checks that an instance for which EC2 fails keeps its address, but
// not its state. A terminated instance must lose its address, because EC2 reuses it.
func TestUnknownInstanceKeepsAddress(t *testing.T) {
	before := map[policy.InstanceID]policy.Instance{
		"i-a": {State: policy.InstanceRunning, Address: "10.0.0.1"},
		"i-b": {State: policy.InstanceRunning, Address: "10.0.0.2"},
	}
	now := map[policy.InstanceID]policy.Instance{"i-a": {State: policy.InstanceUnknown}, "i-b": {State: policy.InstanceTerminated}}
	keepLastKnown(now, before)
	want := map[policy.InstanceID]policy.Instance{"i-a": {State: policy.InstanceUnknown, Address: "10.0.0.1"}, "i-b": {State: policy.InstanceTerminated}}
	if !maps.Equal(now, want) {
		t.Errorf("got %v, want %v", now, want)
	}
}
