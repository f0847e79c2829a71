package member

import (
	"context"
	"errors"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// maxPrune limits one call of Prune, so that the old backups of years do not delay the next backup.
const maxPrune = 5 * time.Minute

// Prune deletes the backups that b.Keep does not keep. If there are too many, the next call continues.
func (b *Backups) Prune(ctx context.Context, cluster model.ClusterID) error {
	ctx, cancel := context.WithTimeout(ctx, min(maxPrune, b.Every/2))
	defer cancel()
	plan, err := b.Store.Plan(ctx, cluster, b.Keep, time.Now())
	if err != nil {
		return err
	}
	deleted, err := b.Store.Prune(ctx, plan)
	if deleted == 0 {
		return err
	}
	b.Log.Info("deleted old backups", "deleted", deleted, "left", len(plan)-deleted)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return nil
	}
	return err
}
