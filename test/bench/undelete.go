//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strconv"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/quorumd/quorumd/test/world/processhosts"
)

// measureUndelete writes 10,000 and 100,000 keys back to three members. The small run is repeated after the
// large one, because the speed of the machine drifts.
func measureUndelete(ctx context.Context, b *bench) error {
	return b.withLog(ctx, 3, func(f *processhosts.Fleet) error { return b.measureUndeleteIn(ctx, f) })
}

// withLog calls use with a fleet that has its data in memory, and has begun to upload its log.
func (b *bench) withLog(ctx context.Context, size int, use func(*processhosts.Fleet) error) error {
	f, err := b.launchAs(ctx, size, func(c *processhosts.Config) {
		c.TempDir, c.Backups, c.AgentEnv = memoryDir, true, append(c.AgentEnv, "QUORUMD_BACKUP_EVERY=24h", "QUORUMD_BACKUP_LOG_EVERY=10s")
	})
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := awaitLog(ctx, f); err != nil {
		return err
	}
	return use(f)
}

func (b *bench) measureUndeleteIn(ctx context.Context, f *processhosts.Fleet) error {
	client, err := f.Client(f.Endpoints()...)
	if err != nil {
		return err
	}
	defer client.Close()
	n := int(b.scaled(10_000))
	var runs [3]undeleteRun
	for i, keys := range []int{n, 10 * n, n} {
		if runs[i], err = b.undelete(ctx, f, client, fmt.Sprintf("/run%d/", i), keys); err != nil {
			return err
		}
		b.say("undelete: %d keys: %+v", keys, runs[i])
	}
	small, large := []float64{runs[0].seconds, runs[2].seconds}, runs[1]
	b.add("undelete", fmt.Sprintf("time for %d keys", n), "s", small)
	b.add("undelete", "time with ten times the keys", "x", []float64{large.seconds / quantile(small, 0.5)}).atMost(12)
	b.add("undelete", fmt.Sprintf("elections during %d keys", 10*n), "elections", []float64{large.elections}).atMost(0)
	b.add("undelete", fmt.Sprintf("highest resident memory with %d keys", 10*n), "MiB", []float64{large.mib})
	return nil
}

const (
	// keysAtOnce is the size of the requests that prepare a run. One request for all keys can time out.
	keysAtOnce = 100
	// keysInDirectory is the size of each deletion. With ten keys, each would get its own row and its own command.
	keysInDirectory = 5
)

type undeleteRun struct{ seconds, elections, mib float64 }

// undelete writes keys of 500 bytes, makes a snapshot, deletes the keys, and measures the command that
// quorumd backup deletions prints for them.
func (b *bench) undelete(ctx context.Context, f *processhosts.Fleet, client *clientv3.Client, prefix string, keys int) (r undeleteRun, err error) {
	directory := func(key int) string { return fmt.Sprintf("%s%d/", prefix, key/keysInDirectory) }
	for first := 0; first < keys; first += keysAtOnce {
		var puts []clientv3.Op
		for i := first; i < min(keys, first+keysAtOnce); i++ {
			puts = append(puts, clientv3.OpPut(directory(i)+strconv.Itoa(i), strings.Repeat("value", 100)))
		}
		if _, err := client.Txn(ctx).Then(puts...).Commit(); err != nil {
			return r, err
		}
	}
	if _, err := b.backupCommand(ctx, f, "now"); err != nil { // otherwise each run would replay the one before it
		return r, err
	}
	var g errgroup.Group
	g.SetLimit(logWriters)
	for first := 0; first < keys; first += keysInDirectory {
		g.Go(func() error { _, err := client.Delete(ctx, directory(first), clientv3.WithPrefix()); return err })
	}
	if err := g.Wait(); err != nil {
		return r, err
	}
	if _, err := awaitLog(ctx, f); err != nil {
		return r, err
	}
	undo, err := b.printedUndo(ctx, f, prefix)
	if err != nil {
		return r, err
	}
	before, errBefore := client.Get(ctx, prefix)
	began := time.Now()
	r.mib, err = b.backupCommand(ctx, f, append(undo, "--yes")...)
	r.seconds = time.Since(began).Seconds()
	after, errAfter := client.Get(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err := errors.Join(errBefore, err, errAfter); err != nil {
		return r, err
	}
	if after.Count != int64(keys) {
		return r, fmt.Errorf("%d of %d keys are back", after.Count, keys)
	}
	r.elections = float64(after.Header.RaftTerm - before.Header.RaftTerm)
	return r, nil
}

// printedUndo returns the words after "quorumd backup" in the command that undoes the deletions below a prefix.
func (b *bench) printedUndo(ctx context.Context, f *processhosts.Fleet, prefix string) ([]string, error) {
	var out bytes.Buffer
	if _, err := b.backupOutput(ctx, f, &out, "deletions", "--since", "2m", "--output", "json"); err != nil {
		return nil, err
	}
	var rows []struct{ Undo string }
	if err := json.Unmarshal(out.Bytes(), &rows); err != nil {
		return nil, err
	}
	for _, row := range rows {
		if strings.Contains(row.Undo, prefix) {
			return strings.Fields(strings.ReplaceAll(row.Undo, "'", ""))[2:], nil
		}
	}
	return nil, fmt.Errorf("quorumd backup deletions prints no command for %s: %s", prefix, &out)
}

// backupCommand runs a subcommand of quorumd backup on a host, and returns the memory of its larger process.
func (b *bench) backupCommand(ctx context.Context, f *processhosts.Fleet, args ...string) (mib float64, err error) {
	return b.backupOutput(ctx, f, io.Discard, args...)
}

// backupOutput is like backupCommand, and copies the standard output to out.
func (b *bench) backupOutput(ctx context.Context, f *processhosts.Fleet, out io.Writer, args ...string) (mib float64, err error) {
	var messages bytes.Buffer
	cmd := exec.CommandContext(ctx, b.bin.Quorumd, append([]string{"backup"}, args...)...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(f.Hosts()[0].AgentEnv(), "TMPDIR="+f.Dir()), out, &messages
	if mib, err = runForPeak(cmd); err != nil {
		return 0, fmt.Errorf("quorumd backup %s: %w: %s", args[0], err, &messages)
	}
	return mib, nil
}
