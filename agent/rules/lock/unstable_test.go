package lock_test

import (
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules"
	"github.com/quorumd/quorumd/agent/rules/rulestest"
)

// TestUnstableReports checks which reports of another agent prevent a reboot. The simulator has the steps
// during a whole crash loop.
func TestUnstableReports(t *testing.T) {
	report := func(crashes int, member model.MemberID, age time.Duration, err string) model.Fact[model.Peer] {
		return model.Fact[model.Peer]{Value: model.Peer{Instance: "i-3", Member: member, Cluster: 9, Crashes: crashes}, At: rulestest.T0.Add(-age), Err: err}
	}
	for name, c := range map[string]struct {
		report model.Fact[model.Peer]
		want   model.Reason
	}{
		"an earlier release, or no crash": {report(0, 3, 0, ""), model.AcquiringLock},
		"two crashes":                     {report(2, 3, 0, ""), model.AcquiringLock},
		"three crashes":                   {report(3, 3, 0, ""), model.MemberUnstable},
		"the agent has just ended":        {report(3, 3, time.Minute, "refused"), model.MemberUnstable},
		"the agent ended long ago":        {report(3, 3, 6*time.Minute, "refused"), model.AcquiringLock},
		"the report is of another member": {report(3, 4, 0, ""), model.AcquiringLock},
	} {
		v := rulestest.UpdatedNode()
		v.Peers["i-3"] = c.report
		_, d := rules.Next(rulestest.WithoutComparisons(), model.State{}, v)
		if got := d.Verdicts[model.ConcernReboot]; got.Reason != c.want || (d.Summary.State == model.ClusterOK) != (c.want != model.MemberUnstable) {
			t.Errorf("%s: got %s (%s) and the state %s, want %s", name, got.Reason, got.Detail, d.Summary.State, c.want)
		}
	}
}

// TestRebootAwaitsFirstReport checks that an agent that has just started asks the others before it reboots.
func TestRebootAwaitsFirstReport(t *testing.T) {
	v := rulestest.UpdatedNode()
	v.Started = rulestest.T0.Add(-time.Second)
	delete(v.Peers, "i-3")
	if _, d := rules.Next(rulestest.WithoutComparisons(), model.State{}, v); d.Action != nil || d.Verdicts[model.ConcernReboot].Reason != model.HealthUnknown {
		t.Errorf("got %+v, want HealthUnknown", d.Verdicts[model.ConcernReboot])
	}
}

// TestAllUnstable checks that a cluster whose voters all keep crashing is not shown as down while they serve.
func TestAllUnstable(t *testing.T) {
	v := rulestest.Steady()
	v.Unit.Value.Crashes = 3
	for id, f := range v.Peers {
		f.Value.Crashes = 4
		v.Peers[id] = f
	}
	_, d := rules.Next(rulestest.WithoutComparisons(), model.State{}, v)
	const want = "etcd still serves, but " +
		"etcd on i-1 keeps crashing (3 times); etcd on i-2 and i-3 keeps crashing (4 times)"
	if s := d.Summary; s.State != model.ClusterAtRisk || s.Text() != want || d.Action != nil {
		t.Errorf("got %s: %q and the action %+v; want at-risk: %q and no action", s.State, s.Text(), d.Action, want)
	}
}
