//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/etcd/logentry"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/processhosts"
	"github.com/quorumd/quorumd/test/world/s3proc"
)

const (
	// weekSegments are those of a week, with one in ten seconds.
	weekSegments = 7 * 24 * 360
	// bucketDelay is how long a bucket needs for a request.
	bucketDelay = 20 * time.Millisecond
)

// measureWeek reads the history of a key from a distant bucket, whose log has one write in each segment.
func measureWeek(ctx context.Context, b *bench) error {
	n := int(b.scaled(weekSegments))
	dir, err := os.MkdirTemp(memoryDir, "week")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir) // ignore the error, because the figures are still right
	err = b.withLog(ctx, 1, func(f *processhosts.Fleet) error {
		return os.CopyFS(dir, os.DirFS(strings.TrimPrefix(f.BackupURL(), "file://")))
	})
	if err != nil {
		return err
	}
	server, err := s3proc.Run(ctx, b.progress)
	if err != nil {
		return err
	}
	b.say("week: storing %d segments", n)
	if err := extendLog(ctx, dir, n); err != nil {
		return err
	}
	if err := copyToBucket(ctx, dir, server); err != nil {
		return err
	}
	distant, stop, err := s3proc.Proxy(server)
	if err != nil {
		return err
	}
	defer stop()
	distant.Fail(func(*http.Request) s3proc.Fault { time.Sleep(bucketDelay); return s3proc.None })
	var seconds, cpu, memory []float64
	for range 3 {
		var lines lineCounter
		var messages strings.Builder
		cmd, began := exec.CommandContext(ctx, b.bin.Quorumd, "backup", "history", "--url", "s3://"+s3proc.Bucket+"/week", "/week"), time.Now()
		cmd.Env = []string{"TMPDIR=" + dir, "AWS_ENDPOINT_URL_S3=" + distant.URL, "AWS_REGION=us-east-1", "AWS_EC2_METADATA_DISABLED=true",
			"AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=fake"}
		cmd.Stdout, cmd.Stderr = &lines, &messages
		// Without the cluster, the command cannot know that the log is whole, so only its rows count.
		mib, err := runForPeak(cmd)
		if int(lines) != 1+n {
			return errors.Join(err, fmt.Errorf("quorumd backup history has printed %d lines, want a heading and %d rows: %s", lines, n, &messages))
		}
		seconds, memory = append(seconds, time.Since(began).Seconds()), append(memory, mib)
		cpu = append(cpu, (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds())
	}
	b.add("week", fmt.Sprintf("time to read %d segments from a bucket that needs %s", n, bucketDelay), "s", seconds).atMost(90)
	b.add("week", "CPU time", "s", cpu)
	b.add("week", "highest resident memory", "MiB", memory)
	return nil
}

// extendLog adds segments to the only log in a directory. Each has one write, which is also its mark.
func extendLog(ctx context.Context, dir string, segments int) error {
	store, err := backup.Open(ctx, "file://"+dir, backup.Options{})
	if err != nil {
		return err
	}
	ids, err := store.LogClusters(ctx)
	if len(ids) != 1 {
		return errors.Join(err, fmt.Errorf("the store has the logs of %d clusters, want 1", len(ids)))
	}
	r, err := store.NewestRange(ctx, ids[0])
	if err != nil {
		return err
	}
	applied, err := lastInSnapshot(ctx, store, ids[0])
	if err != nil {
		return err
	}
	w, err := store.AppendLog(r, 1, "")
	last, values := r.End.Last, newObjects(1)
	// Entries that write nothing reach the store only with the next write, so their indexes are taken.
	for last.Index < applied && err == nil {
		last.Index++
		_, err = w.Add(logentry.Entry{Index: last.Index, Term: last.Term, Read: time.Now()})
	}
	for i := 1; i <= segments && err == nil; i++ {
		_, value := values.next()
		e := logentry.Entry{Index: last.Index + uint64(i), Term: last.Term, Revision: last.Revision + int64(i), Read: time.Now()}
		if e.Data, err = proto.Marshal(&pb.InternalRaftRequest{Header: &pb.RequestHeader{ID: e.Index}, Put: &pb.PutRequest{Key: []byte("/week"), Value: []byte(value)}}); err == nil {
			_, err = w.Add(e)
		}
		err = errors.Join(err, w.Flush(ctx))
	}
	return err
}

// lastInSnapshot returns the index of the last entry in the newest snapshot of a cluster.
func lastInSnapshot(ctx context.Context, store *backup.Store, id model.ClusterID) (uint64, error) {
	b, err := store.Newest(ctx, id)
	if err != nil {
		return 0, err
	}
	f, err := os.CreateTemp(memoryDir, "week")
	if err != nil {
		return 0, err
	}
	defer os.Remove(f.Name()) // ignore the error, because the figures are still right
	if err := errors.Join(store.Download(ctx, b, f), f.Close()); err != nil {
		return 0, err
	}
	c, err := rebuild.Describe(ctx, f.Name(), true)
	return c.Applied, err
}

// copyToBucket stores the files of a directory below the prefix week.
func copyToBucket(ctx context.Context, dir, server string) error {
	var g errgroup.Group
	g.SetLimit(2) // more would each need a new connection
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return errors.Join(err, ctx.Err())
		}
		data, err := os.ReadFile(filepath.Join(dir, name))
		g.Go(func() error { return s3proc.Write(ctx, server, "week/"+name, data) })
		return err
	})
	return errors.Join(err, g.Wait())
}
