package model

import (
	"math"
	"testing"
	"time"
)

func TestFirstRevision(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	const clock = 3_153_600_000_000
	for _, c := range []struct {
		name    string
		now     time.Time
		history History
		want    int64
	}{
		{"no store", now, nil, clock},
		{"a chain of an earlier release", now, History{1: {Revision: 32}, 2: {Revision: 1_000_000_133}}, clock},
		{"a restore a second ago", now, History{1: {Revision: clock - 100_000, Started: now.Add(-time.Second)}}, clock},
		{"an earlier clock was ahead", now, History{1: {Revision: 32}, 2: {Revision: 2 * clock}}, 2*clock + RevisionBump},
		{"the clock is in 1970", time.Unix(0, 0), History{1: {Revision: 32}}, 32 + RevisionBump},
		{"the clock is in 1970, and a record has no revision", time.Unix(0, 0), History{1: {Revision: 32}, 2: {Started: now}}, clock + RevisionBump},
		{"an impossible revision", now, History{1: {Revision: math.MaxInt64}}, clock},
	} {
		if got := FirstRevision(c.history.HighestRevision(), c.now); got != c.want {
			t.Errorf("%s: the new cluster begins at revision %d, want %d", c.name, got, c.want)
		}
	}
}
