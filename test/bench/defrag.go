//go:build linux

package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorumd/quorumd/agent/control"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/fleet"
	"github.com/quorumd/quorumd/test/hosts"
)

// The benchmark fills the database with 1024 values of 1 MiB.
const (
	valueSize = 1 << 20
	values    = 1024
)

// defragRuns is how many times the benchmark defragments each member.
const defragRuns = 5

// measureDefrag defragments the members one by one. While it defragments a member, a client writes
// to the other members.
func measureDefrag(ctx context.Context, b *bench) (err error) {
	f, remove, err := b.launchLarge(ctx, func(*hosts.Config) {})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	b.say("defrag: writing 1 GiB")
	if err := fill(ctx, f, values); err != nil {
		return err
	}
	var longest, usual, took []float64
	for run := range defragRuns {
		var wait, before time.Duration
		for _, h := range f.Hosts() {
			d, err := b.defragOne(ctx, f, h)
			if err != nil {
				return err
			}
			wait, before, took = max(wait, d.stallDuring), max(before, d.stallBefore), append(took, d.took.Seconds())
		}
		b.say("defrag: run %d of %d: longest write %s during the defragmentations, %s before them", run+1, defragRuns, wait, before)
		longest, usual = append(longest, float64(wait.Microseconds())/1000), append(usual, float64(before.Microseconds())/1000)
	}
	b.add("defrag", "time for which a member with 1 GiB does not respond", "s", took)
	b.add("defrag", "longest write to the other members during a defragmentation", "ms", longest).atMost(200)
	b.add("defrag", "longest write to the other members before a defragmentation, for comparison", "ms", usual)
	return nil
}

// launchLarge launches three members for a database of 1 GiB. On EC2, each member has its own disk.
// Here all members would share one, and the work of one member would delay the writes of the others.
// So launchLarge keeps the data in memory. The caller must call remove.
func (b *bench) launchLarge(ctx context.Context, change func(*hosts.Config)) (f *hosts.Fleet, remove func() error, err error) {
	dir, err := os.MkdirTemp("/dev/shm", "quorumd-bench-")
	if err != nil {
		return nil, nil, err
	}
	f, err = b.launchAs(ctx, 3, func(c *hosts.Config) {
		c.Dir = dir
		// The large values must not stay in etcd's log, or the log would be as large as the database.
		c.EtcdEnv = append(c.EtcdEnv, fmt.Sprintf("ETCD_QUOTA_BACKEND_BYTES=%d", 4*max(values, b.mib)*valueSize),
			"ETCD_SNAPSHOT_COUNT=100", "ETCD_EXPERIMENTAL_SNAPSHOT_CATCHUP_ENTRIES=50")
		change(c)
	})
	if err != nil {
		return nil, nil, errors.Join(err, os.RemoveAll(dir))
	}
	return f, func() error { return errors.Join(f.Close(), os.RemoveAll(dir)) }, nil
}

// fill writes n values to etcd. A second call replaces the values of the first call.
func fill(ctx context.Context, f *hosts.Fleet, n int) error {
	client, err := f.Client(f.Endpoints()...)
	if err != nil {
		return err
	}
	defer client.Close()
	value := make([]byte, valueSize)
	_, _ = rand.Read(value) // rand.Read never fails
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(4)
	for i := range n {
		g.Go(func() error { // repeat a write that times out because the machine is busy
			return fleet.Until(ctx, time.Second, "a write", func(ctx context.Context) error {
				_, err := client.Put(ctx, fmt.Sprint("filling/", i), string(value))
				return err
			})
		})
	}
	return g.Wait()
}

// baselineTime is how long the benchmark measures normal writes before each defragmentation.
const baselineTime = 3 * time.Second

// defragmentation is the result of one defragmentation.
type defragmentation struct {
	took time.Duration // how long the member did not respond
	// the client's longest wait for a write, during and before the defragmentation
	stallDuring, stallBefore time.Duration
}

// defragOne requests a defragmentation on one node, as an operator does, and measures it. At the
// same time, a client writes to the other members.
func (b *bench) defragOne(ctx context.Context, f *hosts.Fleet, h *hosts.Host) (d defragmentation, err error) {
	if err := settle(ctx, f); err != nil {
		return d, err
	}
	var others []string
	for _, o := range f.Hosts() {
		if o != h {
			others = append(others, o.ClientURL())
		}
	}
	w := fleet.StartWriter(fleet.WriterConfig{Endpoints: func() []string { return others }, Client: hosts.Client, Pause: writePause, Timeout: 10 * time.Second})
	defer w.Stop()
	began := time.Now()
	select {
	case <-time.After(baselineTime):
	case <-ctx.Done():
		return d, context.Cause(ctx)
	}
	d.stallBefore = w.Stall(began, time.Now())
	before, err := defragLines(h)
	if err != nil {
		return d, err
	}
	if _, err := control.NewClient(h.ControlSocket()).Submit(ctx, control.Request{Kind: string(model.RequestDefrag)}); err != nil {
		return d, err
	}
	var done []hosts.Line
	err = fleet.Until(ctx, 100*time.Millisecond, "the defragmentation of "+h.ID, func(context.Context) (err error) {
		if done, err = defragLines(h); err == nil && len(done) == len(before) {
			err = errors.New("the defragmentation has not ended")
		}
		return err
	})
	if err != nil {
		return d, err
	}
	last := done[len(done)-1]
	if last.Msg == hosts.Failed {
		return d, fmt.Errorf("defragment the member of %s: %s", h.ID, last.Raw)
	}
	d.took = time.Duration(last.Seconds * float64(time.Second))
	d.stallDuring = w.Stall(last.At.Add(-d.took), last.At)
	return d, b.checkWrites(ctx, others, w)
}

// defragLines returns the log line of each completed or failed defragmentation on a host.
func defragLines(h *hosts.Host) (out []hosts.Line, err error) {
	all, err := h.Journal()
	for _, l := range all {
		if l.Action == (model.Defragment{}).Kind() && (l.Msg == hosts.Acted || l.Msg == hosts.Failed) {
			out = append(out, l)
		}
	}
	return out, err
}
