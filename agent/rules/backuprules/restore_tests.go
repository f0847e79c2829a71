package backuprules

import (
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

const (
	// TestEvery is the interval between two tests of a restore.
	TestEvery = 24 * time.Hour
	// FirstTestAfter is for how long an agent makes the backups before it tests a store that has no result. A new
	// cluster has data and a log by then.
	FirstTestAfter = 10 * time.Minute
	// firstRetest is long enough for an alert. The pause doubles with each further test that does not pass, which
	// also limits the snapshots that such tests cause.
	firstRetest = 15 * time.Minute
	// testClockAhead is by how much the clock of another node can be ahead.
	testClockAhead = 5 * time.Minute
)

// TestCounts reports whether a result, which can be nil, says something about a cluster. One from the future would
// otherwise hide all later ones.
func TestCounts(t *model.RestoreTest, cluster model.ClusterID, now time.Time) bool {
	return t != nil && t.Cluster == cluster && t.Time.Before(now.Add(testClockAhead))
}

// LaterTest returns the later one of the results that count, or nil.
func LaterTest(a, b *model.RestoreTest, cluster model.ClusterID, now time.Time) *model.RestoreTest {
	switch countsA, countsB := TestCounts(a, cluster, now), TestCounts(b, cluster, now); {
	case countsB && (!countsA || b.Time.After(a.Time)):
		return b
	case countsA:
		return a
	}
	return nil
}

// NextTest returns when the test after the last one is due. Without one, since is when the agent began to make the backups.
func NextTest(last *model.RestoreTest, since time.Time) time.Time {
	switch {
	case last == nil:
		return since.Add(FirstTestAfter)
	case last.Verdict == model.TestPassed:
		return last.Time.Add(TestEvery)
	}
	return last.Ended().Add(min(firstRetest<<min(max(last.Repeats-1, 0), 10), TestEvery))
}

// TestAfter returns a new result with what it inherits from the last one, which can be nil.
func TestAfter(last *model.RestoreTest, next model.RestoreTest) *model.RestoreTest {
	switch {
	case next.Verdict == model.TestPassed:
		next.LastPassed = next.Time
	case last == nil:
		next.Repeats = 1
	default:
		next.LastPassed, next.Repeats = last.LastPassed, last.Repeats+1
	}
	return &next
}

// MayTest reports whether a test can begin. It waits for each disruption and comparison, and while the right data is in doubt.
func MayTest(v *model.View, d *model.Decision) bool {
	for _, f := range v.Peers {
		if f.Known() && f.Value.Verify.Comparing {
			return false
		}
	}
	inDoubt := d.Evidence.Alarm || d.Evidence.Findings.Differing(v.Members.Value.Voters()).AnyDiffers() || model.OldestUnsettled(v.Breaks).Cluster != 0
	return d.BackupRole.Makes() && !EndsTest(v, d) && !d.Verify.Comparing && !inDoubt && len(v.Lock.Value.Holders) == 0
}

// EndsTest reports whether a running test must leave the disk and the memory to a last backup or a recovery.
func EndsTest(v *model.View, d *model.Decision) bool {
	return v.Record.Terminating != nil || d.Summary.State == model.ClusterDown
}
