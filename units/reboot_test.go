package units_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/fakesystemd"
	"github.com/quorumd/quorumd/units"
)

// reports receives what a method such as WatchUpdates reports.
type reports[T any] struct {
	values chan T
	errs   chan error
}

// watched runs a method such as WatchUpdates until the test ends, and returns its reports.
func watched[T any](t *testing.T, watch func(context.Context, func(T, error)) error) reports[T] {
	t.Helper()
	s := reports[T]{make(chan T, 100), make(chan error, 100)}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() {
		ended <- watch(ctx, func(v T, err error) {
			if err != nil {
				s.errs <- err
			} else {
				s.values <- v
			}
		})
	}()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("the watch returned the error %v, want context.Canceled", err)
		}
	})
	return s
}

// until returns the first reported value that meets the condition. The parameter what describes
// this condition in the error message.
func (s reports[T]) until(t *testing.T, what string, cond func(T) bool) T {
	t.Helper()
	ctx := testContext(t)
	for {
		select {
		case v := <-s.values:
			if cond(v) {
				return v
			}
		case <-ctx.Done():
			t.Fatal("timed out while waiting for a report: " + what)
		}
	}
}

// untilErr waits until the watched method reports this error.
func (s reports[T]) untilErr(t *testing.T, want error) {
	t.Helper()
	ctx := testContext(t)
	for {
		select {
		case err := <-s.errs:
			if errors.Is(err, want) {
				return
			}
		case <-ctx.Done():
			t.Fatalf("timed out while waiting for a report of the error %v", want)
		}
	}
}

func TestUpdates(t *testing.T) {
	m := boot(t, "ready", nil)
	s := watched(t, m.conn.WatchUpdates)
	s.untilErr(t, units.ErrNoService) // only Flatcar has update_engine
	reboots := watched(t, m.conn.WatchUpdateReboot)
	reboots.until(t, "no reboot required without update_engine", func(w model.RebootSignal) bool { return w == model.RebootSignal{} })

	checked := time.Date(2026, 11, 22, 10, 0, 0, 0, time.UTC)
	m.SetUpdate(units.UpdateStatus{Operation: "UPDATE_STATUS_DOWNLOADING", Progress: 0.5, LastChecked: checked})
	first := s.until(t, "downloading", func(st units.UpdateStatus) bool { return st.Operation == "UPDATE_STATUS_DOWNLOADING" })
	if first.NeedsReboot() || first.Progress != 0.5 || !first.LastChecked.Equal(checked) {
		t.Errorf("status during a download: got %+v, want progress 0.5, checked at %s, and no reboot", first, checked)
	}
	want := units.UpdateStatus{Operation: units.UpdateNeedReboot, NewVersion: "4459.2.0", NewSize: 400 << 20}
	m.SetUpdate(want)
	got := s.until(t, "update requires a reboot", units.UpdateStatus.NeedsReboot)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("status (-want +got):\n%s", diff)
	}
	reboots.until(t, "reboot required for the update", func(w model.RebootSignal) bool {
		return w == model.RebootSignal{Required: true, ID: "4459.2.0", Why: "update 4459.2.0"}
	})

	m.StopUpdates()
	s.untilErr(t, units.ErrNoService)

	// The update arrives while the connection is down, so its signal is lost.
	m.StopBus()
	m.SetUpdate(want)
	if err := m.StartBus(); err != nil {
		t.Fatal(err)
	}
	s.until(t, "update requires a reboot, after the bus has restarted", units.UpdateStatus.NeedsReboot)
}

// TestRestartedUpdateEngine checks that the version 0.0.0, which update_engine reports after a restart,
// never names an update. If the agent has seen the real version, the update keeps it.
func TestRestartedUpdateEngine(t *testing.T) {
	m := boot(t, "ready", func(u *fakesystemd.Unit) { u.Name = "update-engine.service" })
	m.SetUpdate(units.UpdateStatus{Operation: "UPDATE_STATUS_IDLE"})
	reboots := watched(t, m.conn.WatchUpdateReboot)
	want := func(operation, version string, want model.RebootSignal) {
		t.Helper()
		m.SetUpdate(units.UpdateStatus{Operation: operation, NewVersion: version})
		reboots.until(t, fmt.Sprintf("%+v for the version %s", want, version), func(got model.RebootSignal) bool { return got == want })
	}
	named := model.RebootSignal{Required: true, ID: "4459.2.0", Why: "update 4459.2.0"}
	want(units.UpdateNeedReboot, "0.0.0", model.RebootSignal{Required: true, Why: "update"})
	want(units.UpdateNeedReboot, "4459.2.0", named)
	m.StopUpdates()
	reboots.untilErr(t, units.ErrNoService)
	for len(reboots.values) > 0 { // the reports from before the restart
		<-reboots.values
	}
	want(units.UpdateNeedReboot, "0.0.0", named)
	want("UPDATE_STATUS_IDLE", "0.0.0", model.RebootSignal{})
	want(units.UpdateNeedReboot, "0.0.0", model.RebootSignal{Required: true, Why: "update"})
}

func TestLogin(t *testing.T) {
	m := boot(t, "ready", nil)
	s := watched(t, func(ctx context.Context, report func(model.Login, error)) error {
		return m.conn.WatchLogin(ctx, func() { report(m.conn.Login(ctx)) })
	})
	s.until(t, "no logged-in users", func(l model.Login) bool { return len(l.Users) == 0 && len(l.Blocks) == 0 && !l.ShuttingDown })

	block := units.Inhibitor{What: "sleep:shutdown", Program: "backup", Why: "a dump is running", Mode: "block", PID: 7}
	m.SetInhibitors(block,
		units.Inhibitor{What: "shutdown", Program: "agent", Why: "a moment", Mode: "delay"},
		units.Inhibitor{What: "idle", Program: "player", Why: "a film", Mode: "block"})
	m.SetSessions(
		fakesystemd.Session{Class: "user", Session: units.Session{ID: "3", User: "core", Type: "tty", State: "active"}},
		fakesystemd.Session{Class: "user", Session: units.Session{ID: "4", User: "ann", Type: "tty", State: "active", Remote: true, Host: "10.0.0.9"}},
		fakesystemd.Session{Class: "user", Session: units.Session{ID: "5", User: "cron", Type: "unspecified", State: "active"}},
		fakesystemd.Session{Class: "user", Session: units.Session{ID: "6", User: "ben", Type: "tty", State: "closing"}},
		fakesystemd.Session{Class: "manager", Session: units.Session{ID: "7", User: "root", Type: "tty", State: "active"}})
	// One read takes several calls, so it can have the old inhibitors and the new sessions.
	got := s.until(t, "logged-in users and an inhibitor", func(l model.Login) bool { return len(l.Users) > 0 && len(l.Blocks) > 0 })
	want := model.Login{Users: []string{"core (tty)", "ann (tty from 10.0.0.9)"}, Blocks: []string{"backup: a dump is running (pid 7)"}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("state of logind (-want +got):\n%s", diff)
	}

	err := m.conn.Reboot(testContext(t))
	if !errors.Is(err, units.ErrInhibited) || !strings.Contains(err.Error(), "backup (a dump is running), pid 7") {
		t.Errorf("Reboot while an inhibitor blocks it: got error %v, want ErrInhibited with the inhibitor", err)
	}
	select {
	case <-m.RebootRequested():
		t.Error("Reboot rebooted the machine although an inhibitor blocks it")
	default:
	}

	m.SetInhibitors()
	for range 2 { // a second request has no effect
		if err := m.conn.Reboot(testContext(t)); err != nil {
			t.Errorf("Reboot without an inhibitor: %v", err)
		}
	}
	<-m.RebootRequested()
	s.until(t, "machine is shutting down", func(l model.Login) bool { return l.ShuttingDown })
}

func TestRebootWithoutBus(t *testing.T) {
	m := boot(t, "ready", nil)
	m.StopBus()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if err := m.conn.Reboot(ctx); err == nil || !strings.HasPrefix(err.Error(), "reboot: ") {
		t.Errorf("Reboot without a bus: got error %v, want an error that begins with \"reboot\"", err)
	}
}
