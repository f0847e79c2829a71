package policy

import (
	"slices"
	"testing"
)

// TestRebooterWarning checks that the agent warns about another unit that reboots the machine, even
// if its own reboots are off.
func TestRebooterWarning(t *testing.T) {
	v, cfg := updated(), DefaultConfig()
	cfg.Reboot.Strategy = StrategyOff
	v.Rebooters = Observed([]Rebooter{{Unit: "a.service", Why: "why", Do: "do"}}, v.Now)
	want := Warning{Name: WarnUnitConflict, Detail: "a.service is active: why; do"}
	if _, d := Next(cfg, State{}, v); !slices.Contains(d.Warnings, want) {
		t.Errorf("got the warnings %v, want %v", d.Warnings, want)
	}
}
