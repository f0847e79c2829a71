package fakesystemd

import (
	"bufio"
	"net"
	"os/exec"
	"strings"
	"testing"

	sddbus "github.com/coreos/go-systemd/v22/dbus"

	"github.com/quorumd/quorumd/units"
)

// TestBusctl checks the emulated bus with busctl, systemd's own D-Bus client. The other tests use
// package units.
func TestBusctl(t *testing.T) {
	busctl, err := exec.LookPath("busctl")
	if err != nil {
		t.Skip("busctl is not installed")
	}
	h := testHost(t, sh("exec sleep 1000", nil))
	call := func(args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), busctl, append([]string{"--address=" + h.Address()}, args...)...)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Errorf("busctl %s: %v\n%s", strings.Join(args, " "), err, out)
		}
		return strings.TrimSpace(string(out))
	}
	const unit = "/org/freedesktop/systemd1/unit/a_2eservice"
	got := call("call", systemdName, string(managerPath), managerIface, "StartUnit", "ss", "a.service", "replace")
	if !strings.HasPrefix(got, `o "/org/freedesktop/systemd1/job/`) {
		t.Errorf("StartUnit returned %s, want the path of a job", got)
	}
	wait(t, h, units.UnitState.Running)
	if got := call("get-property", systemdName, unit, unitIface, "ActiveState", "Job"); got != "s \"active\"\n(uo) 0 \"/\"" {
		t.Errorf("properties of the unit: %s, want active without a job", got)
	}
	if got := call("call", systemdName, string(managerPath), managerIface, "ListUnits"); !strings.HasPrefix(got, `a(ssssssouso) 1 "a.service" "a.service" "loaded" "active" "running"`) {
		t.Errorf("ListUnits returned %s, want the running unit a.service", got)
	}
}

// TestGoSystemd tests calls of go-systemd that package units does not use.
func TestGoSystemd(t *testing.T) {
	h := testHost(t, sh("exec sleep 1000", nil))
	t.Setenv("DBUS_SYSTEM_BUS_ADDRESS", h.Address())
	conn, err := sddbus.NewSystemConnectionContext(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := conn.Subscribe(); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		run  func(chan<- string) (int, error)
		want string
	}{
		{func(c chan<- string) (int, error) {
			return conn.StartUnitContext(t.Context(), "a.service", "replace", c)
		}, "active"},
		{func(c chan<- string) (int, error) {
			return conn.RestartUnitContext(t.Context(), "a.service", "replace", c)
		}, "active"},
		{func(c chan<- string) (int, error) {
			return conn.StopUnitContext(t.Context(), "a.service", "replace", c)
		}, "inactive"},
	} {
		done := make(chan string, 1)
		if _, err := step.run(done); err != nil {
			t.Fatal(err)
		}
		if result := <-done; result != "done" {
			t.Errorf("result of the job: %s, want done", result)
		}
		p, err := conn.GetUnitPropertyContext(t.Context(), "a.service", "ActiveState")
		if err != nil {
			t.Fatal(err)
		}
		if p.Value.Value() != step.want {
			t.Errorf("state of the unit: %v, want %s", p.Value, step.want)
		}
	}
	list, err := conn.ListUnitsByNamesContext(t.Context(), []string{"a.service", "b.service"})
	if err != nil || len(list) != 2 || list[0].LoadState != "loaded" || list[1].LoadState != "not-found" {
		t.Errorf("ListUnitsByNames: got %+v, error %v; want a.service loaded and b.service not found", list, err)
	}
	if _, err := conn.StartUnitContext(t.Context(), "a.service", "isolate", nil); err == nil {
		t.Error("StartUnit returned no error for the job mode isolate, which the emulator does not support")
	}
}

func TestHandshakeErrors(t *testing.T) {
	h := testHost(t, sh("exit", nil))
	for name, c := range map[string]struct{ send, want string }{
		"unsupported mechanism":              {"\x00AUTH ANONYMOUS\r\n", "REJECTED EXTERNAL\r\n"},
		"uid of another user":                {"\x00AUTH EXTERNAL 39393939\r\n", "REJECTED EXTERNAL\r\n"},
		"BEGIN before AUTH":                  {"\x00BEGIN\r\n", ""},
		"no null byte at the start":          {"AUTH\r\n", ""},
		"unknown command":                    {"\x00HELLO\r\n", "ERROR\r\n"},
		"passing of file descriptors":        {"\x00NEGOTIATE_UNIX_FD\r\n", "ERROR\r\n"},
		"request for the list of mechanisms": {"\x00AUTH\r\n", "REJECTED EXTERNAL\r\n"},
	} {
		conn, err := net.Dial("unix", h.socketPath())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := conn.Write([]byte(c.send)); err != nil {
			t.Fatal(err)
		}
		got, _ := bufio.NewReader(conn).ReadString('\n')
		if got != c.want {
			t.Errorf("%s: the server replied %q, want %q", name, got, c.want)
		}
		conn.Close()
	}
}
