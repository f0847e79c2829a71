//go:build linux

package main

import (
	"context"
	"errors"
	"time"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// recoveryTime is enough time to elect a new leader, which takes one or two seconds.
const recoveryTime = 5 * time.Second

// The client writes every 20 ms, with a timeout of 500 ms. While the leader changes, etcd can drop
// a write without an error. The client then waits for the whole timeout, so the measured wait
// depends on the timeout.
const (
	writePause   = 20 * time.Millisecond
	writeTimeout = 500 * time.Millisecond
)

// kills is how often the part stall kills the leader's etcd.
const kills = 4

// measureStall measures how long a client waits for a write in an idle cluster, while the leader's node
// leaves the cluster, and after the leader's etcd is killed.
func measureStall(ctx context.Context, b *bench) (err error) {
	f, err := b.launch(ctx, 3)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	w := fleetcheck.StartWriter(fleetcheck.WriterConfig{Endpoints: f.Endpoints, Client: processhosts.Client, Pause: writePause, Timeout: writeTimeout})
	defer w.Stop()
	var idle, killed, left []float64
	for i := range 2 * b.samples {
		leader, err := b.scaleToFour(ctx, f, true)
		if err != nil {
			return err
		}
		nothing, err := longestWait(ctx, w, func() error { return nil })
		if err != nil {
			return err
		}
		leaving, err := longestWait(ctx, w, func() error { _, err := leaveOnce(ctx, f, leader); return err })
		if err != nil {
			return err
		}
		b.say("stall: sample %d of %d: longest write %s in the idle cluster, %s while the leader's node left", i+1, 2*b.samples, nothing, leaving)
		idle, left = append(idle, nothing.Seconds()*1000), append(left, leaving.Seconds()*1000)
	}
	for range min(kills, b.samples) {
		leader, err := f.Leader(ctx)
		if err != nil {
			return err
		}
		kill, err := longestWait(ctx, w, func() error { return b.killAndBack(ctx, f, leader) })
		if err != nil {
			return err
		}
		killed = append(killed, kill.Seconds()*1000)
	}
	b.add("stall", "longest write in an idle cluster", "ms", idle)
	b.add("stall", "longest write while the leader's node leaves", "ms", left)
	b.add("stall", "longest write, leader's node leaving compared with the idle cluster", "x", []float64{quantile(left, 0.5) / quantile(idle, 0.5)}).atMost(2)
	b.add("stall", "longest write while the leader's etcd is killed", "ms", killed)
	return b.checkWrites(ctx, f.Endpoints(), w)
}

// longestWait calls the function disrupt. It returns the longest time that a client waited for a
// write during this call and shortly after it.
func longestWait(ctx context.Context, w *fleetcheck.Writer, disrupt func() error) (time.Duration, error) {
	from := time.Now()
	if err := disrupt(); err != nil {
		return 0, err
	}
	if err := sleep(ctx, time.Until(from.Add(recoveryTime))); err != nil {
		return 0, err
	}
	return w.Stall(from, time.Now()), nil
}

// killAndBack simulates a machine that fails and returns. It stops the agent, kills etcd, and
// starts both again after 5 s.
func (b *bench) killAndBack(ctx context.Context, f *processhosts.Fleet, id string) error {
	m := f.Host(id).Machine()
	if err := m.StopUnit(ctx, processhosts.AgentUnit); err != nil {
		return err
	}
	if err := f.KillEtcd(id); err != nil {
		return err
	}
	if err := sleep(ctx, recoveryTime); err != nil {
		return err
	}
	for _, unit := range []string{processhosts.EtcdUnit, processhosts.AgentUnit} {
		if err := m.StartUnit(unit); err != nil {
			return err
		}
	}
	return settle(ctx, f)
}

// checkWrites checks that no acknowledged write was lost during the measurement.
func (b *bench) checkWrites(ctx context.Context, endpoints []string, w *fleetcheck.Writer) error {
	w.Stop()
	client, err := processhosts.Client(endpoints...)
	if err != nil {
		return err
	}
	defer client.Close()
	if err := w.Check(ctx, client); err != nil {
		return err
	}
	b.say("read back all %d acknowledged writes", w.Acked())
	return nil
}
