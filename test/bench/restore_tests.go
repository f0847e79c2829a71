//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// measureRestoreTest measures the writes while an agent tests a compressed snapshot of 300 MB with the default rate,
// and a log that has the writes of the earlier runs. The median hides the few writes that wait for the members' hash.
func measureRestoreTest(ctx context.Context, b *bench) (err error) {
	f, err := b.launchLarge(ctx, func(c *processhosts.Config) {
		c.Backups, c.AgentEnv = true, append(c.AgentEnv, "QUORUMD_BACKUP_COMPRESS=true", "QUORUMD_BACKUP_EVERY=24h", "QUORUMD_BACKUP_LOG_EVERY=10s")
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size := b.scaled(300e6)
	if err := errors.Join(b.fillObjects(ctx, f, size*9/10), settle(ctx, f)); err != nil {
		return err
	}
	if _, _, err := b.backupNow(ctx, f.Hosts()[0]); err != nil {
		return err
	}
	if err := b.fillObjects(ctx, f, size); err != nil { // for the replay
		return err
	}
	begun := make(chan processhosts.Line, 16)
	defer f.Follow(func(l processhosts.Line) {
		if l.Msg == "testing a restore" && len(begun) < cap(begun) {
			begun <- l
		}
	})()
	var line processhosts.Line
	var took []float64
	begin := func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
		defer cancel()
		if err := f.MakeRestoreTestDue(ctx, f.Hosts()...); err != nil {
			return err
		}
		select {
		case line = <-begun:
			return nil
		case <-ctx.Done():
			return errors.New("no agent begins a test of a restore")
		}
	}
	writes, err := b.writesAround(ctx, f, "restore-test", begin, func(ctx context.Context) error {
		t, err := awaitRestoreTest(ctx, f, line)
		took = append(took, t.Seconds)
		return err
	})
	if err != nil {
		return err
	}
	b.add("restore-test", "duration of a test of "+sizeName(size), "s", took)
	b.add("restore-test", "median write before and after the test", "ms", writes.usual)
	b.add("restore-test", "median write during the test", "ms", writes.during)
	b.add("restore-test", "how much longer a write takes during the test", "%", writes.more).atMost(10)
	return nil
}

// awaitRestoreTest returns the result of the test that has begun with a line of the log.
func awaitRestoreTest(ctx context.Context, f *processhosts.Fleet, begun processhosts.Line) (t model.RestoreTest, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	err = fleetcheck.Until(ctx, time.Second/2, "the result of the test", func(ctx context.Context) error {
		s, err := f.Status(ctx, begun.Host.ID)
		if err != nil || s.Backups.RestoreTest == nil || s.Backups.RestoreTest.Ended().Before(begun.At) {
			return errors.Join(err, errors.New("the test runs"))
		}
		t = *s.Backups.RestoreTest
		return nil
	})
	if err == nil && (t.Verdict != model.TestPassed || t.Members == 0) {
		err = fmt.Errorf("the test has the result %+v", t)
	}
	return t, err
}
