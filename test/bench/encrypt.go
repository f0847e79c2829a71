//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorumd/quorumd/agent/backup/backupkey"
	"github.com/quorumd/quorumd/test/world/processhosts"
	"github.com/quorumd/quorumd/test/world/s3proc"
)

// encrypted makes the agents encrypt for their own key, and for an offline one.
func encrypted() (func(*processhosts.Config), error) {
	_, offline, err := backupkey.Prepend("")
	return func(c *processhosts.Config) {
		c.AgentEnv = append(append(c.AgentEnv, processhosts.KeyInParameter().Env...), "QUORUMD_BACKUP_ENCRYPTION_RECIPIENTS="+offline)
	}, err
}

// twins are two equal clusters of one member. Only the second one encrypts.
type twins [2]*processhosts.Fleet

func (b *bench) withTwins(ctx context.Context, change func(*processhosts.Config), measure func(twins) error) (err error) {
	encrypt, err := encrypted()
	if err != nil {
		return err
	}
	var both twins
	for i, own := range []func(*processhosts.Config){func(*processhosts.Config) {}, encrypt} {
		if both[i], err = b.launchAs(ctx, 1, func(c *processhosts.Config) { change(c); own(c) }); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, both[i].Close()) }()
	}
	return measure(both)
}

// compareTwins times the same work on both clusters. The first one changes, because the speed of the machine drifts.
func (b *bench) compareTwins(part, what string, limit float64, work func(twin int) (seconds float64, _ error)) (err error) {
	var plain, ratios []float64
	for run := range b.samples {
		var took [2]float64
		for _, i := range []int{run % 2, 1 - run%2} {
			if took[i], err = work(i); err != nil {
				return err
			}
		}
		b.say("%s: %s: %.2f s plain, %.2f s encrypted", part, what, took[0], took[1])
		plain, ratios = append(plain, took[0]), append(ratios, took[1]/took[0])
	}
	b.add(part, "time of "+what+" without encryption", "s", plain)
	b.add(part, what+" with encryption, compared with that", "x", ratios).atMost(limit)
	return nil
}

// measureEncrypt compares compressed backups in S3, and their restores, with and without encryption.
func measureEncrypt(ctx context.Context, b *bench) error {
	s3URL, err := s3proc.Run(ctx, b.progress)
	if err != nil {
		return err
	}
	return b.withTwins(ctx, func(c *processhosts.Config) { allFeatures(s3URL)(c); withoutRate(c) }, func(both twins) error {
		size := b.scaled(1e9)
		for _, f := range both {
			if err := errors.Join(awaitFeatures(ctx, f), b.fillObjects(ctx, f, size)); err != nil {
				return err
			}
		}
		var names [2]string
		err := b.compareTwins("encrypt", "a backup of "+sizeName(size), 1.1, func(i int) (float64, error) {
			s, took, err := b.backupNow(ctx, both[i].Hosts()[0])
			if names[i] = s.Name; err == nil && s.Encrypted() != (i == 1) {
				err = fmt.Errorf("the backup %s has the recipients %v", s.Name, s.Recipients)
			}
			return took.Seconds(), err
		})
		plainKiB, errPlain := peakKiB(both[0].Hosts()[0].Machine().UnitPID(processhosts.AgentUnit))
		kib, errPeak := peakKiB(both[1].Hosts()[0].Machine().UnitPID(processhosts.AgentUnit))
		if err := errors.Join(err, errPlain, errPeak); err != nil {
			return err
		}
		b.add("encrypt", "highest resident memory of the agent without encryption", "MiB", []float64{plainKiB / 1024})
		b.add("encrypt", "highest resident memory of the agent that encrypts", "MiB", []float64{kib / 1024}).atMost(100)
		return b.compareTwins("encrypt", "a restore of "+sizeName(size), 1.1, func(i int) (float64, error) {
			took, err := b.restoreBackup(ctx, both[i], both[i].Hosts()[0], names[i])
			if err == nil { // the first backup of the new cluster would slow the next restore
				err = awaitFeatures(ctx, both[i])
			}
			return took.Seconds(), err
		})
	})
}

// measureEncryptedReplay compares replays of many small segments, each of which has its own key, and of a few large ones.
// The header of a segment nearly doubles the CPU time for a small one, so thousands of nearly empty ones can exceed the limit.
func measureEncryptedReplay(ctx context.Context, b *bench) error {
	const quietSegments, quietWrites = 90, 10 // 90 segments are between two snapshots with the settings of quorumd init
	withLog := func(c *processhosts.Config) {
		c.Backups, c.AgentEnv = true, append(c.AgentEnv, "QUORUMD_BACKUP_EVERY=24h", "QUORUMD_BACKUP_LOG_EVERY=1s")
	}
	return b.withTwins(ctx, withLog, func(both twins) error {
		busy := int(b.scaled(50_000))
		for _, load := range []struct {
			what   string
			writes int
			pause  time.Duration
		}{
			{fmt.Sprintf("a replay of %d segments of %d writes", quietSegments, quietWrites), quietSegments * quietWrites, time.Second / quietWrites},
			{fmt.Sprintf("a replay of %d more writes", busy), busy, 0},
		} {
			var ends [2]int64
			var g errgroup.Group
			for i, f := range both {
				g.Go(func() (err error) { ends[i], err = writeToLog(ctx, f, load.writes, load.pause); return err })
			}
			if err := g.Wait(); err != nil {
				return err
			}
			err := b.compareTwins("encrypt-replay", load.what, 1.25, func(i int) (float64, error) {
				seconds, _, err := b.export(ctx, both[i], ends[i])
				return seconds, err
			})
			if err != nil {
				return err
			}
		}
		kib, err := peakKiB(both[1].Hosts()[0].Machine().UnitPID(processhosts.AgentUnit))
		b.add("encrypt-replay", "highest resident memory of the agent that encrypts the log", "MiB", []float64{kib / 1024}).atMost(100)
		return err
	})
}

// writeToLog returns the revision of its last write, when the stored log has it.
func writeToLog(ctx context.Context, f *processhosts.Fleet, writes int, pause time.Duration) (int64, error) {
	u, err := newUpdates(f)
	if err != nil {
		return 0, err
	}
	defer u.client.Close()
	_, errStart := awaitLog(ctx, f)
	_, errWrites := u.run(ctx, writes, logWriters, pause)
	revision, _, errLast := u.write(ctx)
	_, errEnd := awaitLog(ctx, f)
	return revision, errors.Join(errStart, errWrites, errLast, errEnd)
}
