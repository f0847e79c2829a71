//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// measureReplace measures how long the replacement of a node takes, with quorumd and with a script
// that replaces only etcd.
func measureReplace(ctx context.Context, b *bench) error {
	for _, size := range b.sizes {
		byGroup, startups, err := b.replaceByGroup(ctx, size)
		if err != nil {
			return fmt.Errorf("%d nodes: %w", size, err)
		}
		byScript, bareStartups, err := b.replaceBare(ctx, size)
		if err != nil {
			return fmt.Errorf("%d nodes without agents: %w", size, err)
		}
		name := func(s string) string { return fmt.Sprintf("%d nodes: %s", size, s) }
		b.add("replace", name("time to replace a node"), "s", byGroup)
		b.add("replace", name("time from the start of a new etcd until it serves clients"), "s", startups)
		b.add("replace", name("time for a script to replace a member, without agents"), "s", byScript)
		b.add("replace", name("time from the start of a new etcd until it serves clients, without agents"), "s", bareStartups)
		// Leave out the start of etcd, because it takes either 0.1 s or 7 s. Compare averages, so that
		// a rare delay of an agent counts.
		b.add("replace", name("average time that agents add to the script's time, without the start of etcd"), "s",
			[]float64{mean(byGroup) - mean(startups) - (mean(byScript) - mean(bareStartups))}).atMost(2)
	}
	return nil
}

func mean(samples []float64) (m float64) {
	for _, s := range samples {
		m += s / float64(len(samples))
	}
	return m
}

// servedAfter returns how many seconds etcd took from its start until it served clients. It reads
// both times from etcd's log.
func servedAfter(log string) (float64, error) {
	data, err := os.ReadFile(log)
	if err != nil {
		return 0, err
	}
	var began, served time.Time
	for line := range bytes.Lines(data) {
		var entry struct {
			TS  time.Time `json:"ts"`
			Msg string    `json:"msg"`
		}
		if json.Unmarshal(line, &entry) != nil {
			continue // some lines are not from etcd
		}
		switch {
		case entry.Msg == "starting an etcd server" && began.IsZero():
			began = entry.TS
		case entry.Msg == "ready to serve client requests" && served.IsZero():
			served = entry.TS
		}
	}
	if began.IsZero() || served.Before(began) {
		return 0, fmt.Errorf("%s does not show when etcd started and served clients", log)
	}
	return served.Sub(began).Seconds(), nil
}

// replaceByGroup makes the group replace its oldest node, once for each sample. seconds has the duration
// of each replacement. startups has the time from the start of each new etcd until it serves
// clients.
func (b *bench) replaceByGroup(ctx context.Context, size int) (seconds, startups []float64, err error) {
	f, err := b.launch(ctx, size)
	if err != nil {
		return nil, nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	w := fleetcheck.StartWriter(fleetcheck.WriterConfig{Endpoints: f.Endpoints, Client: processhosts.Client, Pause: writePause, Timeout: writeTimeout})
	defer w.Stop()
	seen := map[string]bool{}
	for _, inst := range f.Instances() {
		seen[inst.ID] = true
	}
	for range b.samples {
		if err := sleep(ctx, quietTime); err != nil {
			return nil, nil, err
		}
		inst, began := f.Instances()[0], time.Now()
		if err := f.Terminate(inst.ID); err != nil {
			return nil, nil, err
		}
		if err := settle(ctx, f); err != nil {
			return nil, nil, err
		}
		seconds = append(seconds, time.Since(began).Seconds())
		for _, now := range f.Instances() {
			if seen[now.ID] {
				continue
			}
			seen[now.ID] = true
			took, err := servedAfter(filepath.Join(f.LogDir(), now.ID+".etcd.log"))
			if err != nil {
				return nil, nil, err
			}
			startups = append(startups, took)
		}
		b.say("replace: %d nodes: %s replaced after %.2fs", size, inst.ID, time.Since(began).Seconds())
	}
	return seconds, startups, b.checkWrites(ctx, f.Endpoints(), w)
}
