package upload

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
)

// lostError ends the uploads to a range of which the store has lost a file.
type lostError struct {
	in    backup.LogRange
	lacks string
}

func (e lostError) Error() string { return "the store lacks " + e.lacks }

// ensureBase uploads a snapshot unless the store can restore the end of the range, because the log alone restores
// nothing. It reports false if the limit of these snapshots leaves that to the next regular one.
func (u *logUpload) ensureBase(ctx context.Context, check *backup.LogCheck, end model.LogPoint) (restorable bool, err error) {
	stock, err := u.checkNewest(ctx, check, end)
	if err == nil && stock.Restorable() || ctx.Err() != nil {
		return err == nil, err
	}
	if !u.renewals.allow(u.db.Cluster) {
		return false, err
	}
	// A description that cannot be read must not prevent the uploads, so ignore that error.
	b, err := u.renew(ctx, u.db.Cluster, u.db.Size)
	if err != nil {
		return false, err
	}
	u.Report(ctx, b)
	if !check.Accepts(b) {
		return false, fmt.Errorf("the log needs a snapshot, but %s is marked", b.Name)
	}
	return true, nil
}

// watch checks the store until an error. It returns a [lostError] if the uploads must continue in another range.
func (u *logUpload) watch(ctx context.Context, r backup.LogRange, check *backup.LogCheck) error {
	var w backuprules.Watch
	var end model.LogPoint
	var rest backuprules.Rest
	failed := false
	for sleep.For(ctx, w.Pause(cmp.Or(u.CheckEvery, backuprules.CheckEvery))) {
		if !w.Doubts { // otherwise a store that lists a little late would lack the newest segment in both checks
			end = *u.uploaded.Load()
		}
		var skip bool
		if rest, skip = rest.Turn(end.Index); skip {
			continue
		}
		stock, err := u.checkNewest(ctx, check, end)
		if err != nil && failed {
			return fmt.Errorf("check the stored log: %w", err)
		}
		if failed = err != nil; failed {
			continue
		}
		if u.restorable.Store(stock.Restorable()); stock.Restorable() {
			stock.Older = u.checkOlder(ctx, check)
		}
		rest = backuprules.RestAfter(stock, end.Index)
		var lost bool
		if w, lost = w.After(stock); !lost {
			continue
		}
		u.Agent.LogChecked(model.LogCheck{Lost: model.LostFiles{Cluster: u.db.Cluster, What: stock.Lacks(), Newest: !stock.Restorable()}})
		if u.renewals.allow(u.db.Cluster) || u.isReplaced(ctx, r) {
			return lostError{r, stock.Lacks()}
		}
	}
	return context.Cause(ctx)
}

func (u *logUpload) checkNewest(ctx context.Context, check *backup.LogCheck, end model.LogPoint) (backuprules.Stock, error) {
	ctx, cancel := context.WithTimeout(ctx, logStoreTimeout)
	defer cancel()
	u.Agent.LogChecked(model.LogCheck{}) // a check begins, and has no finding yet
	stock, err := check.Newest(ctx, end)
	u.checkedBase.Store(&checkedBase{stock.Base, time.Now()})
	return stock, err
}

// checkOlder only logs an error, because the uploads do not depend on the older part of the range.
func (u *logUpload) checkOlder(ctx context.Context, check *backup.LogCheck) []backuprules.Hole {
	ctx, cancel := context.WithTimeout(ctx, 2*logStoreTimeout) // for the first part, the server passes over all deleted segments
	defer cancel()
	holes, err := check.Older(ctx)
	if err != nil {
		u.Log.Debug("cannot check the older log", "error", err)
	}
	return holes
}

// isReplaced reports whether another agent is known to have begun a later range.
func (u *logUpload) isReplaced(ctx context.Context, r backup.LogRange) bool {
	newest, err := u.newestRange(ctx, r.Cluster)
	return err == nil && newest.Follows(r)
}
