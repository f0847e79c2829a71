package fakeaws

import (
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
)

func TestRefuseLaunches(t *testing.T) {
	r := newRig(t, Config{}, groupWithoutHooks(0))
	r.cloud.RefuseLaunches(QuotaExceeded, 2)
	ok(t, r.setDesired(3))
	r.wantStates("#1 InService", "#2 InService")
	out, err := r.asg.DescribeScalingActivities(r.ctx, &autoscaling.DescribeScalingActivitiesInput{})
	ok(t, err)
	if a := out.Activities[0]; a.StatusCode != "Failed" || !strings.HasPrefix(aws.ToString(a.StatusMessage), QuotaExceeded) || a.EndTime == nil {
		t.Errorf("the newest activity is %s with the message %q, want a failure because of the quota", a.StatusCode, aws.ToString(a.StatusMessage))
	}
	r.cloud.RefuseLaunches("", 0)
	r.clock.Advance(time.Minute)
	r.wantStates("#1 InService", "#2 InService", "#3 InService")
}
