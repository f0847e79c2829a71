//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// The quota is 100 MiB, and 60 values of 1 MiB stay after a compaction.
const (
	fullQuota = 100 * valueSize
	fullLive  = 60
)

// measureFull measures how long a full cluster refuses writes after a compaction.
func measureFull(ctx context.Context, b *bench) (err error) {
	f, err := b.launchAs(ctx, 3, func(c *processhosts.Config) {
		c.EtcdEnv = append(c.EtcdEnv, fmt.Sprintf("ETCD_QUOTA_BACKEND_BYTES=%d", fullQuota))
		c.AgentEnv = append(c.AgentEnv, "QUORUMD_DEFRAG_FREE_PERCENT=50")
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	var took []float64
	for run, runs := 1, max(1, b.samples/2); run <= runs; run++ {
		d, err := fillAndCompact(ctx, f)
		if err != nil {
			return err
		}
		b.say("full: run %d of %d: %s", run, runs, d)
		took = append(took, d.Seconds())
	}
	b.add("full", "three full members with 100 MiB: time from the compaction to the first write", "s", took).atMost(30)
	return nil
}

// fillAndCompact raises the alarm, and compacts when quorumd status advises that.
func fillAndCompact(ctx context.Context, f *processhosts.Fleet) (time.Duration, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, 3*time.Minute, errors.New("timed out after 3 minutes"))
	defer cancel()
	client, err := f.Client(f.Endpoints()...)
	if err != nil {
		return 0, err
	}
	defer client.Close()
	value := strings.Repeat("x", valueSize)
	for n := 0; err == nil; n++ {
		_, err = client.Put(ctx, fmt.Sprint("filling/", n%fullLive), value)
	}
	if !errors.Is(err, rpctypes.ErrNoSpace) {
		return 0, fmt.Errorf("fill the database: %w", err)
	}
	var revision int64
	err = fleetcheck.Until(ctx, 100*time.Millisecond, "the advice to compact", func(ctx context.Context) error {
		// The first defragmentation can free enough space without a compaction, so keep writing.
		if _, err := client.Put(ctx, "filling/0", value); !errors.Is(err, rpctypes.ErrNoSpace) {
			return errors.Join(err, errors.New("the database is not full"))
		}
		s, err := f.Status(ctx, f.Hosts()[0].ID)
		if err == nil {
			_, advised, _ := strings.Cut(s.Cluster.Do+s.Cluster.Command, "etcdctl compaction ")
			_, err = fmt.Sscanf(advised, "%d", &revision)
		}
		return err
	})
	if err != nil {
		return 0, err
	}
	began := time.Now()
	if _, err := client.Compact(ctx, revision); err != nil {
		return 0, fmt.Errorf("compact up to revision %d: %w", revision, err)
	}
	err = fleetcheck.Until(ctx, 100*time.Millisecond, "a write", func(ctx context.Context) error {
		_, err := client.Put(ctx, "filling/last", "")
		return err
	})
	return time.Since(began), err
}
