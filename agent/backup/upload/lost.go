package upload

import (
	"context"
	"sync"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
)

// checkedBase is the snapshot that a check of the log has found without a flaw.
type checkedBase struct {
	name string
	at   time.Time
}

// HasNewest implements loop.Backups.
func (b *Backups) HasNewest(ctx context.Context) bool {
	name := b.Agent.View().NamedBackup.Name
	if base := b.checkedBase.Load(); base != nil && base.name == name && time.Since(base.at) < backuprules.LogCheckLasts {
		return true
	}
	return name == "" || b.flawOf(ctx, name) == ""
}

// flawOf ignores an error, because that proves no loss, and the next backup reports it.
func (b *Backups) flawOf(ctx context.Context, name string) string {
	ctx, cancel := context.WithTimeout(ctx, logStoreTimeout)
	defer cancel()
	flaw, _ := b.Store.FlawOf(ctx, name)
	return flaw
}

// reportLoss tells the agent if the newest snapshot of a cluster cannot be restored, and reports whether that is so. named
// is the one that the agent has reported before it has found good in the store.
func (b *Backups) reportLoss(ctx context.Context, cluster model.ClusterID, named model.NamedBackup, good backup.Snapshot) bool {
	name, flaw := good.Name, good.Flaw
	if flaw == "" && named.Cluster == cluster && named.Name != "" && good.Time.Before(named.Time) {
		name, flaw = named.Name, b.flawOf(ctx, named.Name)
	}
	if flaw != "" {
		b.Log.Warn("the newest backup cannot be restored", "backup", name, "cause", flaw)
		b.Agent.LogChecked(model.LogCheck{Lost: model.LostFiles{Cluster: cluster, What: backuprules.Unusable(name, flaw), Newest: true}})
	}
	return flaw != ""
}

// renewals is the limit that the snapshots and the log share.
type renewals struct {
	mu   sync.Mutex
	made backuprules.Renewals
}

func (r *renewals) allow(cluster model.ClusterID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.made.Allow(cluster, time.Now())
}

func (r *renewals) stored(cluster model.ClusterID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.made = r.made.Stored(cluster, time.Now())
}

// renew uploads a snapshot because the store lacks one.
func (b *Backups) renew(ctx context.Context, cluster model.ClusterID, size int64) (backup.Snapshot, error) {
	b.recorded.Store(0) // the store can also lack the record of the cluster
	s, err := b.uploadInTurn(ctx, size)
	if err == nil {
		b.renewals.stored(cluster)
	}
	return s, err
}
