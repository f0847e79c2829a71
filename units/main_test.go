package units_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorumd/quorumd/test/kit/result"
	"github.com/quorumd/quorumd/test/world/fakesystemd"
	"github.com/quorumd/quorumd/units"
)

// roleVar names an environment variable. If this variable is set, the test binary runs as a service
// instead of running tests.
const roleVar = "UNITS_TEST_ROLE"

func TestMain(m *testing.M) {
	if role := os.Getenv(roleVar); role != "" {
		if err := service(role); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// quickExit makes a test process exit immediately. With the race detector, it would otherwise wait
// for a second.
const quickExit = "GORACE=atexit_sleep_ms=0"

// service is the process of a unit. It handles signals, reports READY depending on its role,
// and runs until SIGTERM.
//
//	ready           READY at once
//	wait            STATUS=waiting, and READY after SIGUSR1, like an etcd that waits for a leader
//	env             write the environment to the file $OUT, then do the same as ready
//	ignore-sigterm  like ready, but SIGTERM does not end it
//	fail            end at once with an error
//	notify          send READY if the argument is "ready", otherwise send it as STATUS; then end
func service(role string) error {
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGUSR1)
	switch role {
	case "fail":
		return fmt.Errorf("failed on purpose")
	case "notify":
		if os.Args[1] == "ready" {
			return units.Notifier{}.Ready()
		}
		return units.Notifier{}.Status(os.Args[1])
	case "env":
		data, err := json.Marshal(os.Environ())
		if err != nil {
			return err
		}
		if err := os.WriteFile(os.Getenv("OUT"), data, 0o600); err != nil {
			return err
		}
	}
	ready := func() error { return units.Notifier{}.Ready() }
	if role == "wait" {
		ready = func() error { return units.Notifier{}.Status("waiting") }
	}
	if err := ready(); err != nil {
		return err
	}
	for sig := range signals {
		switch {
		case sig == syscall.SIGUSR1:
			if err := (units.Notifier{}).Ready(); err != nil {
				return err
			}
		case role != "ignore-sigterm":
			return nil
		}
	}
	return nil
}

const etcd = "etcd-member.service"

// machine is an emulated host with etcd's unit, and a connection to its systemd.
type machine struct {
	*fakesystemd.Host
	conn *units.Conn
}

// boot starts a machine. Its unit runs the function service with the given role. The function
// adjust can change the unit before the start.
func boot(t *testing.T, role string, adjust func(*fakesystemd.Unit)) machine {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	unit := fakesystemd.Unit{
		Name: etcd, ExecStart: []string{self}, Env: []string{roleVar + "=" + role, quickExit},
		NotifyReady: true, Restart: true, Stdout: t.Output(),
	}
	if adjust != nil {
		adjust(&unit)
	}
	host, err := fakesystemd.New(fakesystemd.HostConfig{Dir: shortDir(t), Units: []fakesystemd.Unit{unit}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(host.Close)
	// Dial must find the emulated bus through the environment, as on a real machine.
	t.Setenv("DBUS_SYSTEM_BUS_ADDRESS", host.Address())
	conn, err := units.Dial(testContext(t), units.Options{RetryMin: time.Millisecond, Reread: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	return machine{host, conn}
}

// shortDir returns a temporary directory whose path is short enough for a socket.
func shortDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "units")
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

// testContext returns the context for a test's operations. The timeout is long, because it only has
// to end tests that hang.
func testContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	t.Cleanup(cancel)
	return ctx
}

// until watches the state of etcd's unit, and returns the first state that meets the condition. The
// parameter what describes this condition in the error message.
func (m machine) until(t *testing.T, what string, cond func(units.UnitState) bool) units.UnitState {
	t.Helper()
	ctx, cancel := context.WithCancel(testContext(t))
	defer cancel()
	var last units.UnitState
	found := false
	_ = m.conn.Watch(ctx, etcd, func(st units.UnitState, err error) {
		if err == nil && !found {
			last = st
			if found = cond(st); found {
				cancel()
			}
		}
	})
	if !found {
		result.Fatal(t, result.As(result.Late, fmt.Errorf("timed out while waiting until etcd is %s; its last state is %+v", what, last)))
	}
	return last
}

func active(st units.UnitState) bool { return st.ActiveState == units.ActiveStateActive }

func running(st units.UnitState) bool { return st.Running() }

// must calls f for etcd's unit and ends the test if f returns an error.
func (m machine) must(t *testing.T, f func(context.Context, string) error) {
	t.Helper()
	if err := f(testContext(t), etcd); err != nil {
		t.Fatal(err)
	}
}

func (m machine) state(t *testing.T) units.UnitState {
	t.Helper()
	st, err := m.conn.State(testContext(t), etcd)
	if err != nil {
		t.Fatal(err)
	}
	return st
}

// exited reports whether the process has ended.
func exited(pid int) bool { return syscall.Kill(pid, 0) == syscall.ESRCH }

// environ reads the file that a process with role env wrote.
func environ(t *testing.T, file string) map[string]string {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var list []string
	if err := json.Unmarshal(data, &list); err != nil {
		t.Fatal(err)
	}
	vars := map[string]string{}
	for _, kv := range list {
		k, v, _ := strings.Cut(kv, "=")
		vars[k] = v
	}
	return vars
}
