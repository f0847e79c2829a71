package model

import "time"

// These limits define a slow member, for the warnings and for the moves of the leadership.
const (
	// SlowFor is how long the syncs of a member must take more than [SlowSync].
	SlowFor = time.Minute
	// ClearlySlower is the factor between the syncs of a slow member and those of a clearly faster one.
	ClearlySlower = 5
)

// IsSlow reports whether the syncs have been slow for a minute, whatever those of other members take.
func (s SyncSigns) IsSlow() bool { return s.SlowFor >= SlowFor }

// ClearlySlowerThan reports whether most syncs of the last minute were slow, and took five times as long as
// those of another member. It is false if either time is unknown.
func (s SyncSigns) ClearlySlowerThan(other SyncSigns) bool {
	bothKnown := s.Time.Known && other.Time.Known
	return bothKnown && s.Time.Value > SlowSync && s.Time.Value >= ClearlySlower*other.Time.Value
}
