package upload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/agent/member/etcdunit"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
)

// Backups uploads snapshots of this node's etcd.
type Backups struct {
	Agent  Agent
	Store  *backup.Store
	Client *etcd.Client
	Dirs   *etcdunit.Dirs   // etcd's directories, for the final backup and for the reserve
	Every  time.Duration    // minimum interval between two backups
	Rate   int64            // maximum speed of a regular backup in bytes per second, or 0
	Keep   backup.Retention // for Prune
	// KeepLog is for how long Prune keeps the stored log, or 0 for ever.
	KeepLog time.Duration
	HasLog  bool // whether this agent uploads the log when it has the turn
	Log     *slog.Logger

	turn            turn
	origin          logOrigin
	checkedBase     atomic.Pointer[checkedBase] // nil before the first check of the log
	renewals        renewals
	uploadedDespite atomic.Pointer[time.Time] // when uploadDespite last uploaded a snapshot, or nil
	newestKeys      atomic.Pointer[[]string]  // the recipients of the newest snapshot that this agent has seen, or nil
	newestKeysRead  time.Time                 // see rereadNewestKeys
	lackedKeys      []string                  // the keys that the last call of Keys has missed
	plainChecked    time.Time                 // see needsChoice
	lacksChoice     bool                      // the last result of needsChoice
	recorded        atomic.Uint64             // the id of the cluster that RecordOwnCluster has recorded, or 0
	rescued         atomic.Bool               // whether a task with Rescue has begun for the running etcd
	unchanged       atomic.Bool               // whether the last regular attempt has found nothing to upload
	pruned          atomic.Uint64             // the id of the cluster for which the last Prune has left no work, or 0

	FinalFile string     // path of the file FinalName
	finalMu   sync.Mutex // held while the final backup is published or withdrawn

	uploads sync.Map // the functions that cancel the current uploads; the key is a function's address
}

// Backup implements loop.Backups. Unless the task uploads only one snapshot, Backup uploads a
// snapshot only if a backup is due.
func (b *Backups) Backup(ctx context.Context, task model.Backup) (backuprules.LastBackup, error) {
	switch {
	case task.Final || task.Stopped:
		return lastBackup(b.uploadStopped(ctx, task.Final))
	case task.Rescue:
		b.rescued.Store(true)
		return lastBackup(b.uploadRunning(ctx, backuprules.LastData, func(int64, int64) {}))
	}
	ctx, end := backup.AsJob(ctx)
	defer end()
	v := b.Agent.View()
	db, err := b.Client.Database(ctx, v.MemberURL())
	if err != nil {
		return backuprules.LastBackup{}, err
	}
	unrecorded := b.RecordOwnCluster(ctx, db.Cluster)
	last, err := b.uploadIfDue(ctx, db)
	last.Unrecorded = unrecorded
	b.unchanged.Store(last.Unchanged)
	return last, err
}

func (b *Backups) uploadIfDue(ctx context.Context, db etcd.Database) (backuprules.LastBackup, error) {
	found, named := b.Agent.Findings(), b.Agent.View().NamedBackup
	latest, err := b.Store.Latest(ctx, db.Cluster, found)
	if b.reportLoss(ctx, db.Cluster, named, latest.Good) && b.renewals.allow(db.Cluster) {
		s, err := b.renew(ctx, db.Cluster, db.Size)
		return countedBackup(s, backup.Snapshot{}), err
	}
	if err != nil {
		s, err := b.uploadDespite(ctx, db.Size, err)
		return countedBackup(s, backup.Snapshot{}), err
	}
	b.newestKeys.Store(&latest.Good.Recipients)
	if latest.Good.Final {
		// etcd runs again after the final backup, so this backup soon lacks writes. Usually, BeforeStart
		// has removed the mark. But the store can apply a canceled request late, or an operator has
		// started etcd.
		if err := b.Store.Withdraw(ctx, latest.Good); err != nil {
			return backuprules.LastBackup{}, err
		}
	}
	next := backup.Snapshot{Member: db.Member}.Suspected(found, db.CorruptAlarm)
	if previous := backuprules.Predecessor(latest.Good, latest.Marked, next.Marked()); previous.Name != "" {
		var users model.Users
		if previous.Revision == db.Revision { // otherwise the request cannot change the result
			users = b.users(ctx)
		}
		otherKeys := b.hasOtherKeys(ctx, previous)
		unchanged := !otherKeys && previous.Flaw == "" && previous.ForRules().Unchanged(db.Revision, users)
		// A new key restores nothing until it has a snapshot. Plain text can wait for the interval.
		if hasNewKey := otherKeys && b.Store.Keys().Encrypts(); !hasNewKey && !backuprules.IsDue(previous.Time, unchanged, time.Now(), b.Every) {
			last := countedBackup(previous, latest.Good)
			last.Unchanged = unchanged && !previous.Marked()
			return last, nil
		}
	}
	if latest.Good.Name == "" && len(latest.Marked) == 0 {
		b.recorded.Store(0) // an emptied store also lacks the record of the cluster
	}
	s, err := b.uploadInTurn(ctx, db.Size)
	return countedBackup(s, latest.Good), err
}

// countedBackup returns what the agent reports if s is the newest backup. A marked one is restored only on request,
// so good counts instead. One with a flaw never counts.
func countedBackup(s, good backup.Snapshot) (last backuprules.LastBackup) {
	if !s.Marked() {
		good = s
	}
	if good.Flaw == "" {
		last, _ = lastBackup(good, nil)
	}
	if s.Marked() || s.Flaw != "" {
		last.Cluster, last.MarkedAt = s.Cluster, s.Time
	}
	return last
}

// users returns the state of etcd's users. After an error, the state is unknown, and counts as changed.
// So a backup is still possible without a quorum.
func (b *Backups) users(ctx context.Context) model.Users {
	v := b.Agent.View()
	users, err := b.Client.Users(ctx, v.MemberURL())
	if err != nil {
		b.Log.Debug("users unknown", "error", err)
	}
	return users
}

// uploadDespite uploads a snapshot although the newest backup cannot be read, for example because
// backup.kms_key has changed. It returns listErr if no such upload is due. It also returns an
// error if the new backup cannot be found, because no node could restore it.
func (b *Backups) uploadDespite(ctx context.Context, size int64, listErr error) (backup.Snapshot, error) {
	if !backuprules.IsDueUnread(b.uploadedDespite.Load(), time.Now(), b.Every) {
		return backup.Snapshot{}, listErr
	}
	s, err := b.uploadInTurn(ctx, size)
	if err != nil {
		return s, err
	}
	b.uploadedDespite.Store(&s.Time)
	_, err = b.Store.Latest(ctx, s.Cluster, b.Agent.Findings())
	return s, err
}

// Report tells the agent about a snapshot that [Backups.Backup] has not made.
func (b *Backups) Report(ctx context.Context, s backup.Snapshot) {
	if b.RecordOwnCluster(ctx, s.Cluster) == nil {
		b.Agent.BackupMade(countedBackup(s, backup.Snapshot{}))
	}
}

// Newest implements loop.Backups.
func (b *Backups) Newest(ctx context.Context, cluster model.ClusterID) (model.FoundBackup, error) {
	newest, err := b.Store.Newest(ctx, cluster)
	if err != nil || newest.Name == "" {
		return model.FoundBackup{}, err
	}
	r, err := b.Store.LogAfter(ctx, newest)
	if err != nil {
		return model.FoundBackup{}, err
	}
	found := model.FoundBackup{StoredSnapshot: newest.Stored(), Index: newest.Index}
	found.Log = r.Mark
	return found, nil
}

func lastBackup(s backup.Snapshot, err error) (backuprules.LastBackup, error) {
	return backuprules.LastBackup{Cluster: s.Cluster, Name: s.Name, At: s.Time, Bytes: s.Size}, err
}

// beginUpload returns a context that [Backups.endUploads] cancels. The caller must call end
// after the upload.
func (b *Backups) beginUpload(ctx context.Context) (_ context.Context, end func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	b.uploads.Store(&cancel, cancel)
	return ctx, func() { b.uploads.Delete(&cancel); cancel(nil) }
}

// endUploads cancels the current uploads. The parameter why becomes their error.
func (b *Backups) endUploads(why error) {
	for _, cancel := range b.uploads.Range {
		cancel.(context.CancelCauseFunc)(why)
	}
}

// Upload uploads a snapshot. It calls the function progress with the number of bytes sent so far,
// and with the approximate size of the whole snapshot. It returns a [WrongDataError] if a majority has
// other data than this node's member.
func (b *Backups) Upload(ctx context.Context, progress func(sent, total int64)) (backup.Snapshot, error) {
	return b.UploadFor(ctx, backuprules.Regular, progress)
}

// UploadFor is like Upload, for a regular snapshot or for that of an operator.
func (b *Backups) UploadFor(ctx context.Context, why backuprules.Purpose, progress func(sent, total int64)) (backup.Snapshot, error) {
	if backuprules.NextPurpose(b.rescued.Load(), b.Agent.View().Record.Terminating != nil) == backuprules.LastData {
		why = backuprules.LastData
	}
	ctx, end := backup.AsJob(ctx)
	defer end()
	return b.uploadRunning(ctx, why, progress)
}

// uploadRunning is like Upload, for any purpose.
func (b *Backups) uploadRunning(ctx context.Context, why backuprules.Purpose, progress func(sent, total int64)) (backup.Snapshot, error) {
	rate, upload, last := b.Rate, b.Store.Upload, why == backuprules.LastData
	switch why {
	case backuprules.LastData:
		rate, upload = 0, b.Store.UploadLast
	case backuprules.InsteadOfLog:
		upload = b.Store.UploadInsteadOfLog
	}
	ctx, end := b.beginUpload(ctx)
	defer end()
	// An idle agent allocates little, so Go would keep the buffers of the upload for minutes.
	defer debug.FreeOSMemory()
	began, v := time.Now(), b.Agent.View()
	var users model.Users
	var checked bool
	if !last { // without a quorum, these requests would only delay the upload
		var err error
		if checked, err = b.checkBeforeUpload(ctx); err != nil {
			return backup.Snapshot{}, err
		}
		b.noteOrigin(ctx)
		began = time.Now()
		users = b.users(ctx)
	}
	member := v.MemberURL()
	db, err := b.Client.Database(ctx, member)
	if err != nil {
		return backup.Snapshot{}, err
	}
	found := b.Agent.Findings()
	if why.Refuses(found.Of(db.Member).State) {
		return backup.Snapshot{}, wrongData(v.Members.Value, found)
	}
	if why.DiskUse() == model.ExtraFile { // the others are worth an attempt, because a compressed snapshot can still fit
		if err := b.Store.CheckRoom(ctx, db.Size); err != nil {
			return backup.Snapshot{}, fmt.Errorf("upload snapshot: %w", err)
		}
	}
	_ = b.RecordOwnCluster(ctx, db.Cluster) // a backup without the record is better than none
	s := backup.Snapshot{Cluster: db.Cluster, Member: db.Member, Revision: db.Revision, Users: users, Index: db.Applied, Time: began, Etcd: db.Version, Voters: model.VotersOf(v.Members.Value)}
	s.HistoryChecked, s.Manual = checked, why == backuprules.Manual
	s = s.Suspected(found, db.CorruptAlarm)
	s, err = b.send(ctx, member, s, rate, upload, func(sent int64) { progress(sent, db.Size) })
	if err != nil {
		return backup.Snapshot{}, err
	}
	s = s.Suspected(b.Agent.Findings(), false) // a comparison can have ended during the upload
	return s, b.publish(ctx, s)
}

// storeUpload is one of the store's methods for an upload.
type storeUpload func(context.Context, io.Reader, backup.Snapshot) (backup.Snapshot, error)

// send passes a snapshot of the member at a client URL to the store.
func (b *Backups) send(ctx context.Context, member string, info backup.Snapshot, rate int64, upload storeUpload, progress func(sent int64)) (s backup.Snapshot, err error) {
	err = b.Client.ReadSnapshot(ctx, member, func(r io.Reader) (err error) {
		sent := int64(0)
		counted := io.TeeReader(r, writerFunc(func(p []byte) (int, error) {
			sent += int64(len(p))
			progress(sent)
			return len(p), sleep.Pace(ctx, info.Time, sent, rate)
		}))
		s, err = upload(ctx, counted, info)
		return err
	})
	return s, err
}

// publish stores the description of an uploaded snapshot. Only then the upload counts as a backup.
func (b *Backups) publish(ctx context.Context, s backup.Snapshot) error {
	if err := b.Store.Publish(ctx, s); err != nil {
		return err
	}
	if !s.Marked() {
		b.newestKeys.Store(&s.Recipients)
	}
	b.Log.Info("uploaded backup", "backup", s.Name, "bytes", s.Size, "final", s.Final, "data", s.Standing(), "seconds", time.Since(s.Time).Seconds())
	return nil
}

var (
	errDefragments = errors.New("the upload has ended, because the node's member is about to be defragmented; the agent retries later")
	errStartsAgain = errors.New("the upload has ended, because etcd starts again")
)

// EndUploads cancels the current uploads, because the member is about to be defragmented or restarted.
func (b *Backups) EndUploads() { b.endUploads(errDefragments) }

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }
