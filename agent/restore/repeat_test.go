package restore

import (
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/host/record"
)

// TestRepeats checks which command continues with the data of an earlier one.
func TestRepeats(t *testing.T) {
	const advised = "quorumd restore --time 2026-01-02T03:04:05Z"
	typed := Options{Selection: "--time=10m"}
	for name, c := range map[string]struct {
		phase record.Phase
		age   time.Duration
		o     Options
		want  bool
	}{
		"as typed":                     {record.PhaseBuilding, 0, typed, true},
		"as advised, a day later":      {record.PhaseRestored, 24 * time.Hour, Options{Selection: "--time=2026-01-02T03:04:05Z", Command: advised}, true},
		"another moment":               {record.PhaseRestored, 0, Options{Selection: "--time=20m"}, false},
		"with all leases":              {record.PhaseRestored, 0, Options{Selection: typed.Selection, KeepLeases: true}, false},
		"without the leases":           {record.PhaseRestored, 0, Options{Selection: typed.Selection, DropLeases: true}, false},
		"a dry run":                    {record.PhaseRestored, 0, Options{Selection: typed.Selection, DryRun: true}, false},
		"the success was not reported": {record.PhaseServing, time.Minute, typed, true},
		"that was yesterday":           {record.PhaseServing, 24 * time.Hour, typed, false},
		"the success was reported":     {record.PhaseDone, 0, typed, false},
	} {
		saved := record.Restore{Phase: c.phase, Since: time.Now().Add(-c.age), Command: advised, Data: &record.RestoredData{Selection: typed.Selection}}
		if got := c.o.repeats(saved); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
