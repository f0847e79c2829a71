package verify_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/rulestest"
)

// pass lets time pass, in which the agent reads the same facts about etcd and the other agents again.
func pass(a *rulestest.Agent, d time.Duration) {
	v := &a.View
	v.Now = v.Now.Add(d)
	for _, s := range []model.Source{model.SourceMembers, model.SourceHealth, model.SourcePeers, model.SourceData, model.SourceLock, model.SourceGroup, model.SourceTarget} {
		v.Observed(s).Stamp(v.Now)
	}
}

// task returns the comparison that the last decision runs, or zero.
func task(a *rulestest.Agent) model.CompareData {
	for _, task := range a.Decision.Tasks {
		if c, ok := task.(model.CompareData); ok {
			return c
		}
	}
	return model.CompareData{}
}

func warns(a *rulestest.Agent, name string) bool {
	return slices.ContainsFunc(a.Decision.Warnings, func(w model.Warning) bool { return w.Name == name })
}

// follower returns an agent that repairs its member on its own, which does not lead.
func follower() *rulestest.Agent {
	a := rulestest.NewAgent(rulestest.Steady())
	a.Config.Verify.Repair, a.Config.BackupEvery = true, time.Hour
	a.ChangeHealth(func(h *model.Health) { h.Leader = 2 })
	return a
}

// TestCopyIsNoWitness gives this node the only right copy, next to the leader's data and a copy of that.
func TestCopyIsNoWitness(t *testing.T) {
	for name, origin := range map[string]model.Origin{"it has got a snapshot": {Known: true}, "its agent is of an older release": {}} {
		a := follower()
		rulestest.ChangePeer(&a.View, "i-3", func(o *model.Peer) { o.Origin = origin })
		d := a.Confirm("ABB")
		if states(a) != "ddd" || d.Action != nil || d.Summary.Kind != model.StepDecide || !strings.Contains(d.Summary.Cause, "i-2, i-3 have the same data, but i-3 can") {
			t.Errorf("%s: got the states %s, the action %v and the summary %+v, want a dispute for an operator", name, states(a), d.Action, d.Summary)
		}
		if len(d.Compared.Equal) > 0 || len(d.Evidence.Findings.In(model.DataDisputed)) != 3 {
			t.Errorf("%s: got the evidence %+v, want no confirmation, and a mark for each member", name, d.Evidence)
		}
	}
}

// TestOldReportIsNoProof lets a member get a snapshot just before its hash, when its agent has not seen that yet.
func TestOldReportIsNoProof(t *testing.T) {
	for want, later := range map[string]model.Origin{"ddd": {Known: true}, "wee": {Known: true, Witness: true}} {
		a := follower()
		rulestest.ChangePeer(&a.View, "i-3", func(o *model.Peer) { o.Origin.Age = time.Second })
		if d := a.Confirm("ABB"); states(a) != "uuu" || !d.Verify.Comparing {
			t.Fatalf("with a check from before the comparison: got the states %s, want to wait for a later one", states(a))
		}
		pass(a, time.Second)
		rulestest.ChangePeer(&a.View, "i-3", func(o *model.Peer) { o.Origin = later })
		if a.Decide(); states(a) == "uuu" { // the other result needs its own confirmation
			a.Revision++
			a.Compare("ABB")
		}
		if states(a) != want {
			t.Errorf("with the later check %+v: got the states %s, want %s", later, states(a), want)
		}
	}
}

func TestNewDatabaseIsCompared(t *testing.T) {
	a := follower()
	a.Compare("AAA")
	pass(a, time.Minute)
	a.View.Data.Value.Database = "second"
	if a.Decide(); a.View.Origin(a.View.Now).Witness {
		t.Fatal("an earlier comparison counts for the new database")
	}
	pass(a, 5*time.Second)
	if a.Decide(); task(a) == (model.CompareData{}) || task(a).Routine {
		t.Fatalf("got the task %+v, want a full comparison", task(a))
	}
	if a.Compare("AA-"); a.View.Origin(a.View.Now).Witness {
		t.Error("the member is a witness, although one voter was not compared")
	}
	if a.Compare("AAA"); !a.View.Origin(a.View.Now).Witness {
		t.Error("the member is no witness, although all voters agree")
	}
	pass(a, time.Minute)
	a.View.Data.Value.Database = "third"
	a.Decide()
	if pass(a, time.Minute); a.Decide().Verify.Comparing {
		t.Error("a member that keeps getting snapshots causes a comparison for each")
	}
}

// TestAlarmEndsValidity lets a new node compare, and see an alarm come and go before it joins.
func TestAlarmEndsValidity(t *testing.T) {
	a := rulestest.NewAgent(rulestest.JoiningNode("3.6.0"))
	a.View.Started = rulestest.T0.Add(-time.Hour)
	a.Decide()
	if _, joins := a.Compare("AAA").Action.(model.AddLearner); !joins {
		t.Fatalf("got %+v, want to join", a.Decision.Verdicts[model.ConcernJoin])
	}
	for _, alarm := range []bool{true, false} {
		a.ChangeHealth(func(h *model.Health) { h.CorruptAlarm = alarm })
		a.Decide()
	}
	if got := a.Decision.Verdicts[model.ConcernJoin]; got.Reason != model.ComparingData || a.Decision.Action != nil {
		t.Errorf("after the alarm: got %+v, want another comparison", got)
	}
}

func TestRoutineUsesStoredHash(t *testing.T) {
	afterAnHour := func(change func(*rulestest.Agent)) *rulestest.Agent {
		a := follower()
		a.Compare("ccc")
		change(a)
		pass(a, time.Hour+time.Second)
		a.Decide()
		return a
	}
	a := afterAnHour(func(*rulestest.Agent) {})
	if got := task(a); !got.Routine || got.Compacted != 5 {
		t.Fatalf("got the task %+v, want the stored hashes of a compaction after the revision 5", got)
	}
	a.View.Comparison.Began, a.View.Comparison.Ended, a.View.Comparison.Revision, a.View.Comparison.Stored = a.View.Now, a.View.Now, 8, true
	if got := a.Decide().Evidence.Compared; !got.Agreed() || got.Revision != 7 {
		t.Errorf("got the evidence %+v, want to confirm the backups below the revision 8", got)
	}
	a.View.Requests = []model.Request{{ID: "1", Kind: model.RequestVerify}}
	if a.Decide(); task(a) == (model.CompareData{}) || task(a).Routine {
		t.Errorf("for quorumd verify: got the task %+v, want a full comparison", task(a))
	}
	for name, change := range map[string]func(*rulestest.Agent){
		"a voter has a new database": func(a *rulestest.Agent) {
			rulestest.ChangePeer(&a.View, "i-3", func(o *model.Peer) { o.Origin.Witness = false })
		},
		"a voter was not compared": func(a *rulestest.Agent) { a.Compare("AA-") },
		"a voter is wrong":         func(a *rulestest.Agent) { a.Confirm("AAB") },
		"an alarm":                 func(a *rulestest.Agent) { a.ChangeHealth(func(h *model.Health) { h.CorruptAlarm = true }) },
	} {
		if got := task(afterAnHour(change)); got == (model.CompareData{}) || got.Routine {
			t.Errorf("%s: got the task %+v, want a full comparison", name, got)
		}
	}
}

// TestSecondRepair checks a wrong member whose node has replaced an earlier one.
func TestSecondRepair(t *testing.T) {
	const day = 24 * time.Hour
	for ago, repairs := range map[time.Duration]bool{6 * day: false, 8 * day: true} {
		a := follower()
		a.View.Record.Data.Repair = model.Repair{Member: 77, At: rulestest.T0.Add(-ago)}
		d := a.Confirm("BAA")
		if _, locks := d.Action.(model.AcquireLock); locks != repairs || warns(a, model.WarnDataRepaired) == repairs || strings.Contains(d.Summary.Do, "Replace its disk") == repairs {
			t.Errorf("the last repair was %s ago: got the action %v, the warnings %v and the advice %q, want a repair: %t", ago, d.Action, d.Warnings, d.Summary.Do, repairs)
		}
		if !d.Repaired.Equal(rulestest.T0.Add(-ago)) {
			t.Errorf("got the time %s for the metric, want %s", d.Repaired, rulestest.T0.Add(-ago))
		}
	}
}

// TestInterruptedSecondRepair loses an operator's request after the node has saved that repair. The limit must still hold.
func TestInterruptedSecondRepair(t *testing.T) {
	a, first := follower(), rulestest.T0.Add(-24*time.Hour)
	a.View.Record.Data.Repair = model.Repair{Member: a.View.Record.Member, At: rulestest.T0.Add(-time.Hour), Earlier: first}
	d := a.Confirm("BAA")
	if _, locks := d.Action.(model.AcquireLock); locks || !d.Repaired.Equal(first) {
		t.Errorf("got the action %v and a last repair at %s, want no repair after that at %s", d.Action, d.Repaired, first)
	}
}

// TestRefusalReachesOthers checks the advice of a node next to a wrong voter that cannot be repaired.
func TestRefusalReachesOthers(t *testing.T) {
	for want, report := range map[string]model.VerifyReport{
		"Replace its disk": {Repaired: true, Refusal: model.RepairRefusal{Repeated: true}},
		"is read-only":     {Refusal: model.RepairRefusal{Obstacle: "the disk is read-only"}},
	} {
		a := follower()
		rulestest.ChangePeer(&a.View, "i-3", func(o *model.Peer) { o.Verify = report })
		if s := a.Confirm("AAB").Summary; !strings.Contains(s.Do, want) || s.Command == model.RejoinCommand || warns(a, model.WarnDataRepaired) != report.Repaired {
			t.Errorf("got the summary %+v and the warnings %v, want %q", s, a.Decision.Warnings, want)
		}
	}
}

// TestRepairNeedsWriteCheck checks that a node removes its member only after a recent check of its disk.
func TestRepairNeedsWriteCheck(t *testing.T) {
	for _, c := range []struct {
		name    string
		check   model.Fact[[]string]
		removes bool
	}{
		{"the check has passed", model.Observed([]string(nil), rulestest.T0), true},
		{"the check is old", model.Observed([]string(nil), rulestest.T0.Add(-time.Hour)), false},
		{"the check has failed", model.Observed([]string{"the agent cannot write"}, rulestest.T0), false},
	} {
		a := follower()
		a.View.JoinObstacles = c.check
		earlier := rulestest.T0.AddDate(0, -1, 0)
		a.View.Record.Data.Repair = model.Repair{Member: 77, At: earlier}
		a.ChangeHealth(func(h *model.Health) { h.CorruptAlarm = true }) // so the repair needs no lock
		a.Decide()
		_, removes := a.Confirm("BAA").Action.(model.RemoveMember)
		if got := a.View.Record.Data.Repair; c.removes && !got.Earlier.Equal(earlier) {
			t.Errorf("the saved repair %+v has lost the one at %s", got, earlier)
		}
		if saved := a.View.Record.Data.Repair.Member == 1; removes != c.removes || saved != c.removes {
			t.Errorf("%s: the node removes its member: %t, and has saved the repair: %t; want %t", c.name, removes, saved, c.removes)
		}
	}
}

// TestRejoinOvertaken checks that a request ends when a later comparison shows what the operator did not know.
func TestRejoinOvertaken(t *testing.T) {
	for _, c := range []struct {
		before, after string
		continues     bool
	}{{"AAA", "AAA", true}, {"AAA", "BAA", true}, {"ABX", "ABX", true}, {"AAA", "AAB", false}, {"AAA", "ABX", false}} {
		a := rulestest.NewAgent(rulestest.Steady())
		a.ChangeHealth(func(h *model.Health) { h.Leader = 2 })
		a.Confirm(c.before)
		a.View.Requests = []model.Request{{ID: "1", Kind: model.RequestRejoin}}
		a.Decide()
		a.View.Requests = nil
		a.Confirm(c.after)
		if got := a.State.Verify.Rejoin.Member == 1; got != c.continues {
			t.Errorf("with %s before the request, and %s after it: the request continues: %t, want %t", c.before, c.after, got, c.continues)
		}
	}
}

// TestProofOfStoredHash checks that the members skip the read of their databases only if each has the hash.
func TestProofOfStoredHash(t *testing.T) {
	for want, third := range map[int64]*model.LinkReport{8: {Links: model.Links{StoredHash: 8}}, 0: {Links: model.Links{StoredHash: 8}, Age: time.Minute}} {
		a := follower()
		a.Compare("AAA")
		pass(a, time.Hour+time.Second)
		a.View.Links = model.Observed(model.Links{StoredHash: 8}, a.View.Now)
		rulestest.ChangePeer(&a.View, "i-2", func(o *model.Peer) { o.Links = &model.LinkReport{Links: model.Links{StoredHash: 8}} })
		rulestest.ChangePeer(&a.View, "i-3", func(o *model.Peer) { o.Links = third })
		if a.Decide(); !task(a).Routine || task(a).StoredHash != want {
			t.Errorf("with the report %+v: got the task %+v, want a proof for the revision %d", third, task(a), want)
		}
	}
}
