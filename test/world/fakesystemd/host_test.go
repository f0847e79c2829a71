package fakesystemd

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorumd/quorumd/units"
)

// supervisorVar is an environment variable with the path of a directory. If it is set, the test
// binary runs a Host in this directory instead of the tests.
const supervisorVar = "FAKESYSTEMD_TEST_SUPERVISOR"

func TestMain(m *testing.M) {
	dir := os.Getenv(supervisorVar)
	if dir == "" {
		os.Exit(m.Run())
	}
	if err := supervise(dir); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func supervise(dir string) error {
	h, err := New(HostConfig{Dir: dir, Units: []Unit{sh("exec sleep 1000", os.Stdout)}})
	if err != nil {
		return err
	}
	if err := h.StartUnit("a.service"); err != nil {
		return err
	}
	st, err := h.WaitUnit(context.Background(), "a.service", units.UnitState.Running)
	if err != nil {
		return err
	}
	fmt.Println(st.MainPID)
	select {}
}

func sh(script string, out io.Writer) Unit {
	return Unit{Name: "a.service", ExecStart: []string{"/bin/sh", "-c", script}, Stdout: out}
}

func testHost(t *testing.T, list ...Unit) *Host {
	t.Helper()
	return bootIn(t, testDir(t), list...)
}

func testDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "host") // the path of t.TempDir is too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}

func bootIn(t *testing.T, dir string, list ...Unit) *Host {
	t.Helper()
	h, err := New(HostConfig{Dir: dir, Units: list})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(h.Close)
	return h
}

func wait(t *testing.T, h *Host, cond func(units.UnitState) bool) units.UnitState {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	st, err := h.WaitUnit(ctx, "a.service", cond)
	if err != nil {
		t.Fatal(err)
	}
	return st
}

// TestPowerOff checks that PowerOff also kills background processes of a service.
func TestPowerOff(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	h := testHost(t, sh("trap '' TERM; sleep 1000 & echo started; wait", w))
	if err := h.StartUnit("a.service"); err != nil {
		t.Fatal(err)
	}
	in := bufio.NewReader(r)
	if line, err := in.ReadString('\n'); err != nil || line != "started\n" {
		t.Fatalf("first output of the service: %q, error %v; want started", line, err)
	}
	h.PowerOff()
	w.Close()
	// ReadAll returns only when all processes that can write to the pipe have ended.
	if rest, err := io.ReadAll(in); err != nil || len(rest) != 0 {
		t.Errorf("output after PowerOff: %q, error %v; want none", rest, err)
	}
	if st := h.UnitState("a.service"); st.MainPID != 0 || st.Running() {
		t.Errorf("state of the unit after PowerOff: %+v, want no process", st)
	}
	if err := h.StartUnit("a.service"); !errors.Is(err, ErrPoweredOff) {
		t.Errorf("StartUnit after PowerOff returned the error %v, want ErrPoweredOff", err)
	}
	if err := h.StartBus(); !errors.Is(err, ErrPoweredOff) {
		t.Errorf("StartBus after PowerOff returned the error %v, want ErrPoweredOff", err)
	}
	h.Close() // a second call must have no effect
}

// TestBootAgain checks that a reboot changes the boot id, but not the machine id.
func TestBootAgain(t *testing.T) {
	dir := testDir(t)
	ids := func(h *Host) (string, string) {
		boot, err := units.BootID(h.BootIDFile())
		if err != nil {
			t.Fatal(err)
		}
		machine, err := units.MachineID(h.MachineIDFile())
		if err != nil {
			t.Fatal(err)
		}
		return boot, machine
	}
	h := bootIn(t, dir, sh("exec sleep 1000", nil))
	boot1, machine1 := ids(h)
	lasting := units.DropIn{Unit: "a.service", Name: "a.conf", Content: []byte("[Service]\nEnvironment=A=1")}
	runtime := units.DropIn{Unit: "a.service", Name: "b.conf", Runtime: true, Content: []byte("[Service]\nEnvironment=A=2")}
	for _, d := range []units.DropIn{lasting, runtime} {
		if _, err := h.Dirs().WriteDropIn(d); err != nil {
			t.Fatal(err)
		}
	}
	if err := h.StartUnit("a.service"); err != nil {
		t.Fatal(err)
	}
	h.PowerOff()

	h = bootIn(t, dir, sh("exec sleep 1000", nil))
	boot2, machine2 := ids(h)
	if boot1 == boot2 || machine1 != machine2 {
		t.Errorf("before and after a reboot, the boot ids are %s and %s (want different ids), and the machine ids are %s and %s (want the same id)", boot1, boot2, machine1, machine2)
	}
	if _, err := os.Stat(h.Dirs().Path(lasting)); err != nil {
		t.Errorf("the permanent drop-in no longer exists: %v", err)
	}
	if _, err := os.Stat(h.Dirs().Path(runtime)); !os.IsNotExist(err) {
		t.Errorf("os.Stat of the runtime drop-in: got error %v, want an error that the file does not exist", err)
	}
	if st := h.UnitState("a.service"); st.ActiveState != units.ActiveStateInactive {
		t.Errorf("state of the unit after the boot: %+v, want inactive", st)
	}
}

// TestSupervisorKilled checks that the processes of all units end if the process that runs the Host
// is killed.
func TestSupervisorKilled(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), self)
	cmd.Env = append(os.Environ(), supervisorVar+"="+testDir(t))
	cmd.Stderr = t.Output()
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	in := bufio.NewReader(out)
	line, err := in.ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(line))
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	// After the kill, only the sleep process holds the other end of the pipe. So ReadAll returns
	// when that process ends.
	if _, err := io.ReadAll(in); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err == nil {
		t.Error("the process that runs the Host was not killed")
	}
	t.Logf("process %d of the unit ended after the process that runs the Host was killed", pid)
}

// TestRestartAndEnvironment checks what the agent's own unit needs: Restart=always after SIGKILL,
// and the bus address of its machine in an otherwise clean environment.
func TestRestartAndEnvironment(t *testing.T) {
	t.Setenv("NOT_FOR_UNITS", "1")
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	u := sh("env; echo --; exec sleep 1000", w)
	u.Restart, u.RestartDelay, u.Env = true, time.Millisecond, []string{"A=1"}
	h := testHost(t, u)
	if err := h.StartUnit("a.service"); err != nil {
		t.Fatal(err)
	}
	env := ""
	for in := bufio.NewReader(r); !strings.HasSuffix(env, "\n--\n"); {
		line, err := in.ReadString('\n')
		if err != nil {
			t.Fatal(err)
		}
		env += line
	}
	first := wait(t, h, units.UnitState.Running)
	if err := h.KillUnit("a.service", syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	second := wait(t, h, func(s units.UnitState) bool { return s.Running() && s.MainPID != first.MainPID })
	if second.NRestarts != 1 || h.UnitPID("a.service") != second.MainPID {
		t.Errorf("state after the kill: %+v, want one restart", second)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if err := h.StopUnit(ctx, "a.service"); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"\nA=1\n", "\nDBUS_SYSTEM_BUS_ADDRESS=" + h.Address() + "\n", "INVOCATION_ID="} {
		if !strings.Contains("\n"+env, want) {
			t.Errorf("%q is missing in the environment:\n%s", want, env)
		}
	}
	if strings.Contains(env, "NOT_FOR_UNITS") {
		t.Error("the test's environment is visible in the unit")
	}
}

func TestFailedRuns(t *testing.T) {
	for _, c := range []struct {
		name   string
		adjust func(*Unit)
		want   units.UnitState
	}{
		{"exit code 3", func(u *Unit) { u.ExecStart[2] = "exit 3" },
			units.UnitState{ActiveState: "failed", SubState: "failed", Result: "exit-code", ExecMainStatus: 3}},
		{"killed by a signal", func(u *Unit) { u.ExecStart[2] = "kill -KILL $$" },
			units.UnitState{ActiveState: "failed", SubState: "failed", Result: "signal", ExecMainStatus: 9}},
		{"exit code 0", func(u *Unit) { u.ExecStart[2] = "exit 0" },
			units.UnitState{ActiveState: "inactive", SubState: "dead", Result: "success"}},
		{"exit before READY=1", func(u *Unit) { u.ExecStart[2] = "exit 0"; u.NotifyReady = true },
			units.UnitState{ActiveState: "failed", SubState: "failed", Result: "protocol"}},
		{"no such program", func(u *Unit) { u.ExecStart = []string{"/none/such"} },
			units.UnitState{ActiveState: "failed", SubState: "failed", Result: "exit-code", ExecMainStatus: 203}},
	} {
		t.Run(c.name, func(t *testing.T) {
			u := sh("", nil)
			c.adjust(&u)
			h := testHost(t, u)
			if err := h.StartUnit("a.service"); err != nil {
				t.Fatal(err)
			}
			st := wait(t, h, func(s units.UnitState) bool { return s.InvocationID != "" && s.Stopped() && s.JobID == 0 })
			got := units.UnitState{ActiveState: st.ActiveState, SubState: st.SubState, Result: st.Result, ExecMainStatus: st.ExecMainStatus}
			if got != c.want {
				t.Errorf("state of the unit: %+v, want %+v", got, c.want)
			}
		})
	}
}

func TestInvalidHosts(t *testing.T) {
	ok := sh("exit", nil)
	for name, cfg := range map[string]HostConfig{
		"unit that is not a service":     {Units: []Unit{{Name: "a.timer", ExecStart: []string{"/bin/true"}}}},
		"unit without a program":         {Units: []Unit{{Name: "a.service"}}},
		"relative path of the program":   {Units: []Unit{{Name: "a.service", ExecStart: []string{"true"}}}},
		"two units with the same name":   {Units: []Unit{ok, ok}},
		"directory with a too long path": {Dir: filepath.Join(testDir(t), strings.Repeat("x", 110))},
	} {
		if cfg.Dir == "" {
			cfg.Dir = testDir(t)
		}
		if h, err := New(cfg); err == nil {
			h.Close()
			t.Errorf("New returned no error for the invalid host %q", name)
		}
	}
	h := testHost(t, ok)
	for _, err := range []error{h.StartUnit("b.service"), h.KillUnit("b.service", syscall.SIGTERM), h.StopUnit(t.Context(), "b.service")} {
		if err == nil {
			t.Error("StartUnit, KillUnit or StopUnit returned no error for a unit that does not exist")
		}
	}
	if st := h.UnitState("b.service"); st.LoadState != units.LoadStateNotFound {
		t.Errorf("state of an unknown unit: %+v, want not-found", st)
	}
}
