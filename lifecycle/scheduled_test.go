package lifecycle_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/lifecycle"
	"github.com/quorumd/quorumd/test/world/fakeaws"
)

func TestScheduledEvents(t *testing.T) {
	r := newRig(t, groupWithoutHooks(1))
	none, err := r.meta.ScheduledEvents(r.ctx)
	r.ok(err)
	if len(none) != 0 {
		t.Errorf("ScheduledEvents before an event was scheduled: got %v, want none", none)
	}
	at := epoch.Add(72 * time.Hour)
	r.ok(r.cloud.Schedule(string(r.self), fakeaws.ScheduledEvent{ID: "instance-event-0d59937288b749b32", Code: "system-reboot", NotBefore: at, NotAfter: at.Add(2 * time.Hour)}))
	r.ok(r.cloud.Schedule(string(r.self), fakeaws.ScheduledEvent{ID: "instance-event-1", Code: "instance-retirement", NotBefore: at}))
	got, err := r.meta.ScheduledEvents(r.ctx)
	r.ok(err)
	want := []lifecycle.ScheduledEvent{
		{ID: "instance-event-0d59937288b749b32", Code: lifecycle.SystemReboot, NotBefore: at, NotAfter: at.Add(2 * time.Hour), Description: "scheduled by the test"},
		{ID: "instance-event-1", Code: "instance-retirement", NotBefore: at, Description: "scheduled by the test"},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("events (-want +got):\n%s", diff)
	}
	if !got[0].Reboot() || got[1].Reboot() {
		t.Errorf("Reboot of %s: got %t, want true; Reboot of %s: got %t, want false", got[0].Code, got[0].Reboot(), got[1].Code, got[1].Reboot())
	}

	r.ok(r.cloud.EndScheduled(string(r.self), "instance-event-0d59937288b749b32", "completed"))
	got, err = r.meta.ScheduledEvents(r.ctx)
	r.ok(err)
	if len(got) != 1 || got[0].ID != "instance-event-1" {
		t.Errorf("ScheduledEvents after the reboot has completed: got %v, want only instance-event-1", got)
	}
	r.ok(r.cloud.HideMetadata(string(r.self), "events/maintenance/scheduled"))
	got, err = r.meta.ScheduledEvents(r.ctx)
	r.ok(err)
	if len(got) != 0 {
		t.Errorf("ScheduledEvents if metadata does not have the path: got %v, want none", got)
	}
}

func TestScheduledMalformed(t *testing.T) {
	r := newRig(t, groupWithoutHooks(1))
	for _, body := range []string{"", "{}", "<html>", `[{"Code":"system-reboot","EventId":"e","State":"active"}]`,
		`[{"Code":"system-reboot","EventId":"e","State":"active","NotBefore":"tomorrow"}]`,
		`[{"Code":"system-reboot","EventId":"e","State":"active","NotBefore":"21 Jan 2019 09:00:43 GMT","NotAfter":"later"}]`,
		`[{"Code":"","EventId":"e","State":"active","NotBefore":"21 Jan 2019 09:00:43 GMT"}]`} {
		r.ok(r.cloud.SetMetadata(string(r.self), "events/maintenance/scheduled", body))
		if got, err := r.meta.ScheduledReboot(r.ctx, 0); err == nil {
			t.Errorf("ScheduledReboot accepted the invalid response %q: %v", body, got)
		}
	}
}
