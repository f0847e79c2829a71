package upload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/etcd"
	"github.com/quorumd/quorumd/agent/etcd/logentry"
	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/host/sleep"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
)

const (
	// readLogEvery is the precision of the times in the stored log.
	readLogEvery = time.Second
	// markWait is how long a member can need to write an entry to which it has already responded.
	markWait = 5 * time.Second
	// logStoreTimeout ends a request to the store that hangs, so that another node takes over.
	logStoreTimeout = 30 * time.Second
	// lastUploadTimeout is for how long the uploads outlast their task. It also delays the end of the agent.
	lastUploadTimeout = 2 * time.Second
)

var errOtherHistory = errors.New(string(backuprules.OtherHistory))

// LogUploader uploads the raft log of this node's member. It saves nothing on the node. Segments can
// overlap, so several nodes can upload at once.
type LogUploader struct {
	*Backups
	// Every is the interval between two uploads.
	Every time.Duration
	// Origin is for [sleep.UntilBeat].
	Origin time.Time
	// GapWait is how long the other nodes get to upload entries that this node's member lacks. After that,
	// this node begins a new range.
	GapWait time.Duration
	// CheckEvery is the interval between two checks of the store. Default: backuprules.CheckEvery.
	CheckEvery time.Duration

	gap backuprules.Gap
	// times has the notes for the task that ends with taskEnded. They outlast its attempts.
	times     *logTimes
	taskEnded <-chan struct{}
}

// UploadLog implements loop.Backups. It continues where the stored log ends.
func (l *LogUploader) UploadLog(ctx context.Context, current func(model.ClusterID, time.Time)) error {
	if l.times == nil || l.taskEnded != ctx.Done() {
		l.times, l.taskEnded = new(logTimes), ctx.Done()
		go l.noteTimes(ctx, l.times)
	}
	var lost lostError
	for {
		if err := l.attempt(ctx, lost, current); !errors.As(err, &lost) {
			return err
		}
	}
}

// attempt uploads until an error. lost is why the last attempt has ended, or zero.
func (l *LogUploader) attempt(ctx context.Context, lost lostError, current func(model.ClusterID, time.Time)) error {
	ctx, endJob := backup.AsJob(ctx)
	defer endJob()
	v := l.Agent.View()
	db, err := l.Client.Database(ctx, v.MemberURL())
	if err != nil {
		return err
	}
	if err := l.checkRoom(ctx, db); err != nil {
		return err
	}
	r, err := l.newestRange(ctx, db.Cluster)
	if err != nil {
		return err
	}
	upload := func(r backup.LogRange) error {
		return (&logUpload{LogUploader: l, url: v.MemberURL(), db: db, applied: db.Applied, current: current, endJob: endJob}).run(ctx, r)
	}
	cause := backuprules.AtStart(r.ForRules(), time.Now())
	if lost.in.Cluster == db.Cluster && !r.Follows(lost.in) {
		r, cause, err = lost.in, backuprules.FilesLost, lost
	}
	if cause == backuprules.NoCause {
		err = upload(r)
		l.gap, cause = l.gap.AfterFailure(failureOf(err), r.End.Sum, time.Now(), backuprules.GapWaitOf(&v, l.GapWait))
	}
	if cause == backuprules.NoCause {
		return err
	}
	if _, err := l.checkBeforeUpload(ctx); err != nil {
		return err
	}
	if checked, _ := l.newestRange(ctx, db.Cluster); checked.Ended() { // after an error, the times tell the histories apart
		r = checked
	}
	l.times.forget() // the notes can be from another history
	if cause != backuprules.NoRange {
		l.Log.Warn("beginning a new range of the log", "cause", cmp.Or(err, errors.New(string(cause))))
	}
	if r.Name != "" {
		return upload(r.Next(db.Cluster, time.Now()))
	}
	if err = upload(l.firstRange(ctx, db)); errors.Is(err, rebuild.ErrGap) {
		l.origin.forget(db.Cluster)
	}
	return err
}

// failureOf returns what an error of an upload says about its range.
func failureOf(err error) backuprules.Failure {
	switch {
	case errors.Is(err, errOtherHistory):
		return backuprules.EntryDiffers
	case errors.Is(err, rebuild.ErrGap):
		return backuprules.EntryMissing
	}
	return backuprules.Temporary
}

// checkRoom returns an error unless a snapshot fits next to etcd's reserve. A range can need one, and its
// segments would otherwise take the last space without making any write restorable.
func (l *LogUploader) checkRoom(ctx context.Context, db etcd.Database) error {
	ctx, cancel := context.WithTimeout(ctx, logStoreTimeout)
	defer cancel()
	if err := l.Store.CheckRoom(ctx, db.Size); err != nil {
		return fmt.Errorf("upload the log: %w", err)
	}
	return nil
}

func (l *LogUploader) newestRange(ctx context.Context, cluster model.ClusterID) (backup.LogRange, error) {
	ctx, cancel := context.WithTimeout(ctx, logStoreTimeout)
	defer cancel()
	return l.Store.NewestRange(ctx, cluster)
}

// logUpload is the state of the uploads to one range, up to the first error.
type logUpload struct {
	*LogUploader
	url     string
	db      etcd.Database
	current func(model.ClusterID, time.Time)
	endJob  func() // ends the job that begins the uploads

	follower *rebuild.Follower
	writer   *backup.LogWriter
	// stored is the segment whose last entry the member must have, too. It is zero after the comparison.
	stored backup.Segment
	tail   backuprules.Tail
	// applied is the member's index in the last interval, and revision is that of the last mark.
	applied  uint64
	revision int64
	// markSent is when the last mark was sent.
	markSent time.Time

	// uploaded is the last entry that the store must have, and restorable is the result of the last check for it.
	uploaded   atomic.Pointer[model.LogPoint]
	restorable atomic.Bool
}

// run uploads to a range until an error. It also uploads a snapshot if the range has none.
func (u *logUpload) run(ctx context.Context, r backup.LogRange) (err error) {
	dirs, err := u.Dirs.Find(ctx)
	if err != nil {
		return err
	}
	next := r.End.Last.Index
	u.stored, u.tail = r.End, backuprules.TailAt(r.End.Last)
	u.uploaded.Store(new(r.End.Last))
	if next == 0 {
		next = cmp.Or(r.Start.First, u.db.Applied)
		r.Start.First = next
	}
	if u.follower, err = rebuild.Follow(dirs, next); err != nil {
		return err
	}
	if u.writer, err = u.Store.AppendLog(r, u.db.Member, u.db.Version); err != nil {
		return err
	}
	began := time.Now()
	if err := u.mark(ctx); err != nil {
		return err
	}
	u.origin.forget(u.db.Cluster)
	u.current(u.db.Cluster, time.Time{})
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		check := u.Store.CheckLog(r)
		check.Disputed = func() bool { return u.Agent.Findings().Of(u.db.Member).State == model.DataDisputed }
		restorable, err := u.ensureBase(ctx, check, r.End.Last)
		if u.endJob(); err != nil {
			return err
		}
		if u.restorable.Store(restorable); restorable {
			u.current(u.db.Cluster, began)
		}
		return u.watch(ctx, r, check)
	})
	g.Go(func() error { return u.repeat(ctx, began) })
	return g.Wait()
}

// repeat uploads the new writes in each interval after last. It reports that only while they can be restored.
// When task ends, it uploads once more, because the next uploader can lack these entries, and lacks their times.
func (u *logUpload) repeat(task context.Context, last time.Time) error {
	ctx, cancel := context.WithCancel(context.WithoutCancel(task))
	defer cancel()
	defer context.AfterFunc(task, func() { sleep.For(ctx, lastUploadTimeout); cancel() })()
	due := last.Add(u.Every)
	for sleep.For(task, min(sleep.UntilBeat(u.Origin, readLogEvery), time.Until(due))) {
		if time.Now().Before(due) {
			if err := u.poll(ctx); err != nil {
				return err
			}
			continue
		}
		pause := sleep.UntilBeat(u.Origin, u.Every) // each upload causes a decision, so it joins a round of polls
		last = time.Now()
		due = last.Add(pause)
		if err := u.uploadWrites(ctx); err != nil {
			return err
		}
		if u.restorable.Load() {
			u.current(u.db.Cluster, last)
		}
	}
	if err := u.uploadWrites(ctx); err != nil {
		u.Log.Debug("cannot upload the end of the log", "error", err)
	}
	return context.Cause(task)
}

// uploadWrites makes sure that the store has all writes that the member has applied.
func (u *logUpload) uploadWrites(ctx context.Context) error {
	db, err := u.Client.Database(ctx, u.url)
	if err != nil {
		return err
	}
	if db.Cluster != u.db.Cluster || db.Member != u.db.Member || db.Version != u.db.Version {
		return errors.New("the node has another member or another version of etcd now")
	}
	// An etcd that starts with other data reuses the names of its files. Reading beyond their end finds no
	// entries, as in a cluster without writes.
	if db.Applied < u.applied || db.Revision < u.revision {
		return errors.New("the data of the node's member has gone back")
	}
	u.applied = db.Applied
	if err := u.poll(ctx); err != nil {
		return err
	}
	if db.Revision != u.revision || u.tail.NeedsMark(u.follower.HoldsWrite(), u.follower.End(), db.Applied) {
		return u.mark(ctx)
	}
	return u.checkData()
}

// mark adds a mark to the log, and uploads the entries up to it if one of them is a write. Without a
// quorum, it uploads those that are known to be committed.
func (u *logUpload) mark(ctx context.Context) error {
	if err := u.checkData(); err != nil {
		return err
	}
	sent := time.Now()
	key, revision, err := u.Client.Mark(ctx, u.url)
	if err != nil {
		if failure := u.poll(ctx); failure != nil || !u.tail.Unmarked {
			return errors.Join(err, failure)
		}
		return errors.Join(err, u.flush(ctx))
	}
	if u.stored.First != 0 {
		if db, err := u.Client.Database(ctx, u.url); err != nil {
			return err
		} else if db.Applied < u.stored.Last.Index { // the new mark would follow each entry of this history
			return errOtherHistory
		}
	}
	u.revision = revision
	u.follower.Expect(key, revision)
	u.markSent = sent
	for until := time.Now().Add(markWait); ; {
		late := time.Now().After(until)
		if err := u.poll(ctx); err != nil || !u.follower.Expects() {
			return err
		}
		if late {
			return fmt.Errorf("%w: the files do not have a request that etcd has applied", rebuild.ErrGap)
		}
		if !sleep.For(ctx, 10*time.Millisecond) {
			return context.Cause(ctx)
		}
	}
}

func (u *logUpload) poll(ctx context.Context) (err error) {
	caughtUp := u.times.lastCaughtUp()
	defer func() {
		u.times.note(u.db.Cluster, u.writer.Last().Index, u.writer.Last().Time)
		if err == nil {
			u.times.noteEnd(u.db.Cluster, u.follower.End(), caughtUp)
		}
	}()
	return u.follower.Poll(func(e logentry.Entry) error {
		if u.stored.First != 0 {
			if e.Sum() != u.stored.Sum {
				return errOtherHistory
			}
			u.stored = backup.Segment{}
			return nil
		}
		if e.Revision != 0 {
			u.times.noteCaughtUp(u.markSent)
			u.times.noteEnd(u.db.Cluster, e.Index, u.markSent)
		}
		full, err := u.writer.Add(u.times.date(u.db.Cluster, e))
		if err != nil {
			return err
		}
		var upload bool
		u.tail, upload = u.tail.Add(backuprules.Entry{Writes: rebuild.Writes(e), IsMark: e.Revision != 0, Fills: full})
		if !upload {
			return nil
		}
		return u.flush(ctx)
	})
}

func (u *logUpload) flush(ctx context.Context) error {
	if err := u.checkData(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, logStoreTimeout)
	defer cancel()
	last := u.writer.Last()
	if last.Index == 0 {
		return nil
	}
	u.times.note(u.db.Cluster, last.Index, last.Time) // the next attempt reads these entries again if the upload fails
	if err := u.writer.Flush(ctx); err != nil {
		return err
	}
	u.uploaded.Store(&last)
	u.times.forgetBefore(last.Index + 1)
	return nil
}

// checkData returns an error if the member's data is wrong.
func (u *logUpload) checkData() error {
	if !backuprules.UploadsLog(u.Agent.Findings().Of(u.db.Member).State) {
		return errors.New("the data of the node's member differs from that of the majority, so it uploads no log")
	}
	return nil
}
