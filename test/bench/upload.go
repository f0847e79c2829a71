//go:build linux

package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/test/world/processhosts"
	"github.com/quorumd/quorumd/test/world/s3proc"
)

// withoutRate makes the agents compress their backups, and upload them as fast as they can. They make
// only one backup on their own.
func withoutRate(c *processhosts.Config) {
	c.AgentEnv = append(c.AgentEnv, "QUORUMD_BACKUP_COMPRESS=true", "QUORUMD_BACKUP_RATE=0", "QUORUMD_BACKUP_EVERY=24h")
	c.EtcdEnv = append(c.EtcdEnv, "ETCD_QUOTA_BACKEND_BYTES=8000000000", "ETCD_SNAPSHOT_COUNT=100", "ETCD_EXPERIMENTAL_SNAPSHOT_CATCHUP_ENTRIES=50")
}

// uploadRuns is how many backups of each size the part upload makes.
const uploadRuns = 3

// measureUpload makes compressed backups of 200 MB and of 2 GB in S3, and restores them. It measures
// the agent's memory, and how the durations grow. The cluster has one member, because only one agent
// uploads.
func measureUpload(ctx context.Context, b *bench) (err error) {
	s3URL, err := s3proc.Run(ctx, b.progress)
	if err != nil {
		return err
	}
	f, err := b.launchAs(ctx, 1, func(c *processhosts.Config) { allFeatures(s3URL)(c); withoutRate(c) })
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := awaitFeatures(ctx, f); err != nil {
		return err
	}
	h, sizes := f.Hosts()[0], []int64{b.scaled(200e6), b.scaled(2e9)}
	var uploads, restores []float64 // in seconds per byte, because a database grows in steps
	for _, size := range sizes {
		if err := b.fillObjects(ctx, f, size); err != nil {
			return err
		}
		var s backup.Snapshot
		times := make([]float64, uploadRuns)
		for i := range times {
			var took time.Duration
			if s, took, err = b.backupNow(ctx, h); err != nil {
				return err
			}
			times[i] = took.Seconds()
		}
		kib, err := peakKiB(h.Machine().UnitPID(processhosts.AgentUnit))
		if err != nil {
			return err
		}
		b.add("upload", "highest resident memory of an agent that uploads "+sizeName(size), "MiB", []float64{kib / 1024}).atMost(100)
		b.add("upload", "time of a backup of "+sizeName(size), "s", times)
		took, err := b.compareRestores(ctx, f, s3URL, s, sizeName(size), size == sizes[1])
		if err != nil {
			return err
		}
		uploads, restores = append(uploads, quantile(times, 0.5)/float64(s.Size)), append(restores, took/float64(s.Size))
	}
	b.add("upload", "time of a backup with ten times the data", "x", []float64{10 * uploads[1] / uploads[0]}).atMost(12)
	b.add("upload", "time of a restore with ten times the data", "x", []float64{10 * restores[1] / restores[0]}).atMost(12)
	return nil
}

// backupNow runs quorumd backup now, and returns the backup and how long the command took.
func (b *bench) backupNow(ctx context.Context, h *processhosts.Host) (s backup.Snapshot, took time.Duration, err error) {
	began := time.Now()
	cmd := exec.CommandContext(ctx, b.bin.Quorumd, "backup", "now", "--output", "json", "--socket", h.ControlSocket())
	cmd.Stderr = b.progress
	out, err := cmd.Output()
	if err != nil {
		return s, 0, fmt.Errorf("quorumd backup now: %w", err)
	}
	took = time.Since(began)
	if err = json.Unmarshal(out, &s); err == nil && !s.Compressed() {
		err = fmt.Errorf("the backup %s is not compressed", s.Name)
	}
	return s, took, err
}

// restoreBackup stops the only member, and restores a backup by its name. It returns the time until
// etcd serves. That omits the check that the old cluster is lost, which takes 10 s for each size.
func (b *bench) restoreBackup(ctx context.Context, f *processhosts.Fleet, h *processhosts.Host, name string) (took time.Duration, err error) {
	m := h.Machine()
	environ, err := os.ReadFile(fmt.Sprintf("/proc/%d/environ", m.UnitPID(processhosts.AgentUnit)))
	if err := errors.Join(err, m.StopUnit(ctx, processhosts.AgentUnit), m.StopUnit(ctx, processhosts.EtcdUnit)); err != nil {
		return 0, err
	}
	f.AllowNewCluster()
	cmd := exec.CommandContext(ctx, b.bin.Quorumd, "restore", "--yes", "--other-cluster", "--config", h.ConfigFile(), name)
	cmd.Env = strings.Split(strings.Trim(string(environ), "\x00"), "\x00")
	messages, err := cmd.StderrPipe()
	if err != nil {
		return 0, err
	}
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	for lines := bufio.NewScanner(messages); lines.Scan(); {
		b.say("restore: %s", lines.Text())
		switch {
		case strings.HasSuffix(lines.Text(), "checking that the old cluster is lost"):
			took = time.Since(began)
		case took > 0 && strings.HasPrefix(lines.Text(), "Snapshot: "):
			began = time.Now()
		}
	}
	if err := cmd.Wait(); err != nil {
		return 0, fmt.Errorf("quorumd restore: %w", err)
	}
	if took == 0 {
		return 0, errors.New("quorumd restore has not reported its check of the old cluster")
	}
	return took + time.Since(began), settle(ctx, f)
}
