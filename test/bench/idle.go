//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorumd/quorumd/test/hosts"
)

// measureIdle measures the memory, the CPU time and the AWS calls of the idle agents of three
// nodes, with backups, a DNS name and certificates. It also measures the size of the binary.
func measureIdle(ctx context.Context, b *bench) (err error) {
	info, err := os.Stat(b.bin.Quorumd)
	if err != nil {
		return err
	}
	b.add("idle", "stripped binary", "MB", []float64{float64(info.Size()) / 1e6}).atMost(40)
	s3, err := b.startS3(ctx)
	if err != nil {
		return err
	}
	defer s3.Close()
	f, err := b.launchAs(ctx, 3, allFeatures(s3.URL))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := awaitFeatures(ctx, f); err != nil {
		return err
	}
	// Wait until the agents are idle. They have more work in the first seconds after their start.
	if err := sleep(ctx, 20*time.Second); err != nil {
		return err
	}
	before, err := readUsage(f)
	if err != nil {
		return err
	}
	f.Cloud.ResetCalls()
	s3.requests.Store(0)
	began := time.Now()
	b.say("idle: measuring idle agents for %s", b.idle)
	if err := sleep(ctx, b.idle); err != nil {
		return err
	}
	after, err := readUsage(f)
	if err != nil {
		return err
	}
	took := time.Since(began)
	aws, imds := int(s3.requests.Load()), 0
	for _, c := range f.Cloud.Calls() {
		if c.Service == "imds" {
			imds++
		} else {
			aws++
			b.say("idle: %s called %s:%s", c.Instance, c.Service, c.Action)
		}
	}
	if err := b.addUsage(before, after, took); err != nil {
		return err
	}
	b.add("idle", "AWS calls per minute, whole cluster", "calls", []float64{float64(aws) / took.Minutes()}).atMost(1)
	b.add("idle", "metadata reads per minute, one node", "reads", []float64{float64(imds) / took.Minutes() / 3})
	return nil
}

// usage is what the agent and the etcd of one node have used so far.
type usage struct {
	agentPID, etcdPID int
	agentCPU, etcdCPU time.Duration
	agentKiB          float64
}

// readUsage returns the usage of each node, by instance.
func readUsage(f *hosts.Fleet) (map[string]usage, error) {
	all := map[string]usage{}
	for _, h := range f.Hosts() {
		u := usage{agentPID: h.Machine().UnitPID(hosts.AgentUnit), etcdPID: h.Machine().UnitPID(hosts.EtcdUnit)}
		var errs [3]error
		u.agentCPU, errs[0] = cpuTime(u.agentPID)
		u.etcdCPU, errs[1] = cpuTime(u.etcdPID)
		u.agentKiB, errs[2] = residentKiB(u.agentPID)
		if err := errors.Join(errs[:]...); err != nil {
			return nil, fmt.Errorf("read the usage of %s: %w", h.ID, err)
		}
		all[h.ID] = u
	}
	return all, nil
}

// addUsage adds the rows for memory and CPU time. The limits apply to each node, so they are checked
// against the node with the highest value. That is a follower for the share of CPU time, because the
// leader's etcd has more work.
func (b *bench) addUsage(before, after map[string]usage, took time.Duration) error {
	var agent, etcd, share, rss []float64
	for id, was := range before {
		is := after[id]
		if is.agentPID != was.agentPID || is.etcdPID != was.etcdPID {
			return fmt.Errorf("the agent or the etcd of %s ended while it was idle; --logs keeps their logs", id)
		}
		a, e := (is.agentCPU - was.agentCPU).Seconds(), (is.etcdCPU - was.etcdCPU).Seconds()
		agent, etcd = append(agent, 100*a/took.Seconds()), append(etcd, 100*e/took.Seconds())
		share, rss = append(share, a/e), append(rss, is.agentKiB/1024)
	}
	b.add("idle", "resident memory of an agent, highest of three nodes", "MiB", []float64{slices.Max(rss)}).atMost(40)
	b.add("idle", "CPU time of an agent, in percent of one core", "%", agent)
	b.add("idle", "CPU time of etcd, in percent of one core", "%", etcd)
	b.add("idle", "CPU time of an agent, compared with the etcd on its node", "x", share)
	b.add("idle", "CPU time of an agent, compared with the etcd on its node, highest of three nodes", "x", []float64{slices.Max(share)}).atMost(1.0 / 3)
	return nil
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

// residentKiB returns the memory that a process uses now.
func residentKiB(pid int) (float64, error) { return statusKiB(pid, "VmRSS") }

// peakKiB returns the most memory that a process has used since its start.
func peakKiB(pid int) (float64, error) { return statusKiB(pid, "VmHWM") }

func statusKiB(pid int, name string) (float64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		if v, ok := strings.CutPrefix(line, name+":"); ok {
			return strconv.ParseFloat(strings.Fields(v)[0], 64)
		}
	}
	return 0, fmt.Errorf("/proc/%d/status has no line %s", pid, name)
}
