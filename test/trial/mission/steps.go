package mission

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	groups "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/status/doctor"
	"github.com/quorumd/quorumd/agent/status/events"
	"github.com/quorumd/quorumd/test/trial/mailbox"
	"github.com/quorumd/quorumd/test/trial/plan"
)

// Step is one event in the life of the cluster. It begins and ends with a settled cluster of the usual size.
type Step struct {
	Name, Does string
	run        func(*Mission, context.Context) error
	// causes are the warnings that are right during this step.
	causes []string
}

// Outage has the warnings that are right while etcd is down on purpose.
var Outage = []string{string(model.NoLeader)}

// Start must be the first step.
var Start = Step{Name: "start", Does: "log in with SSH, and let the client write through the DNS name", run: (*Mission).start}

// Steps are all others, in their order. The reboots come before each failure, because they would wait for minutes
// after one. The check for updates is the last, because it can lead to a reboot.
var Steps = []Step{
	{Name: "doctor", Does: "run quorumd doctor on each node", run: (*Mission).examine},
	{Name: "login", Does: "log in with Session Manager", run: (*Mission).login},
	{Name: "replace", Does: "replace the leader's node", run: (*Mission).replace},
	{Name: "resize", Does: "grow by one member, and shrink again", run: (*Mission).resize},
	{Name: "reboot", Does: "ask all nodes at once to reboot under the lock", run: (*Mission).reboot},
	{Name: "stuck", Does: "freeze the leader's etcd", run: (*Mission).freeze},
	{Name: "template", Does: "update the launch template, which replaces each node", run: (*Mission).update},
	{Name: "lose-two", Does: "lose the leader and another node", causes: Outage, run: func(m *Mission, ctx context.Context) error {
		return m.lose(ctx, m.status.leader(), m.followers()[0])
	}},
	{Name: "lose-all", Does: "lose all nodes", causes: Outage, run: func(m *Mission, ctx context.Context) error { return m.lose(ctx, m.nodes...) }},
	{Name: "restore", Does: "make a backup, and test its restore on another node", run: (*Mission).testRestore},
	{Name: "zero", Does: "scale to zero and back", causes: Outage, run: (*Mission).scaleToZero},
	{Name: "os-updates", Does: "let a node check for updates of its system", run: (*Mission).checkForUpdates},
}

func (m *Mission) start(ctx context.Context) error {
	if err := m.settle(ctx, plan.Size); err != nil {
		return err
	}
	_, err := m.box.Ask(ctx, mailbox.Request{Kind: mailbox.Write, Nodes: m.nodes, Endpoint: m.Endpoint})
	return err
}

// examine also finds the warnings that the status shows only after a failure.
func (m *Mission) examine(ctx context.Context) error {
	var flaws []error
	for _, id := range m.nodes {
		var found []doctor.Finding
		flaws = append(flaws, m.readJSON(ctx, "quorumd doctor --output json || test $? = 1", id, &found))
		for _, f := range found {
			flaw := fmt.Errorf("quorumd doctor on %s finds %s: %s", id, f.Word, f.Detail)
			m.logf("%v", flaw)
			// The doctor measures the disk only for a moment. The agents warn if it stays slow.
			if f.Failed || f.Word != doctor.WarnDiskSlow {
				flaws = append(flaws, flaw)
			}
		}
	}
	if err := errors.Join(flaws...); err != nil {
		return Flaw{err}
	}
	return nil
}

func (m *Mission) replace(ctx context.Context) error {
	old := m.status.leader()
	m.logf("terminate %s through its group", old)
	err := m.whenIdle(ctx, func() error {
		_, err := m.groups.TerminateInstanceInAutoScalingGroup(ctx,
			&autoscaling.TerminateInstanceInAutoScalingGroupInput{InstanceId: &old, ShouldDecrementDesiredCapacity: aws.Bool(false)})
		return err
	})
	if err != nil {
		return err
	}
	return m.settle(ctx, plan.Size, old)
}

// resize adds only one member, because that is the group's maximum, and fits into the quota of a new account.
func (m *Mission) resize(ctx context.Context) error {
	if err := m.setCapacity(ctx, plan.Size+1); err != nil {
		return err
	}
	if err := m.settle(ctx, plan.Size+1); err != nil {
		return err
	}
	return m.setCapacity(ctx, plan.Size)
}

func (m *Mission) setCapacity(ctx context.Context, n int32) error {
	m.logf("set the desired capacity to %d", n)
	return m.whenIdle(ctx, func() error {
		_, err := m.groups.SetDesiredCapacity(ctx, &autoscaling.SetDesiredCapacityInput{AutoScalingGroupName: &m.spec.Name, DesiredCapacity: &n})
		return err
	})
}

// whenIdle repeats a change while the group refuses it because of an earlier activity.
func (m *Mission) whenIdle(ctx context.Context, change func() error) (err error) {
	busy := m.until(ctx, "the group to accept a change", func(context.Context) error {
		if err = change(); errors.As(err, new(*groups.ScalingActivityInProgressFault)) {
			return err
		}
		return nil
	})
	if busy != nil {
		return busy
	}
	return err
}

func (m *Mission) reboot(ctx context.Context) error {
	before := m.status
	if err := m.act(ctx, "quorumd reboot --reason trial", m.nodes...); err != nil {
		return err
	}
	reboots, err := m.awaitEvents(ctx, events.Reboot, events.Operator, m.nodes...)
	if err != nil {
		return err
	}
	if err := m.settle(ctx, plan.Size); err != nil {
		return err
	}
	for _, now := range m.status.agents() {
		if slices.ContainsFunc(before.agents(), func(old peer.Status) bool { return old.Boot == now.Boot }) {
			return Flaw{fmt.Errorf("%s reports a reboot, but has its old boot id", now.Instance)}
		}
	}
	starts, err := m.run(ctx, "systemctl show --timestamp=unix --value -p ExecMainStartTimestamp quorumd", m.nodes...)
	if err != nil {
		return err
	}
	back := map[model.InstanceID]time.Time{}
	for i, node := range m.nodes {
		var seconds int64
		if _, err := fmt.Sscanf(starts[i], "@%d", &seconds); err != nil {
			return fmt.Errorf("systemd on %s has printed %q as the agent's start: %w", node, starts[i], err)
		}
		back[model.InstanceID(node)] = time.Unix(seconds, 0).UTC()
	}
	return checkTurns(reboots, back)
}

// checkTurns fails if a reboot began before the agent of the previous node was back. The events themselves can overlap,
// because one begins when its node asks for the slot, and ends when its node sees that the slot is free.
func checkTurns(reboots []events.Event, back map[model.InstanceID]time.Time) error {
	for i, next := range reboots[1:] {
		if previous := reboots[i].Node; next.Time.Before(back[previous]) {
			return Flaw{fmt.Errorf("the reboot of %s began at %s, but the agent of %s was back only at %s", next.Node, next.Time, previous, back[previous])}
		}
	}
	return nil
}

func (m *Mission) freeze(ctx context.Context) error {
	engine, leader := "docker", m.status.leader()
	if !m.onFlatcar() {
		engine = "podman"
	}
	if err := m.act(ctx, engine+" kill --signal STOP etcd-member", leader); err != nil {
		return err
	}
	_, err := m.awaitEvents(ctx, events.Repair, events.Unresponsive, leader)
	return err
}

func (m *Mission) update(ctx context.Context) error {
	if err := m.account.Update(ctx); err != nil {
		return err
	}
	return m.settle(ctx, plan.Size, m.nodes...)
}

// lose gives the nodes no time to leave. The agents must read their volumes, and delete them afterwards.
func (m *Mission) lose(ctx context.Context, nodes ...string) error {
	m.logf("terminate %v without a shutdown", nodes)
	if _, err := m.ec2.TerminateInstances(ctx, &ec2.TerminateInstancesInput{InstanceIds: nodes, SkipOsShutdown: aws.Bool(true)}); err != nil {
		return err
	}
	if err := m.settle(ctx, plan.Size, nodes...); err != nil {
		return err
	}
	return m.until(ctx, "the agents to delete the volumes of the lost nodes", func(ctx context.Context) error {
		out, err := m.ec2.DescribeVolumes(ctx, &ec2.DescribeVolumesInput{Filters: []types.Filter{
			{Name: aws.String("tag:" + model.VolumesTagKey), Values: []string{m.spec.Name}}}})
		if err != nil {
			return err
		}
		var withData []string // root volumes have only the first tag
		for _, v := range out.Volumes {
			if slices.ContainsFunc(v.Tags, func(t types.Tag) bool { return aws.ToString(t.Key) == model.DataTagKey }) {
				withData = append(withData, fmt.Sprintf("%s (%s)", aws.ToString(v.VolumeId), v.State))
			}
		}
		if len(withData) != plan.Size {
			return fmt.Errorf("%d nodes have the data volumes %v", plan.Size, withData)
		}
		return nil
	})
}

func (m *Mission) testRestore(ctx context.Context) error {
	if err := m.act(ctx, "quorumd backup now", m.nodes[0]); err != nil {
		return Flaw{err}
	}
	var verified struct {
		Test model.RestoreTest `json:"restore_test"`
	}
	const attempts = 3 // busy members can give no hash in time
	for range attempts {
		verified.Test = model.RestoreTest{}
		if err := m.readJSON(ctx, "quorumd backup verify --output json", m.nodes[1], &verified); err != nil {
			return Flaw{err}
		}
		if verified.Test.Verdict != model.TestNotRun {
			break
		}
	}
	if verified.Test.Verdict != model.TestPassed {
		return Flaw{fmt.Errorf("quorumd backup verify on %s has the verdict %s: %s", m.nodes[1], verified.Test.Verdict, verified.Test.Why)}
	}
	if err := m.act(ctx, "quorumd restore --latest --dry-run", m.nodes[1]); err != nil {
		return Flaw{err}
	}
	return nil
}

func (m *Mission) scaleToZero(ctx context.Context) error {
	if err := m.setCapacity(ctx, 0); err != nil {
		return err
	}
	err := m.until(ctx, "an empty group", func(ctx context.Context) error {
		instances, err := m.instances(ctx)
		if err == nil && len(instances) > 0 {
			return describe(instances)
		}
		return err
	})
	if err != nil {
		return err
	}
	return m.setCapacity(ctx, plan.Size)
}
