package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/daemon/core"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
)

const (
	// LogUsed requires that a recovery has all of the stored log that a replay can confirm, unless an operator
	// has named a snapshot, or the survivor could not read the store.
	LogUsed Invariant = "LogUsed"
	// LogContinues requires that each store can restore a recent entry of a healthy cluster, if the agent of any
	// voter can upload the log to it.
	LogContinues Invariant = "LogContinues"
)

// LogIgnored reports that a new cluster gets the entries up to Index, although the store had those up to
// Stored before the recovery began.
type LogIgnored struct {
	Instance      model.InstanceID
	Old           model.ClusterID
	Index, Stored uint64
}

func (e LogIgnored) check(c *Checker, at time.Duration) {
	c.fail(at, LogUsed, "%s continues cluster %s with the entries up to %d, but the stored log is whole up to %d", e.Instance, e.Old, e.Index, e.Stored)
}

// simulatedLogEvery is longer than the usual interval, because each upload is an event.
const simulatedLogEvery = 2 * time.Minute

// storedTerm is the raft term of all entries in the store.
const storedTerm = 1

var errLogGap = errors.New("the log of the node's member lacks the next entry")

// storedLog simulates the log in the backup store.
type storedLog struct {
	rng    *rand.Rand
	ranges []*logRange
	// damages is the share of segments that no replay can use. Their names do not show that.
	damages float64
	// loses is the share of segments that disappear later, and lostAt is when the store has last lost a file.
	loses  float64
	lostAt time.Duration
	// unread has the machines whose last search for a backup has failed.
	unread map[model.InstanceID]bool
}

// logRange is a part of a cluster's log without a gap.
type logRange struct {
	of    *cluster
	in    string // see storeID
	first uint64
	marks []logMark
	// began and replaced are by the clocks of the machines that began this range and the next one.
	began, replaced time.Time
	// lacking has the machines whose member lacks the entry after the last mark.
	lacking map[model.InstanceID]bool
}

// logMark is the end of a segment.
type logMark struct {
	model.LogPoint
	at      time.Duration
	damaged bool
	missing bool // then it also counts as damaged
}

func (r *logRange) end() logMark { return r.marks[len(r.marks)-1] }

// forRules returns what the names of the range's files say. r can be nil.
func (r *logRange) forRules() backuprules.Range {
	if r == nil {
		return backuprules.Range{}
	}
	is := backuprules.Range{Began: r.began, Replaced: r.replaced, First: r.first}
	if len(r.marks) > 0 {
		is.End, is.Mark = r.end().LogPoint, r.end().LogPoint
	}
	return is
}

// planLog turns on the log in half of the worlds with backups.
func (w *world) planLog() {
	w.log = storedLog{rng: rand.New(rand.NewPCG(w.opt.Seed, 0x6c6f67)), unread: map[model.InstanceID]bool{}}
	if w.cfg.BackupEvery != 0 && w.opt.plan == nil && w.log.rng.IntN(2) == 0 {
		w.cfg.LogEvery, w.log.damages = simulatedLogEvery, []float64{0, 0.02, 0.3}[w.log.rng.IntN(3)]
		if w.log.damages == 0.02 {
			w.log.loses = 0.01
		}
	}
}

// newestRange returns the range that an uploader continues, or nil.
func (l *storedLog) newestRange(c *cluster, store string) *logRange {
	for _, r := range slices.Backward(l.ranges) {
		if r.of == c && r.in == store {
			return r
		}
	}
	return nil
}

// after returns the segments that really follow a backup. The checks use it, so it asks no rule.
func (l *storedLog) after(b storedBackup) (marks []logMark) {
	for _, r := range l.ranges {
		if r.of != b.of || r.in != b.in || b.Final {
			continue
		}
		continuesBackup := r.first <= b.Index+1 && r.end().Index > b.Index
		if continuesBackup && (marks == nil || r.end().Index > marks[len(marks)-1].Index) {
			marks = r.marks[slices.IndexFunc(r.marks, func(m logMark) bool { return m.Index > b.Index }):]
		}
	}
	return marks
}

// withLog returns a backup with the end of its log, as the names of the files show it.
func (l *storedLog) withLog(b storedBackup) model.FoundBackup {
	var best backuprules.Range
	for _, r := range slices.Backward(l.ranges) {
		if r.of == b.of && r.in == b.in && r.forRules().Extends(b.forRules(), best) {
			best = r.forRules()
		}
	}
	b.Log = best.Mark
	return b.FoundBackup
}

// whole returns the last mark that a replay from a backup confirms, among those that wanted accepts.
func (l *storedLog) whole(b storedBackup, wanted func(logMark) bool) (last model.LogPoint) {
	for _, m := range l.after(b) {
		if m.damaged || !wanted(m) {
			break
		}
		last = m.LogPoint
	}
	return last
}

// replay returns a backup with the data up to a mark, or a [model.ShortLog].
func (l *storedLog) replay(b storedBackup, to model.LogPoint) (storedBackup, error) {
	if to.Index == 0 {
		return b, nil
	}
	if reached := l.whole(b, func(m logMark) bool { return m.Index <= to.Index }); reached.Index < to.Index {
		return b, model.ShortLog{Confirmed: reached, Why: "a segment is damaged"}
	}
	b.Index, b.revision = to.Index, to.Revision
	return b, nil
}

// acceptGap returns the request of an operator who has added the flag --revision, if quorumd recover asks for it.
func (w *world) acceptGap(r model.Request) model.Request {
	for _, b := range w.backups.all {
		if b.Name != r.Snapshot.Name {
			continue
		}
		if reached := w.log.whole(b, func(logMark) bool { return true }); reached.Index < w.log.withLog(b).Log.Index {
			r.AcceptsGap, r.Snapshot.Log = true, reached
		}
	}
	return r
}

// checkLogUsed checks LogUsed for a machine that continues a cluster with the entries up to an index.
func (m *machine) checkLogUsed(old *cluster, index uint64) {
	w := m.w
	b := w.backups.newest(old.id)
	couldFind := b.of != nil && b.at < m.agreedAt && !w.log.unread[m.id]
	if !couldFind || w.cfg.Restore == model.RestoreOff || old.refuses(m.version) != "" {
		return
	}
	if stored := w.log.whole(b, func(mark logMark) bool { return mark.at < m.agreedAt }); stored.Index > index {
		w.report(LogIgnored{m.id, old.id, index, stored.Index})
	}
}

// uploadLog makes one attempt to upload the log, and schedules the next one. first is true unless the last
// attempt of this task has succeeded.
func (a *agent) uploadLog(first bool, runs func() bool) {
	w, m := a.w, a.m
	if m.suspendedUntil > w.now {
		m.whenAwake(func() { a.uploadLog(first, runs) })
		return
	}
	if !runs() {
		return
	}
	c, now, err := m.cluster(), m.clock(), errNoServer
	isLinked := m.etcd.running && m.etcd.linked >= 0
	if c != nil && isLinked && c.leader != 0 {
		err = errUpload
		if w.backups.uploadFault(m) == uploadsWork {
			err = a.storeSegment(c, first)
		}
	}
	if err == nil && a.uploader.restorable {
		a.View.Log = model.KnownBackup{Cluster: c.id, Taken: now, Current: now}
		a.checkSaved(w.log.newestRange(c, m.storeID()))
	}
	before := a.View.Outcomes[model.LogKey]
	r, pause := a.RecordOutcome(model.LogKey, now, now, nil, err), w.cfg.LogEvery
	if first != (err != nil) || before.LastErr != r.LastErr { // a pass after each upload would slow down the simulation
		a.schedulePass()
		w.touch(model.SourcePeers)
	}
	if err != nil && r.Failures < 10 {
		pause = core.LogPause(r)
	}
	w.after(pause, func() { a.uploadLog(err != nil, runs) })
}

// storeSegment continues the stored log, or begins a new range.
func (a *agent) storeSegment(c *cluster, takesOver bool) (err error) {
	w, m, l := a.w, a.m, &a.w.log
	newest, index := l.newestRange(c, m.storeID()), c.committed(w.now)
	r, cause := newest, backuprules.NoCause
	if !backuprules.UploadsLog(a.ownData()) {
		return errDataDiffers
	}
	if takesOver = takesOver || newest == nil; takesOver {
		if cause, err = a.takeOver(newest); err != nil {
			return err
		}
	} else {
		cause = a.checkStore(newest)
	}
	if cause != backuprules.NoCause {
		r = &logRange{of: c, in: m.storeID(), first: index, began: m.clock(), lacking: map[model.InstanceID]bool{}}
	}
	if takesOver || r != newest {
		err = a.beginUploads(r)
	} else {
		err = m.storeLog(false)
	}
	if err != nil {
		return err
	}
	a.reportUse("the log")
	if r != newest {
		a.logf("begins a range of the log of cluster %s at %d, because %s", c.id, index, cause)
		l.ranges = append(l.ranges, r)
		if newest != nil {
			newest.replaced = r.began
		}
	} else if index <= r.end().Index {
		return nil
	}
	clear(r.lacking)
	point := model.LogPoint{Term: storedTerm, Index: index, Revision: c.revisionAt(index), Time: m.clock()}
	luck := l.rng.Float64()
	if r.marks = append(r.marks, logMark{LogPoint: point, at: w.now, damaged: luck < l.damages}); luck > 1-l.loses {
		w.loseSegment(r)
	}
	w.touch(model.SourceStore)
	return nil
}

// takeOver returns why the agent begins a new range after r, which can be nil. It returns an error if the agent
// can neither do that nor continue r.
func (a *agent) takeOver(r *logRange) (cause backuprules.Cause, _ error) {
	w := a.w
	lacks := r != nil && w.log.lacksNext(a.m, r)
	if cause = backuprules.AtStart(r.forRules(), a.m.clock()); cause != backuprules.NoCause || !lacks {
		return cause, nil
	}
	wait := backuprules.GapWaitOf(&a.View, backuprules.GapWait)
	if v := w.opt.Variant; v != nil && v.GapWait != 0 {
		wait = v.GapWait
	}
	// The real agent measures the wait with the monotonic clock, which has no steps.
	a.uploader.gap, cause = a.uploader.gap.AfterFailure(backuprules.EntryMissing, fmt.Sprint(r.of.id, r.end().Index), epoch.Add(w.now), wait)
	if cause == backuprules.NoCause {
		return cause, errLogGap
	}
	return cause, nil
}

// lacksNext decides whether a member that takes over lacks the entry after the end of a range. It does if it has
// joined later, and sometimes because it has received a snapshot.
func (l *storedLog) lacksNext(m *machine, r *logRange) bool {
	if !r.lacking[m.id] {
		me := r.of.find(m.disk.data.member)
		r.lacking[m.id] = me == nil || me.addedAt > r.end().at || l.rng.IntN(3) == 0
	}
	return r.lacking[m.id]
}

// publishLogRole makes the other agents read a new role.
func (a *agent) publishLogRole(role model.BackupRole) {
	if a.logRole != role {
		a.logRole = role
		a.w.touch(model.SourcePeers)
	}
}

// checkLog checks LogContinues for a cluster that has been healthy for a long time.
func (w *world) checkLog(c *cluster, store string) {
	r := w.log.newestRange(c, store)
	limit := 4 * w.cfg.LogEvery
	lags := func() bool { return r.end().Index < c.committed(w.now-limit) && w.now-r.end().at > limit }
	if limit != 0 && (r == nil || lags()) {
		w.check.fail(w.now, LogContinues, "the store lacks the log of cluster %s of the last %s, although an agent can upload it", c.id, limit)
	}
	reaches := func(b storedBackup) bool { return b.of == c && b.in == store && b.Index+1 >= r.first }
	if r != nil && !slices.ContainsFunc(w.backups.all, reaches) {
		w.check.fail(w.now, LogContinues, "no backup of cluster %s reaches its stored log, which begins at %d", c.id, r.first)
	}
}

// logVariants are the broken policies for the log.
func logVariants() []Variant {
	return append(storeCheckVariants(), []Variant{
		{Name: "log ignored after the loss of all nodes", Invariant: LogUsed, Restore: true, View: withoutLog},
		{Name: "survivor not compared with the log", Invariant: LogUsed, Recover: true, View: withoutLog},
		{Name: "survivor not compared with a damaged log again", Invariant: WriteKept, Recover: true, Decide: keepBackupAfterShortLog},
		{Name: "log left to the first follower", Invariant: LogContinues, Decide: onlyFirst(model.UploadLog{})},
		{Name: "a gap never begins a new range", Invariant: LogContinues, GapWait: 1000 * time.Hour},
		{Name: "each backup counts as a base", Invariant: LogContinues, Backup: reachAnyRange},
	}...)
}

// reachAnyRange makes a backup that exists look like one of a range that begins now.
func reachAnyRange(b *backuprules.Backup, now time.Time) { b.Time, b.Index = now, 1<<62 }

func withoutLog(_ model.Config, v *model.View) {
	h := model.History{}
	for id, c := range v.Store.Value {
		c.Backup.Log = model.LogPoint{}
		h[id] = c
	}
	outcomes := map[string]model.Outcome{}
	for key, o := range v.Outcomes {
		if found, ok := o.Result.(model.FoundBackup); ok {
			found.Log = model.LogPoint{}
			o.Result = found
		}
		outcomes[key] = o
	}
	v.Store.Value, v.Outcomes = h, outcomes
}

// keepBackupAfterShortLog continues with the snapshot alone, although only the log was newer than the survivor.
func keepBackupAfterShortLog(_ model.Config, v model.View, d *model.Decision) {
	write, ok := d.Action.(model.WriteRecord)
	if !ok || write.Record.Recovery == nil || v.Record.Recovery == nil {
		return
	}
	if r := *v.Record.Recovery; hasShortLog(v) && write.Record.Recovery.Snapshot.Log.Index < r.Snapshot.Log.Index {
		r.Snapshot.Log, write.Record.Recovery = model.LogPoint{}, &r
		d.Action = write
	}
}

// hasShortLog reports whether a replay of the stored log has ended early.
func hasShortLog(v model.View) bool {
	for _, o := range v.Outcomes {
		if _, short := o.Result.(model.ShortLog); short {
			return true
		}
	}
	return false
}
