package agent

import (
	"errors"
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
