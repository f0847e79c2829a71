package lifecycle

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/model"
)

func TestFirstReboot(t *testing.T) {
	now := time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)
	lead := 48 * time.Hour
	event := func(id, code string, in time.Duration) ScheduledEvent {
		return ScheduledEvent{ID: id, Code: code, NotBefore: now.Add(in)}
	}
	for _, tt := range []struct {
		name   string
		events []ScheduledEvent
		want   model.RebootSignal
	}{
		{"no event", nil, model.RebootSignal{}},
		{"reboot due in 48 h and 1 s", []ScheduledEvent{event("a", SystemReboot, lead+time.Second)}, model.RebootSignal{}},
		{"reboot due in 48 h", []ScheduledEvent{event("a", SystemReboot, lead)},
			model.RebootSignal{Required: true, ID: "a", Due: now.Add(lead), Why: "system-reboot by EC2 at 2026-11-27 12:00:00"}},
		{"two reboots", []ScheduledEvent{event("a", SystemReboot, 3*time.Hour), event("b", InstanceReboot, 2*time.Hour)},
			model.RebootSignal{Required: true, ID: "b", Due: now.Add(2 * time.Hour), Why: "instance-reboot by EC2 at 2026-11-25 14:00:00"}},
		{"event other than a reboot", []ScheduledEvent{event("a", "instance-retirement", time.Hour)}, model.RebootSignal{}},
		{"reboot already due", []ScheduledEvent{event("a", InstanceReboot, -time.Hour)},
			model.RebootSignal{Required: true, ID: "a", Due: now.Add(-time.Hour), Why: "instance-reboot by EC2 at 2026-11-25 11:00:00"}},
	} {
		if d := cmp.Diff(tt.want, firstReboot(tt.events, lead, now)); d != "" {
			t.Errorf("%s: firstReboot (-want +got):\n%s", tt.name, d)
		}
	}
}
