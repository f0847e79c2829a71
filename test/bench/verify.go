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

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// measureVerify measures what a comparison of the voters' data costs a client, and a leaving node.
func measureVerify(ctx context.Context, b *bench) error {
	return errors.Join(b.writesDuringVerify(ctx), b.verifyBeforeLeave(ctx))
}

// routineEvery is the time between two routine comparisons. It leaves room for a compaction.
const routineEvery = 30 * time.Second

// writesDuringVerify measures the longest write during comparisons of 1 GB. Writes wait while a member hashes,
// and a client that waits makes few of them, so a median would hide that.
func (b *bench) writesDuringVerify(ctx context.Context) (err error) {
	f, err := b.launchLarge(ctx, func(c *processhosts.Config) {
		c.AgentEnv = append(c.AgentEnv, fmt.Sprint("QUORUMD_VERIFY_EVERY=", routineEvery))
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size := b.scaled(1e9)
	if err := errors.Join(b.fillObjects(ctx, f, size), settle(ctx, f)); err != nil {
		return err
	}
	// Each sample begins right after a routine comparison. One that is due during the compaction would make a full
	// hash, after which the agents do not read the stored ones of that compaction.
	filled := time.Now()
	if _, _, err := awaitComparison(ctx, f, "a routine comparison", func(_ *peer.Comparison, began time.Time) bool { return began.After(filled) }); err != nil {
		return err
	}
	w := fleetcheck.StartWriter(fleetcheck.WriterConfig{Endpoints: f.Endpoints, Client: f.Client, Pause: writePause, Timeout: time.Minute})
	defer w.Stop()
	longest := func(from time.Time, d time.Duration) float64 { return w.Stall(from, from.Add(d)).Seconds() * 1000 }
	var took, full, routine, idle []float64
	for i := range b.samples {
		began := time.Now()
		cmd := exec.CommandContext(ctx, b.bin.Quorumd, "verify")
		cmd.Env = append(os.Environ(), f.Hosts()[0].AgentEnv()...)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("quorumd verify: %w: %s", err, out)
		}
		took, full = append(took, time.Since(began).Seconds()), append(full, longest(began, time.Since(began)))
		began, lasted, err := routineAfterCompaction(ctx, f)
		if err != nil {
			return err
		}
		// The period without a comparison is as long, and ends a second before it.
		routine, idle = append(routine, longest(began, lasted)), append(idle, longest(began.Add(-lasted-time.Second), lasted))
		b.say("verify: sample %d of %d: longest write %.1f ms in %s of a routine comparison, %.1f ms before it", i+1, b.samples, routine[i], lasted.Round(time.Millisecond), idle[i])
	}
	b.add("verify", "longest write without a comparison, with "+sizeName(size), "ms", idle)
	b.add("verify", "longest write during the routine comparison", "ms", routine)
	b.add("verify", "longest write, routine comparison compared with none", "x", []float64{quantile(routine, 0.5) / quantile(idle, 0.5)}).atMost(2)
	b.add("verify", "quorumd verify with "+sizeName(size), "s", took)
	b.add("verify", "longest write during quorumd verify", "ms", full)
	return nil
}

// routineAfterCompaction compacts, and returns the period of the routine comparison that follows.
func routineAfterCompaction(ctx context.Context, f *processhosts.Fleet) (began time.Time, lasted time.Duration, err error) {
	client, err := f.Client(f.Endpoints()...)
	if err != nil {
		return began, 0, err
	}
	defer client.Close()
	last, err := client.Put(ctx, "compacted", "")
	if err != nil {
		return began, 0, err
	}
	if _, err := client.Compact(ctx, last.Header.Revision); err != nil {
		return began, 0, err
	}
	return awaitComparison(ctx, f, "a comparison of the stored hashes", func(c *peer.Comparison, _ time.Time) bool {
		return c.Stored && c.Compacted == last.Header.Revision
	})
}

// awaitComparison returns the period of the first wanted comparison that an agent reports as its own.
func awaitComparison(ctx context.Context, f *processhosts.Fleet, what string, wanted func(c *peer.Comparison, began time.Time) bool) (began time.Time, lasted time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*routineEvery)
	defer cancel()
	err = fleetcheck.Until(ctx, time.Second, what, func(ctx context.Context) error {
		var others []peer.Comparison
		for _, h := range f.Hosts() {
			s, err := f.Status(ctx, h.ID)
			if err != nil || s.Verify == nil || s.Verify.Own == nil {
				continue
			}
			c := s.Verify.Own
			if began, lasted = s.Decision.Time.Add(-seconds(c.AgeSeconds)), seconds(c.Seconds); wanted(c, began) {
				return nil
			}
			others = append(others, *c)
		}
		return fmt.Errorf("the agents report only %+v", others)
	})
	return began, lasted, err
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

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
func comparingTime(lines []processhosts.Line) (sum time.Duration) {
	var began time.Time
	for _, l := range lines {
		var line struct{ Concern model.Concern }
		if l.Msg != processhosts.Decided || json.Unmarshal([]byte(l.Raw), &line) != nil || line.Concern != model.ConcernLeave {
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
