package fleetcheck

import (
	"testing"
	"time"

	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/world/fakeaws"
)

// TestCheckHooks checks the kind of failure for each end of a terminate hook.
func TestCheckHooks(t *testing.T) {
	const passes = result.Kind(0)
	for _, c := range []struct {
		name          string
		defaultResult string
		wait          time.Duration
		agentResult   string // "" if the agent does not complete the hook
		want          result.Kind
	}{
		{"completed", fakeaws.Abandon, time.Second, fakeaws.Continue, passes},
		{"abandoned by the agent", fakeaws.Continue, time.Second, fakeaws.Abandon, result.Wrong},
		{"still open", fakeaws.Continue, time.Second, "", result.Wrong},
		{"timed out, default CONTINUE", fakeaws.Continue, time.Minute, "", result.Lapse},
		{"timed out, default ABANDON", fakeaws.Abandon, time.Minute, "", result.Lapse},
	} {
		t.Run(c.name, func(t *testing.T) {
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			clock := fakeaws.NewManualClock(time.Now())
			cloud, err := fakeaws.New(fakeaws.Config{Clock: clock})
			must(err)
			defer func() { must(cloud.Close()) }()
			must(cloud.AddGroup(fakeaws.GroupConfig{Name: "etcd", Max: 1, Desired: 1, Hooks: []fakeaws.Hook{
				{Name: "leave", Transition: fakeaws.Terminating, HeartbeatTimeout: time.Minute, DefaultResult: c.defaultResult},
			}}))
			id := cloud.Instances()[0].ID
			must(cloud.TerminateInGroup(id, true))
			clock.Advance(c.wait)
			if c.agentResult != "" {
				must(cloud.CompleteHook("etcd", "leave", id, c.agentResult, id))
			}

			got := passes
			if err = (&Observer{Cloud: cloud}).CheckHooks(0, nil); err != nil {
				got = result.Of(err)
			}
			if got != c.want {
				t.Errorf("CheckHooks returned the kind %d, want %d: %v", got, c.want, err)
			}
		})
	}
}
