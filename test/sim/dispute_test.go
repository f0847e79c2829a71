package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// The scenes in which the quorum is lost while three copies differ.
var (
	disputedSurvivor = scene{3, nil, func(w *world, all []*machine) {
		w.find(all[0], all[1])
		w.wait(2 * time.Minute)
		lose(all[1], all[2])
		w.wait(20 * time.Minute)
	}}
	allLostInDispute = scene{3, func(w *world) { withBackups(w); w.cfg.Restore = model.RestoreNewest }, func(w *world, all []*machine) {
		w.find(all[0], all[1])
		w.wait(2 * time.Minute)
		lose(all...)
		w.wait(20 * time.Minute)
	}}
)

// TestLossInDispute checks that the agents wait for an operator, and say why.
func TestLossInDispute(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		scene
		o    Options
		says string
	}{
		"a survivor":       {disputedSurvivor, Options{Recover: true}, "disputed"},
		"only the backups": {allLostInDispute, Options{Restore: true}, "disputed"},
		"only the volumes": {scene{3, nil, allLostInDispute.play}, Options{Recover: true, Volumes: true}, "differed"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c.o.Seed = 1
			said := ""
			w := scene{c.voters, c.setUp, func(w *world, all []*machine) {
				c.play(w, all)
				s := w.notTerminated()[0].readStatus()
				if said = s.Cause; w.hasLeader() || s.Kind != model.StepDecide {
					t.Errorf("a cluster serves: %t; the status says %q, and advises %+v", w.hasLeader(), s.Text(), s.NextStep)
				}
			}}.run(c.o)
			if !strings.Contains(said, c.says) {
				t.Errorf("the status says %q, want %q", said, c.says)
			}
			w.checkInvariants(t, 0)
		})
	}
}

// TestLogInDispute checks that a dispute does not stop the uploads of the log.
func TestLogInDispute(t *testing.T) {
	t.Parallel()
	w := scene{3, func(w *world) { withBackups(w); w.cfg.LogEvery = simulatedLogEvery }, func(w *world, all []*machine) {
		w.find(all[0], all[1])
		w.wait(15 * time.Minute)
		w.checkLog(w.current(), "")
	}}.run(Options{Seed: 1})
	w.checkInvariants(t, 0)
}
