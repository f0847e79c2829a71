package etcdchange

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/host/record"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/fakesystemd"
	"github.com/quorumd/quorumd/units"
)

type fixedVersion string

func (v fixedVersion) Version(context.Context) (string, error) { return string(v), nil }

// watch returns the observer of a new agent process.
func (h unitHost) watch() *Changes {
	h.t.Helper()
	c := NewChanges(h.Unit, func() {})
	if err := c.Keep(h.t.Context()); err != nil {
		h.t.Fatal(err)
	}
	return c
}

func (h unitHost) wantPending(c *Changes, want ...string) model.Change {
	h.t.Helper()
	got, err := c.Observe(h.t.Context(), model.Health{}, time.Time{})
	if err != nil || !slices.Equal(got.Pending, want) {
		h.t.Fatalf("got %+v and the error %v, want the pending changes %q", got, err, want)
	}
	return got
}

// TestFallbackLastsForOneStart also checks that each new agent process knows what runs.
func TestFallbackLastsForOneStart(t *testing.T) {
	const quota = "ETCD_QUOTA_BACKEND_BYTES"
	h := newUnitHost(t, fakesystemd.Unit{ExecStart: []string{"/bin/sh", "-c", "printenv " + quota + " && exit 1; exec /bin/sleep 1000"}})
	h.Version = fixedVersion("3.6.16")
	h.start()
	c := h.watch()
	h.wantPending(c)
	c.starts.Served = c.starts.Running // as if it had served
	c.save()
	h.restartAgent("quota: 3GiB")
	c = h.watch()
	if !h.wantPending(c, quota).CanFallBack() {
		t.Error("a new setting has no fallback")
	}
	if err := c.FallBack(t.Context(), model.FallBack{}); err == nil || !strings.Contains(err.Error(), "started etcd again") {
		t.Errorf("the fallback next to a running etcd: got %v, want a refusal", err)
	}
	fails := func() {
		if err := h.Conn.Restart(t.Context(), h.Config.Unit); err != nil {
			t.Fatal(err)
		}
		h.await(units.UnitState.Failed)
	}
	fails()
	if err := c.FallBack(t.Context(), model.FallBack{Cause: "exit status 1"}); err != nil {
		t.Fatal(err)
	}
	if got := h.wantPending(h.watch(), quota); got.Failure != "exit status 1" {
		t.Errorf("got the failure %q, want the cause of the fallback", got.Failure)
	}
	h.restartAgent("")
	if got := h.wantPending(h.watch()); got.Failure != "" {
		t.Errorf("got the failure %q after the undo, want none", got.Failure)
	}
	h.restartAgent("quota: 3GiB")
	fails()
}

// TestRefusedChangeFallsBack has a setting that the guard refuses, so that etcd itself never fails.
func TestRefusedChangeFallsBack(t *testing.T) {
	h := newUnitHost(t, fakesystemd.Unit{ExecStart: []string{"/bin/sleep", "1000"},
		Settings: "[Service]\nExecCondition=/bin/sh -c '! printenv ETCD_QUOTA_BACKEND_BYTES'\n"})
	h.Version = fixedVersion("3.6.16")
	h.start()
	c := h.watch()
	c.starts.Served = c.starts.Running // as if it had served
	h.restartAgent("quota: 3GiB")
	var unit model.Unit
	for range 3 {
		before := h.UnitState(h.Config.Unit).InvocationID
		err := h.Start(t.Context(), model.StartEtcd{})
		if err == nil {
			h.await(func(s units.UnitState) bool { return s.Skipped() && s.InvocationID != before })
			unit, err = h.State(t.Context())
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if !unit.Failing() || !strings.Contains(unit.Failure, "guard") {
		t.Fatalf("got %+v, want a unit that fails because of the guard", unit)
	}
	if err := c.FallBack(t.Context(), model.FallBack{Cause: unit.Failure}); err != nil {
		t.Fatal(err)
	}
	h.await(units.UnitState.Running)
}

// TestUnknownStartHasFallback upgrades the agent next to an etcd whose files were written again after its start.
func TestUnknownStartHasFallback(t *testing.T) {
	const quota = "ETCD_QUOTA_BACKEND_BYTES"
	h := newUnitHost(t, fakesystemd.Unit{ExecStart: []string{"/bin/sleep", "1000"}})
	h.Version = fixedVersion("3.6.16")
	h.start()
	h.await(func(s units.UnitState) bool { return s.ActiveState == units.ActiveStateActive })
	state, err := h.Conn.State(t.Context(), h.Config.Unit)
	if err == nil {
		err = h.Store.SaveStarts(record.Starts{Run: state.InvocationID})
	}
	if err != nil {
		t.Fatal(err)
	}
	if got := h.wantPending(h.watch(), unknownStart); got.NoFallback == "" {
		t.Errorf("got %+v, want it to say that these files have no fallback", got)
	}
	h.restartAgent("quota: 3GiB")
	if got := h.wantPending(h.watch(), quota, unknownStart); !got.CanFallBack() {
		t.Errorf("got %+v, want a fallback for a later change", got)
	}
}

// TestUnknownStartKeepsServed checks that the agent does not forget what has served.
func TestUnknownStartKeepsServed(t *testing.T) {
	served := &record.Launch{Etcd: "3.6.16"}
	c := Changes{starts: record.Starts{Run: "unknown", Served: served}}
	state := units.UnitState{InvocationID: "unknown", MainPID: 7, ActiveState: units.ActiveStateActive}
	if c.noteRun(state, nextStart{Launch: record.Launch{Etcd: "3.6.17"}}, true); c.starts.Served != served {
		t.Errorf("got %+v, want the start that has served", c.starts.Served)
	}
}

// TestNextQuota also checks that a deleted setting brings back etcd's default.
func TestNextQuota(t *testing.T) {
	const quota = "ETCD_QUOTA_BACKEND_BYTES"
	h := newUnitHost(t, fakesystemd.Unit{ExecStart: []string{"/bin/sleep", "1000"}})
	h.Version = fixedVersion("3.6.16")
	h.start()
	c := h.watch()
	if got := h.wantPending(c).Quota; got != 0 {
		t.Errorf("got the quota %d for a unit that has never set one, want it to be unknown", got)
	}
	h.restartAgent("quota: 3GiB")
	c = h.watch()
	if got := h.wantPending(c, quota).Quota; got != 3<<30 {
		t.Errorf("got the quota %d, want 3 GiB", got)
	}
	_, next, err := c.read(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	c.starts.Running = &next.Launch // as if etcd had restarted
	c.save()
	h.restartAgent("")
	if got := h.wantPending(h.watch(), quota).Quota; got != defaultQuota {
		t.Errorf("got the quota %d after its deletion, want 2 GiB", got)
	}
}

// TestUndoKeepsSuspect undoes a setting with which etcd runs, and has never served.
func TestUndoKeepsSuspect(t *testing.T) {
	const quota = "ETCD_QUOTA_BACKEND_BYTES"
	h := newUnitHost(t, fakesystemd.Unit{ExecStart: []string{"/bin/sleep", "1000"}})
	h.Version = fixedVersion("3.6.16")
	h.start()
	c := h.watch()
	c.starts.Served = c.starts.Running // as if it had served
	c.save()
	h.restartAgent("quota: 16MiB")
	c = h.watch()
	_, next, err := c.read(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	c.starts.Running = &next.Launch // as if etcd had restarted
	c.save()
	if full := (model.Health{Serves: true, DBSize: 20 << 20, Quota: 16 << 20}); !c.lostRoom(full) {
		t.Error("a member without room in its new quota counts as serving")
	}
	h.restartAgent("")
	if got := h.wantPending(h.watch(), quota); !slices.Equal(got.Suspect, []string{quota}) || !got.Runs || got.Unproven != nil {
		t.Errorf("got %+v, want the running start as the suspect", got)
	}
}

// TestAgentKeepsItsPort checks that no restart gives etcd a port that the agent has opened.
func TestAgentKeepsItsPort(t *testing.T) {
	h := newUnitHost(t, fakesystemd.Unit{ExecStart: []string{"/usr/bin/etcd", "--listen-metrics-urls=http://127.0.0.1:2382"}})
	h.Version = fixedVersion("3.6.16")
	c, opened := h.watch(), config.Default().Listen.Ports()
	c.AgentPorts = func() []config.Port { return opened }
	const want = "http://127.0.0.1:2382, but the agent has that port (listen.agents)"
	got := h.wantPending(c)
	if !strings.Contains(got.Unusable, want) {
		t.Fatalf("got the obstacle %q, want one with %q", got.Unusable, want)
	}
	if err := c.Apply(t.Context(), model.ApplyChange{Version: got.Version}); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("the restart returns %v, want an error with %q", err, want)
	}
	opened = opened[1:]
	if got := h.wantPending(c); got.Unusable != "" {
		t.Errorf("got the obstacle %q for a port that the agent has left to etcd, want none", got.Unusable)
	}
}

// TestVersionCommandRunsAgain replaces the program behind a script, which changes nothing in the unit.
func TestVersionCommandRunsAgain(t *testing.T) {
	h := newUnitHost(t, fakesystemd.Unit{ExecStart: []string{"/bin/sleep", "1000"}})
	h.Config.VersionCommand, h.Version = []string{"/opt/bin/etcd", "--version"}, fixedVersion("3.5.35")
	h.start()
	c := h.watch()
	wantVersion := func(since time.Time, want string) {
		t.Helper()
		if got, err := c.Observe(t.Context(), model.Health{}, since); err != nil || got.Version.String() != want {
			t.Errorf("got the version %s and the error %v, want %s", got.Version, err, want)
		}
	}
	h.Version = fixedVersion("3.7.3")
	wantVersion(time.Time{}, "3.5.35")
	requested := time.Now()
	wantVersion(requested, "3.7.3")
	h.Version = fixedVersion("3.6.16")
	wantVersion(requested, "3.7.3") // a slow command must not run for each observation
}
