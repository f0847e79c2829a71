package daemon

import (
	"context"

	"github.com/quorumd/quorumd/agent/backup/source"
	"github.com/quorumd/quorumd/agent/backup/tryrestore"
	"github.com/quorumd/quorumd/agent/backup/upload"
	"github.com/quorumd/quorumd/agent/daemon/loop"
	"github.com/quorumd/quorumd/agent/model"
)

// testRestores runs the daily test of a restore until ctx ends. The loop must exist.
func (n *node) testRestores(ctx context.Context, self model.Self, p parts) {
	a := testingAgent{n.backups.Load(), n.loop.Load()}
	if a.Backups == nil {
		return
	}
	test := func(ctx context.Context) (t tryrestore.Test, _ error) {
		store, err := n.openStore(ctx, p)
		if err != nil {
			return t, err
		}
		t.Replayer = source.ReplayerFor(store, store.Guard(ctx))
		t.Replayer.Rate = n.cfg.Backup.Rate
		if n.cfg.Policy().Verify.Every != 0 { // otherwise the operator wants no regular hash
			t.Hash = func(ctx context.Context, cluster model.ClusterID, revision int64) (model.AgreedHash, error) {
				return a.HashInTurn(ctx, cluster, revision, a.loop.Hashing)
			}
		}
		return t, nil
	}
	(&tryrestore.Daily{Test: test, Store: a.Store, Agent: a, Self: self, Log: n.log, Origin: n.started}).Run(ctx)
}

// testingAgent implements [tryrestore.Agent].
type testingAgent struct {
	*upload.Backups
	loop *loop.Agent
}

func (a testingAgent) Tested(t *model.RestoreTest) { a.loop.RestoreTested(t) }

func (a testingAgent) Decided() (*model.View, *model.Decision) {
	if p := a.loop.Published(); p != nil {
		return &p.View, &p.Decision
	}
	return nil, nil
}
