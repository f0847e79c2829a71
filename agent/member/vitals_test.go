package member

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumd/quorumd/agent/internal/vitals"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/record"
	"github.com/quorumd/quorumd/test/kit/bubble"
	"github.com/quorumd/quorumd/units"
)

func TestCauseInJournal(t *testing.T) {
	const ended = "\netcd-member.service: Main process exited, code=exited, status=1/FAILURE"
	for _, tt := range []struct {
		journal string
		cause   model.ExitCause
		message string
	}{
		{`{"level":"fatal","msg":"discovery failed","error":"listen tcp 10.0.0.1:2380: bind: address already in use"}` + ended, model.ExitPortTaken, "discovery failed"},
		{`{"level":"panic","msg":"failed to open database","error":"open /secret/db: permission denied"}` + "\npanic: failed to open database" + ended, model.ExitPermission, "failed to open database"},
		{`{"level":"warn","msg":"failed to verify flags","error":"invalid value \"hunter2\" for ETCD_X"}` + ended, model.ExitSetting, "failed to verify flags"},
		{`{"level":"fatal","msg":"discovery failed","error":"walpb: crc mismatch"}` + ended, model.ExitDamagedFiles, "discovery failed"},
		{"etcd-member.service: Main process exited, code=killed, status=9/KILL\netcd-member.service: Failed with result 'oom-kill'.", model.ExitOutOfMemory, ""},
		// An earlier run, a client and a stack trace prove nothing about this run.
		{`{"level":"fatal","msg":"a","error":"no space left on device"}` + "\n" + `{"level":"fatal","msg":"something new","stacktrace":"crypto/tls: x"}`, model.ExitUnknown, "something new"},
		{`{"level":"warn","msg":"rejected connection","error":"tls: bad certificate"}` + ended, model.ExitUnknown, ""},
		{`{"level":"fatal","msg":"cannot apply /registry/secrets/a=hunter2"}`, model.ExitUnknown, ""},
		{"", model.ExitUnknown, ""},
	} {
		if cause, message := causeInJournal(strings.Split(tt.journal, "\n")); cause != tt.cause || message != tt.message {
			t.Errorf("got %q and %q, want %q and %q for:\n%s", cause, message, tt.cause, tt.message, tt.journal)
		}
	}
}

func TestExits(t *testing.T) {
	var c unitCrashes
	for _, s := range []units.UnitState{
		{InvocationID: "a", ActiveState: "active", NRestarts: 7},
		{InvocationID: "a", ActiveState: "deactivating", JobID: 1, NRestarts: 7},
		{InvocationID: "a", ActiveState: "failed", Result: "timeout", NRestarts: 7}, // a planned stop
		{InvocationID: "b", ActiveState: "activating", SubState: "auto-restart", Result: "exit-code", ExecMainStatus: 1},
		{InvocationID: "c", ActiveState: "active", NRestarts: 1},
		{InvocationID: "d", ActiveState: "active", NRestarts: 2}, // a crash between two observations
		{InvocationID: "d", ActiveState: "activating", SubState: "auto-restart", Result: "oom-kill", NRestarts: 2},
		{InvocationID: "d", ActiveState: "activating", SubState: "auto-restart", Result: "oom-kill", NRestarts: 2},
		{InvocationID: "e", ActiveState: "active", NRestarts: 3},
	} {
		c.observe(s, time.Now())
	}
	if e := c.exits; e.crashes != 2 || e.failedStarts != 1 || e.last.Cause != model.ExitOutOfMemory {
		t.Errorf("got %+v, want two crashes, one failed start, and a lack of memory", e)
	}
}

func TestMemoryKills(t *testing.T) {
	count, now := "4", time.Now()
	k := memoryKills{read: func() string { return "pgfault 9\noom_kill " + count + "\n" }}
	k.explain(time.Time{}, now)
	count = "5"
	k.explain(time.Time{}, now.Add(killsEvery)) // systemd has not reported the exit yet
	if exit := now.Add(killsEvery + time.Second); !k.explain(exit, exit) || !k.explain(exit, exit.Add(time.Hour)) {
		t.Error("the kernel's kill does not explain the exit")
	}
	if exit := now.Add(2 * time.Hour); k.explain(exit, exit) {
		t.Error("the same kill explains a second exit")
	}
}

// TestCrashesOnHungDisk checks that a write that hangs does not stop the observation of etcd's unit.
func TestCrashesOnHungDisk(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		thaw, saved := make(chan struct{}), make(chan record.Crashes, 2)
		c := unitCrashes{save: withoutHanging(func(c record.Crashes) error { <-thaw; saved <- c; return nil })}
		failed := units.UnitState{InvocationID: "a", ActiveState: "failed"}
		c.observe(units.UnitState{InvocationID: "a", ActiveState: "active"}, time.Now())
		c.observe(failed, time.Now())
		close(thaw)
		synctest.Wait()
		c.observe(failed, time.Now())
		if first, last := <-saved, <-saved; first.Count != 0 || last.Count != 1 {
			t.Errorf("saved %+v and then %+v, want the crash last", first, last)
		}
	})
}

func TestProcessSigns(t *testing.T) {
	const pressure = "some avg10=0.00 total=2000\nfull avg10=0.00 total=1\n"
	want := vitals.Process{Frozen: true, Throttled: model.Measured(5 * time.Millisecond), MemoryWait: model.Measured(2 * time.Millisecond), MemoryLimit: 1000}
	for name, tt := range map[string]struct {
		files map[string]string
		want  vitals.Process
	}{
		"version 2": {map[string]string{"proc/7/cgroup": "0::/e\n", "sys/fs/cgroup/e/cpu.stat": "nr_throttled 1\nthrottled_usec 5000\n", "sys/fs/cgroup/e/memory.pressure": pressure,
			"sys/fs/cgroup/e/memory.high": "max\n", "sys/fs/cgroup/e/memory.max": "1000\n", "sys/fs/cgroup/e/cgroup.events": "populated 1\nfrozen 1\n"}, want},
		"version 1": {map[string]string{"proc/7/cgroup": "3:cpu,cpuacct:/e\n2:memory:/e\n0::/e\n", "sys/fs/cgroup/cpu,cpuacct/e/cpu.stat": "throttled_time 5000000\n",
			"sys/fs/cgroup/unified/e/memory.pressure": pressure, "sys/fs/cgroup/memory/e/memory.limit_in_bytes": "1000\n", "proc/7/status": "State:\tT (stopped)\n"}, want},
		"the agent's own group": {files: map[string]string{"proc/7/cgroup": "0::/e\n", "proc/self/cgroup": "0::/e\n", "sys/fs/cgroup/e/cpu.stat": "throttled_usec 5000\n"}},
		"nothing to read":       {},
	} {
		r := processReader{root: t.TempDir()}
		writeBelow(t, r.root, tt.files)
		var s vitals.Sample
		if r.add(&s, 7, false); s.Process != tt.want {
			t.Errorf("%s: got %+v, want %+v", name, s.Process, tt.want)
		}
	}
}

// TestHeldThread checks that only a thread that does not run between two samples counts as hung.
func TestHeldThread(t *testing.T) {
	root, began := t.TempDir(), time.Now()
	var r processReader
	for i, tt := range []struct {
		state, switches string
		want            time.Duration
	}{{"D", "1", 0}, {"D", "2", 0}, {"D", "2", time.Second}, {"D", "2", 2 * time.Second}, {"S", "2", 0}} {
		writeBelow(t, root, map[string]string{"task/8/status": "State:\t" + tt.state + "\nvoluntary_ctxt_switches:\t" + tt.switches + "\n"})
		if got := r.longestHeld(root, began.Add(time.Duration(i)*time.Second)); got != tt.want {
			t.Errorf("sample %d: got %s, want %s", i, got, tt.want)
		}
	}
}

func writeBelow(t *testing.T, root string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
