package sim

import (
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/core"
	"github.com/quorumd/quorumd/agent/model"
)

const (
	// LogUsed requires that a recovery has all of the stored log that a replay can confirm, unless an operator
	// has named a snapshot, or the survivor could not read the store.
	LogUsed Invariant = "LogUsed"
	// LogContinues requires that the store can restore a recent entry of a healthy cluster, if the agent of any
	// voter can upload the log.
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

var errLogGap = errors.New("the log of this node's member lacks the next entry")

// storedLog simulates the log in the backup store.
type storedLog struct {
	rng    *rand.Rand
	ranges []*logRange
	// damages is the share of segments that no replay can use. Their names do not show that.
	damages float64
	// unread has the machines whose last search for a backup has failed.
	unread map[model.InstanceID]bool
}

// logRange is a part of a cluster's log without a gap.
type logRange struct {
	of    *cluster
	first uint64
	marks []logMark
	// lacking has the machines whose member lacks the entry after the last mark, and since when they know.
	lacking map[model.InstanceID]time.Duration
}

// logMark is the end of a segment.
type logMark struct {
	model.LogPoint
	at      time.Duration
	damaged bool
}

func (r *logRange) end() logMark { return r.marks[len(r.marks)-1] }

// planLog turns on the log in half of the worlds with backups.
func (w *world) planLog() {
	w.log = storedLog{rng: rand.New(rand.NewPCG(w.opt.Seed, 0x6c6f67)), unread: map[model.InstanceID]bool{}}
	if w.cfg.BackupEvery != 0 && w.opt.plan == nil && w.log.rng.IntN(2) == 0 {
		w.cfg.LogEvery, w.log.damages = simulatedLogEvery, []float64{0, 0.02, 0.3}[w.log.rng.IntN(3)]
	}
}

// newestRange returns the range that an uploader continues, or nil.
func (l *storedLog) newestRange(c *cluster) *logRange {
	for _, r := range slices.Backward(l.ranges) {
		if r.of == c {
			return r
		}
	}
	return nil
}

// after returns the segments that follow a backup.
func (l *storedLog) after(b storedBackup) (marks []logMark) {
	for _, r := range l.ranges {
		if r.of == b.of && !b.Final && r.first <= b.Index+1 && r.end().Index > b.Index && (marks == nil || r.end().Index > marks[len(marks)-1].Index) {
			marks = r.marks[slices.IndexFunc(r.marks, func(m logMark) bool { return m.Index > b.Index }):]
		}
	}
	return marks
}

// withLog returns a backup with the end of its log, as the names of the files show it.
func (l *storedLog) withLog(b storedBackup) model.FoundBackup {
	if marks := l.after(b); marks != nil {
		b.Log = marks[len(marks)-1].LogPoint
	}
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

// checkLogUsed checks LogUsed for a machine that continues a cluster with the entries up to an index.
func (m *machine) checkLogUsed(old *cluster, index uint64) {
	w := m.w
	b := w.backups.newest(old.id)
	if b.of == nil || b.at >= m.agreedAt || w.log.unread[m.id] || w.cfg.Restore == model.RestoreOff || old.refuses(m.version) != "" {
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
	if c != nil && m.etcd.running && m.etcd.linked >= 0 && c.leader != 0 {
		if err = errUpload; w.backups.uploadFault(m) == uploadsWork {
			err = a.storeSegment(c, first)
		}
	}
	if err == nil {
		a.View.Log = model.KnownBackup{Cluster: c.id, Taken: now, Current: now}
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

// storeSegment continues the stored log, or begins a new range with a snapshot. A member that takes over
// lacks the next entry if it has joined later, and sometimes because it has received a snapshot.
func (a *agent) storeSegment(c *cluster, takesOver bool) error {
	w, m, l := a.w, a.m, &a.w.log
	r, index := l.newestRange(c), c.committed(w.now)
	if me := c.find(m.disk.data.member); r != nil && takesOver {
		since, lacks := r.lacking[m.id]
		if !lacks && (me == nil || me.addedAt > r.end().at || l.rng.IntN(3) == 0) {
			r.lacking[m.id], since, lacks = w.now, w.now, true
		}
		if lacks && w.now-since < 15*time.Second {
			return errLogGap
		} else if lacks {
			r = nil
		}
	}
	if r == nil {
		if err := m.storeSnapshot(model.ExtraFile); err != nil {
			return err
		}
	} else if err := m.storeLog(takesOver); err != nil {
		return err
	}
	a.reportUse("the log")
	if r == nil {
		a.logf("begins a range of the log of cluster %s at %d", c.id, index)
		a.recordOwnCluster(c)
		r = &logRange{of: c, first: index, lacking: map[model.InstanceID]time.Duration{}}
		l.ranges = append(l.ranges, r)
		w.backups.add(c, index, m.copy(), false, m.clock())
	} else if index <= r.end().Index {
		return nil
	}
	clear(r.lacking)
	point := model.LogPoint{Term: 1, Index: index, Revision: c.revisionAt(index), Time: m.clock()}
	r.marks = append(r.marks, logMark{point, w.now, l.rng.Float64() < l.damages})
	w.touch(model.SourceStore)
	return nil
}

// publishLogRole makes the other agents read a new role.
func (a *agent) publishLogRole(role model.BackupRole) {
	if a.logRole != role {
		a.logRole = role
		a.w.touch(model.SourcePeers)
	}
}

// checkLog checks LogContinues for a cluster that has been healthy for a long time.
func (w *world) checkLog(c *cluster) {
	r := w.log.newestRange(c)
	if limit := 4 * w.cfg.LogEvery; limit != 0 && (r == nil || r.end().Index < c.committed(w.now-limit) && w.now-r.end().at > limit) {
		w.check.fail(w.now, LogContinues, "the store lacks the log of cluster %s of the last %s, although an agent can upload it", c.id, limit)
	}
}

// logVariants are the broken policies for the log.
func logVariants() []Variant {
	return []Variant{
		{Name: "log ignored after the loss of all nodes", Invariant: LogUsed, Restore: true, View: withoutLog},
		{Name: "survivor not compared with the log", Invariant: LogUsed, Recover: true, View: withoutLog},
		{Name: "survivor not compared with a damaged log again", Invariant: WriteKept, Recover: true, Decide: keepBackupAfterShortLog},
		{Name: "log left to the first follower", Invariant: LogContinues, Decide: onlyFirst(model.UploadLog{})},
	}
}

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
	if write, ok := d.Action.(model.WriteRecord); ok && write.Why == "log shortened" {
		r := *v.Record.Recovery
		r.Snapshot.Log, write.Record.Recovery = model.LogPoint{}, &r
		d.Action = write
	}
}
