package model

// Retention tells which regular backups stay in a store. A backup stays if any field keeps it. The
// zero value keeps all backups.
type Retention struct {
	// Last is how many of the newest backups stay.
	Last int
	// Hourly, Daily and Weekly are the numbers of hours, days and weeks whose last backup stays. Only
	// periods with a backup count, so neither a long outage nor a jump of a clock empties the store.
	// Days and weeks begin at midnight UTC, and weeks on Monday.
	Hourly, Daily, Weekly int
}

// On reports whether old backups are deleted.
func (r Retention) On() bool { return r != Retention{} }
