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

// uploadRuns is how many large backups the part upload makes.
const uploadRuns = 10

// measureUpload makes compressed backups of 200 MB and of 2 GB in S3, and restores them. It measures
// the agent's memory, and how the durations grow. Each size has its own cluster of one member. They take turns, because
// the speed of the machine drifts.
func measureUpload(ctx context.Context, b *bench) (err error) {
	s3URL, err := s3proc.Run(ctx, b.progress)
	if err != nil {
		return err
	}
	small, large := &uploads{size: b.scaled(200e6)}, &uploads{size: b.scaled(2e9)}
	for _, u := range []*uploads{small, large} {
		if u.Fleet, err = b.launchAs(ctx, 1, func(c *processhosts.Config) { allFeatures(s3URL)(c); withoutRate(c) }); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, u.Close()) }()
		if err := errors.Join(awaitFeatures(ctx, u.Fleet), b.fillObjects(ctx, u.Fleet, u.size)); err != nil {
			return err
		}
	}
	if err := b.uploadInTurns(ctx, small, large); err != nil {
		return err
	}
	var restores []float64 // in seconds per byte
	for _, u := range []*uploads{small, large} {
		kib, err := peakKiB(u.Hosts()[0].Machine().UnitPID(processhosts.AgentUnit))
		if err != nil {
			return err
		}
		size := sizeName(u.size)
		b.add("upload", "highest resident memory of an agent that uploads "+size, "MiB", []float64{kib / 1024}).atMost(100)
		b.add("upload", "time of a backup of "+size, "s", u.seconds)
		b.add("upload", "CPU time of the agent for each GB of a backup of "+size, "s", u.agent)
		b.add("upload", "CPU time of etcd for each GB of a backup of "+size, "s", u.etcd)
		took, err := b.compareRestores(ctx, u.Fleet, s3URL, u.last, size, u == large)
		if err != nil {
			return err
		}
		restores = append(restores, took/float64(u.last.Size))
	}
	b.add("upload", "CPU time of the agent for a backup with ten times the data", "x", growth(small.agent, large.agent)).atMost(12)
	// The duration has no limit, because it includes etcd's garbage collector, whose work grows faster than the data.
	b.add("upload", "time of a backup with ten times the data", "x", growth(small.wall, large.wall))
	b.add("upload", "time of a restore with ten times the data", "x", []float64{10 * restores[1] / restores[0]}).atMost(12)
	return nil
}

// uploads is a cluster with a database of one size, and the samples of its backups.
type uploads struct {
	*processhosts.Fleet
	size int64
	last backup.Snapshot
	// seconds has the durations, and wall the same for each GB. agent and etcd have the CPU time in seconds for each GB.
	seconds, wall, agent, etcd []float64
}

// uploadInTurns makes a small backup before and after each large one.
func (b *bench) uploadInTurns(ctx context.Context, small, large *uploads) error {
	err := b.uploadOnce(ctx, small)
	for run := 0; run < uploadRuns && err == nil; run++ {
		b.say("upload: run %d of %d", run+1, uploadRuns)
		err = errors.Join(b.uploadOnce(ctx, large), b.uploadOnce(ctx, small))
	}
	return err
}

// growth compares each large backup with the small ones before and after it, and returns the factors for ten times
// the data. The samples are for each GB, because a database grows in steps.
func growth(small, large []float64) (factors []float64) {
	for i, cost := range large {
		factors = append(factors, 10*cost/((small[i]+small[i+1])/2))
	}
	return factors
}

// uploadOnce adds a sample.
func (b *bench) uploadOnce(ctx context.Context, u *uploads) error {
	h := u.Hosts()[0]
	agentEnd, etcdEnd := cpuShare(h, processhosts.AgentUnit), cpuShare(h, processhosts.EtcdUnit)
	s, took, err := b.backupNow(ctx, h)
	var agent, etcd float64
	if err := errors.Join(err, agentEnd(&agent), etcdEnd(&etcd)); err != nil {
		return err
	}
	perGB := took.Seconds() / (float64(s.Size) / 1e9)
	u.last, u.seconds, u.wall = s, append(u.seconds, took.Seconds()), append(u.wall, perGB)
	u.agent, u.etcd = append(u.agent, perGB*agent/100), append(u.etcd, perGB*etcd/100)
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
