package loop

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/agent/model"
)

// readChange observes what waits for a restart of etcd.
func (a *Agent) readChange(ctx context.Context) (model.Change, error) {
	v := a.facts.snapshot()
	own := v.Health[v.Record.Member]
	own.Value.Serves = serves(own) && v.Now.Sub(own.At) < model.ProvenAfter
	return a.deps.Control.Observe(ctx, own.Value, v.StopWanted())
}

// applyChange restarts etcd for a change.
func (a *Agent) applyChange(ctx context.Context, how model.ApplyChange) (model.EtcdStart, error) {
	taken := a.deps.Control.PortTaken(ctx)
	return model.EtcdStart{PortWasTaken: taken}, a.deps.Control.Apply(ctx, how)
}

const (
	// outgrowLimit is how many entries one agent process requests for [model.OutgrowLog]. It is above the
	// default of snapshot-count in each version of etcd.
	outgrowLimit = 110_000
	// outgrowWriters is how many requests run at once, so that etcd syncs several entries together.
	outgrowWriters = 16
	// outgrowFailureCost is how many entries a failed request counts for, so that an etcd that refuses all
	// of them ends the task within a few minutes.
	outgrowFailureCost = 50
)

// outgrowLog adds entries to the raft log until ctx ends, or until it has reached its limit.
func (a *Agent) outgrowLog(ctx context.Context, task model.OutgrowLog) {
	began := a.now()
	a.log.Info("adding entries to etcd's log until etcd writes a snapshot")
	var writers sync.WaitGroup
	var failures [outgrowWriters]error
	for i := range outgrowWriters {
		writers.Go(func() {
			for ctx.Err() == nil && a.outgrown.Add(1) <= outgrowLimit {
				if failures[i] = a.deps.Cluster.ExtendLog(ctx); failures[i] != nil && sleep.For(ctx, time.Second) {
					a.outgrown.Add(outgrowFailureCost)
				}
			}
		})
	}
	if writers.Wait(); ctx.Err() != nil {
		return
	}
	err := fmt.Errorf("etcd has written no snapshot after %d further entries", outgrowLimit)
	if failures[0] != nil {
		err = fmt.Errorf("the agent cannot make etcd write a snapshot (%w)", failures[0])
	}
	a.facts.change(func(*model.View) { a.facts.RecordOutcome(task.Key(), began, a.now(), nil, err) })
}
