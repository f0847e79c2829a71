//go:build linux

package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"github.com/quorumd/quorumd/test/world/processhosts"
)

// topMemory is the limit for the memory of quorumd top, in MiB.
const topMemory = 200

// measureTop runs quorumd top on the leader of a cluster with 1 GB, while a client writes and renews a short lease.
func measureTop(ctx context.Context, b *bench) (err error) {
	f, err := b.launchLarge(ctx, func(*processhosts.Config) {})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size := b.scaled(1e9)
	if err := errors.Join(b.fillObjects(ctx, f, size), settle(ctx, f)); err != nil {
		return err
	}
	_, leader, err := f.Followers(ctx)
	if err != nil {
		return err
	}
	client, err := f.Client(f.Endpoints()...)
	if err != nil {
		return err
	}
	defer client.Close()
	var took, memory, ended []float64
	writes, err := b.writesAround(ctx, f, "top", nil, func(ctx context.Context) error {
		lost, err := leasesLostDuring(ctx, client, func() error {
			r, err := b.top(ctx, f.Host(leader).AgentEnv())
			took, memory = append(took, r.seconds), append(memory, r.mib)
			return err
		})
		ended = append(ended, lost)
		return err
	})
	if err != nil {
		return err
	}
	b.add("top", "time of quorumd top with "+sizeName(size), "s", took)
	b.add("top", "median write before and after it", "ms", writes.usual)
	b.add("top", "how much longer a write takes while it runs", "%", writes.more).atMost(10)
	b.add("top", "leases of 2 s that end while it runs, in the worst run", "", []float64{quantile(ended, 1)}).atMost(0)
	b.add("top", "its highest resident memory", "MiB", memory).atMost(topMemory)
	return nil
}

// leasesLostDuring renews one lease with etcd's shortest TTL, and returns 1 if it has still ended during the work.
func leasesLostDuring(ctx context.Context, client *clientv3.Client, work func() error) (float64, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	lease, err := client.Grant(ctx, 2)
	if err != nil {
		return 0, err
	}
	renewals, err := client.KeepAlive(ctx, lease.ID)
	if err != nil {
		return 0, err
	}
	go func() {
		for range renewals { // the client warns if they pile up
		}
	}()
	if err := work(); err != nil {
		return 0, err
	}
	left, err := client.TimeToLive(ctx, lease.ID)
	if err == nil && left.TTL < 0 {
		return 1, nil
	}
	return 0, err
}

// measureTopFiles runs quorumd top for two files, of which one has ten times the data. The runs take turns, because
// the speed of the machine drifts.
func measureTopFiles(ctx context.Context, b *bench) (err error) {
	dir, err := os.MkdirTemp(memoryDir, "quorumd-bench-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	size, environ := b.scaled(1e9), []string{"QUORUMD_CONFIG=" + filepath.Join(dir, "quorumd.yaml")}
	if err := os.WriteFile(filepath.Join(dir, "quorumd.yaml"), nil, 0o600); err != nil {
		return err
	}
	o := newObjects(1)
	for _, kind := range []struct {
		name string
		next func() (key, value string)
	}{
		{"objects of Kubernetes", o.next},
		{"small rewritten keys, each with its own prefix", func() (string, string) { return fmt.Sprintf("/%x/state", o.random(8)), "on" }},
	} {
		small, large := filepath.Join(dir, "small.db"), filepath.Join(dir, "large.db")
		b.say("writing %s of %s", sizeName(size), kind.name)
		if err := errors.Join(writeDatabase(ctx, small, size/10, kind.next), writeDatabase(ctx, large, size, kind.next)); err != nil {
			return err
		}
		var cpu, longer, memory []float64
		for range 3 {
			one, errOne := b.top(ctx, environ, "--snapshot", small)
			ten, errTen := b.top(ctx, environ, "--snapshot", large)
			if err := errors.Join(errOne, errTen); err != nil {
				return err
			}
			cpu, longer, memory = append(cpu, ten.cpu), append(longer, ten.cpu/one.cpu), append(memory, ten.mib)
		}
		b.add("top-files", "CPU time for "+sizeName(size)+" of "+kind.name, "s", cpu)
		b.add("top-files", "compared with a tenth of that data", "x", longer).atMost(12)
		b.add("top-files", "highest resident memory", "MiB", memory).atMost(topMemory)
		if err := errors.Join(os.Remove(small), os.Remove(large)); err != nil {
			return err
		}
	}
	return nil
}

// writeDatabase writes a file with etcd's buckets, in which each key was rewritten. etcd itself would take hours
// for millions of keys.
func writeDatabase(ctx context.Context, path string, size int64, next func() (key, value string)) error {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true, NoFreelistSync: true})
	if err != nil {
		return err
	}
	for revision, full := int64(1), false; !full && err == nil; {
		err = db.Update(func(tx *bbolt.Tx) error {
			_, errMeta := tx.CreateBucketIfNotExists([]byte("meta"))
			_, errLeases := tx.CreateBucketIfNotExists([]byte("lease"))
			keys, errKeys := tx.CreateBucketIfNotExists([]byte("key"))
			if err := errors.Join(errMeta, errLeases, errKeys, ctx.Err()); err != nil {
				return err
			}
			keys.FillPercent, full = 0.9, tx.Size() >= size
			for written := 0; !full && written < 100_000; {
				revision++
				key, value := next()
				stored, err := proto.Marshal(&mvccpb.KeyValue{Key: []byte(key), Value: []byte(value), CreateRevision: 1, ModRevision: revision, Version: 2})
				name := append(binary.BigEndian.AppendUint64(nil, uint64(revision)), "_\x00\x00\x00\x00\x00\x00\x00\x00"...)
				if err := errors.Join(err, keys.Put(name, stored)); err != nil {
					return err
				}
				written += len(stored)
			}
			return nil
		})
	}
	return errors.Join(err, db.Close())
}

// topRun is the cost of one quorumd top. Its resident memory includes its heap.
type topRun struct{ seconds, cpu, mib float64 }

func (b *bench) top(ctx context.Context, environ []string, args ...string) (r topRun, err error) {
	var out, messages bytes.Buffer
	cmd := exec.CommandContext(ctx, b.bin.Quorumd, append([]string{"top", "--output", "json"}, args...)...)
	cmd.Env, cmd.Stdout, cmd.Stderr = environ, &out, &messages
	began := time.Now()
	if r.mib, err = runForPeak(cmd); err != nil {
		return r, fmt.Errorf("quorumd top: %w: %s%s", err, &out, &messages)
	}
	r.seconds, r.cpu = time.Since(began).Seconds(), (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()
	var report struct {
		Data struct {
			Size int64
			Live struct{ Bytes int64 }
		}
	}
	if err := json.Unmarshal(out.Bytes(), &report); err != nil || report.Data.Live.Bytes <= report.Data.Size/10 {
		return r, errors.Join(err, fmt.Errorf("quorumd top has not found the data: %s", &out))
	}
	return r, nil
}
