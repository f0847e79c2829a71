package report_test

import (
	"slices"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/rules/rulestest"
)

// TestLateAfterRestart has a new agent that first hears from a former uploader.
func TestLateAfterRestart(t *testing.T) {
	old := model.KnownBackup{Cluster: 9, Taken: rulestest.T0.Add(-2 * time.Hour), Current: rulestest.T0.Add(-2 * time.Hour)}
	for _, c := range []struct {
		after          time.Duration
		examines, want bool
	}{{time.Second, false, false}, {20 * time.Second, false, true}, {time.Second, true, true}} {
		n := rulestest.BackupNode{View: model.View{Examines: c.examines}, LogEvery: 5 * time.Second, Found: old, Uploaded: old}
		warnings := n.At(c.after).Warnings
		for _, p := range []*problem.Problem{problem.LogLate, problem.BackupLate} {
			if got := slices.ContainsFunc(warnings, func(w model.Warning) bool { return w.Name == p.Name }); got != c.want {
				t.Errorf("%+v: %s is raised: %t", c, p.Name, got)
			}
		}
	}
}
