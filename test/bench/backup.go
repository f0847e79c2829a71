//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/test/hosts"
)

// backupRuns is how many backups the benchmark makes.
const backupRuns = 5

// backupBaseline is how long the benchmark measures normal writes before and after each backup.
const backupBaseline = 6 * time.Second

// measureBackup makes compressed backups of 300 MB with the default rate. It compares how long a write
// takes during a backup with the writes before and after it, because the speed of the machine drifts.
// With a limited rate, a larger database only makes each backup longer.
func measureBackup(ctx context.Context, b *bench) (err error) {
	f, remove, err := b.launchLarge(ctx, func(c *hosts.Config) {
		c.Backups, c.AgentEnv = true, append(c.AgentEnv, "QUORUMD_BACKUP_COMPRESS=true", "QUORUMD_BACKUP_EVERY=24h")
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	size := b.scaled(300e6)
	if err := errors.Join(b.fillObjects(ctx, f, size), settle(ctx, f)); err != nil {
		return err
	}
	client, err := hosts.Client(f.Endpoints()...)
	if err != nil {
		return err
	}
	defer client.Close()
	baseline := func() (time.Duration, error) {
		ctx, stop := context.WithTimeout(ctx, backupBaseline)
		defer stop()
		return medianWrite(ctx, client)
	}
	before, err := baseline()
	if err != nil {
		return err
	}
	var usual, during, more, agent, etcd []float64
	for run := range backupRuns {
		load, err := b.duringBackup(ctx, f, client)
		if err != nil {
			return err
		}
		after, err := baseline()
		if err != nil {
			return err
		}
		while := load.write
		agent, etcd = append(agent, load.agent), append(etcd, load.etcd)
		b.say("backup: run %d of %d: median write %s before the backup, %s during it, %s after it", run+1, backupRuns, before, while, after)
		around := (before + after) / 2
		usual, during = append(usual, around.Seconds()*1000), append(during, while.Seconds()*1000)
		more, before = append(more, 100*(while.Seconds()/around.Seconds()-1)), after
	}
	b.add("backup", "median write before and after a backup of "+sizeName(size), "ms", usual)
	b.add("backup", "median write during the backup", "ms", during)
	b.add("backup", "how much longer a write takes during the backup", "%", more).atMost(10)
	b.add("backup", "CPU time of the agent during the backup, in percent of one core", "%", agent)
	b.add("backup", "CPU time of its etcd during the backup, in percent of one core", "%", etcd)
	return nil
}

// backupLoad is the effect of one backup.
type backupLoad struct {
	write       time.Duration // the median duration of a write
	agent, etcd float64       // CPU time on the node that makes the backup, in percent of one core
}

// duringBackup writes to etcd while a follower's agent makes a backup.
func (b *bench) duringBackup(ctx context.Context, f *hosts.Fleet, client *clientv3.Client) (load backupLoad, err error) {
	followers, _, err := f.Followers(ctx)
	if err != nil {
		return load, err
	}
	h := f.Host(followers[0])
	agent, etcd := cpuShare(h, hosts.AgentUnit), cpuShare(h, hosts.EtcdUnit)
	backup, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() {
		defer stop()
		_, _, err := b.backupNow(ctx, h)
		ended <- err
	}()
	load.write, err = medianWrite(backup, client)
	return load, errors.Join(err, <-ended, agent(&load.agent), etcd(&load.etcd))
}

// cpuShare begins to measure the CPU time of a unit. The result ends that, and sets percent to the
// unit's share of one core.
func cpuShare(h *hosts.Host, unit string) (end func(percent *float64) error) {
	pid, began := h.Machine().UnitPID(unit), time.Now()
	before, failure := cpuTime(pid)
	return func(percent *float64) error {
		after, err := cpuTime(pid)
		*percent = 100 * (after - before).Seconds() / time.Since(began).Seconds()
		return errors.Join(failure, err)
	}
}

// medianWrite writes to etcd until ctx ends, and returns the median duration of a write.
func medianWrite(ctx context.Context, client *clientv3.Client) (time.Duration, error) {
	var took []float64
	for n := 0; ; n++ {
		select {
		case <-time.After(writePause):
		case <-ctx.Done():
			if n == 0 {
				return 0, errors.New("no write was measured")
			}
			return time.Duration(quantile(took, 0.5) * float64(time.Second)), nil
		}
		began := time.Now()
		if _, err := client.Put(context.WithoutCancel(ctx), "measured", fmt.Sprint(n)); err != nil {
			return 0, err
		}
		took = append(took, time.Since(began).Seconds())
	}
}
