package mission

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/status/events"
)

// status is the output of quorumd status, with the counters of denied calls.
type status struct {
	Cluster peer.Cluster
	Self    peer.Status
	Others  []struct{ Status *peer.Status }

	denied []string
}

// agents returns the status of each agent that has responded.
func (s status) agents() []peer.Status {
	all := []peer.Status{s.Self}
	for _, other := range s.Others {
		if other.Status != nil {
			all = append(all, *other.Status)
		}
	}
	return all
}

// leader returns the leader's node, or "".
func (s status) leader() string {
	for _, member := range s.Self.Members.List {
		if member.Health != nil && member.Health.Leader == member.ID {
			return member.Instance
		}
	}
	return ""
}

// settle waits until the group has only size instances, all in service, and each has a healthy voter.
// None of them can be in gone.
func (m *Mission) settle(ctx context.Context, size int, gone ...string) error {
	return m.until(ctx, fmt.Sprintf("%d healthy members", size), func(ctx context.Context) error {
		instances, err := m.instances(ctx)
		if err != nil {
			return err
		}
		var ready []string
		for _, i := range instances {
			if id := aws.ToString(i.InstanceId); i.LifecycleState == types.LifecycleStateInService && !slices.Contains(gone, id) {
				ready = append(ready, id)
			}
		}
		if len(instances) != size || len(ready) != size {
			return describe(instances)
		}
		slices.Sort(ready)
		s, err := m.readStatus(ctx, ready)
		if err == nil {
			m.nodes, m.status = ready, s
		}
		return err
	})
}

func (m *Mission) instances(ctx context.Context) ([]types.Instance, error) {
	out, err := m.groups.DescribeAutoScalingGroups(ctx, &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{m.spec.Name}})
	if err != nil {
		return nil, err
	}
	if len(out.AutoScalingGroups) != 1 {
		return nil, fmt.Errorf("there is no group %s", m.spec.Name)
	}
	return out.AutoScalingGroups[0].Instances, nil
}

// describe returns the reason for a wait.
func describe(instances []types.Instance) error {
	var states []string
	for _, i := range instances {
		states = append(states, fmt.Sprintf("%s (%s)", aws.ToString(i.InstanceId), i.LifecycleState))
	}
	return fmt.Errorf("the group has %d instances: %s", len(instances), strings.Join(states, ", "))
}

// deniedCalls prints the agent's counters of calls that AWS has denied.
const deniedCalls = `metrics=$(curl -sSf http://127.0.0.1:9382/metrics); echo "$metrics" | awk '/^quorumd_aws_requests_total.*result="denied"/ && $2 > 0 { print $1 }'`

// readStatus fails unless the nodes are the voters of a cluster that is ok, and none of them holds the lock.
func (m *Mission) readStatus(ctx context.Context, nodes []string) (s status, err error) {
	if err := m.readJSON(ctx, "quorumd status --output json || test $? = 5", nodes[0], &s); err != nil {
		return s, err
	}
	if s.Cluster.State != string(model.ClusterOK) || s.Self.Members == nil || s.leader() == "" {
		return s, fmt.Errorf("the state on %s is %s: %s; do: %s", nodes[0], s.Cluster.State, s.Cluster.Text, s.Cluster.Do)
	}
	var members []string
	for _, member := range s.Self.Members.List {
		members = append(members, member.Instance)
	}
	slices.Sort(members)
	if !slices.Equal(members, nodes) || s.Cluster.Healthy != len(nodes) || len(s.agents()) < len(nodes) {
		return s, fmt.Errorf("the group has %v, but etcd has %v, with %d healthy voters and %d agents", nodes, members, s.Cluster.Healthy, len(s.agents()))
	}
	if s.Self.Lock == nil || len(s.Self.Lock.Holders) > 0 {
		return s, errors.New("the lock is not free")
	}
	counters, err := m.run(ctx, deniedCalls, nodes...)
	s.denied = strings.Fields(strings.Join(counters, "\n"))
	return s, err
}

func (m *Mission) readJSON(ctx context.Context, script, node string, value any) error {
	out, err := m.run(ctx, script, node)
	if err != nil {
		return err
	}
	if err := json.Unmarshal([]byte(out[0]), value); err != nil {
		return fmt.Errorf("%q on %s has printed %.200q: %w", script, node, out[0], err)
	}
	return nil
}

// awaitEvents waits until each of the nodes has completed an event of this kind and cause. It returns them, the oldest first.
func (m *Mission) awaitEvents(ctx context.Context, kind events.Kind, cause events.Cause, nodes ...string) (found []events.Event, err error) {
	err = m.until(ctx, fmt.Sprintf("the event %s with the cause %s on %v", kind, cause, nodes), func(ctx context.Context) error {
		var all struct{ Events []events.Event }
		if err := m.readJSON(ctx, "quorumd events --output json", m.followers()[0], &all); err != nil {
			return err
		}
		found = slices.DeleteFunc(all.Events, func(e events.Event) bool {
			return e.Kind != kind || e.Cause != cause || e.Outcome != events.Done || !slices.Contains(nodes, string(e.Node))
		})
		for _, id := range nodes {
			if !slices.ContainsFunc(found, func(e events.Event) bool { return string(e.Node) == id }) {
				return fmt.Errorf("%s has not completed it", id)
			}
		}
		return nil
	})
	return found, err
}
