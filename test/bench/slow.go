//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/slowdisk"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

const (
	slowSync = 400 * time.Millisecond
	// slowFor is how long the leader's disk is slow before the last measurement begins.
	slowFor = 2 * time.Minute
	// writesFor is the length of the first and of the last measurement.
	writesFor = 20 * time.Second
)

// measureSlow measures the writes on the other members before the leader's disk becomes slow, and two minutes later.
func measureSlow(ctx context.Context, b *bench) (err error) {
	f, err := b.launchAs(ctx, 3, processhosts.InitSettings)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := sleep(ctx, quietTime); err != nil {
		return err
	}
	for range slowAttempts {
		if err = b.slowLeader(ctx, f); !errors.Is(err, errElected) {
			break
		}
		b.say("slow: %v", err)
	}
	return err
}

// slowAttempts allows for a busy machine, on which a slow leader can miss its heartbeats.
const slowAttempts = 3

var errElected = errors.New("etcd has elected another leader before an agent could move the leadership")

func (b *bench) slowLeader(ctx context.Context, f *processhosts.Fleet) error {
	others, leader, err := f.Followers(ctx)
	if err != nil {
		return err
	}
	urls := []string{f.Host(others[0]).ClientURL(), f.Host(others[1]).ClientURL()}
	normal, err := timeWrites(ctx, urls, writesFor)
	if err != nil {
		return err
	}
	undo, err := slowdisk.Delay(f.Host(leader).Machine().UnitPID(processhosts.EtcdUnit), slowSync)
	if err != nil {
		return err
	}
	defer undo()
	began := time.Now()
	slow, err := timeWrites(ctx, urls, slowFor/2-5*time.Second)
	if err != nil {
		return err
	}
	if now, err := f.Leader(ctx); err == nil && now != leader {
		return errElected
	}
	if _, err := timeWrites(ctx, urls, time.Until(began.Add(slowFor))); err != nil {
		return err
	}
	after, err := timeWrites(ctx, urls, writesFor)
	if err != nil {
		return err
	}
	lines, err := f.Host(leader).Journal()
	if err != nil {
		return err
	}
	var moved []float64
	for _, l := range lines {
		if l.Msg == processhosts.Acted && l.Action == (model.RelieveLeader{}).Kind() {
			moved = append(moved, l.At.Sub(began).Seconds())
		}
	}
	b.add("slow", "time until the agent has moved the leadership", "s", moved).atMost(slowFor.Seconds())
	b.add("slow", "write on the other members, normally", "ms", normal)
	b.add("slow", "the same while each sync of the leader takes 400 ms, before the move", "ms", slow)
	b.add("slow", "the same after two minutes", "ms", after)
	b.add("slow", "write after two minutes, compared with a normal one", "x", []float64{quantile(after, 0.5) / quantile(normal, 0.5)}).atMost(2)
	return nil
}

// timeWrites writes to these members in turn for the time d, and returns the milliseconds of each write. A
// write that fails counts with its whole timeout.
func timeWrites(ctx context.Context, urls []string, d time.Duration) (samples []float64, err error) {
	const timeout = 5 * time.Second
	client, err := processhosts.Client(urls...)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	for end := time.Now().Add(d); time.Now().Before(end); {
		write, cancel := context.WithTimeout(ctx, timeout)
		began := time.Now()
		_, err := client.Put(write, fmt.Sprintf("slow/%d", len(samples)), "value")
		took := time.Since(began)
		cancel()
		if err != nil {
			took = timeout
		}
		samples = append(samples, took.Seconds()*1000)
		if err := sleep(ctx, writePause); err != nil {
			return nil, err
		}
	}
	return samples, nil
}
