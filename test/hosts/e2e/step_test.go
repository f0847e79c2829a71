//go:build e2e && linux

package e2e

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// step runs one step of a test. The fleet must settle before and after each step. All steps of a
// test use the same fleet, because a new fleet takes long to start.
func (f *Fleet) step(name string, within time.Duration, run func(context.Context)) {
	f.t.Helper()
	began := time.Now()
	f.Settle(f.Within(time.Minute))
	f.t.Logf("---- %s", name)
	ctx := f.Within(within)
	run(ctx)
	f.Settle(ctx)
	f.t.Logf("---- %s: %.1fs", name, time.Since(began).Seconds())
	if f.t.Failed() {
		f.t.FailNow()
	}
}

// until calls the function ok until it returns nil. Use until only if no event reports the change.
func (f *Fleet) until(ctx context.Context, what string, ok func(context.Context) error) {
	f.t.Helper()
	f.must(fleetcheck.Until(ctx, 50*time.Millisecond, what, ok))
}

// awaitReason waits until the status of an instance's agent shows the given reason for the given
// concern.
func (f *Fleet) awaitReason(ctx context.Context, id string, concern model.Concern, reason model.Reason) {
	f.t.Helper()
	f.must(f.AwaitReason(ctx, id, string(concern), string(reason)))
}

// staysTrue checks for the duration d that the function ok returns nil.
func (f *Fleet) staysTrue(ctx context.Context, d time.Duration, ok func() error) {
	f.t.Helper()
	f.must(fleetcheck.StaysTrue(ctx, d, ok))
}

// followers returns the ids of all instances except the leader's, the oldest first.
func (f *Fleet) followers(ctx context.Context) []string {
	f.t.Helper()
	ids, _, err := f.Followers(ctx)
	f.must(err)
	return ids
}

func (f *Fleet) watchReboots(ctx context.Context) *fleetcheck.Reboots {
	f.t.Helper()
	w, err := f.WatchReboots(ctx)
	f.must(err)
	return w
}

// exec runs a command on a host, and fails the test if the command fails.
func (f *Fleet) exec(ctx context.Context, h *systemdlab.Host, argv ...string) string {
	f.t.Helper()
	out, err := h.Exec(ctx, argv...)
	f.must(err)
	return strings.TrimSpace(string(out))
}

// awaitState waits until a unit's property has the given value.
func (f *Fleet) awaitState(ctx context.Context, h *systemdlab.Host, unit, property, want string) {
	f.t.Helper()
	f.until(ctx, fmt.Sprintf("%s of %s on %s to be %q", property, unit, h.Spec.Hostname, want), func(ctx context.Context) error {
		out, err := h.Exec(ctx, "systemctl", "show", "--value", "--property="+property, unit)
		if got := strings.TrimSpace(string(out)); err == nil && got != want {
			err = fmt.Errorf("%s is %q, want %q", property, got, want)
		}
		return err
	})
}

// awaitLog waits until a unit of a host has logged a text, during any boot.
func (f *Fleet) awaitLog(ctx context.Context, h *systemdlab.Host, unit, text string) {
	f.t.Helper()
	f.until(ctx, fmt.Sprintf("%s on %s to log %q", unit, h.Spec.Hostname, text), func(ctx context.Context) error {
		log, err := h.Journal(ctx, unit)
		if err == nil && !strings.Contains(string(log), text) {
			err = fmt.Errorf("the log has %d bytes and does not contain the text", len(log))
		}
		return err
	})
}

func (f *Fleet) reboot(ctx context.Context, h *systemdlab.Host) {
	f.t.Helper()
	boot := h.BootID()
	f.exec(ctx, h, "systemctl", "reboot")
	_, err := h.WaitReboot(ctx, boot)
	f.must(err)
	f.must(h.WaitBooted(ctx))
}
