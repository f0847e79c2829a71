package leave_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules"
	"github.com/quorumd/quorumd/agent/rules/rulestest"
)

// justLeft returns a node that has removed its member and stopped etcd. No member has responded for a minute.
func justLeft() *rulestest.Scene {
	s := rulestest.NewScene(rulestest.TerminatingNode())
	v, left := &s.View, rulestest.T0.Add(-time.Minute)
	s.Config.BackupEvery, s.State.DownSince = time.Hour, left
	v.Unit = model.Observed(model.Unit{Load: "loaded", Active: "inactive", Sub: "dead"}, rulestest.T0)
	v.Outcomes[model.RemoveMember{Member: 1}.Key()] = model.Outcome{Started: left, Ended: left, Succeeded: left}
	v.Members.Value.Members = v.Members.Value.Members[1:]
	v.Record.Voters = model.VotersOf(v.Members.Value)
	v.Members.At, v.Members.Err, v.Lock.At, v.Lock.Err, v.Health, v.Peers = left, "refused", left, "refused", nil, nil
	return s
}

// TestLastCopyAfterLeaving checks when a node without a member uploads its data, and that its hook waits for that.
func TestLastCopyAfterLeaving(t *testing.T) {
	upload := model.Backup{Rescue: true, Stopped: true}
	endsSoon := func(s *rulestest.Scene) {
		s.View.Spot = model.Observed(model.SpotInterruption{Action: "terminate", Time: rulestest.T0.Add(time.Second)}, rulestest.T0)
	}
	atZero := func(s *rulestest.Scene) {
		s.State.ZeroSince, s.View.Group.Value.Desired = rulestest.T0.Add(-time.Hour), 0
	}
	uploaded := func(s *rulestest.Scene) {
		s.View.Outcomes[upload.Key()] = model.Outcome{Started: rulestest.T0, Ended: rulestest.T0, Succeeded: rulestest.T0}
	}
	fails := func(s *rulestest.Scene) {
		s.View.Outcomes[upload.Key()] = model.Outcome{Started: rulestest.T0, Failures: 9, LastErr: "denied"}
	}
	justNow := func(s *rulestest.Scene) { s.State.DownSince = rulestest.T0.Add(-time.Second) }
	noBackups := func(s *rulestest.Scene) { s.Config.BackupEvery = 0 }
	noErrorYet := func(s *rulestest.Scene) { s.View.Lock.Err = "" }
	serves := func(s *rulestest.Scene) { s.View.Members.At, s.View.Members.Err = rulestest.T0, "" }
	for name, c := range map[string]struct {
		changes            []func(*rulestest.Scene)
		uploads, completes bool
	}{
		"no member responds":                   {nil, true, false},
		"the others can be electing":           {[]func(*rulestest.Scene){justNow}, false, false},
		"the instance ends soon":               {[]func(*rulestest.Scene){endsSoon, justNow}, true, false},
		"the group is at zero":                 {[]func(*rulestest.Scene){atZero}, true, false},
		"the upload keeps failing":             {[]func(*rulestest.Scene){atZero, fails}, true, false},
		"uploaded, and the group is at zero":   {[]func(*rulestest.Scene){atZero, uploaded}, false, true},
		"uploaded, and the instance ends soon": {[]func(*rulestest.Scene){endsSoon, uploaded}, false, true},
		"the lock is still being read":         {[]func(*rulestest.Scene){endsSoon, noErrorYet}, false, false},
		"only the lock fails":                  {[]func(*rulestest.Scene){endsSoon, serves}, false, true},
		"backups are off":                      {[]func(*rulestest.Scene){endsSoon, noBackups}, false, true},
	} {
		s := justLeft()
		for _, change := range c.changes {
			change(s)
		}
		_, d := rules.Next(s.Config, s.State, s.View)
		_, completes := d.Action.(model.CompleteHook)
		uploads, says := slices.Contains(d.Tasks, model.Task(upload)), strings.Contains(d.Summary.Cause, "so it uploads its data")
		if uploads != c.uploads || completes != c.completes || says != c.uploads {
			t.Errorf("%s: the node uploads: %t, and completes its hook: %t, want %t and %t; the status says %q, the verdict is %+v",
				name, uploads, completes, c.uploads, c.completes, d.Summary.Cause, d.Verdicts[model.ConcernLeave])
		}
	}
}

// TestNoEmptyPromise checks that the status announces an upload only if the node has data to upload.
func TestNoEmptyPromise(t *testing.T) {
	s := rulestest.NewScene(rulestest.Steady())
	s.TwoSilent()
	s.ScaledToZero()
	s.Config.BackupEvery, s.State.ZeroSince, s.View.Data.Value.Empty = time.Hour, rulestest.T0, true
	if got := s.Decide().Summary; got.Situation != "EndsWithoutQuorum" || strings.Contains(got.Cause, "uploads") {
		t.Errorf("got the situation %s with the cause %q, want EndsWithoutQuorum without an upload", got.Situation, got.Cause)
	}
}

// TestKeptCopyStartsDespiteSlot checks a terminating node with a disputed copy, a stopped etcd and a slot of the lock. A
// CORRUPT alarm refuses each release of the slot, and that must not keep etcd stopped.
func TestKeptCopyStartsDespiteSlot(t *testing.T) {
	s := rulestest.NewScene(rulestest.TerminatingNode())
	s.Confirm("abc")
	s.View.Lock.Value.Holders = rulestest.LeaveSlot(model.Reserved)
	rulestest.StopEtcdHere(&s.View)
	s.Lasts(time.Minute)
	release, releases := s.Decide().Action.(model.ReleaseLock)
	if !releases {
		t.Fatalf("got %+v, want the release first", s.Decision.Verdicts[model.ConcernLeave])
	}
	s.View.Outcomes = map[string]model.Outcome{release.Key(): {Failures: 1, Ended: s.View.Now}}
	if _, starts := s.Decide().Action.(model.StartEtcd); !starts {
		t.Errorf("after a refused release, got %+v, want the start of etcd", s.Decision.Verdicts[model.ConcernLeave])
	}
}

// TestKeptCopyKeepsSlotWhileDown checks a terminating node with a disputed copy, whose member has not returned from a
// disruption. As on any other node, the slot stays until the member serves.
func TestKeptCopyKeepsSlotWhileDown(t *testing.T) {
	for _, reason := range []model.LockReason{model.LockForReboot, model.LockForDefrag, model.LockForLeave} {
		s := rulestest.NewScene(rulestest.TerminatingNode())
		s.Confirm("abc")
		holders := rulestest.LeaveSlot(model.InProgress)
		holders[0].Reason, holders[0].Boot = reason, "an earlier boot"
		s.View.Lock.Value.Holders = holders
		rulestest.StopEtcdHere(&s.View)
		s.Lasts(time.Minute)
		if _, starts := s.Decide().Action.(model.StartEtcd); !starts {
			t.Errorf("%s: got %+v, want the start of etcd, and no release", reason, s.Decision.Verdicts[model.ConcernLeave])
		}
	}
}
