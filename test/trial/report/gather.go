package report

import (
	"context"
	"encoding/base64"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/trial/plan"
)

var instanceID = regexp.MustCompile(`\bi-[0-9a-f]{8,17}\b`)

// Gather reads what AWS knows about a group. It reads the consoles of the given instances, of the trial's client, and of each
// instance that the group has launched. A request that fails leaves its error as the evidence.
func Gather(ctx context.Context, c aws.Config, group string, instances []string) (all []plan.Evidence) {
	w := witness{autoscaling.NewFromConfig(c), ec2.NewFromConfig(c), group}
	add := func(title string, lines []string, err error) {
		if err != nil {
			lines = append(lines, "The trial could not read this: "+err.Error())
		} else if len(lines) == 0 {
			lines = []string{"AWS has nothing."}
		}
		all = append(all, plan.Evidence{Title: title, Text: strings.Join(lines, "\n")})
	}
	for _, part := range []struct {
		title string
		read  func(context.Context) ([]string, error)
	}{
		{"Activities of the group", w.activities},
		{"The group at " + stamp(aws.Time(time.Now())), w.state},
		{"Instances", w.instances},
		{"Volumes", w.volumes},
	} {
		lines, err := part.read(ctx)
		add(part.title, lines, err)
		instances = slices.Concat(instances, instanceID.FindAllString(strings.Join(lines, "\n"), -1))
	}
	var without []string
	for _, id := range slices.Compact(slices.Sorted(slices.Values(instances))) {
		if text, err := w.console(ctx, id); err != nil {
			without = append(without, id+": "+err.Error())
		} else if text == "" {
			without = append(without, id+": AWS has no output")
		} else {
			add("Console of "+id, []string{text}, nil)
		}
	}
	if without != nil {
		add("Instances without a console", without, nil)
	}
	return all
}

type witness struct {
	groups *autoscaling.Client
	ec2    *ec2.Client
	group  string
}

func stamp(t *time.Time) string { return aws.ToTime(t).UTC().Format(time.DateTime) }

// activities returns the last 100 activities, the newest one last.
func (w witness) activities(ctx context.Context) (lines []string, err error) {
	out, err := w.groups.DescribeScalingActivities(ctx, &autoscaling.DescribeScalingActivitiesInput{AutoScalingGroupName: &w.group, IncludeDeletedGroups: aws.Bool(true)})
	if err != nil {
		return nil, err
	}
	repeats := func(a, b asgtypes.Activity) bool { // the group tries a failed launch again and again
		return a.StatusCode == b.StatusCode && aws.ToString(a.Description) == aws.ToString(b.Description) && aws.ToString(a.StatusMessage) == aws.ToString(b.StatusMessage)
	}
	slices.Reverse(out.Activities)
	for _, a := range slices.CompactFunc(out.Activities, repeats) {
		lines = append(lines, fmt.Sprintf("%s %s: %s. %s Cause: %s", stamp(a.StartTime), a.StatusCode, aws.ToString(a.Description), aws.ToString(a.StatusMessage), aws.ToString(a.Cause)))
	}
	return lines, nil
}

func (w witness) state(ctx context.Context) (lines []string, err error) {
	out, err := w.groups.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{w.group}})
	if err != nil || len(out.AutoScalingGroups) == 0 {
		return nil, err
	}
	g := out.AutoScalingGroups[0]
	lines = []string{fmt.Sprintf("desired capacity %d, at most %d", aws.ToInt32(g.DesiredCapacity), aws.ToInt32(g.MaxSize))}
	for _, i := range g.Instances {
		line := fmt.Sprint(aws.ToString(i.InstanceId), " ", i.LifecycleState, " ", aws.ToString(i.HealthStatus))
		if i.LaunchTemplate != nil {
			line += ", version " + aws.ToString(i.LaunchTemplate.Version) + " of the template"
		}
		lines = append(lines, line)
	}
	refreshes, err := w.groups.DescribeInstanceRefreshes(ctx, &autoscaling.DescribeInstanceRefreshesInput{AutoScalingGroupName: &w.group})
	if err != nil {
		return lines, err
	}
	for _, r := range refreshes.InstanceRefreshes {
		lines = append(lines, fmt.Sprintf("instance refresh of %s: %s %s", stamp(r.StartTime), r.Status, aws.ToString(r.StatusReason)))
	}
	return lines, nil
}

// instances returns the nodes and the client.
func (w witness) instances(ctx context.Context) (lines []string, err error) {
	out, err := w.ec2.DescribeInstances(ctx, &ec2.DescribeInstancesInput{Filters: []ec2types.Filter{{Name: aws.String("tag:Name"), Values: []string{w.group, w.group + plan.ClientSuffix}}}})
	if err != nil {
		return nil, err
	}
	for _, r := range out.Reservations {
		for _, i := range r.Instances {
			line := fmt.Sprintf("%s %s %s in %s from %s, launched %s, %s%s", aws.ToString(i.InstanceId), aws.ToString(i.PrivateIpAddress), i.InstanceType,
				aws.ToString(orZero(i.Placement).AvailabilityZone), aws.ToString(i.ImageId), stamp(i.LaunchTime), orZero(i.State).Name, tags(i.Tags))
			lines = append(lines, line+" "+aws.ToString(orZero(i.StateReason).Message))
		}
	}
	return lines, nil
}

func (w witness) volumes(ctx context.Context) (lines []string, err error) {
	out, err := w.ec2.DescribeVolumes(ctx, &ec2.DescribeVolumesInput{Filters: []ec2types.Filter{{Name: aws.String("tag:" + model.VolumesTagKey), Values: []string{w.group}}}})
	if err != nil {
		return nil, err
	}
	for _, v := range out.Volumes {
		line := fmt.Sprintf("%s in %s, %s%s", aws.ToString(v.VolumeId), aws.ToString(v.AvailabilityZone), v.State, tags(v.Tags))
		for _, a := range v.Attachments {
			line += fmt.Sprintf(", %s as %s of %s (ends with it: %t)", a.State, aws.ToString(a.Device), aws.ToString(a.InstanceId), aws.ToBool(a.DeleteOnTermination))
		}
		lines = append(lines, line)
	}
	return lines, nil
}

func (w witness) console(ctx context.Context, instance string) (string, error) {
	out, err := w.ec2.GetConsoleOutput(ctx, &ec2.GetConsoleOutputInput{InstanceId: &instance, Latest: aws.Bool(true)})
	if err != nil {
		return "", err
	}
	text, err := base64.StdEncoding.DecodeString(aws.ToString(out.Output))
	return string(text), err
}

// tags returns the name and what the agents have written. The account's own tags can be private.
func tags(all []ec2types.Tag) (text string) {
	for _, t := range all {
		if key := aws.ToString(t.Key); key == "Name" || key == model.MemberTagKey || key == model.DataTagKey {
			text += fmt.Sprintf(", %s=%s", key, aws.ToString(t.Value))
		}
	}
	return text
}

func orZero[T any](p *T) (value T) {
	if p != nil {
		value = *p
	}
	return value
}
