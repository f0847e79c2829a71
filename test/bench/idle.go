//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// measureIdle counts the AWS calls of the idle agents of three nodes, with the settings of quorumd init. It also
// measures the size of the binary.
func measureIdle(ctx context.Context, b *bench) (err error) {
	info, err := os.Stat(b.bin.Quorumd)
	if err != nil {
		return err
	}
	b.add("idle", "stripped binary", "MB", []float64{float64(info.Size()) / 1e6}).atMost(50)
	s3, err := b.startS3(ctx)
	if err != nil {
		return err
	}
	defer s3.Close()
	f, err := b.launchAs(ctx, 3, asInitOnAWS(s3.URL))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := awaitFeatures(ctx, f); err != nil {
		return err
	}
	// Wait until the agents are idle. They have more work in the first minute after their start.
	if err := sleep(ctx, 2*time.Minute); err != nil {
		return err
	}
	// Some calls are made only once in each interval of the backups. In the first one, the agents also
	// confirm the first snapshots, and look for old ones to delete.
	first, _, err := countCalls(ctx, b, f, s3)
	if err != nil {
		return err
	}
	b.add("idle", "AWS calls per minute, first interval of a new cluster", "calls", []float64{first})
	aws, imds, err := countCalls(ctx, b, f, s3)
	if err != nil {
		return err
	}
	b.add("idle", "AWS calls per minute, whole cluster", "calls", []float64{aws}).atMost(3)
	b.add("idle", "metadata reads per minute, one node", "reads", []float64{imds / 3})
	return nil
}

// countCalls returns the calls per minute of all agents, during one interval of the backups.
func countCalls(ctx context.Context, b *bench, f *processhosts.Fleet, s3 *countedS3) (aws, imds float64, err error) {
	f.Cloud.ResetCalls()
	s3.takeRequests()
	period, began := config.Default().Backup.Every, time.Now()
	b.say("idle: measuring idle agents for %s", period)
	if err := sleep(ctx, period); err != nil {
		return 0, 0, err
	}
	minutes := time.Since(began).Minutes()
	for _, request := range s3.takeRequests() {
		aws++
		b.say("idle: an agent called s3: %s", request)
	}
	for _, c := range f.Cloud.Calls() {
		if c.Service == "imds" {
			imds++
		} else {
			aws++
			b.say("idle: %s called %s:%s", c.Instance, c.Service, c.Action)
		}
	}
	return aws / minutes, imds / minutes, nil
}

// cpuTime returns the CPU time that a process has used so far. It adds up the times of all threads
// from schedstat, because /proc/PID/stat counts in steps of 10 ms, which is too coarse for an idle
// agent.
func cpuTime(pid int) (time.Duration, error) {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	if err != nil || len(threads) == 0 {
		return 0, fmt.Errorf("process %d: no threads: %w", pid, os.ErrNotExist)
	}
	var sum time.Duration
	for _, path := range threads {
		text, err := os.ReadFile(path)
		if err != nil {
			return 0, err
		}
		ns, _, _ := strings.Cut(string(text), " ")
		n, err := strconv.ParseInt(ns, 10, 64)
		if err != nil {
			return 0, fmt.Errorf("%s: %w", path, err)
		}
		sum += time.Duration(n)
	}
	return sum, nil
}
