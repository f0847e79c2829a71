package recovery_test

import (
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules"
	"github.com/quorumd/quorumd/agent/rules/rulestest"
)

var (
	storedEnd = model.LogPoint{Term: 5, Index: 300, Revision: 250, Time: rulestest.T0.Add(-time.Minute)}
	damage    = model.ShortLog{Confirmed: model.LogPoint{Term: 5, Index: 200, Revision: 150, Time: rulestest.T0.Add(-time.Hour / 2)}, Why: "a segment was cut"}
)

// afterReplay returns a node whose replay of the stored log has ended early.
func afterReplay(t *testing.T, survives bool, short model.ShortLog) (model.Config, model.State, model.View) {
	t.Helper()
	s := rulestest.StoredSnapshot
	s.Log = storedEnd
	cfg, st, v := rulestest.AllLostView()
	v.Requests, v.Record.Recovery = nil, &model.Recovery{Lost: 9, Agreed: true, Snapshot: s}
	v.Store = storeWith(s)
	if survives {
		cfg, st, v = rulestest.LostView()
		v.Unit.Value = model.Unit{Load: "loaded", Active: "inactive", Sub: "dead"}
		v.Record.Recovery = &model.Recovery{Lost: 9, Agreed: true, Snapshot: s, End: model.LogEnd{Term: s.Log.Term, Index: s.Log.Index}}
	}
	cfg.BackupEvery = time.Hour
	for range 2 {
		switch _, d := rules.Next(cfg, st, v); a := d.Action.(type) {
		case model.ClaimData:
			v.Outcomes[a.Key()] = model.Outcome{Started: rulestest.T0, Succeeded: rulestest.T0, Result: a.Successor}
		case model.BuildSuccessor:
			v.Outcomes[a.Key()] = model.Outcome{Started: rulestest.T0, Ended: rulestest.T0, Failures: 1, LastErr: short.Error(), Result: short}
			return cfg, st, v
		}
	}
	t.Fatal("the node does not replay the log")
	return cfg, st, v
}

// shortens reports whether a decision gives up the end of the log.
func shortens(d model.Decision) bool {
	w, saves := d.Action.(model.WriteRecord)
	return saves && w.Record.Recovery != nil && w.Record.Recovery.Snapshot.Log.Index < storedEnd.Index
}

// TestDamagedLogNeedsOperator checks who may give up the writes that a replay does not reach.
func TestDamagedLogNeedsOperator(t *testing.T) {
	accepted := rulestest.StoredSnapshot
	accepted.Log = damage.Confirmed
	for survives, permission := range map[bool]model.Request{
		true:  {ID: "1", Kind: model.AllowRecovery},
		false: {ID: "1", Kind: model.RestoreSnapshot, Snapshot: accepted, Newest: true, AcceptsGap: true},
	} {
		cfg, st, v := afterReplay(t, survives, damage)
		_, d := rules.Next(cfg, st, v)
		if d.Action != nil || d.Summary.Command != model.AllowCommand || !strings.Contains(d.Verdicts[model.ConcernElection].Detail, damage.Why) {
			t.Errorf("survivor %t: got the action %+v and the status %+v, want a question with the cause", survives, d.Action, d.Summary)
		}
		v.Requests = []model.Request{permission}
		if _, d = rules.Next(cfg, st, v); !shortens(d) {
			t.Errorf("survivor %t, with a permission: got the verdicts %+v, want a shorter log", survives, d.Verdicts)
		}
		v.Requests, cfg.RecoverAlways = nil, true
		if _, d = rules.Next(cfg, st, v); !shortens(d) {
			t.Errorf("survivor %t, with the setting always: got the verdicts %+v, want a shorter log", survives, d.Verdicts)
		}
		if _, d = rules.Next(afterReplay(t, survives, model.ShortLog{Lossless: true})); !shortens(d) {
			t.Errorf("survivor %t, without a loss: got the verdicts %+v, want the snapshot alone", survives, d.Verdicts)
		}
	}
}

// TestGapNotAccepted has an operator who expects all of the log.
func TestGapNotAccepted(t *testing.T) {
	cfg, st, v := afterReplay(t, false, damage)
	v.Requests = []model.Request{{ID: "1", Kind: model.RestoreSnapshot, Snapshot: rulestest.StoredSnapshot, Newest: true}}
	_, d := rules.Next(cfg, st, v)
	if a, ok := d.Action.(model.AnswerRequest); !ok || a.OK || !strings.Contains(a.Answer, damage.Why) {
		t.Errorf("got the action %+v, want a refusal with the cause", d.Action)
	}
}
