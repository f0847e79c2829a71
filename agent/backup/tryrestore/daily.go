package tryrestore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/host/linux"
	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
)

const (
	// lookEvery is the interval at which the agent looks whether a test is due, and whether a running one must end.
	lookEvery = 10 * time.Second
	// storeTimeout limits a read or a write of the result.
	storeTimeout = 30 * time.Second
	// longestTest ends a test whose store hangs. It leaves room for the next one.
	longestTest = backuprules.TestEvery / 2
	// maxWhy limits the error in a result, which becomes part of the status.
	maxWhy = 500
)

// Agent is the agent of this node.
type Agent interface {
	// Decided returns the newest decision with its view, or nil before the first one.
	Decided() (*model.View, *model.Decision)
	// Tested gets the last result of this node's store, whichever agent has made it.
	Tested(*model.RestoreTest)
	// Renew uploads a snapshot.
	Renew(context.Context) error
}

// Daily runs the test while this agent makes the backups. So each store gets one test.
type Daily struct {
	// Test opens the store again for each test, because a restore has neither the agent's keys nor what it has read before.
	Test  func(context.Context) (Test, error)
	Store *backup.Store
	Agent Agent
	// Self has the names of this node and its cluster.
	Self model.Self
	Log  *slog.Logger
	// Origin is for [sleep.UntilBeat].
	Origin time.Time
	// Pause is the time between two attempts. Default: lookEvery.
	Pause time.Duration
}

// Run returns when ctx ends.
func (d *Daily) Run(ctx context.Context) {
	var since time.Time // when this agent began to make the backups
	var last *model.RestoreTest
	for sleep.For(ctx, sleep.UntilBeat(d.Origin, lookEvery)) {
		v, decided := d.Agent.Decided()
		if v == nil || !decided.BackupRole.Makes() {
			since = time.Time{}
			continue
		}
		cluster, now := v.Members.Value.Cluster, time.Now()
		last = backuprules.LaterTest(last, decided.RestoreTest, cluster, now)
		isDue := func() bool { return !now.Before(backuprules.NextTest(last, since)) && backuprules.MayTest(v, decided) }
		if !since.IsZero() && !isDue() {
			continue
		}
		since = cmp.Or(since, now)
		if last = backuprules.LaterTest(last, d.stored(ctx), cluster, now); last != nil {
			d.Agent.Tested(last)
		}
		if isDue() {
			last = d.Once(linux.InBackground(ctx), cluster, last)
		}
	}
}

// stored returns nil after an error, because an earlier test is better than none.
func (d *Daily) stored(ctx context.Context) *model.RestoreTest {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	t, err := d.Store.LastTest(ctx, d.Self.ClusterName)
	if err != nil {
		d.Log.Debug("cannot read the last test of a restore", "error", err)
	}
	return t
}

// Once tests, reports and stores the result, and replaces backups that have failed. last can be nil. If the test
// must end early, Once returns last.
func (d *Daily) Once(ctx context.Context, cluster model.ClusterID, last *model.RestoreTest) *model.RestoreTest {
	defer debug.FreeOSMemory() // an idle agent would keep the buffers for minutes
	d.Log.Info("testing a restore")
	running, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		for sleep.For(running, lookEvery) {
			if backuprules.EndsTest(d.Agent.Decided()) {
				stop()
			}
		}
	}()
	r := d.twice(running, cluster)
	if running.Err() != nil {
		return last
	}
	r.Node, r.Why = d.Self.Instance, fmt.Sprintf("%.*s", maxWhy, r.Why)
	result := backuprules.TestAfter(last, r.RestoreTest)
	d.Agent.Tested(result)
	saving, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if err := d.Store.SaveTest(saving, d.Self.ClusterName, *result); err != nil {
		d.Log.Warn("cannot store the result of the test of a restore", "error", err)
	}
	// The uploader replaces a snapshot with this flaw, and begins a new range of the log.
	if replaced := r.isDamaged() && d.Store.MarkFailed(saving, r.Snapshot) == nil; !replaced && r.Verdict == model.TestFailed {
		d.renew(ctx)
	}
	return result
}

// twice repeats a test that has not passed, because an agent can have deleted old files during it.
func (d *Daily) twice(ctx context.Context, cluster model.ClusterID) Result {
	ctx, cancel := context.WithTimeoutCause(ctx, longestTest, obstacle{errors.New("the test has not ended in time: check the store, or raise backup.rate")})
	defer cancel()
	r := d.attempt(ctx, cluster)
	if r.Err == nil && r.Uncompared == nil || !sleep.For(ctx, cmp.Or(d.Pause, lookEvery)) {
		return r
	}
	if r.Err == nil { // without a log, the members have usually compacted the revision of the snapshot
		d.renew(ctx)
	}
	if r = d.attempt(ctx, cluster); r.Err == nil && r.Uncompared != nil {
		return r.With(NotCompared(r.Uncompared))
	}
	return r
}

func (d *Daily) attempt(ctx context.Context, cluster model.ClusterID) Result {
	t, err := d.Test(ctx)
	if err != nil {
		return Begin(backup.Snapshot{Cluster: cluster}).With(obstacle{err})
	}
	return t.Cluster(ctx, cluster)
}

func (d *Daily) renew(ctx context.Context) {
	if err := d.Agent.Renew(ctx); err != nil && ctx.Err() == nil {
		d.Log.Warn("cannot upload a new snapshot for the test of a restore", "error", err)
	}
}
