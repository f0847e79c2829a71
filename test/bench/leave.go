//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/quorumd/quorumd/test/world/fakeaws"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// departure describes how long a node took to leave.
type departure struct {
	total   time.Duration // from the termination notice in instance metadata until the lifecycle hook is completed
	poll    time.Duration // from the termination notice in instance metadata until the agent read it
	actions time.Duration // time that the agent spent in calls to etcd, systemd, AWS and the disk
	// comparing is the time that the agent waited for the comparison of the data. It is part of the overhead.
	comparing time.Duration
}

// overhead returns the time that the agent spent between its actions. In this time, the agent
// decides what to do next, or reads the result of its last action.
func (d departure) overhead() time.Duration { return d.total - d.poll - d.actions }

// measureLeave scales a cluster to four nodes and terminates one node. It repeats this for each
// sample, and alternates between the leader's node and another node.
func measureLeave(ctx context.Context, b *bench) (err error) {
	f, err := b.launch(ctx, 3)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	var total, noPoll, overhead []float64
	for i := range b.samples {
		id, err := b.scaleToFour(ctx, f, i%2 == 0)
		if err != nil {
			return err
		}
		d, err := leaveOnce(ctx, f, id)
		if err != nil {
			return err
		}
		b.say("leave: sample %d of %d: %s in total: %s until the agent read the notice, %s in actions, %s in the agent itself", i+1, b.samples, d.total, d.poll, d.actions, d.overhead())
		total = append(total, d.total.Seconds())
		noPoll = append(noPoll, (d.total - d.poll).Seconds())
		overhead = append(overhead, float64(d.overhead().Microseconds())/1000)
	}
	b.add("leave", "scale-in, from the notice in instance metadata to the completed hook", "s", total).atMost(2)
	b.add("leave", "scale-in, from the agent's first read of the notice to the completed hook", "s", noPoll)
	b.add("leave", "scale-in, time that the agent itself adds to its actions", "ms", overhead).atMost(100)
	return nil
}

// scaleToFour scales a fleet from three to four nodes and waits until the cluster is idle. If
// wantLeader is true, it returns the leader's instance. Otherwise it returns the instance of a
// follower.
func (b *bench) scaleToFour(ctx context.Context, f *processhosts.Fleet, wantLeader bool) (id string, err error) {
	if err := f.Scale(4); err != nil {
		return "", err
	}
	if err := settle(ctx, f); err != nil {
		return "", err
	}
	if err := sleep(ctx, quietTime); err != nil {
		return "", err
	}
	leader, err := f.Leader(ctx)
	if err != nil || wantLeader {
		return leader, err
	}
	for _, inst := range f.Instances() {
		if inst.ID != leader {
			return inst.ID, nil
		}
	}
	return "", errors.New("no follower")
}

// leaveOnce makes a node leave the group, and measures the duration.
func leaveOnce(ctx context.Context, f *processhosts.Fleet, id string) (departure, error) {
	if err := f.Shrink(id); err != nil {
		return departure{}, err
	}
	if err := settle(ctx, f); err != nil {
		return departure{}, err
	}
	var notice, done time.Time
	for _, e := range f.Cloud.Events() {
		switch {
		case e.Instance != id:
		case e.Kind == fakeaws.Notice:
			notice = e.At
		case e.Kind == fakeaws.HookCompleted && e.Transition == fakeaws.Terminating:
			if e.By != id {
				return departure{}, fmt.Errorf("the terminate hook of %s was completed by %s, want the agent of this instance", id, e.By)
			}
			done = e.At
		}
	}
	d := departure{total: done.Sub(notice)}
	for _, c := range f.Cloud.Calls() {
		if c.Service == "imds" && c.Instance == id && !c.At.Before(notice) && strings.HasSuffix(c.Action, "target-lifecycle-state") {
			d.poll = c.At.Sub(notice)
			break
		}
	}
	lines, err := f.Host(id).Journal()
	if err != nil {
		return departure{}, err
	}
	d.actions, d.comparing = actionTime(lines, notice, done), comparingTime(lines)
	return d, nil
}

// actionTime returns how long an agent executed actions in a period, according to its log.
func actionTime(lines []processhosts.Line, from, to time.Time) (sum time.Duration) {
	var began time.Time
	for _, l := range lines {
		switch l.Msg {
		case processhosts.Acting:
			began = l.At
		case processhosts.Acted, processhosts.Failed:
			if !began.IsZero() {
				sum += within(began, l.At, from, to)
			}
			began = time.Time{}
		}
	}
	if !began.IsZero() { // the end of the last action was not logged
		sum += within(began, to, from, to)
	}
	return sum
}

func within(began, ended, from, to time.Time) time.Duration {
	if began.Before(from) {
		began = from
	}
	if ended.After(to) {
		ended = to
	}
	return max(0, ended.Sub(began))
}
