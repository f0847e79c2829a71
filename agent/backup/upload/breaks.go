package upload

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/etcd/logentry"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/model"
)

// unrecordedBreak is the error of a check that has found a break, but has not stored it.
type unrecordedBreak struct{ error }

func (e unrecordedBreak) Unwrap() error { return e.error }

// CheckHistory records a break if this node's member does not continue what the store has of its cluster. It returns
// all breaks of that cluster.
func (b *Backups) CheckHistory(ctx context.Context) ([]model.Break, error) {
	ctx, cancel := context.WithTimeout(ctx, logStoreTimeout)
	defer cancel()
	ctx, end := backup.AsJob(ctx)
	defer end()
	v := b.Agent.View()
	db, err := b.Client.Database(ctx, v.MemberURL())
	if err != nil {
		return nil, err
	}
	tip, err := b.Store.Tip(ctx, db.Cluster)
	if err != nil {
		return nil, err
	}
	record, err := b.compareWithTip(ctx, db, tip)
	if record != nil { // the record must name each snapshot, also one that is newer than the list of the job
		b.Store.ListAgain(ctx)
		if tip, err = b.Store.Tip(ctx, db.Cluster); err == nil {
			record, err = b.compareWithTip(ctx, db, tip)
		}
	}
	switch {
	case err != nil, record == nil && len(tip.Breaks) == 0:
		return nil, err
	case record == nil:
	case b.Agent.ContinuesElsewhere():
		return nil, unrecordedBreak{errors.New("the node's member serves other data than the former voters, under the same cluster id, so it uploads nothing")}
	default:
		if err := record(); err != nil {
			return nil, unrecordedBreak{err}
		}
	}
	all, err := b.Store.BreaksOfRunning(ctx, db.Cluster)
	if len(all) > len(tip.Breaks) {
		last := all[len(all)-1]
		b.Log.Warn("recorded a break in the backups", "revision_before", last.Before.Revision, "revision", db.Revision, "kept", last.Backup)
	}
	if len(all) > 0 {
		b.Agent.FoundBreaks(all)
	}
	return all, err
}

// checkBeforeUpload reports whether the member is known to continue the store's current history. It returns an error only
// if the member is known not to, because a backup must be possible without a quorum, and next to an unreadable file.
func (b *Backups) checkBeforeUpload(ctx context.Context) (checked bool, _ error) {
	_, err := b.CheckHistory(ctx)
	if errors.As(err, new(unrecordedBreak)) {
		return false, err
	}
	if err != nil {
		b.Log.Debug("history not checked", "error", err)
	}
	return err == nil, nil
}

// compareWithTip returns the function that records a new break, or nil if there is none.
func (b *Backups) compareWithTip(ctx context.Context, db etcd.Database, tip backup.Tip) (record func() error, err error) {
	if b.isBehind(db, tip) {
		if db, err = b.caughtUp(ctx, db.Cluster); err != nil {
			return nil, err
		}
	}
	now, end := time.Now(), backup.EntryID{Index: tip.Range.End.Last.Index, Sum: tip.Range.End.Sum}
	has := func(e backup.EntryID) bool { return b.sumOf(ctx, db, e.Index) == e.Sum }
	switch sum, seen := b.sumOf(ctx, db, end.Index), b.Agent.SeenBreak(); {
	case slices.ContainsFunc(tip.Lost, has): // an operator has put the lost data back
		return func() error {
			if err := b.Store.RecordBreak(ctx, tip, now, backup.EntryID{}); err != nil {
				return err
			}
			return b.Store.SettleBreaks(ctx, db.Cluster, now)
		}, nil
	case db.Applied < end.Index, sum != "" && sum != end.Sum:
		return func() error { return b.Store.RecordBreak(ctx, tip, now, end) }, nil
	case b.isBehind(db, tip):
		return func() error { return b.Store.RecordBreak(ctx, tip, now, backup.EntryID{}) }, nil
	case seen.Cluster == db.Cluster && !seen.Settled && !slices.ContainsFunc(tip.Breaks, seen.Same):
		return func() error { return b.Store.RecordEarlierBreak(ctx, tip, seen.Seen) }, nil
	}
	return nil, nil
}

// isBehind reports whether the store has more than the member. A revision counts only for the sole voter, because one
// of several can have lost writes that the cluster still has.
func (b *Backups) isBehind(db etcd.Database, tip backup.Tip) bool {
	isAlone := tip.Snapshot.Member == db.Member && len(model.VotersOf(b.Agent.View().Members.Value)) == 1
	lacksRevisions := db.Revision < max(tip.Snapshot.Revision, tip.Range.Mark.Revision)
	return db.Applied < max(tip.Snapshot.Index, tip.Range.End.Last.Index) || isAlone && lacksRevisions
}

// caughtUp describes the member after it has applied each entry that its cluster had committed before the call.
func (b *Backups) caughtUp(ctx context.Context, cluster model.ClusterID) (etcd.Database, error) {
	v := b.Agent.View()
	if _, err := b.Client.Users(ctx, v.MemberURL()); err != nil { // the request passes through the log
		return etcd.Database{}, err
	}
	db, err := b.Client.Database(ctx, v.MemberURL())
	if err == nil && db.Cluster != cluster {
		err = errors.New("the node has a member of another cluster now")
	}
	return db, err
}

var errEntryFound = errors.New("the entry was found")

// sumOf returns the sum of a committed entry in the member's files, or "" if they do not show it.
func (b *Backups) sumOf(ctx context.Context, db etcd.Database, index uint64) (sum string) {
	if index == 0 || index > db.Applied {
		return ""
	}
	dirs, err := b.Dirs.Find(ctx)
	if err != nil {
		return ""
	}
	if f, err := rebuild.Follow(dirs, index); err == nil {
		_ = f.Poll(func(e logentry.Entry) error { sum = e.Sum(); return errEntryFound }) // any other error leaves the sum unknown
	}
	return sum
}
