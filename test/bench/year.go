//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/test/world/processhosts"
	"github.com/quorumd/quorumd/test/world/s3proc"
)

// yearSnapshots are those of a year, with one in 15 minutes.
const yearSnapshots = 365 * 24 * 4

// measureYear starts an agent whose bucket has many snapshots. The agent takes over the log, makes backups, looks
// for old ones to delete, and tests a restore.
func measureYear(ctx context.Context, b *bench) (err error) {
	server, err := s3proc.Run(ctx, b.progress)
	if err != nil {
		return err
	}
	f, err := b.launchAs(ctx, 1, func(c *processhosts.Config) {
		allFeatures(server)(c)
		c.AgentEnv = append(c.AgentEnv, "QUORUMD_BACKUP_EVERY=1m", "QUORUMD_BACKUP_LOG_EVERY=10s")
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	h, n := f.Hosts()[0], int(b.scaled(yearSnapshots))
	first, _, err := b.backupNow(ctx, h)
	if err == nil {
		err = fillLog(ctx, f, n+1) // a revision for each snapshot
	}
	if err == nil {
		_, _, err = b.backupNow(ctx, h)
	}
	if err := errors.Join(err, h.Machine().StopUnit(ctx, processhosts.AgentUnit)); err != nil {
		return err
	}
	b.say("year: storing %d snapshots", n)
	prefix := strings.TrimPrefix(f.BackupURL(), "s3://"+s3proc.Bucket+"/") + "/"
	name, old := processhosts.OldRestoreTest(first.Cluster)
	began := processhosts.Line{Host: h, At: time.Now()}
	if err := errors.Join(copySnapshot(ctx, server, prefix, first, n), s3proc.Write(ctx, server, prefix+name, old), h.Machine().StartUnit(processhosts.AgentUnit)); err != nil {
		return err
	}
	if _, err := awaitRestoreTest(ctx, f, began); err != nil {
		return err
	}
	for range 3 {
		if _, _, err = b.backupNow(ctx, h); err == nil {
			err = fillLog(ctx, f, 100)
		}
		if err != nil {
			return err
		}
	}
	kib, err := peakKiB(h.Machine().UnitPID(processhosts.AgentUnit))
	b.add("year", fmt.Sprintf("highest resident memory of an agent with %d snapshots", n), "MiB", []float64{kib / 1024}).atMost(100)
	return err
}

// copySnapshot stores n copies of a compressed snapshot, each with the next revision. They have the names of an
// earlier release, so the default retention keeps them.
func copySnapshot(ctx context.Context, server, prefix string, s backup.Snapshot, n int) error {
	data, errData := s3proc.Read(ctx, server, prefix+s.Name+".db.zst")
	description, err := s3proc.Read(ctx, server, prefix+s.Name+".json")
	var fields map[string]any
	if err := errors.Join(errData, err, json.Unmarshal(description, &fields)); err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(2) // more would each need a new connection
	for revision := s.Revision + 1; revision <= s.Revision+int64(n) && ctx.Err() == nil; revision++ {
		name := fmt.Sprintf("snapshots/%s/%020d-abcdefgh", s.Cluster, revision)
		fields["name"], fields["revision"] = name, revision
		description, err := json.Marshal(fields)
		g.Go(func() error {
			return errors.Join(err, s3proc.Write(ctx, server, prefix+name+".db.zst", data), s3proc.Write(ctx, server, prefix+name+".json", description))
		})
	}
	return g.Wait()
}
