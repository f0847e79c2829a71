//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"time"

	"github.com/quorumd/quorumd/test/fleet"
	"github.com/quorumd/quorumd/test/hosts"
	"github.com/quorumd/quorumd/test/s3proc"
)

// measureUpload measures the memory of an agent that uploads backups of 200 MB and of 2 GB to S3.
// The cluster has one member, because only one agent uploads.
func measureUpload(ctx context.Context, b *bench) (err error) {
	s3URL, err := s3proc.Run(ctx, b.progress)
	if err != nil {
		return err
	}
	f, err := b.launchAs(ctx, 1, func(c *hosts.Config) {
		allFeatures(s3URL)(c)
		c.EtcdEnv = append(c.EtcdEnv, "ETCD_QUOTA_BACKEND_BYTES=8000000000", "ETCD_SNAPSHOT_COUNT=100", "ETCD_EXPERIMENTAL_SNAPSHOT_CATCHUP_ENTRIES=50")
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := awaitFeatures(ctx, f); err != nil {
		return err
	}
	h := f.Hosts()[0]
	pid, written := h.Machine().UnitPID(hosts.AgentUnit), 0
	for _, size := range []struct {
		name  string
		bytes int
	}{{"200 MB", 200e6}, {"2 GB", 2e9}} {
		b.say("upload: filling the database to %s", size.name)
		// etcd keeps the old revisions, so each call of fill adds to the database.
		more := (size.bytes+valueSize-1)/valueSize - written
		if err := fill(ctx, f, more); err != nil {
			return err
		}
		written += more
		if err := checkSize(ctx, f, h, size.bytes); err != nil {
			return err
		}
		if out, err := exec.CommandContext(ctx, b.bin.Quorumd, "backup", "now", "--socket", h.ControlSocket()).CombinedOutput(); err != nil {
			return fmt.Errorf("quorumd backup now: %w\n%s", err, out)
		}
		kib, err := peakKiB(pid)
		if err != nil {
			return err
		}
		b.add("upload", "highest resident memory of an agent that uploads "+size.name, "MiB", []float64{kib / 1024}).atMost(100)
	}
	return nil
}

// checkSize returns an error if the database of a host is smaller than the benchmark claims.
func checkSize(ctx context.Context, f *hosts.Fleet, h *hosts.Host, bytes int) error {
	client, err := f.Client(h.ClientURL())
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	// etcd writes to the file some time after it has acknowledged a value.
	return fleet.Until(ctx, time.Second, "the size of the database", func(ctx context.Context) error {
		s, err := client.Status(ctx, h.ClientURL())
		if err == nil && s.DbSize < int64(bytes) {
			err = fmt.Errorf("the database has %d bytes, want at least %d", s.DbSize, bytes)
		}
		return err
	})
}
