//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/test/world/processhosts"
)

// backupRuns is how many backups the benchmark makes.
const backupRuns = 5

// backupBaseline is how long the benchmark measures normal writes before and after each backup.
const backupBaseline = 6 * time.Second

// measureBackup makes compressed backups of 300 MB with the default rate. It compares how long a write
// takes during a backup with the writes before and after it, because the speed of the machine drifts.
// With a limited rate, a larger database only makes each backup longer.
func measureBackup(ctx context.Context, b *bench) (err error) {
	f, err := b.launchLarge(ctx, func(c *processhosts.Config) {
		c.Backups, c.AgentEnv = true, append(c.AgentEnv, "QUORUMD_BACKUP_COMPRESS=true", "QUORUMD_BACKUP_EVERY=24h")
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size := b.scaled(300e6)
	if err := errors.Join(b.fillObjects(ctx, f, size), settle(ctx, f)); err != nil {
		return err
	}
	followers, _, err := f.Followers(ctx)
	if err != nil {
		return err
	}
	var agent, etcd []float64
	writes, err := b.writesAround(ctx, f, "backup", nil, func(ctx context.Context) error {
		h := f.Host(followers[0])
		agentEnd, etcdEnd := cpuShare(h, processhosts.AgentUnit), cpuShare(h, processhosts.EtcdUnit)
		_, _, err := b.backupNow(ctx, h)
		agent, etcd = append(agent, 0), append(etcd, 0)
		return errors.Join(err, agentEnd(&agent[len(agent)-1]), etcdEnd(&etcd[len(etcd)-1]))
	})
	if err != nil {
		return err
	}
	b.add("backup", "median write before and after a backup of "+sizeName(size), "ms", writes.usual)
	b.add("backup", "median write during the backup", "ms", writes.during)
	b.add("backup", "how much longer a write takes during the backup", "%", writes.more).atMost(10)
	b.add("backup", "CPU time of the agent during the backup, in percent of one core", "%", agent)
	b.add("backup", "CPU time of its etcd during the backup, in percent of one core", "%", etcd)
	return nil
}

// writeSamples has the median write around and during each run of some work in milliseconds, and the
// difference in percent.
type writeSamples struct{ usual, during, more []float64 }

// writesAround runs the work several times, and writes to etcd before, during and after each run.
// It calls begin before each run, unless that is nil, and measures nothing meanwhile.
func (b *bench) writesAround(ctx context.Context, f *processhosts.Fleet, what string, begin, work func(context.Context) error) (s writeSamples, err error) {
	client, err := processhosts.Client(f.Endpoints()...)
	if err != nil {
		return s, err
	}
	defer client.Close()
	baseline := func() (time.Duration, error) {
		ctx, stop := context.WithTimeout(ctx, backupBaseline)
		defer stop()
		return medianWrite(ctx, client)
	}
	before, err := baseline()
	if err != nil {
		return s, err
	}
	for run := range backupRuns {
		if begin != nil {
			if err := begin(ctx); err != nil {
				return s, err
			}
		}
		working, stop := context.WithCancel(ctx)
		ended := make(chan error, 1)
		go func() {
			defer stop()
			ended <- work(ctx)
		}()
		while, err := medianWrite(working, client)
		if err := errors.Join(err, <-ended); err != nil {
			return s, err
		}
		after, err := baseline()
		if err != nil {
			return s, err
		}
		b.say("%s: run %d of %d: median write %s before, %s during, %s after", what, run+1, backupRuns, before, while, after)
		around := (before + after) / 2
		s.usual, s.during = append(s.usual, around.Seconds()*1000), append(s.during, while.Seconds()*1000)
		s.more, before = append(s.more, 100*(while.Seconds()/around.Seconds()-1)), after
	}
	return s, nil
}

// cpuShare begins to measure the CPU time of a unit. The result ends that, and sets percent to the
// unit's share of one core.
func cpuShare(h *processhosts.Host, unit string) (end func(percent *float64) error) {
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
