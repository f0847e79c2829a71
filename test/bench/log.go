//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/processhosts"
	"github.com/quorumd/quorumd/test/world/s3proc"
)

const (
	logRate     = 1000 // writes per second
	logTurns    = 6    // of each cluster in a pair
	logKeys     = 2000
	logCompacts = 5000 // the number of writes between two compactions
	logWriters  = 20
)

// updates are conditional writes of objects like those of Kubernetes. The database keeps its size.
type updates struct {
	client *clientv3.Client
	values []string
	next   atomic.Int64
}

func newUpdates(f *processhosts.Fleet) (*updates, error) {
	client, err := f.Client(f.Endpoints()...)
	u, o := &updates{client: client, values: make([]string, logKeys+1)}, newObjects(1)
	for i := range u.values {
		_, u.values[i] = o.next()
	}
	return u, err
}

// write makes the next write, and returns its revision and its duration.
func (u *updates) write(ctx context.Context) (revision int64, took time.Duration, err error) {
	n := int(u.next.Add(1))
	key, began := "/registry/"+strconv.Itoa(n%logKeys), time.Now()
	r, err := u.client.Txn(ctx).If(clientv3.Compare(clientv3.Version(key), ">", -1)).Then(clientv3.OpPut(key, u.values[n%len(u.values)])).Commit()
	if took = time.Since(began); err != nil {
		return 0, 0, err
	}
	if n%logCompacts == 0 {
		_, err = u.client.Compact(ctx, r.Header.Revision)
	}
	return r.Header.Revision, took, err
}

// run makes n writes with several writers, which begin one write in each pause. It returns their
// durations in milliseconds.
func (u *updates) run(ctx context.Context, n, writers int, pause time.Duration) ([]float64, error) {
	took, began := make([]float64, n), time.Now()
	g, ctx := errgroup.WithContext(ctx)
	for first := range writers {
		g.Go(func() error {
			for i := first; i < n; i += writers {
				time.Sleep(time.Until(began.Add(time.Duration(i) * pause)))
				_, d, err := u.write(ctx)
				if took[i] = d.Seconds() * 1000; err != nil {
					return err
				}
			}
			return nil
		})
	}
	return took, g.Wait()
}

// withAndWithoutLog runs f with two equal fleets, of which only the one with the index logged uploads
// its log. Their data is in memory, so that the disk hides no difference.
func (b *bench) withAndWithoutLog(ctx context.Context, members, logged int, change func(*processhosts.Config), f func(uploading *processhosts.Fleet, with, without *updates) error) (err error) {
	var fleets [2]*processhosts.Fleet
	var writes [2]*updates
	for i := range fleets {
		every := "0"
		if i == logged {
			every = "10s"
		}
		fleets[i], err = b.launchAs(ctx, members, func(c *processhosts.Config) {
			change(c)
			c.TempDir, c.AgentEnv = memoryDir, append(c.AgentEnv, "QUORUMD_BACKUP_EVERY=24h", "QUORUMD_BACKUP_LOG_EVERY="+every)
			c.EtcdEnv = append(c.EtcdEnv, "ETCD_SNAPSHOT_COUNT=10000")
		})
		if err != nil {
			return err
		}
		defer fleets[i].Close()
		if writes[i], err = newUpdates(fleets[i]); err != nil {
			return err
		}
		defer writes[i].client.Close()
	}
	if _, err := awaitLog(ctx, fleets[logged]); err != nil {
		return err
	}
	return f(fleets[logged], writes[logged], writes[1-logged])
}

// awaitLog waits until the store has all writes so far, and returns the host that uploads the log.
func awaitLog(ctx context.Context, f *processhosts.Fleet) (uploader *processhosts.Host, err error) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	err = fleetcheck.Until(ctx, time.Second, "the upload of the log", func(ctx context.Context) error {
		for _, uploader = range f.Hosts() {
			if hasUploaded(ctx, f, uploader, began) {
				return nil
			}
		}
		return errors.New("no agent has uploaded it yet")
	})
	return uploader, err
}

// hasUploaded reports whether the agent of a host has stored all writes up to a time.
func hasUploaded(ctx context.Context, f *processhosts.Fleet, h *processhosts.Host, upTo time.Time) bool {
	s, err := f.Status(ctx, h.ID)
	if err != nil || s.Backups == nil || s.Backups.Log == nil {
		return false
	}
	l := s.Backups.Log
	return l.Role == model.BackupsWorking && l.Uploaded != nil && l.Uploaded.CurrentSeconds+s.AgeSeconds < time.Since(upTo).Seconds()-1
}

// turn writes for three seconds, and returns the median duration in the last two. The uploader reads the
// log once in a second, so the first second has the work of the turn before.
func (u *updates) turn(ctx context.Context, rate int) (float64, error) {
	took, err := u.run(ctx, 3*rate, logWriters, time.Second/time.Duration(rate))
	return quantile(took[rate:], 0.5), err
}

// measureLog writes to a cluster that uploads its log to S3, and to one that does not. Each has one member, as a
// machine has in production.
func measureLog(ctx context.Context, b *bench) error {
	s3URL, err := s3proc.Run(ctx, b.progress)
	if err != nil {
		return err
	}
	return b.compareLog(ctx, "log", 1, allFeatures(s3URL), b.measureUploader)
}

// compareLog adds the rows of a part, and calls last with the last fleet that uploads. The members share logRate,
// because two cores would otherwise have no idle time. The turns are short, because the speed of the machine
// drifts. Two equal clusters differ, too, so each sample has a new pair.
func (b *bench) compareLog(ctx context.Context, part string, members int, change func(*processhosts.Config), last func(context.Context, *processhosts.Fleet, *updates) error) error {
	var usual, more []float64
	for pair := range b.samples {
		err := b.withAndWithoutLog(ctx, members, pair%2, change, func(f *processhosts.Fleet, with, without *updates) error {
			for range logTurns {
				base, errBase := without.turn(ctx, logRate/members)
				logged, err := with.turn(ctx, logRate/members)
				if err := errors.Join(errBase, err); err != nil {
					return err
				}
				b.say("%s: pair %d of %d: median write %.3f ms without the log, %.3f ms with it", part, pair+1, b.samples, base, logged)
				usual, more = append(usual, base), append(more, 100*(logged/base-1))
			}
			if pair < b.samples-1 {
				return nil
			}
			return last(ctx, f, with)
		})
		if err != nil {
			return err
		}
	}
	b.add(part, "median write without the log", "ms", usual)
	b.add(part, "how much longer a write takes with the log", "%", more).atMost(5)
	return nil
}

// measureUploader measures the CPU time and the memory of the agents during writes without a pause.
func (b *bench) measureUploader(ctx context.Context, f *processhosts.Fleet, u *updates) error {
	h, err := awaitLog(ctx, f)
	if err != nil {
		return err
	}
	const writes = 30 * logRate // three uploads
	end, began, cpu := cpuShare(h, processhosts.AgentUnit), time.Now(), 0.0
	_, err = u.run(ctx, writes, logWriters, time.Second/logRate)
	rate := writes / time.Since(began).Seconds()
	if err := errors.Join(err, end(&cpu)); err != nil {
		return err
	}
	var peaks []float64
	for _, h := range f.Hosts() {
		kib, err := peakKiB(h.Machine().UnitPID(processhosts.AgentUnit))
		if err != nil {
			return err
		}
		peaks = append(peaks, kib/1024)
	}
	b.add("log", "writes in a second", "writes", []float64{rate}).atLeast(0.95 * logRate)
	b.add("log", "CPU time of the agent that uploads, in percent of one core", "%", []float64{cpu})
	b.add("log", "highest resident memory of an agent", "MiB", []float64{slices.Max(peaks)}).atMost(100)
	return nil
}

// measureReplay compares quorumd backup export with a client that repeats the same writes. That client
// must keep their order, so it makes one after the other.
func measureReplay(ctx context.Context, b *bench) error {
	n := int(b.scaled(20_000))
	return b.withAndWithoutLog(ctx, 1, 0, func(c *processhosts.Config) { c.Backups = true }, func(f *processhosts.Fleet, with, without *updates) error {
		first, _, err := with.write(ctx)
		for _, writes := range []int{n, 9 * n} {
			if err == nil {
				_, err = with.run(ctx, writes, logWriters, 0)
			}
			if err == nil { // each target needs its mark, because a replay continues up to the next one
				_, err = awaitLog(ctx, f)
			}
		}
		var short, faster, fasterLong, longer, listing, memory, larger []float64
		for run := 0; run < 3 && err == nil; run++ {
			began := time.Now()
			_, errClient := without.run(ctx, n, 1, 0)
			client := time.Since(began).Seconds()
			one, oneMiB, errOne := b.export(ctx, f, first+int64(n))
			ten, tenMiB, errTen := b.export(ctx, f, first+int64(10*n))
			history, _, errHistory := b.history(ctx, f, 1+10*n)
			fasterLong, listing = append(fasterLong, 10*client/ten), append(listing, history/ten)
			b.say("replay: client %.1f s, replay %.1f s with %.0f MiB, ten times the log %.1f s with %.0f MiB", client, one, oneMiB, ten, tenMiB)
			short, faster, longer = append(short, one), append(faster, client/one), append(longer, ten/one)
			memory, larger, err = append(memory, oneMiB), append(larger, tenMiB/oneMiB), errors.Join(errClient, errOne, errTen, errHistory)
		}
		if err != nil {
			return err
		}
		b.add("replay", fmt.Sprintf("time of an export after %d writes", n), "s", short)
		b.add("replay", "how much faster than the same writes of a client", "x", faster).atLeast(5)
		b.add("replay", "the same with ten times the log", "x", fasterLong).atLeast(15)
		b.add("replay", "a history of all these writes, compared with their export", "x", listing).atMost(2)
		b.add("replay", "time with ten times the log", "x", longer).atMost(12)
		b.add("replay", "highest resident memory of the export", "MiB", memory)
		b.add("replay", "memory with ten times the log", "x", larger).atMost(1.25)
		return nil
	})
}

// export returns the seconds that the export of a revision takes, and the memory of its larger process.
func (b *bench) export(ctx context.Context, f *processhosts.Fleet, revision int64) (seconds, mib float64, err error) {
	file, began := filepath.Join(f.Dir(), "export.db"), time.Now()
	if mib, err = b.backupCommand(ctx, f, "export", "--url", f.BackupURL(), "--revision", strconv.FormatInt(revision, 10), file); err != nil {
		return 0, 0, err
	}
	return time.Since(began).Seconds(), mib, os.Remove(file)
}
