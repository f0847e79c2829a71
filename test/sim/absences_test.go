package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/daemon/core"
	"github.com/quorumd/quorumd/agent/model"
)

// afterPowerCut returns a scene that begins while the last machine is off.
func afterPowerCut(s scene) scene {
	return scene{s.voters, s.setUp, func(w *world, all []*machine) {
		w.wait(time.Minute)
		all[len(all)-1].cutPower(2 * time.Minute)
		w.wait(30 * time.Second)
		s.play(w, all)
	}}
}

var settingIsChanged = changeScene(func(w *world, all []*machine) { w.restartAll(setting(works), all) })

// rebootsAfterCalm installs an update on a machine. It returns an error unless the reboot begins between five and six minutes from now.
func (w *world) rebootsAfterCalm(m *machine) error {
	w.installUpdate(m)
	took, _ := w.until(10*time.Minute, func() bool { return m.sys.shuttingDown })
	if took < calmRun-reportAge || took > calmRun+time.Minute {
		return fmt.Errorf("%s reboots after %s, want about five minutes", m.id, took)
	}
	return nil
}

func TestAbsences(t *testing.T) {
	t.Parallel()
	before := func(w *world) error { withReboots(w); return nil }
	forgets := Variant{Name: "absences forgotten", State: forgetAbsences}
	// returns lets time pass until all voters serve again.
	returns := func(w *world) error {
		return w.within(10*time.Minute, "the return", func() bool { return w.servesWith(3) })
	}
	after := func(name string, fault func(w *world, all []*machine)) story {
		return story{name: name, voters: 3, before: before, broken: forgets, play: func(w *world, all []*machine) error {
			w.wait(time.Minute)
			fault(w, all)
			if err := returns(w); err != nil {
				return err
			}
			return w.rebootsAfterCalm(all[1])
		}}
	}
	checkStories(t, []story{
		{name: "the power fails again soon", voters: 3, before: before, broken: forgets, play: func(w *world, all []*machine) error {
			all[2].cutPower(2 * time.Minute)
			w.installUpdate(all[1])
			for range 3 {
				if err := returns(w); err != nil {
					return err
				}
				w.wait(20 * time.Second)
				all[2].cutPower(time.Minute)
				if w.reboots != 0 || all[1].sys.shuttingDown {
					return fmt.Errorf("%s reboots between two crashes of %s", all[1].id, all[2].id)
				}
			}
			return w.within(7*time.Minute, "the reboot", func() bool { return all[1].sys.shuttingDown })
		}},
		after("a machine returns between two probes", func(_ *world, all []*machine) { all[2].cutPower(time.Second) }),
		after("etcd crashes once", func(_ *world, all []*machine) { all[2].exit("killed") }),
		after("all machines crash", func(_ *world, all []*machine) {
			for _, m := range all {
				m.cutPower(time.Minute)
			}
		}),
		after("the machine returns without its agent", func(w *world, all []*machine) {
			all[2].installedAt = w.now + 7*time.Minute
			w.at(all[2].installedAt, all[2].startAgent)
			all[2].cutPower(time.Minute)
		}),
		after("only one agent remembers the absence", func(w *world, all []*machine) {
			all[2].cutPower(time.Minute)
			w.wait(time.Minute + 10*time.Second)
			all[1].restartAgent(time.Second)
			all[2].restartAgent(time.Second)
		}),
		{name: "all agents restart after the return", voters: 3, before: before, broken: forgets, play: func(w *world, all []*machine) error {
			w.wait(time.Minute)
			all[2].cutPower(time.Minute)
			if err := returns(w); err != nil {
				return err
			}
			w.after(20*time.Second, func() {
				for _, m := range all {
					m.restartAgent(time.Second)
				}
			})
			return w.rebootsAfterCalm(all[1])
		}},
	})
}

// TestPlannedWorkIsNoAbsence checks that no agent takes a rolling reboot or a replacement of each node for an absence.
func TestPlannedWorkIsNoAbsence(t *testing.T) {
	t.Parallel()
	for name, setUp := range map[string]func(*world){"by the agents": withReboots, "by FleetLock clients": withFleetLock} {
		w := scene{3, setUp, func(w *world, all []*machine) {
			w.decided = noReturns(t, name)
			w.installUpdates(nil)
			took, done := w.until(time.Hour, func() bool { return w.reboots == 3 && w.servesWith(3) && len(w.current().lock.holders) == 0 })
			if !done {
				t.Errorf("%s: got %d reboots, want 3", name, w.reboots)
			}
			t.Logf("%s: three reboots take %s", name, took)
			for _, m := range all {
				w.groupTerminates(m)
				if err := w.within(time.Hour, "the replacement", func() bool { return ended(m)() && w.servesWith(3) }); err != nil {
					t.Error(err)
				}
			}
		}}.run(Options{Seed: 1})
		report(t, w.result())
	}
}

func noReturns(t *testing.T, name string) func(model.View, core.Work) {
	failed := false
	return func(v model.View, w core.Work) {
		if all := w.Decision.Returns; len(all) > 0 && !failed {
			failed = true
			t.Errorf("%s: at %s, %s reports the returns %v", name, v.Now, v.Self.Instance, all)
		}
	}
}
