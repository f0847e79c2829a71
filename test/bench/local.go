//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// This file has the parts in which each of three members has its own store.

func localStores(c *processhosts.Config) {
	c.Backups, c.LocalStores = true, true
	c.AgentEnv = append(c.AgentEnv, "QUORUMD_BACKUP_COMPRESS=true", "QUORUMD_LOG_LEVEL="+config.Default().Log.Level)
}

func measureLocalIdle(ctx context.Context, b *bench) error {
	return b.idleHosts(ctx, "local-idle", "TestIdleMachines")
}

func measureLocalLog(ctx context.Context, b *bench) error {
	return b.compareLog(ctx, "local-log", 3, localStores, awaitEachLog)
}

// awaitEachLog makes sure that the benchmark has measured three uploaders.
func awaitEachLog(ctx context.Context, f *processhosts.Fleet, _ *updates) error {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	return fleetcheck.Until(ctx, time.Second, "the log of each node", func(ctx context.Context) error {
		for _, h := range f.Hosts() {
			if !hasUploaded(ctx, f, h, began) {
				return fmt.Errorf("%s has not uploaded it yet", h.ID)
			}
		}
		return nil
	})
}

const (
	// localEvery is more than twice as long as three snapshots of localSize take.
	localEvery     = time.Minute
	localSize      = 100e6
	localIntervals = 3
	// localSlice is for how long the benchmark writes between two looks at the stores.
	localSlice = 250 * time.Millisecond
)

// measureLocalBackup lets the agents choose the moments of their snapshots. In each interval, it compares the writes
// during any snapshot with the others.
func measureLocalBackup(ctx context.Context, b *bench) (err error) {
	f, err := b.launchLarge(ctx, func(c *processhosts.Config) {
		localStores(c)
		c.AgentEnv = append(c.AgentEnv, "QUORUMD_BACKUP_EVERY="+localEvery.String())
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := errors.Join(b.fillObjects(ctx, f, b.scaled(localSize)), settle(ctx, f)); err != nil {
		return err
	}
	client, err := f.Client(f.Endpoints()...)
	if err != nil {
		return err
	}
	defer client.Close()
	var more []float64
	atOnce := 0
	for range localIntervals {
		took := map[bool][]float64{} // by whether a node takes a snapshot
		for began := time.Now(); time.Since(began) < localEvery; {
			before := runningSnapshots(f)
			slice, cancel := context.WithTimeout(ctx, localSlice)
			d, err := medianWrite(slice, client)
			if cancel(); err != nil {
				return errors.Join(ctx.Err(), err)
			}
			if after := runningSnapshots(f); after == before {
				took[after > 0], atOnce = append(took[after > 0], d.Seconds()*1000), max(atOnce, after)
			}
		}
		if len(took) < 2 {
			return errors.New("an interval lacks writes during a snapshot, or between them: choose a --scale nearer to 1")
		}
		usual, during := quantile(took[false], 0.5), quantile(took[true], 0.5)
		b.say("local-backup: median write %.3f ms between the snapshots, %.3f ms during them", usual, during)
		more = append(more, 100*(during/usual-1))
	}
	b.add("local-backup", "how much longer a write takes during the backups", "%", more).atMost(10)
	b.add("local-backup", "most nodes that take a snapshot at once", "", []float64{float64(atOnce)}).atMost(1)
	return nil
}

// runningSnapshots counts the stores that have an incomplete snapshot.
func runningSnapshots(f *processhosts.Fleet) (n int) {
	for _, h := range f.Hosts() {
		if found, _ := filepath.Glob(h.BackupDir() + "/snapshots/*/.*.zst.tmp*"); len(found) > 0 { // the pattern is valid
			n++
		}
	}
	return n
}
