package backupjobs

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/quorumd/quorumd/agent/internal/logentry"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/sleep"
)

// maxNotes is enough for a note in each second of four hours. Then the older notes become less precise.
const maxNotes = 4 * 3600

// logTimes remembers by when the member had the entries that are not uploaded yet. etcd's log has no times, so all
// writes during an outage of the store would otherwise get the time of its end.
type logTimes struct {
	mu      sync.Mutex
	cluster model.ClusterID
	notes   []timeNote // the oldest first
	// noted is when the agent last knew the end of the member's log.
	noted time.Time
}

// timeNote says that the member had all entries up to an index by a time.
type timeNote struct {
	index uint64
	at    time.Time
	// late reports whether the entries can be much older, because the agent had not looked for a while.
	late bool
}

// noteGap is well above the usual time between two notes.
const noteGap = 5 * readLogEvery

// note records that the member has had an entry by a time. isEnd reports whether it has no later one.
func (t *logTimes) note(cluster model.ClusterID, index uint64, at time.Time, isEnd bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if cluster != t.cluster {
		t.cluster, t.notes = cluster, nil
	}
	next := timeNote{index, at, time.Since(t.noted) > noteGap}
	if isEnd {
		t.noted = time.Now()
	}
	if n := len(t.notes); index == 0 || n > 0 && t.notes[n-1].index >= index {
		return
	}
	if len(t.notes) == maxNotes {
		for i := range maxNotes / 2 {
			first, second := t.notes[2*i], t.notes[2*i+1]
			t.notes[i] = timeNote{second.index, second.at, first.late || second.late || second.at.Sub(first.at) > noteGap}
		}
		t.notes = t.notes[:maxNotes/2]
	}
	t.notes = append(t.notes, next)
}

// date returns an entry with the earliest time by which the member is known to have had it.
func (t *logTimes) date(cluster model.ClusterID, e logentry.Entry) logentry.Entry {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch i := t.first(e.Index); {
	case cluster != t.cluster:
	case i < len(t.notes):
		e.Read, e.Late = model.FirstOf(e.Read, t.notes[i].at), e.Late && t.notes[i].late
	default: // the entry is newer than the last note
		e.Late = e.Late && time.Since(t.noted) > noteGap
	}
	return e
}

// first returns the position of the first note that covers an entry.
func (t *logTimes) first(index uint64) int {
	i, _ := slices.BinarySearchFunc(t.notes, index, func(n timeNote, index uint64) int { return cmp.Compare(n.index, index) })
	return i
}

// forgetBefore removes the notes that cover only entries before an index.
func (t *logTimes) forgetBefore(index uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.notes = slices.Delete(t.notes, 0, t.first(index))
}

func (t *logTimes) age() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Since(t.noted)
}

// noteTimes reads the member's index while the uploads fail or wait for the store, until ctx ends.
func (l *LogUploader) noteTimes(ctx context.Context, times *logTimes) {
	const late = readLogEvery + readLogEvery/4 // uploads that work make a note before that
	for sleep.For(ctx, max(late-times.age(), readLogEvery/2)) {
		if times.age() < late {
			continue
		}
		v := l.View()
		if db, err := l.Client.Database(ctx, v.MemberURL()); err == nil { // the uploads report the error
			times.note(db.Cluster, db.Applied, time.Now().UTC().Truncate(time.Millisecond).Add(time.Millisecond), true)
		}
	}
}
