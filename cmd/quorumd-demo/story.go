package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/fakeaws"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// step has the measurements of one chapter of the demo, for the report.
type step struct {
	name         string
	voters       int
	began, ended time.Time
	leaveTime    time.Duration // longest time to leave, or 0 if no node was terminated
	joinTime     time.Duration // time until all new nodes were in service, or 0 if there were none
	stall        time.Duration // longest time that a write took
}

// story runs all chapters. Each chapter ends when the cluster is healthy and has the desired size.
func (d *demo) story(ctx context.Context) error {
	f := d.fleet
	chapters := []struct {
		name string
		run  func() error
	}{
		{"three nodes, no cluster yet", func() error { return f.Launch(3) }},
		{"terminate the leader's instance", func() error {
			id, err := f.Leader(ctx)
			if err != nil {
				return err
			}
			return f.Terminate(id)
		}},
		{"scale from 3 to 5", func() error { return f.Scale(5) }},
		{"scale from 5 to 3", func() error { return f.Scale(3) }},
		{"kill the agent of a leaving node", func() error { return d.killLeaving(ctx) }},
	}
	for _, c := range chapters {
		d.screen.chapter(c.name)
		if err := d.step(ctx, c.name, c.run); err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
	}
	return nil
}

func (d *demo) step(ctx context.Context, name string, run func() error) error {
	s := step{name: name, began: time.Now()}
	before := len(d.fleet.Cloud.Events())
	if err := run(); err != nil {
		return err
	}
	members, err := d.fleet.Settle(ctx)
	if err != nil {
		return err
	}
	s.ended = time.Now()
	s.voters = members.Voters()
	s.leaveTime, s.joinTime = durations(s.began, d.fleet.Cloud.Events()[before:])
	s.stall = d.writer.Stall(s.began, s.ended)
	d.steps = append(d.steps, s)
	d.screen.say("", "healthy: %d voters, %d instances in service, cluster id %x", s.voters, len(d.fleet.Instances()), d.fleet.Cluster())
	return nil
}

// durations returns how long the slowest terminating node took to leave, and how long it took until
// all new nodes were in service.
func durations(began time.Time, events []fakeaws.Event) (leaveTime, joinTime time.Duration) {
	notice := map[string]time.Time{}
	for _, e := range events {
		switch {
		case e.Kind == fakeaws.Notice:
			notice[e.Instance] = e.At
		case e.Kind == fakeaws.HookCompleted && e.Transition == fakeaws.Terminating:
			leaveTime = max(leaveTime, e.At.Sub(notice[e.Instance]))
		case e.Kind == fakeaws.InService:
			joinTime = max(joinTime, e.At.Sub(began))
		}
	}
	return leaveTime, joinTime
}

// killLeaving terminates an instance, and kills its agent at the worst moment: when the node holds
// the lock and the agent is about to remove the member. On a busy machine, the node can leave before
// killLeaving sees the lock. Then there is no agent to kill.
func (d *demo) killLeaving(ctx context.Context) error {
	f := d.fleet
	leader, err := f.Leader(ctx)
	if err != nil {
		return err
	}
	id := leader
	for _, inst := range f.Instances() {
		if inst.ID != leader {
			id = inst.ID // choose a follower, because an earlier chapter has already terminated a leader
		}
	}
	if err := f.Terminate(id); err != nil {
		return err
	}
	left := false
	if err := fleetcheck.Until(ctx, 5*time.Millisecond, id+" to hold the lock and begin to leave", func(ctx context.Context) error {
		left = slices.ContainsFunc(f.Cloud.Events(), func(e fakeaws.Event) bool {
			return e.Instance == id && e.Kind == fakeaws.HookCompleted && e.Transition == fakeaws.Terminating
		})
		if left {
			return nil
		}
		h, err := f.Holder(ctx)
		if err == nil && (h.Instance != id || !h.Acting()) {
			err = fmt.Errorf("the lock is held by %+v", h)
		}
		return err
	}); err != nil {
		return err
	}
	if left {
		d.screen.say("", "%s left before its agent could be killed", id)
		return nil
	}
	pid := f.Host(id).Machine().UnitPID(processhosts.AgentUnit)
	if err := f.KillAgent(id); err != nil {
		return err
	}
	d.screen.say(f.Host(id).Name, "killed the agent (pid %d) of this leaving node, which holds the lock", pid)
	return nil
}
