package maintain_test

import (
	"slices"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/rulestest"
)

// TestVerdictOfAnotherNode follows what the second node shows after the first agent has tested a restore.
func TestVerdictOfAnotherNode(t *testing.T) {
	for _, c := range []struct {
		verdict  model.TestVerdict
		store    string
		snapshot time.Duration
		warning  string
		saved    bool
	}{
		{model.TestPassed, "", time.Second, "", true},
		{model.TestNotRun, "", time.Second, "RestoreUntested", true},
		{model.TestFailed, "", time.Second, "RestoreTestFailed", false},
		{model.TestFailed, "", 15 * time.Second, "RestoreTestFailed", true},
		{model.TestFailed, "own", time.Second, "RestoreTestFailed", false}, // the second node has no upload of its own
	} {
		now, taken := rulestest.T0.Add(20*time.Second), rulestest.T0.Add(c.snapshot)
		n := rulestest.BackupNode{LogEvery: 10 * time.Second, Uploaded: model.KnownBackup{Cluster: 9, Taken: now, Current: now},
			Found: model.KnownBackup{Cluster: 9, Taken: taken, Current: taken}}
		n.First.StoreUse.ID = c.store
		n.First.RestoreTest = &model.RestoreTest{Verdict: c.verdict, Cluster: 9, Node: "i-1", Time: rulestest.T0.Add(10 * time.Second)}
		d, warning := n.At(20*time.Second), ""
		if i := slices.IndexFunc(d.Warnings, func(w model.Warning) bool { return w.Name == "RestoreTestFailed" || w.Name == "RestoreUntested" }); i >= 0 {
			warning = d.Warnings[i].Name
		}
		if warning != c.warning || d.SavedUntil.IsZero() == c.saved || (d.RestoreTest != nil) != (c.store == "") {
			t.Errorf("%+v: got the warning %q, the time %s and the test %+v", c, warning, d.SavedUntil, d.RestoreTest)
		}
	}
}
