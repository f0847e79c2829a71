//go:build e2e && linux

package systemdlab

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/test/kit/fleetcheck"
	"github.com/quorumd/quorumd/test/kit/result"
)

// leftovers lists what a lab still has on the machine, such as network namespaces, mounts,
// processes and files.
func leftovers(t *testing.T, id, dir string) (left []string) {
	t.Helper()
	netns, err := run(t.Context(), "ip", "netns", "list")
	if err != nil {
		result.Fatal(t, err)
	}
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		result.Fatal(t, err)
	}
	links, err := run(t.Context(), "ip", "-o", "link")
	if err != nil {
		result.Fatal(t, err)
	}
	for line := range strings.Lines(string(netns) + string(mounts) + string(links)) {
		if strings.Contains(line, id) {
			left = append(left, strings.TrimSpace(line))
		}
	}
	for _, pid := range nspawns(id) {
		left = append(left, fmt.Sprint("nspawn ", pid))
	}
	for _, pattern := range []string{dir, stateDir(id), "/sys/fs/cgroup/*" + id, "/sys/fs/cgroup/*/" + id,
		"/run/systemd/nspawn/*/" + id + "*"} {
		left = append(left, glob(pattern)...)
	}
	return left
}

func TestCloseLeavesNothing(t *testing.T) {
	l := newLab(t)
	on, off := addHost(t, l, 1), addHost(t, l, 2)
	if err := on.Start(within(t)); err != nil {
		result.Fatal(t, err)
	}
	if err := off.Boot(); err != nil { // this host is still booting when Close cuts its power
		result.Fatal(t, err)
	}
	if left := leftovers(t, l.id, l.dir); len(left) < 5 {
		t.Fatalf("leftovers found only %q of a running lab, so it could also miss the remains of a closed lab", left)
	}
	if err := l.Close(); err != nil {
		result.Fatal(t, err)
	}
	if left := leftovers(t, l.id, l.dir); len(left) > 0 {
		t.Errorf("parts of the lab that still exist after Close:\n%s", strings.Join(left, "\n"))
	}
}

// crashEnv is an environment variable. The function crash sets it for another test process, in
// which TestCrash creates a lab and waits until the process is killed.
const crashEnv = "QUORUMD_LAB_TEST_CRASH"

// TestCrash ends another process that has a lab with a running host and a stalled disk. A watcher
// process must then remove this lab. Reap must not remove the lab of a live process.
func TestCrash(t *testing.T) {
	if os.Getenv(crashEnv) != "" {
		l := newLab(t)
		h := addHost(t, l, 1)
		if err := errors.Join(h.AddDisk("/var/lib/other", 32<<20), h.Start(within(t)), h.StallDisk()); err != nil {
			result.Fatal(t, err)
		}
		fmt.Println("lab", l.id, l.dir)
		<-t.Context().Done() // wait for the signal that kills this process
		return
	}
	mine := newLab(t)
	ctx := within(t)
	for _, signal := range []os.Signal{os.Kill, os.Interrupt} {
		id, dir := crash(t, ctx, signal)
		err := fleetcheck.Until(ctx, 50*time.Millisecond, "the watcher to clean up", func(context.Context) error {
			if left := leftovers(t, id, dir); len(left) > 0 {
				return errors.New(strings.Join(left, "\n"))
			}
			return nil
		})
		if err != nil {
			t.Errorf("the lab of a process that ended by the signal %q was not removed: %v", signal, err)
		}
	}
	if err := Reap(); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(filepath.Join("/run/netns", mine.hub.namespace())); err != nil {
		t.Errorf("Reap removed the lab of a running process: %v", err)
	}
}

// crash creates a lab in another process, ends the process with a signal, and returns the lab's id
// and directory.
func crash(t *testing.T, ctx context.Context, signal os.Signal) (id, dir string) {
	t.Helper()
	cmd := exec.CommandContext(ctx, "/proc/self/exe", "-test.run=^TestCrash$")
	cmd.Env = append(os.Environ(), crashEnv+"=1")
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		result.Fatal(t, err)
	}
	if err := cmd.Start(); err != nil {
		result.Fatal(t, err)
	}
	lines := bufio.NewScanner(out)
	for id == "" && lines.Scan() {
		if f := strings.Fields(lines.Text()); len(f) == 3 && f[0] == "lab" {
			id, dir = f[1], f[2]
		}
	}
	if id == "" {
		t.Fatalf("the other process ended before it created a lab: %v", cmd.Wait())
	}
	if err := cmd.Process.Signal(signal); err != nil {
		result.Fatal(t, err)
	}
	_ = cmd.Wait() // ignore the error, which only reports the signal
	return id, dir
}
