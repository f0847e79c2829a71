package backuprules

import (
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

func TestPausesBetweenRestoreTests(t *testing.T) {
	now := time.Unix(1e9, 0)
	if got := NextTest(nil, now).Sub(now); got != FirstTestAfter {
		t.Errorf("the first test is due after %s", got)
	}
	last := TestAfter(nil, model.RestoreTest{Verdict: model.TestPassed, Cluster: 1, Time: now})
	for i, minutes := range []time.Duration{1440, 15, 30, 60, 120, 240, 480, 960, 1440, 1440} {
		next := NextTest(last, time.Time{})
		if got := next.Sub(last.Time); got != minutes*time.Minute || !last.LastPassed.Equal(now) {
			t.Errorf("after %d failures: got a pause of %s and %+v, want %d minutes and the time of the first test", i, got, last, minutes)
		}
		last = TestAfter(last, model.RestoreTest{Verdict: model.TestFailed, Cluster: 1, Time: next})
	}
	if LaterTest(nil, last, 1, now) != nil || LaterTest(last, nil, 2, last.Time) != nil || LaterTest(nil, last, 1, last.Time) != last {
		t.Error("only a result of this cluster that is not from the future must count")
	}
}
