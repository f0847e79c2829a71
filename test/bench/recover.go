//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"runtime"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/fakeaws"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// smallMiB is the size of the small database in the part recover.
const smallMiB = 10

// proofWait is how long the agents wait after EC2 has reported the last termination, before they
// recover the quorum.
const proofWait = 15 * time.Second

// recovery is the result of one sample. Two of three members are lost. Each duration ends when the
// remaining member serves clients again.
type recovery struct {
	total     time.Duration // with the agent: from EC2's report of the last termination, minus proofWait
	sinceStop time.Duration // with the agent: from the stop of etcd
	byHand    time.Duration // with an operator: from the stop of etcd
}

// measureRecover measures the recovery after the loss of two of three instances, first with a small
// database, then with a large one.
func measureRecover(ctx context.Context, b *bench) (err error) {
	f, err := b.launchLarge(ctx, func(c *processhosts.Config) {
		// Let the group detect terminated instances only after a minute. The start of their
		// replacements would slow down the recovery on this machine.
		c.Timing.HealthCheck = time.Minute
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	for _, mib := range []int{smallMiB, b.mib} {
		b.say("recover: writing %d MiB", mib)
		if err := fill(ctx, f, mib); err != nil {
			return err
		}
		var total, sinceStop, byHand, ratio []float64
		for i := range max(1, b.samples/2) {
			r, err := b.recoverOnce(ctx, f)
			if err != nil {
				return err
			}
			b.say("recover: %d MiB, sample %d: time from the stop of etcd until it serves clients: %s with the agent, %s with an operator; the agent needed %s in total, in addition to its wait of %s", mib, i+1, r.sinceStop, r.byHand, r.total, proofWait)
			total, sinceStop = append(total, r.total.Seconds()), append(sinceStop, r.sinceStop.Seconds())
			byHand, ratio = append(byHand, r.byHand.Seconds()), append(ratio, r.sinceStop.Seconds()/r.byHand.Seconds())
		}
		of := fmt.Sprintf("two of three instances terminated, %d MiB: ", mib)
		row := b.add("recover", of+"time until the last member serves clients, without the wait of 15 s", "s", total)
		if mib == smallMiB {
			row.atMost(15)
		}
		b.add("recover", of+"time from the stop of etcd until the last member serves clients", "s", sinceStop)
		b.add("recover", of+"the same time for an operator who uses etcdutl snapshot restore", "s", byHand)
		compared := b.add("recover", of+"agent compared with an operator", "x", ratio)
		if mib != smallMiB {
			compared.atMost(1.3)
		}
	}
	return nil
}

// recoverOnce powers off two of three machines. First it measures how long an operator takes to
// restore the remaining data. Then EC2 terminates the two instances, and recoverOnce measures how
// long the remaining agent takes.
func (b *bench) recoverOnce(ctx context.Context, f *processhosts.Fleet) (r recovery, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, 15*time.Minute, errors.New("timed out after 15 minutes"))
	defer cancel()
	// Do not use the function settle. It allows only 2 minutes, but two new members need more time
	// to receive a large database.
	if _, err := f.Settle(ctx); err != nil {
		return r, err
	}
	followers, leader, err := f.Followers(ctx)
	if err != nil {
		return r, err
	}
	left, lost := f.Host(followers[0]), []string{leader, followers[1]}
	for _, id := range lost {
		if err := f.PowerOff(id); err != nil {
			return r, err
		}
	}
	unreachable := func() error {
		return f.AwaitReason(ctx, left.ID, string(model.ConcernElection), string(model.AgentsUnreachable))
	}
	if err := unreachable(); err != nil {
		return r, err
	}
	m := left.Machine()
	if err := m.StopUnit(ctx, processhosts.AgentUnit); err != nil {
		return r, err
	}
	if r.byHand, err = b.restoreByHand(ctx, left); err != nil {
		return r, err
	}
	for _, unit := range []string{processhosts.EtcdUnit, processhosts.AgentUnit} {
		if err := m.StartUnit(unit); err != nil {
			return r, err
		}
	}
	if err := unreachable(); err != nil {
		return r, err
	}
	f.AllowNewCluster()
	events := len(f.Cloud.Events())
	for _, id := range lost {
		if err := f.Cloud.TerminateInstance(id); err != nil {
			return r, err
		}
	}
	var terminated time.Time // when EC2 reported the last termination
	for _, id := range lost {
		e, err := f.AwaitEvent(ctx, events, fakeaws.BecameTerminated, id)
		if err != nil {
			return r, err
		}
		if e.At.After(terminated) {
			terminated = e.At
		}
	}
	if err := awaitHealthy(ctx, left.ClientURL()); err != nil {
		return r, err
	}
	served := time.Now()
	lines, err := left.Journal()
	if err != nil {
		return r, err
	}
	for _, l := range lines {
		if l.Msg == processhosts.Acting && l.Action == (model.StopEtcd{}).Kind() && l.At.After(terminated) {
			r.total, r.sinceStop = served.Sub(terminated)-proofWait, served.Sub(l.At)
			return r, nil
		}
	}
	return r, fmt.Errorf("the agent of %s has not stopped etcd", left.ID)
}

// awaitHealthy waits until etcd serves clients. It uses HTTP, because an etcd client takes seconds
// to reconnect to a restarted etcd.
func awaitHealthy(ctx context.Context, url string) error {
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 5 * time.Second}
	return fleetcheck.Until(ctx, retryInterval, "etcd to serve clients", func(ctx context.Context) error {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/health", nil)
		if err != nil {
			return err
		}
		resp, err := client.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return errors.New(resp.Status)
		}
		return nil
	})
}

// restoreByHand stops etcd, restores the database into a new cluster with etcdutl, and returns how
// long this took. The old data does not change.
func (b *bench) restoreByHand(ctx context.Context, h *processhosts.Host) (took time.Duration, err error) {
	// Linux kills etcd when the thread that started etcd ends (Pdeathsig), so keep this thread.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	c, err := b.newBare()
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, c.close()) }()
	began := time.Now()
	if err := h.Machine().StopUnit(ctx, processhosts.EtcdUnit); err != nil {
		return 0, err
	}
	err = c.restore(ctx, filepath.Join(h.DataDir(), "member/snap/db"), "--skip-hash-check")
	return time.Since(began), err
}
