//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorumd/quorumd/test/world/processhosts"
)

// measureHistory lists each write in the logs of two clusters, of which one has ten times the writes. The runs
// take turns, because the speed of the machine drifts.
func measureHistory(ctx context.Context, b *bench) error {
	n := int(b.scaled(20_000))
	return b.withLog(ctx, 1, func(small *processhosts.Fleet) error {
		return b.withLog(ctx, 1, func(large *processhosts.Fleet) error {
			if err := errors.Join(fillLog(ctx, small, n), fillLog(ctx, large, 10*n)); err != nil {
				return err
			}
			var short, longer, memory, larger []float64
			for range 3 {
				one, oneMiB, errOne := b.history(ctx, small, n)
				ten, tenMiB, errTen := b.history(ctx, large, 10*n)
				if err := errors.Join(errOne, errTen); err != nil {
					return err
				}
				b.say("history: %.1f s with %.0f MiB, ten times the log %.1f s with %.0f MiB", one, oneMiB, ten, tenMiB)
				short, longer, memory, larger = append(short, one), append(longer, ten/one), append(memory, oneMiB), append(larger, tenMiB/oneMiB)
			}
			b.add("history", fmt.Sprintf("time to list %d writes", n), "s", short)
			b.add("history", "time with ten times the log", "x", longer).atMost(12)
			b.add("history", "highest resident memory", "MiB", memory)
			b.add("history", "memory with ten times the log", "x", larger).atMost(1.25)
			return nil
		})
	})
}

// fillLog makes some writes, and waits until the store has them.
func fillLog(ctx context.Context, f *processhosts.Fleet, writes int) error {
	u, err := newUpdates(f)
	if err != nil {
		return err
	}
	defer u.client.Close()
	if _, err := u.run(ctx, writes, logWriters, 0); err != nil {
		return err
	}
	_, err = awaitLog(ctx, f)
	return err
}

// history returns the seconds that the list of all writes takes, and the memory of its larger process.
func (b *bench) history(ctx context.Context, f *processhosts.Fleet, writes int) (seconds, mib float64, err error) {
	var lines lineCounter
	began := time.Now()
	if mib, err = b.backupOutput(ctx, f, &lines, "history", "/registry/*"); err == nil && int(lines) != 1+writes {
		err = fmt.Errorf("quorumd backup history has printed %d lines, want a heading and %d rows", lines, writes)
	}
	return time.Since(began).Seconds(), mib, err
}

// lineCounter counts the lines that are written to it.
type lineCounter int

func (n *lineCounter) Write(p []byte) (int, error) {
	*n += lineCounter(bytes.Count(p, []byte("\n")))
	return len(p), nil
}
