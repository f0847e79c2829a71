package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/test/kit/long"
)

func withRepair(w *world) {
	w.cfg.Verify.Repair = true
	w.check.cfg = w.cfg
}

func withBackups(w *world) { w.cfg.BackupEvery = 15 * time.Minute }

// find lets a value go wrong on each of the machines, and lets an operator compare the data.
func (w *world) find(wrong ...*machine) {
	for _, m := range wrong {
		m.damage(0)
	}
	wrong[0].requestVerify()
	w.wait(30 * time.Second)
}

// The scenes with members whose data differs.
var (
	followerIsWrong = scene{3, withBackups, func(w *world, all []*machine) { w.find(all[1]) }}
	wrongDataWaits  = scene{3, withRepair, func(w *world, all []*machine) {
		all[1].damage(0)
		w.wait(90 * time.Minute)
	}}
	twoCopiesAreWrong = scene{3, withRepair, func(w *world, all []*machine) {
		w.find(all[0], all[1])
		w.group.resize(4)
	}}
	twoOfFiveAreWrong = scene{5, withRepair, func(w *world, all []*machine) {
		w.plan.stuckLearner = 1
		w.find(all[1], all[2])
	}}
	alarmNamesIntactFollower = scene{3, withRepair, func(w *world, all []*machine) {
		all[0].damage(0)
		w.current().checkData(false)
	}}
	alarmIsFalse = scene{3, nil, func(w *world, _ []*machine) {
		w.current().raiseCorruptAlarm(0)
		w.watchData()
	}}
	hashIsFalseOnce = scene{3, withRepair, func(_ *world, all []*machine) {
		all[1].hashes.falseNext = true
		all[0].requestVerify()
	}}
	followersOfWrongLeaderAreReplaced = scene{3, withRepair, func(w *world, all []*machine) {
		all[0].damage(0)
		w.groupTerminates(all[1])
		w.groupTerminates(all[2])
	}}
	rightVoterLeaves = scene{3, nil, func(w *world, all []*machine) {
		all[1].damage(0)
		w.shrink(all[2])
	}}
	// The wrong survivor has the newest log, because the other one is cut off first.
	wrongSurvivorHasNewestLog = scene{5, nil, func(w *world, all []*machine) {
		w.find(all[1])
		all[2].side = 1
		w.sidesChanged()
		w.wait(time.Minute)
		lose(all[0], all[3], all[4])
		w.rejoin(all[2])
	}}
)

// TestWrongData checks that the cluster has only right data at the end of each scene.
func TestWrongData(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		scene
		opt Options
		// replaced is how many of the first members must be missing at the end.
		replaced int
	}{
		{"the regular comparison finds a wrong value", wrongDataWaits, Options{}, 1},
		{"the leader loses writes", scene{3, withRepair, func(_ *world, all []*machine) { all[0].damage(3) }}, Options{}, 1},
		{"both followers of a wrong leader are replaced", followersOfWrongLeaderAreReplaced, Options{}, 3},
		{"the alarm names the intact follower", alarmNamesIntactFollower, Options{}, 1},
		{"the alarm comes while an operator holds the lock", scene{3, withRepair, func(w *world, all []*machine) {
			w.operatorAcquires(all[1])
			all[2].damage(0)
			w.current().checkData(false)
			w.followDataAdvice()
		}}, Options{}, 1},
		{"the alarm comes while a node reboots", scene{3, func(w *world) { withReboots(w); withRepair(w) }, func(w *world, all []*machine) {
			w.installUpdate(all[1])
			w.when(func() bool { return !all[1].on }, func() {
				all[2].damage(0)
				w.current().checkData(false)
			})
		}}, Options{}, 1},
		{"all voters terminate during the alarm, and the wrong one has the highest id", scene{3, nil, func(w *world, all []*machine) {
			w.find(w.machines[2])
			w.current().checkData(false)
			for _, m := range all {
				w.groupTerminates(m)
			}
			w.wait(30 * time.Minute)
		}}, Options{}, 3},
		{"the alarm is false", alarmIsFalse, Options{}, 0},
		{"one hash is false", hashIsFalseOnce, Options{}, 0},
		{"two of five voters are wrong", scene{5, withRepair, func(w *world, all []*machine) { w.find(all[0], all[1]) }}, Options{}, 2},
		{"three voters become one, and a wrong one leaves", scene{3, nil, func(w *world, all []*machine) {
			all[0].damage(0)
			w.shrink(all[1], all[0])
		}}, Options{}, 2},
		{"three voters become one, and the wrong one stays", scene{3, withRepair, func(w *world, all []*machine) {
			all[0].damage(0)
			w.shrink(all[1], all[2])
		}}, Options{}, 3},
		{"the group is scaled to zero and back", scene{3, nil, func(w *world, all []*machine) {
			all[w.opt.Seed%3].damage(0)
			w.zeroAndBack(3, 0)
		}}, Options{Restore: true}, 3},
		{"a wrong survivor has the newest log", wrongSurvivorHasNewestLog, Options{Recover: true}, 5},
		{"the only survivor is the intact one that the alarm names", scene{3, nil, func(w *world, all []*machine) {
			all[0].damage(0)
			c := w.current()
			c.checkData(false)
			w.wait(time.Minute)
			named := c.host(c.corrupt.member)
			lose(slices.DeleteFunc(all, func(m *machine) bool { return m == named })...)
		}}, Options{Recover: true}, 3},
		{"a comparison hangs until the deadline", scene{3, nil, func(w *world, all []*machine) {
			w.disturb(all[1], &all[1].hashes.hangsUntil, time.Hour)
			w.shrink(all[1])
			w.wait(time.Minute)
			w.spotNotice(all[1])
			all[0].crashAgent() // so no other agent removes the voter
			all[2].crashAgent()
		}}, Options{}, 1},
		{"an operator follows the advice", scene{3, nil, func(w *world, all []*machine) {
			w.find(all[0])
			w.followDataAdvice()
		}}, Options{}, 1},
		{"an operator chooses one of three copies", scene{3, withRepair, func(w *world, all []*machine) {
			w.find(all[0], all[1])
			w.followDataAdvice()
			w.wait(30 * time.Minute)
		}}, Options{}, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			for seed := range long.Repeats(t, 6) {
				var first []model.MemberID
				s := c.scene
				s.play = func(w *world, all []*machine) {
					first = w.current().list.Voters()
					c.play(w, all)
				}
				c.opt.Seed = seed * 6 // with such seeds, new nodes restore a final backup
				w := s.run(c.opt)
				w.checkLeader(t, 0)
				w.checkRightData(t, first, c.replaced)
			}
		})
	}
}

// TestComparisonExpires checks that a node whose learner etcd refuses decides again when its comparison is no
// longer recent. The audit of each decision reports a missing timer.
func TestComparisonExpires(t *testing.T) {
	t.Parallel()
	w := scene{3, nil, func(w *world, all []*machine) {
		w.opt.Audit = 1
		w.group.resize(4)
		w.when(func() bool {
			return len(w.machines) == 4 && w.machines[3].agent != nil && w.machines[3].agent.verify.Comparing
		}, func() {
			for range 200 { // etcd accepts no learner while a voter has just connected
				all[1].etcd.linked = w.now
				w.wait(2 * time.Second)
			}
		})
	}}.run(Options{})
	if report(t, w.result()); w.current().voters() != 4 {
		t.Errorf("got %d voters, want 4", w.current().voters())
	}
}

// TestRefusedRejoin checks that a request that the agent has refused never takes effect, even if the cause
// ends while the answer is on its way.
func TestRefusedRejoin(t *testing.T) {
	t.Parallel()
	var refused model.Reason
	var own model.MemberID
	s := scene{3, nil, func(w *world, all []*machine) {
		m := all[1]
		w.hangsAlone(all[2])
		own, m.slow = m.disk.data.member, true
		m.requestRejoin(func(why model.Reason) { refused = why })
		w.when(func() bool { return m.agent.View.InFlight != nil }, func() { w.resume(all[2]) })
	}}
	for seed := range uint64(sceneSeeds) { // the answer must be slower than the next probe
		refused = ""
		w := s.run(Options{Seed: seed})
		if report(t, w.result()); refused != model.WouldLoseQuorum || w.current().find(own) == nil {
			t.Fatalf("seed %d: the refusal is %q, and the member has stayed: %t; want WouldLoseQuorum and true", seed, refused, w.current().find(own) != nil)
		}
	}
}

// TestRepairWaitsQuietly checks that a repair that waits for another voter needs few decisions.
func TestRepairWaitsQuietly(t *testing.T) {
	t.Parallel()
	var before int
	w := scene{5, withRepair, func(w *world, all []*machine) {
		w.switchOff(all[2], 24*time.Hour)
		w.find(all[1])
		w.wait(5 * time.Minute)
		before = w.passes
	}}.run(Options{})
	if report(t, w.result()); w.passes-before > 300 || !w.current().votersDiffer() {
		t.Errorf("got %d decisions in 30 minutes, and the repair waits: %t; want at most 300 and true", w.passes-before, w.current().votersDiffer())
	}
}

// TestAlarmWaitsQuietly checks that the agents rarely compare while a known difference waits for an operator.
func TestAlarmWaitsQuietly(t *testing.T) {
	t.Parallel()
	var before int
	w := scene{3, nil, func(w *world, all []*machine) {
		w.find(all[1])
		w.current().checkData(false)
		w.wait(time.Minute)
		before = w.passes
	}}.run(Options{})
	if report(t, w.result()); w.passes-before > 100 || !w.current().corrupt.active {
		t.Errorf("got %d decisions in 30 minutes, and the alarm is active: %t; want at most 100 and true", w.passes-before, w.current().corrupt.active)
	}
}

// checkRightData checks that the cluster is complete, has only right data, and has no alarm. Of the members
// in first, the given number must be missing.
func (w *world) checkRightData(t *testing.T, first []model.MemberID, replaced int) {
	t.Helper()
	c := w.current()
	missing := slices.DeleteFunc(slices.Clone(first), func(id model.MemberID) bool { return c.find(id) != nil })
	wrong := slices.ContainsFunc(c.members, func(e *member) bool { return c.copies[e.id] != Copy{} })
	if wrong || c.corrupt.active || c.voters() != w.group.desired || len(missing) != replaced {
		t.Errorf("seed %d: wrong data: %t, alarm: %t, %d voters, %d members replaced; want right data, no alarm, %d voters, %d replaced",
			w.opt.Seed, wrong, c.corrupt.active, c.voters(), len(missing), w.group.desired, replaced)
		for _, l := range w.lines {
			t.Log(l)
		}
		t.FailNow()
	}
}

// TestSurvivorUnderDisputedAlarm leaves the right one of two copies, which an alarm blames. No majority has ever
// confirmed it, so its agent must stop, and must not advise the operator to wait.
func TestSurvivorUnderDisputedAlarm(t *testing.T) {
	t.Parallel()
	var survivor *machine
	w := scene{2, nil, func(w *world, all []*machine) {
		survivor = all[1]
		all[0].damage(0)
		w.current().raiseCorruptAlarm(survivor.disk.data.member)
		w.wait(5 * time.Minute)
		lose(all[0])
		w.allowRecoveries()
	}}.run(Options{Seed: 1, Recover: true})
	if s := survivor.readStatus(); w.hasLeader() || survivor.agent.Reason(model.ConcernElection) != model.DataLost || !w.advises(s, problem.RestoreChosen) {
		t.Errorf("%s says %q, and advises %+v", survivor.id, s.Text(), s.NextStep)
	}
	if m := w.recoverable(); m != nil {
		t.Errorf("the world expects a recovery from %s", m.id)
	}
	report(t, w.result())
}
