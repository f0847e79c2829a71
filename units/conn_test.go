package units_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/godbus/dbus/v5"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorumd/quorumd/test/world/fakesystemd"
	"github.com/quorumd/quorumd/units"
)

func TestStateChanges(t *testing.T) {
	m := boot(t, "ready", nil)
	first := m.state(t)
	want := units.UnitState{Name: etcd, LoadState: "loaded", ActiveState: "inactive", SubState: "dead", Result: "success"}
	if diff := cmp.Diff(want, first); diff != "" {
		t.Errorf("state before the first start (-want +got):\n%s", diff)
	}

	m.must(t, m.conn.Start)
	up := m.until(t, "active", active)
	if up.MainPID == 0 || up.InvocationID == "" || up.StateChange.IsZero() || !up.ConditionResult {
		t.Errorf("state of the active unit lacks a process id, invocation id, time of change or condition result: %+v", up)
	}
	if got := m.UnitPID(etcd); got != up.MainPID {
		t.Errorf("State reports the process id %d, but the emulated systemd started process %d", up.MainPID, got)
	}
	for unit, want := range map[string]int{etcd: up.MainPID, "missing.service": 0, "missing.mount": 0} {
		if got, err := m.conn.MainPID(t.Context(), unit); got != want || err != nil {
			t.Errorf("MainPID of %s returned %d and the error %v, want %d", unit, got, err, want)
		}
	}

	m.must(t, m.conn.Restart)
	again := m.until(t, "running again", func(st units.UnitState) bool {
		return active(st) && st.InvocationID != up.InvocationID
	})
	if again.NRestarts != 0 {
		t.Errorf("NRestarts after a manual restart is %d, want 0", again.NRestarts)
	}
	if !exited(up.MainPID) {
		t.Errorf("process %d still runs after the restart", up.MainPID)
	}

	m.must(t, m.conn.Stop)
	down := m.state(t)
	down.StateChange, down.InvocationID = time.Time{}, ""
	want.ConditionResult = true
	if diff := cmp.Diff(want, down); diff != "" {
		t.Errorf("state after the stop (-want +got):\n%s", diff)
	}
	if !exited(again.MainPID) {
		t.Errorf("process %d still runs after the stop", again.MainPID)
	}
}

// TestStartDoesNotWaitForReady checks Start, Restart and Stop with an etcd that has no leader. This
// etcd is not ready, so Start and Restart must not wait for it.
func TestStartDoesNotWaitForReady(t *testing.T) {
	m := boot(t, "wait", nil)
	m.must(t, m.conn.Start)
	first := m.until(t, "running", running)
	if first.ActiveState != units.ActiveStateActivating || first.JobID == 0 {
		t.Errorf("the unit of an etcd that is not ready is %s with job %d, want activating with a start job", first.ActiveState, first.JobID)
	}
	m.must(t, m.conn.Restart)
	second := m.until(t, "restarted", func(st units.UnitState) bool {
		return st.Running() && st.InvocationID != first.InvocationID
	})
	m.must(t, m.conn.Stop)
	if st := m.state(t); !st.Stopped() || st.JobID != 0 || !exited(second.MainPID) {
		t.Errorf("unit after Stop: got %+v, want no process and no job", st)
	}

	m.must(t, m.conn.Start)
	m.until(t, "waiting", func(st units.UnitState) bool { return st.StatusText == "waiting" })
	if err := m.KillUnit(etcd, syscall.SIGUSR1); err != nil {
		t.Fatal(err)
	}
	if st := m.until(t, "active", active); st.JobID != 0 {
		t.Errorf("the unit is active, but still has job %d", st.JobID)
	}
}

// TestStopWaitsForUnresponsiveProcess checks that Stop returns only after systemd has killed a
// process that ignores SIGTERM.
func TestStopWaitsForUnresponsiveProcess(t *testing.T) {
	m := boot(t, "ignore-sigterm", func(u *fakesystemd.Unit) { u.StopTimeout = 50 * time.Millisecond })
	m.must(t, m.conn.Start)
	up := m.until(t, "active", active)
	m.must(t, m.conn.Stop)
	st := m.state(t)
	if st.ActiveState != units.ActiveStateFailed || st.Result != "timeout" || !exited(up.MainPID) {
		t.Errorf("unit after Stop: got %+v, want failed with result timeout and no process", st)
	}
	if err := m.conn.ResetFailed(testContext(t), etcd); err != nil {
		t.Fatal(err)
	}
	if st := m.state(t); st.ActiveState != units.ActiveStateInactive {
		t.Errorf("unit after ResetFailed: got %+v, want inactive", st)
	}
}

func TestStopEndsWithItsContext(t *testing.T) {
	m := boot(t, "ignore-sigterm", func(u *fakesystemd.Unit) { u.StopTimeout = time.Hour })
	m.must(t, m.conn.Start)
	m.until(t, "active", active)
	ctx, cancel := context.WithCancel(t.Context())
	stopped := make(chan error, 1)
	go func() { stopped <- m.conn.Stop(ctx, etcd) }()
	m.until(t, "deactivating", func(st units.UnitState) bool { return st.ActiveState == units.ActiveStateDeactivating })
	cancel()
	if err := <-stopped; !errors.Is(err, context.Canceled) {
		t.Errorf("Stop after its context was canceled: got error %v, want context.Canceled", err)
	}
}

// TestStopEndsRestartLoop checks that Stop also ends a unit that systemd is about to restart.
func TestStopEndsRestartLoop(t *testing.T) {
	m := boot(t, "fail", func(u *fakesystemd.Unit) { u.RestartDelay = time.Millisecond })
	m.must(t, m.conn.Start)
	loop := m.until(t, "restarting", func(st units.UnitState) bool { return st.NRestarts >= 2 })
	if loop.Stopped() {
		t.Errorf("Stopped is true for a unit that systemd is about to restart: %+v", loop)
	}
	m.must(t, m.conn.Stop)
	if st := m.state(t); !st.Stopped() || st.JobID != 0 {
		t.Errorf("unit after Stop: got %+v, want no process and no job", st)
	}
}

func TestKilledUnitIsRestarted(t *testing.T) {
	m := boot(t, "ready", func(u *fakesystemd.Unit) { u.RestartDelay = time.Millisecond })
	m.must(t, m.conn.Start)
	up := m.until(t, "active", active)
	if err := m.KillUnit(etcd, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	again := m.until(t, "active again", func(st units.UnitState) bool { return active(st) && st.MainPID != up.MainPID })
	if again.NRestarts != 1 {
		t.Errorf("NRestarts after the process was killed once is %d, want 1", again.NRestarts)
	}
}

// TestConditionNotMet checks that the guard drop-in prevents the start of etcd, and that State
// reports the reason.
func TestConditionNotMet(t *testing.T) {
	m := boot(t, "ready", nil)
	state := t.TempDir()
	marker, exitCode := filepath.Join(state, "etcd-allowed"), filepath.Join(state, "exitCode")
	guard, err := units.Guard(state, "/srv/data")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"ConditionPathExists=" + marker, "ExecCondition=+/bin/sh -c 'test ! -x /opt/bin/quorumd || /opt/bin/quorumd guard --state-dir " + state + " --data-dir /srv/data; case $$? in 0|126|127) ;; *) exit 1;; esac'"} {
		if !strings.Contains(string(guard), "\n"+line+"\n") {
			t.Fatalf("the guard drop-in lacks the line %s:\n%s", line, guard)
		}
	}
	// This script replaces quorumd's binary. The test writes the script's exit code to a file.
	binary := filepath.Join(state, "quorumd")
	if err := os.WriteFile(binary, []byte("#!/bin/sh\nexit $(cat "+exitCode+")\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	guard = bytes.ReplaceAll(guard, []byte("/opt/bin/quorumd"), []byte(binary))
	if _, err := m.Dirs().WriteDropIn(units.DropIn{Unit: etcd, Name: "10-quorumd-guard.conf", Content: guard}); err != nil {
		t.Fatal(err)
	}
	if err := m.conn.Reload(testContext(t)); err != nil {
		t.Fatal(err)
	}
	m.must(t, m.conn.Start)
	want := units.UnitState{Name: etcd, LoadState: "loaded", ActiveState: "inactive", SubState: "dead", Result: "success"}
	if diff := cmp.Diff(want, m.state(t)); diff != "" {
		t.Errorf("state after a start without the file etcd-allowed (-want +got):\n%s", diff)
	}
	write := func(file, text string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(marker, "")
	write(exitCode, "1")
	m.must(t, m.conn.Start)
	want.ConditionResult, want.ConditionStatus, want.Result = true, 1, "exec-condition"
	if diff := cmp.Diff(want, m.state(t), cmpopts.IgnoreFields(units.UnitState{}, "StateChange", "InvocationID")); diff != "" {
		t.Errorf("state after a start that quorumd guard did not allow (-want +got):\n%s", diff)
	}
	for _, code := range []string{"0", "127"} { // 0 allows the start; 127 means that the binary is missing, which must not block etcd
		write(exitCode, code)
		m.must(t, m.conn.Start)
		if st := m.until(t, "active", active); !st.ConditionResult {
			t.Error("ConditionResult is false although etcd's unit has started")
		}
		m.must(t, m.conn.Stop)
	}
}

func TestUnitNotFound(t *testing.T) {
	m := boot(t, "ready", nil)
	ctx := testContext(t)
	st, err := m.conn.State(ctx, "none-such@1.service")
	if err != nil {
		t.Fatal(err)
	}
	want := units.UnitState{Name: "none-such@1.service", LoadState: "not-found", ActiveState: "inactive", SubState: "dead", Result: "success"}
	if diff := cmp.Diff(want, st); diff != "" {
		t.Errorf("state of a unit that does not exist (-want +got):\n%s", diff)
	}
	if err := m.conn.Stop(ctx, "none-such@1.service"); err != nil {
		t.Errorf("Stop of a unit that does not exist: got error %v, want no error", err)
	}
	if err := m.conn.ResetFailed(ctx, "none-such@1.service"); err != nil {
		t.Errorf("ResetFailed of a unit that does not exist: got error %v, want no error", err)
	}
	inactive, err := m.conn.Inactive(ctx, []string{etcd, "none-such@1.service"})
	if diff := cmp.Diff([]string{etcd + " is inactive", "none-such@1.service does not exist"}, inactive); diff != "" || err != nil {
		t.Errorf("Inactive: error %v, units (-want +got):\n%s", err, diff)
	}
	var derr dbus.Error
	if err := m.conn.Start(ctx, "none-such@1.service"); !errors.As(err, &derr) || !strings.HasPrefix(err.Error(), "start none-such@1.service: ") {
		t.Errorf("Start of a unit that does not exist: got error %v, want a D-Bus error that names the unit", err)
	}
}

// TestReconnect checks that calls and Watch work again after the bus has restarted.
func TestReconnect(t *testing.T) {
	m := boot(t, "ready", func(u *fakesystemd.Unit) { u.RestartDelay = time.Millisecond })
	states, watched := make(chan units.UnitState, 100), make(chan error, 1)
	ctx, cancel := context.WithCancel(testContext(t))
	go func() {
		watched <- m.conn.Watch(ctx, etcd, func(st units.UnitState, err error) {
			if err == nil {
				states <- st
			}
		})
	}()
	wait := func(what string, cond func(units.UnitState) bool) {
		t.Helper()
		for {
			select {
			case st := <-states:
				if cond(st) {
					return
				}
			case <-ctx.Done():
				t.Fatal("Watch never reported that etcd is " + what)
			}
		}
	}
	wait("inactive", units.UnitState.Stopped)
	for range 3 {
		m.StopBus()
		// The state changes while the connection is down.
		if err := m.Host.StartUnit(etcd); err != nil {
			t.Fatal(err)
		}
		if _, err := m.WaitUnit(ctx, etcd, active); err != nil {
			t.Fatal(err)
		}
		if err := m.StartBus(); err != nil {
			t.Fatal(err)
		}
		wait("active", active)
		// Signals and calls must work again.
		m.must(t, m.conn.Stop)
		wait("stopped", units.UnitState.Stopped)
	}
	cancel()
	if err := <-watched; !errors.Is(err, context.Canceled) {
		t.Errorf("Watch returned the error %v, want context.Canceled", err)
	}
}

func TestWithoutBus(t *testing.T) {
	m := boot(t, "ready", nil)
	m.StopBus()
	short, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	// State fails because of either the broken connection or the timeout, so the test only checks
	// how the error begins.
	if _, err := m.conn.State(short, etcd); err == nil || !strings.HasPrefix(err.Error(), "read state of "+etcd+": ") {
		t.Errorf("State without a bus: got error %v, want an error that names the unit", err)
	}
	if _, err := units.Dial(testContext(t), units.Options{}); err == nil || !strings.HasPrefix(err.Error(), "connect to systemd: ") {
		t.Errorf("Dial without a bus: got error %v, want an error that begins with \"connect to systemd\"", err)
	}
	m.conn.Close()
	if _, err := m.conn.State(testContext(t), etcd); !errors.Is(err, units.ErrClosed) {
		t.Errorf("State after Close: got error %v, want ErrClosed", err)
	}
	if err := m.conn.Watch(testContext(t), etcd, func(units.UnitState, error) {}); !errors.Is(err, units.ErrClosed) {
		t.Errorf("Watch after Close: got error %v, want ErrClosed", err)
	}
}

// TestDialUnresponsiveBus checks that Dial times out if the bus accepts the connection and does not
// respond.
func TestDialUnresponsiveBus(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	_, err := units.Dial(ctx, units.Options{Connect: func(ctx context.Context) (*dbus.Conn, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}})
	if err == nil {
		t.Fatal("Dial returned no error although the bus does not respond")
	}
}

// TestWatchRereads checks that Watch reads the state periodically, even without a signal.
func TestWatchRereads(t *testing.T) {
	boot(t, "ready", nil)
	conn, err := units.Dial(testContext(t), units.Options{Reread: time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ctx, cancel := context.WithCancel(testContext(t))
	n := 0
	err = conn.Watch(ctx, etcd, func(st units.UnitState, err error) {
		if err != nil {
			t.Errorf("Watch reported an error: %v", err)
		}
		if n++; n == 5 { // the state never changes, so most of these reads are periodic
			cancel()
		}
	})
	if !errors.Is(err, context.Canceled) || n < 5 {
		t.Errorf("Watch returned the error %v after %d reports, want context.Canceled after 5", err, n)
	}
}
