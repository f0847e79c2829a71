package policy

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// downloading returns the view of a new node without a member. The two other nodes form a cluster.
func downloading(d Download) View {
	v := steady()
	v.Unit.Value = Unit{Load: "loaded", Active: "inactive", Sub: "dead", Download: d}
	v.Record, v.Data.Value = Record{Instance: "i-1"}, Data{Empty: true}
	v.Members.Value.Members, v.Members.Value.Via = v.Members.Value.Members[1:], 2
	delete(v.Health, 1)
	v.EtcdVersion, v.ClusterVersion = Observed("3.6.16", v.Now), Observed("3.6.0", v.Now)
	v.Group.Value.Instances[0].State = StatePendingWait
	v.Group.Value.Hooks = []Hook{{Name: "in", Transition: TransitionLaunching, Timeout: time.Hour, Global: 48 * time.Hour}}
	return v
}

// TestDownloadAndFailures checks that only a node without a member waits for etcd's image, and that
// the summary and a warning name a unit that fails.
func TestDownloadAndFailures(t *testing.T) {
	failing := Download{Pending: true, Failing: true}
	stopped, crashing := steady(), steady()
	stopped.Unit.Value = Unit{Load: "loaded", Active: "inactive", Sub: "dead", Download: failing}
	crashing.Unit.Value = Unit{Load: "loaded", Active: "activating", Sub: "auto-restart", Failure: "exit status 1"}
	type result struct {
		Join          Reason
		Action, Fault string
	}
	for _, tt := range []struct {
		name     string
		view     View
		launched time.Duration
		want     result
	}{
		{"the image is there", downloading(Download{}), 0, result{Joining, AddLearner{}.Kind(), ""}},
		{"the download runs", downloading(Download{Pending: true}), 0, result{AwaitEtcdImage, "", ""}},
		{"the download fails", downloading(failing), time.Minute, result{AwaitEtcdImage, "", WarnEtcdImageFailing}},
		{"the download fails for long", downloading(failing), time.Hour, result{AbandoningLaunch, CompleteHook{}.Kind(), WarnEtcdImageFailing}},
		{"a stopped member", stopped, 0, result{StartingEtcd, StartEtcd{}.Kind(), ""}},
		{"etcd keeps failing", crashing, 0, result{Healthy, "", WarnEtcdFailing}},
	} {
		_, d := Next(DefaultConfig(), State{LaunchingSince: tt.view.Now.Add(-tt.launched)}, tt.view)
		got := result{Join: d.Verdicts[ConcernJoin].Reason}
		if d.Action != nil {
			got.Action = d.Action.Kind()
		}
		if d.Summary.Local && slices.ContainsFunc(d.Warnings, func(w Warning) bool { return w.Name == string(d.Summary.Reason) }) {
			got.Fault = string(d.Summary.Reason)
		}
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, diff)
		}
	}
}
