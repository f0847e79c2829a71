package model

import "time"

// Retention tells which regular backups stay in a store. A backup stays if any field keeps it. The
// zero value keeps all backups.
type Retention struct {
	// Last is how many of the newest backups stay.
	Last int
	// Hourly, Daily and Weekly are the numbers of hours, days and weeks whose last backup stays. Only
	// periods with a backup count, so neither a long outage nor a jump of a clock empties the store.
	// Days and weeks begin at midnight UTC, and weeks on Monday.
	Hourly, Daily, Weekly int
	// Manual is for how long a backup stays that an operator has made.
	Manual time.Duration
	// IsDefault reports whether no operator has chosen the retention. It then applies only to the backups that were
	// made under it, so that an upgrade deletes none.
	IsDefault bool
}

// On reports whether old backups are deleted.
func (r Retention) On() bool { return r.Last != 0 || r.Hourly != 0 || r.Daily != 0 || r.Weekly != 0 }

// WithManual returns the retention with its longest period as Manual. every is the interval of the backups.
func (r Retention) WithManual(every time.Duration) Retention {
	r.Manual = max(time.Duration(r.Last)*every, time.Duration(max(r.Hourly, 24*r.Daily, 7*24*r.Weekly))*time.Hour)
	return r
}
