//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/fleet"
	"github.com/quorumd/quorumd/test/hosts"
)

// measureVerify measures what a comparison of the voters' data costs a client, and a leaving node.
func measureVerify(ctx context.Context, b *bench) error {
	return errors.Join(b.writesDuringVerify(ctx), b.verifyBeforeLeave(ctx))
}

// writesDuringVerify compares the writes during a comparison of 1 GB with those before and after it. Writes
// wait while the leader hashes, and a client that waits makes few of them. So it also measures the longest.
func (b *bench) writesDuringVerify(ctx context.Context) (err error) {
	f, remove, err := b.launchLarge(ctx, func(*hosts.Config) {})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	size := b.scaled(1e9)
	if err := errors.Join(b.fillObjects(ctx, f, size), settle(ctx, f)); err != nil {
		return err
	}
	var took, longest []float64
	writes, err := b.writesAround(ctx, f, "comparison", func(ctx context.Context) error {
		w := fleet.StartWriter(fleet.WriterConfig{Endpoints: f.Endpoints, Client: f.Client, Timeout: time.Minute})
		defer w.Stop()
		began := time.Now()
		cmd := exec.CommandContext(ctx, b.bin.Quorumd, "verify")
		cmd.Env = append(os.Environ(), f.Hosts()[0].AgentEnv()...)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("quorumd verify: %w: %s", err, out)
		}
		took, longest = append(took, time.Since(began).Seconds()), append(longest, w.LongestStall().Seconds()*1000)
		return nil
	})
	if err != nil {
		return err
	}
	b.add("verify", "quorumd verify with "+sizeName(size), "s", took)
	b.add("verify", "median write before and after the comparison", "ms", writes.usual)
	b.add("verify", "how much longer the median write takes during the comparison", "%", writes.more).atMost(10)
	b.add("verify", "longest wait for a write during the comparison", "ms", longest)
	return nil
}

// verifyBeforeLeave measures how long a leaving node waits for its comparison of 10 MB.
func (b *bench) verifyBeforeLeave(ctx context.Context) (err error) {
	f, err := b.launch(ctx, 3)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := b.fillObjects(ctx, f, 10e6); err != nil {
		return err
	}
	var added []float64
	for i := range b.samples {
		id, err := b.scaleToFour(ctx, f, i%2 == 0)
		if err != nil {
			return err
		}
		d, err := leaveOnce(ctx, f, id)
		if err != nil {
			return err
		}
		if d.comparing == 0 {
			return errors.New(id + " has left without a comparison")
		}
		added = append(added, d.comparing.Seconds()*1000)
	}
	b.add("verify", "time that the comparison of 10 MB adds to a leave", "ms", added).atMost(200)
	return nil
}

// comparingTime returns how long a leaving node has waited for comparisons, according to its log.
func comparingTime(lines []hosts.Line) (sum time.Duration) {
	var began time.Time
	for _, l := range lines {
		var line struct{ Concern model.Concern }
		if l.Msg != hosts.Decided || json.Unmarshal([]byte(l.Raw), &line) != nil || line.Concern != model.ConcernLeave {
			continue
		}
		if !began.IsZero() {
			sum, began = sum+l.At.Sub(began), time.Time{}
		}
		if l.Reason == string(model.ComparingData) {
			began = l.At
		}
	}
	return sum
}
