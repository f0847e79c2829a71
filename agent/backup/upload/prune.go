package upload

import (
	"context"
	"errors"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/model"
)

// maxPrune limits one call of Prune, so that the old backups of years do not delay the next backup.
const maxPrune = 5 * time.Minute

// Prune deletes the parts of the log and the backups that b.KeepLog and b.Keep do not keep. If there are
// too many, the next call continues.
//
// That takes dozens of requests, so Prune does not repeat it while the newest backup has all data. Such a cluster
// still gets a backup each day.
func (b *Backups) Prune(ctx context.Context, cluster model.ClusterID) (err error) {
	if b.unchanged.Load() && b.pruned.Load() == uint64(cluster) {
		return nil
	}
	ctx, end := backup.AsJob(ctx)
	defer end()
	b.pruned.Store(uint64(cluster)) // prune takes that back if work is left
	if b.KeepLog != 0 {
		err = b.prune(ctx, "deleted old segments of the log", func(ctx context.Context) (int, []any, error) {
			deleted, err := b.Store.PruneLog(ctx, cluster, b.KeepLog, time.Now())
			return deleted, nil, err
		})
	}
	if !b.Keep.On() {
		return err
	}
	return errors.Join(err, b.prune(ctx, "deleted old backups", func(ctx context.Context) (int, []any, error) {
		plan, err := b.Store.Plan(ctx, cluster, b.Keep, time.Now())
		if err != nil {
			return 0, nil, err
		}
		deleted, err := b.Store.Prune(ctx, plan)
		return deleted, []any{"left", len(plan) - deleted}, err
	}))
}

// prune runs one kind of deletion, and logs it with the attributes that it returns.
func (b *Backups) prune(ctx context.Context, message string, run func(context.Context) (deleted int, attributes []any, _ error)) error {
	ctx, cancel := context.WithTimeout(ctx, min(maxPrune, b.Every/2))
	defer cancel()
	deleted, attributes, err := run(ctx)
	if err != nil || ctx.Err() != nil {
		b.pruned.Store(0)
	}
	if err != nil {
		b.recorded.Store(0) // a rule of the bucket can have archived the record of the cluster
	}
	if deleted == 0 {
		return err
	}
	b.Log.Info(message, append([]any{"deleted", deleted}, attributes...)...)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return nil
	}
	return err
}
