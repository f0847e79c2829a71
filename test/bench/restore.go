//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/test/world/processhosts"
	"github.com/quorumd/quorumd/test/world/s3proc"
)

// restoreRuns is how often the part upload restores each backup in each way.
const restoreRuns = 3

// compareRestores restores a backup with quorumd and with etcd's own tools, in turns. It returns the
// median seconds that quorumd takes.
func (b *bench) compareRestores(ctx context.Context, f *processhosts.Fleet, s3URL string, s backup.Snapshot, size string, limited bool) (float64, error) {
	var agent, tools, ratio []float64
	for range restoreRuns {
		byTools, err := b.restoreByTools(ctx, f, s3URL, s)
		if err != nil {
			return 0, err
		}
		took, err := b.restoreBackup(ctx, f, f.Hosts()[0], s.Name)
		if err != nil {
			return 0, err
		}
		b.say("restore: %s with quorumd, %s with the tools", took, byTools)
		agent, tools, ratio = append(agent, took.Seconds()), append(tools, byTools.Seconds()), append(ratio, took.Seconds()/byTools.Seconds())
	}
	b.add("upload", "time of a restore of "+size, "s", agent)
	b.add("upload", "the same time for a download, zstd -d, etcdutl snapshot restore and a start", "s", tools)
	if compared := b.add("upload", "restore of "+size+", compared with these commands", "x", ratio); limited {
		compared.atMost(1)
	}
	return quantile(agent, 0.5), nil
}

// restoreByTools returns the time from the download of a backup until a new etcd serves its data.
func (b *bench) restoreByTools(ctx context.Context, f *processhosts.Fleet, s3URL string, s backup.Snapshot) (took time.Duration, err error) {
	// Linux kills etcd when the thread that started etcd ends (Pdeathsig), so keep this thread.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	c, err := b.newBare()
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, c.close()) }()
	began, file := time.Now(), filepath.Join(c.dir, "snapshot.db")
	data, err := s3proc.Read(ctx, s3URL, strings.TrimPrefix(f.BackupURL(), "s3://"+s3proc.Bucket+"/")+"/"+s.Name+".db.zst")
	if err := errors.Join(err, os.WriteFile(file+".zst", data, 0o600)); err != nil {
		return 0, err
	}
	if out, err := exec.CommandContext(ctx, "zstd", "-dq", file+".zst").CombinedOutput(); err != nil {
		return 0, fmt.Errorf("zstd -d: %w\n%s", err, out)
	}
	err = c.restore(ctx, file)
	return time.Since(began), err
}

// restore starts a cluster of one member from a snapshot, and waits until it serves.
func (c *bareCluster) restore(ctx context.Context, snapshot string, flags ...string) error {
	to := c.newMember()
	initial := to.name + "=" + to.peer
	args := append([]string{"snapshot", "restore", snapshot, "--bump-revision", "1000000000", "--mark-compacted", "--data-dir", filepath.Join(c.dir, to.name),
		"--name", to.name, "--initial-cluster", initial, "--initial-advertise-peer-urls", to.peer}, flags...)
	if out, err := exec.CommandContext(ctx, filepath.Join(filepath.Dir(c.etcd), "etcdutl"), args...).CombinedOutput(); err != nil {
		return fmt.Errorf("etcdutl snapshot restore: %w\n%s", err, out)
	}
	if err := c.start(to, "existing", []string{initial}); err != nil {
		return err
	}
	return awaitHealthy(ctx, to.client)
}
