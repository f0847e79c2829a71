package backup

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// Retention tells which regular backups stay in a store.
type Retention = model.Retention

// minLast is the lowest value of Retention.Last that takes effect. A restore that has just chosen
// the newest backup then has at least one interval to download it.
const minLast = 2

// Keep is a reason why a backup stays.
type Keep string

// The reasons.
const (
	KeepLast   Keep = "last"
	KeepHourly Keep = "hourly"
	KeepDaily  Keep = "daily"
	KeepWeekly Keep = "weekly"
	// KeepManual is for a backup that an operator has made.
	KeepManual Keep = "made by an operator"
	// KeepNewest is for the good backup with the most writes of its cluster.
	KeepNewest Keep = "newest of its cluster"
	// KeepBreak is for the last good backup before the data of its cluster went back.
	KeepBreak Keep = "last before the data went back"
	// KeepConfirmed is for the confirmed backup with the most writes.
	KeepConfirmed Keep = "newest confirmed"
	// KeepLog is for a backup with which a replay of the stored log begins.
	KeepLog Keep = "base of the log"
	// KeepFuture is for a backup whose time has not come yet, so a clock is wrong.
	KeepFuture Keep = "time in the future"
	// KeepLate is for a backup that a cluster has made after another cluster replaced it. The cluster
	// possibly still runs, with other data.
	KeepLate Keep = "made after its cluster was replaced"
	// KeepFinal is for a final backup among the regular ones.
	KeepFinal Keep = "final"
	// KeepUnreadable is for a backup whose description cannot be read.
	KeepUnreadable Keep = "unreadable"
)

// Entry is what a [Retention] means for one backup.
type Entry struct {
	Name string `json:"name"`
	// Time is when the backup was made, as far as the store shows it.
	Time time.Time `json:"time"`
	// Keep has the reasons why the backup stays. Without a reason, it is deleted.
	Keep []Keep `json:"keep"`
	// Incomplete reports whether these are only the remains of an upload or of a deletion.
	Incomplete bool `json:"incomplete,omitempty"`
	// Error is why the description cannot be read.
	Error string `json:"error,omitempty"`

	summary
	files []file
	// flawed reports whether the backup is cut, or has failed a test. It is deleted no sooner for that, but takes no other's place.
	flawed bool
	// apart reports whether the backup stays without taking the place of another one.
	apart bool
}

// setApart keeps a backup whose position among the others is unknown.
func (e *Entry) setApart(why Keep) { e.Keep, e.apart = append(e.Keep, why), true }

// correctTimes corrects the times of one cluster's backups if the clock of a node was wrong. The
// store's own time is no replacement in general, because a copy of the store changes it.
func correctTimes(backups []*Entry) {
	slices.SortStableFunc(backups, func(a, b *Entry) int {
		return cmp.Or(cmp.Compare(revisionOf(a.Name), revisionOf(b.Name)), a.stored.Compare(b.stored))
	})
	// Only uncorrected times count here. Otherwise, one correction in a copy of the store would give all
	// later backups the time of the copy.
	var latest, older *Entry // older is the latest backup with fewer writes than e
	// The revision of a marked backup can be wrong, and the store's time is that of the mark.
	backups = slices.DeleteFunc(backups, func(e *Entry) bool { return e.marked && !e.Time.After(e.stored) })
	for i, e := range backups {
		if i > 0 && revisionOf(e.Name) != revisionOf(backups[i-1].Name) {
			older = latest
		}
		// No backup is made after it is stored, or before one that has fewer writes and was stored earlier.
		if e.Time.After(e.stored) || older != nil && e.Time.Before(older.Time) && e.stored.After(older.stored) {
			e.Time = e.stored
		} else if latest == nil || e.Time.After(latest.Time) {
			latest = e
		}
	}
}

// retain adds the reasons of the retention to the backups that stay. The backups must be sorted, the
// newest first. A marked backup never takes the place of a good one.
func retain(r Retention, backups []*Entry) {
	periods := []struct {
		why    Keep
		length time.Duration
		left   int
		last   time.Time // the beginning of the last period that has got its backup
	}{
		{why: KeepHourly, length: time.Hour, left: r.Hourly},
		{why: KeepDaily, length: 24 * time.Hour, left: r.Daily},
		{why: KeepWeekly, length: 7 * 24 * time.Hour, left: r.Weekly}, // Truncate counts from a Monday
	}
	last := max(r.Last, minLast)
	var newest time.Time // the ages count from it, so that an outage deletes nothing
	for _, e := range backups {
		if e.apart || e.Incomplete {
			continue
		}
		if last > 0 {
			e.Keep = append(e.Keep, KeepLast)
		}
		if newest = model.LastOf(newest, e.Time); e.manual && newest.Sub(e.Time) < r.Manual {
			e.Keep = append(e.Keep, KeepManual)
		}
		if e.marked {
			continue
		}
		if !e.flawed {
			last--
		}
		for i := range periods {
			p := &periods[i]
			if begin := e.Time.Truncate(p.length); p.left > 0 && !begin.Equal(p.last) {
				if e.Keep = append(e.Keep, p.why); !e.flawed {
					p.left, p.last = p.left-1, begin
				}
			}
		}
	}
}
