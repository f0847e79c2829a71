package etcdunit

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/status/doctor"
	"github.com/quorumd/quorumd/test/world/fakesystemd"
	"github.com/quorumd/quorumd/units"
)

func TestUnitFailures(t *testing.T) {
	failed := func(run string, restarts int) units.UnitState {
		return units.UnitState{ActiveState: "activating", SubState: "auto-restart", Result: "exit-code", ExecMainStatus: 125, InvocationID: run, NRestarts: restarts}
	}
	starts, active := units.UnitState{ActiveState: "activating", SubState: "start"}, units.UnitState{ActiveState: "active", SubState: "running"}
	skipped := func(run string, status int) units.UnitState {
		return units.UnitState{ActiveState: "inactive", SubState: "dead", Result: "exec-condition", ConditionStatus: status, InvocationID: run, NRestarts: 7}
	}
	for _, tt := range []struct {
		name   string
		states []units.UnitState // one every 20 s
		want   string            // for each state: X if the unit counts as failing
	}{
		{"the agent starts etcd again", []units.UnitState{starts, failed("a", 0), failed("a", 0), failed("b", 0), failed("c", 0), starts, active}, "....XX."},
		{"etcd then waits for a leader", []units.UnitState{failed("a", 0), failed("b", 1), failed("c", 2), starts, starts, starts, starts, starts}, "..XXXXX."},
		{"etcd fails when it is ready", []units.UnitState{active, failed("a", 0), active, failed("b", 1), active, failed("c", 2)}, ".....X"},
		{"failures of long ago", []units.UnitState{active, failed("a", 7)}, ".."},
		{"a single examination", []units.UnitState{failed("a", 7)}, "X"},
		{"the guard refuses once", []units.UnitState{skipped("a", 1), skipped("a", 1), skipped("a", 1)}, "..."},
		{"the guard refuses each start", []units.UnitState{skipped("a", 1), skipped("b", 1), skipped("c", 1), active}, "..X."},
		{"the user is missing", []units.UnitState{starts, skipped("a", 217)}, ".X"},
	} {
		var f unitFailures
		got, now := "", time.Now()
		for _, s := range tt.states {
			now = now.Add(20 * time.Second)
			got += map[bool]string{false: ".", true: "X"}[f.observe(s, now) != ""]
		}
		if got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}

func TestDownload(t *testing.T) {
	h := newUnitHost(t, fakesystemd.Unit{ExecStart: sleeper}, fakesystemd.Unit{Name: units.ImageUnit, ExecStart: []string{"/bin/false"}, Restart: true, RestartDelay: time.Hour})
	want := func(when string, d model.Download) {
		t.Helper()
		if got, err := h.State(t.Context()); err != nil || got.Download != d {
			t.Errorf("%s: got %+v, error %v; want %+v", when, got.Download, err, d)
		}
	}
	want("the unit is stopped", model.Download{})
	if err := h.StartUnit(units.ImageUnit); err != nil {
		t.Fatal(err)
	}
	if _, err := h.WaitUnit(t.Context(), units.ImageUnit, units.UnitState.Failed); err != nil {
		t.Fatal(err)
	}
	want("the download has failed", model.Download{Pending: true, Failing: true})
	h.start()
	want("etcd runs", model.Download{})
}

// TestSettingsNotInEffect checks that quorumd doctor compares the settings with the running process.
func TestSettingsNotInEffect(t *testing.T) {
	h := newUnitHost(t, fakesystemd.Unit{ExecStart: []string{"/bin/sleep", "1000"}, Settings: "[Service]\nEnvironment=ETCD_AUTO_COMPACTION_RETENTION=5h\n"})
	want := func(when string, parts ...string) {
		t.Helper()
		r, err := h.ReviewSettings(t.Context(), config.Config{Etcd: h.Config}, model.View{})
		if err != nil {
			t.Fatal(err)
		}
		got := r.Problems
		if !cmp.Equal(parts, got, cmp.Comparer(func(a, b string) bool { return strings.Contains(a, b) || strings.Contains(b, a) })) {
			t.Errorf("%s: got %q, want texts that contain %q", when, got, parts)
		}
	}
	h.restartAgent("quota: 1GiB")
	if err := h.StartUnit(h.Config.Unit); err != nil {
		t.Fatal(err)
	}
	h.await(units.UnitState.Running)
	want("an adopted member", "etcd.quota has no effect, because this member ran before quorumd was installed, and keeps the settings of its unit; run systemctl edit")
	h.start()
	want("the agent has started etcd")
	h.restartAgent("quota: 2GiB, compaction: 1h")
	want("after a change", "etcd.compaction has no effect, because etcd-member.service itself sets", "without the configured value of ETCD_QUOTA_BACKEND_BYTES")
}

// TestChecklistOfNewNode checks that a node without data is advised to use the keys, because the agent
// will configure its member.
func TestChecklistOfNewNode(t *testing.T) {
	h := newUnitHost(t, fakesystemd.Unit{ExecStart: sleeper})
	h.restartAgent("quota: 1GiB")
	var v model.View
	v.Data.Value.Empty = true
	cfg := config.Config{Etcd: h.Config}
	r, err := h.ReviewSettings(t.Context(), cfg, v)
	if err != nil {
		t.Fatal(err)
	}
	lacks := doctor.Checklist(cfg, doctor.EtcdUnit{Sets: r.Sets, Compaction: r.Compaction, CorruptionChecks: r.CorruptionChecks})
	if got := strings.Join(lacks, "\n"); len(r.Problems) > 0 || !strings.Contains(got, "set etcd.compaction") {
		t.Errorf("got %q and the checklist %q, want only the advice to set etcd.compaction", r.Problems, got)
	}
}
