package restart_test

import (
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules"
	"github.com/quorumd/quorumd/agent/rules/rulestest"
)

// TestLastCheckReadsUnitAgain replaces etcd's program just after the agent has read the unit, and just before
// someone wants the node to go down.
func TestLastCheckReadsUnitAgain(t *testing.T) {
	slot := func(v *model.View, reason model.LockReason, phase model.LockPhase, client string, since time.Time) {
		v.Lock.Value.Holders = rulestest.RebootSlot(phase, "b")
		h := &v.Lock.Value.Holders[0]
		h.Reason, h.Client, h.Since = reason, client, since
		v.Outcomes[model.AcquireLock{}.Key()] = model.Outcome{Started: since, Ended: since, Succeeded: since}
	}
	scriptsEnded := func(v *model.View, at time.Time) {
		v.Outcomes[model.ScriptsKey(model.ScriptsBefore)] = model.Outcome{Ended: at, Succeeded: at, Result: model.ScriptsRan{Revision: 7}}
	}
	for name, c := range map[string]struct {
		prepare func(*model.View)
		want    model.Action
	}{
		"lock acquire": {func(v *model.View) {
			slot(v, model.LockForOperator, model.Reserved, "", v.Now)
			v.Requests = []model.Request{{ID: "1", Kind: model.LockAcquire}}
		}, model.MarkInProgress{}},
		"a FleetLock client": {func(v *model.View) {
			slot(v, model.LockForFleetLock, model.Reserved, "zincati", v.Now)
			v.Requests = []model.Request{{ID: "1", Kind: model.PreReboot, Client: "zincati"}}
		}, model.MarkInProgress{}},
		"lock acquire --wait, with a slot from before the request": {func(v *model.View) {
			slot(v, model.LockForOperator, model.Reserved, "", v.Now.Add(-time.Second))
			v.Requests = []model.Request{{ID: "1", Kind: model.LockAcquire, Waits: true, Arrived: v.Now}}
		}, model.MarkInProgress{}},
		"a client that repeats its request": {func(v *model.View) {
			slot(v, model.LockForFleetLock, model.InProgress, "zincati", v.Now.Add(-time.Minute))
			v.Requests = []model.Request{{ID: "1", Kind: model.PreReboot, Client: "zincati", Arrived: v.Now}}
		}, model.AnswerRequest{}},
		"a slot from an attempt that has timed out": {func(v *model.View) {
			slot(v, model.LockForReboot, model.Reserved, "", v.Now)
			v.Outcomes[model.AcquireLock{}.Key()] = model.Outcome{Started: v.Now, Ended: v.Now, Failures: 1}
		}, model.MarkInProgress{}},
		"scripts that have just ended": {func(v *model.View) {
			slot(v, model.LockForReboot, model.Reserved, "", v.Now.Add(-time.Minute))
			scriptsEnded(v, v.Now)
		}, model.MarkInProgress{}},
		"the agent's reboot": {func(v *model.View) {
			slot(v, model.LockForReboot, model.InProgress, "", v.Now)
		}, model.Reboot{}},
		"a reboot under an operator's old slot": {func(v *model.View) {
			since := v.Now.Add(-time.Minute)
			slot(v, model.LockForOperator, model.InProgress, "", since)
			v.Record.Reboot = &model.RebootRequest{Boot: "b", Since: since}
			v.Outcomes[model.WriteRecord{}.Key()] = model.Outcome{Started: v.Now, Ended: v.Now, Succeeded: v.Now}
		}, model.Reboot{}},
	} {
		decide := func(next model.Change, age time.Duration) model.Decision {
			v := rulestest.UpdatedNode()
			scriptsEnded(&v, v.Now.Add(-time.Second))
			c.prepare(&v)
			_, first := rules.Next(rulestest.WithoutComparisons(), model.State{}, v)
			if note, saves := first.Action.(model.WriteRecord); saves { // the causes of the reboot
				v.Record = note.Record
			}
			v.Change = model.Observed(next, v.Now.Add(-age))
			_, d := rules.Next(rulestest.WithoutComparisons(), model.State{}, v)
			return d
		}
		goesDown := func(d model.Decision) bool {
			answer, answers := d.Action.(model.AnswerRequest)
			return d.Action != nil && d.Action.Kind() == c.want.Kind() && (!answers || answer.OK)
		}
		if d := decide(model.Change{}, time.Millisecond); d.Action != nil || !d.TooOld[model.SourceChange] {
			t.Errorf("%s: got the action %T, want the agent to read the unit again", name, d.Action)
		}
		if d := decide(model.Change{}, 0); !goesDown(d) {
			t.Errorf("%s, after a new observation: got %T, want %s", name, d.Action, c.want.Kind())
		}
		if d := decide(model.Change{Unusable: "no program"}, 0); goesDown(d) {
			t.Errorf("%s: the node goes down, although etcd cannot start again", name)
		}
	}
}

// TestRefusalReadsUnitAgain lets an operator correct the unit just before lock acquire. A refusal would end --wait, too.
func TestRefusalReadsUnitAgain(t *testing.T) {
	v := rulestest.UpdatedNode()
	v.RebootSignals, v.Requests = nil, []model.Request{{ID: "1", Kind: model.LockAcquire, Arrived: v.Now}}
	v.Change = model.Observed(model.Change{Unusable: "no program"}, v.Now.Add(-time.Millisecond))
	st, d := rules.Next(rulestest.WithoutComparisons(), model.State{}, v)
	if d.Action != nil || !d.TooOld[model.SourceChange] {
		t.Errorf("got the action %T, want the agent to read the unit again", d.Action)
	}
	v.Change.At = v.Now
	_, d = rules.Next(rulestest.WithoutComparisons(), st, v)
	if a, answers := d.Action.(model.AnswerRequest); !answers || a.OK || !strings.Contains(d.Verdicts[model.ConcernRequest].Detail, "no program") {
		t.Errorf("after a new observation: got %T, want a refusal", d.Action)
	}
}
