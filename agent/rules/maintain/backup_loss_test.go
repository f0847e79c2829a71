package maintain_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/rules/rulestest"
)

// TestLostFiles follows what the second node shows after the first agent has missed files in the store.
func TestLostFiles(t *testing.T) {
	n := rulestest.BackupNode{LogEvery: 10 * time.Second, First: model.Peer{Log: model.LogReport{Role: model.BackupsWorking}}}
	lost := model.LostFiles{Cluster: 9, At: rulestest.T0.Add(15 * time.Second), What: "a snapshot"}
	for _, c := range []struct {
		at, uploaded time.Duration
		newest       bool
		saved        bool
		warning      string
	}{
		{20 * time.Second, 10 * time.Second, false, true, "earlier moments can be lost"},
		{21 * time.Second, 10 * time.Second, true, false, "the newest writes cannot be restored"},
		{30 * time.Second, 25 * time.Second, true, true, "earlier moments can be lost"},
		{61 * time.Minute, 61 * time.Minute, true, true, ""},
	} {
		lost.Newest, n.Uploaded = c.newest, model.KnownBackup{Cluster: 9, Taken: rulestest.T0.Add(c.uploaded), Current: rulestest.T0.Add(c.uploaded)}
		n.First.Log.Lost = lost.AgeAt(rulestest.T0.Add(c.at))
		d, warning := n.At(c.at), ""
		if i := slices.IndexFunc(d.Warnings, func(w model.Warning) bool { return w.Name == problem.BackupsLost.Name }); i >= 0 {
			warning = d.Warnings[i].Detail
		}
		if d.SavedUntil.IsZero() == c.saved || !strings.Contains(warning, c.warning) || (warning == "") != (c.warning == "") {
			t.Errorf("after %s: saved until %s, warning %q; want a time: %t, and %q", c.at, d.SavedUntil, warning, c.saved, c.warning)
		}
	}
}

// TestLostSnapshot has no log. The second node must not show the age of a snapshot that the first one has missed.
func TestLostSnapshot(t *testing.T) {
	n, at := rulestest.BackupNode{First: model.Peer{BackupRole: model.BackupsWorking}}, 20*time.Second
	n.First.Log.Lost = model.LostAge{Cluster: 9, Age: 5 * time.Second, What: "a snapshot", Newest: true}
	for _, age := range []time.Duration{10 * time.Second, time.Second} {
		n.Found = model.KnownBackup{Cluster: 9, Taken: rulestest.T0.Add(at - age), Current: rulestest.T0.Add(at - age)}
		d, replaced := n.At(at), age == time.Second
		i := slices.IndexFunc(d.Warnings, func(w model.Warning) bool { return w.Name == problem.BackupsLost.Name })
		if i < 0 || d.NewestBackup.Taken.IsZero() == replaced || strings.Contains(d.Warnings[i].Detail, "the newest writes are saved") != replaced {
			t.Errorf("a backup of %s ago: got %+v and the warnings %v; want a warning, and a backup: %t", age, d.NewestBackup, d.Warnings, replaced)
		}
	}
}
