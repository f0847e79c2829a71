package fakeaws

import (
	"slices"
	"testing"
)

// TestLaunchBeforeTerminate lets two of three instances fail their health checks, while no replacement completes
// its launch hook.
func TestLaunchBeforeTerminate(t *testing.T) {
	for name, c := range map[string]struct {
		account bool
		policy  *MaintenancePolicy
		want    string
		refresh MaintenancePolicy
	}{
		"no setting":                      {false, nil, "Terminating:Wait", MaintenancePolicy{90, 100}},
		"the account's setting":           {true, nil, "InService", MaintenancePolicy{100, 110}},
		"the group's policy comes first":  {true, &MaintenancePolicy{0, 100}, "Terminating:Wait", MaintenancePolicy{0, 100}},
		"too few instances for a minimum": {false, &MaintenancePolicy{50, 100}, "InService", MaintenancePolicy{50, 100}},
	} {
		t.Run(name, func(t *testing.T) {
			g := groupWithHooks(3)
			g.Maintenance, g.Hooks[0].DefaultResult = c.policy, Continue
			r := newRig(t, Config{}, g)
			r.cloud.SetLaunchBeforeTerminate(c.account)
			r.clock.Advance(g.Hooks[0].HeartbeatTimeout)
			ok(t, r.cloud.Suspend(g.Name, ProcessReplaceUnhealthy))
			for _, i := range r.cloud.Instances()[:2] {
				ok(t, r.cloud.SetHealth(i.ID, false, false))
			}
			ok(t, r.cloud.Resume(g.Name, ProcessReplaceUnhealthy))
			want := []string{"#1 " + c.want, "#2 " + c.want, "#3 InService", "#4 Pending:Wait", "#5 Pending:Wait"}
			if got := r.states(); !slices.Equal(got, want) {
				t.Errorf("the group has %q, want %q", got, want)
			}
			if got := r.cloud.groups[0].refreshPercentages(RefreshConfig{}); got != c.refresh {
				t.Errorf("a refresh without preferences has the percentages %v, want %v", got, c.refresh)
			}
		})
	}
}
