package units_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/quorumd/quorumd/test/world/fakesystemd"
	"github.com/quorumd/quorumd/units"
)

// flatcarStop is the stop command in etcd-member.service of Flatcar 4459.2.0.
const flatcarStop = `[Service]
ExecStop=/usr/bin/docker stop etcd-member
ExecStopPost=/usr/bin/docker rm etcd-member
`

// dockerScript replaces the docker command. As with the real Docker, the container's process does
// not belong to etcd's unit. It ignores SIGTERM, like an etcd that hangs. It holds a lock on the
// file "lock" until it ends.
const dockerScript = `#!/bin/sh
cd "$(dirname "$0")" || exit 1
case "$1 $2" in
run*)
	trap '' TERM
	setsid flock --no-fork lock sh -c 'echo $$ >pid; "$NOTIFY" "$0"; exec sleep 100' "$2" >/dev/null 2>&1 &
	wait ;;
"stop etcd-member" | "rm -f")
	kill -KILL "$(cat pid)"
	flock lock true ;;
"rm etcd-member")
	flock --nonblock lock true || { echo "cannot remove a running container" >&2; exit 1; } ;;
esac
`

// containerRuns reports whether the container of dockerScript in dir runs.
func containerRuns(t *testing.T, dir string) bool {
	t.Helper()
	f, err := os.Open(filepath.Join(dir, "lock"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	return syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) != nil
}

// endContainer kills the container if it still runs.
func endContainer(t *testing.T, dir string) {
	text, err := os.ReadFile(filepath.Join(dir, "pid"))
	if err != nil || !containerRuns(t, dir) {
		return // not started, or already ended
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err == nil {
		err = syscall.Kill(pid, syscall.SIGKILL)
	}
	if err != nil {
		t.Error(err)
	}
}

// TestStopEndsContainer checks that quorumd's drop-in ends etcd's container. With Flatcar's unit
// alone, the container of an etcd without a leader keeps running after the unit has stopped.
func TestStopEndsContainer(t *testing.T) {
	for _, tt := range []struct {
		name    string
		etcd    string // "ready", or the status of an etcd that is not ready
		timeout string
		dropIn  bool   // install quorumd's drop-in
		state   string // the expected state of etcd's unit after the stop
		runs    bool   // whether the container still runs after the stop
	}{
		{name: "activating, Flatcar's unit alone", etcd: "no leader", timeout: "100ms", state: units.ActiveStateFailed, runs: true},
		{name: "activating", etcd: "no leader", timeout: "100ms", dropIn: true, state: units.ActiveStateFailed},
		{name: "active", etcd: "ready", timeout: "20s", dropIn: true, state: units.ActiveStateInactive},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			docker := filepath.Join(dir, "docker")
			if err := os.WriteFile(docker, []byte(dockerScript), 0o700); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { endContainer(t, dir) })
			m := boot(t, "notify", func(u *fakesystemd.Unit) {
				u.Env = append(u.Env, "NOTIFY="+u.ExecStart[0])
				u.ExecStart = []string{docker, "run", tt.etcd}
				u.Settings = strings.ReplaceAll(flatcarStop, "/usr/bin/docker", docker) + "TimeoutStopSec=" + tt.timeout + "\n"
			})
			if tt.dropIn {
				text := bytes.ReplaceAll(unitFile(t, "20-quorumd-stop.conf"), []byte("/usr/bin/docker"), []byte(docker))
				text = bytes.ReplaceAll(text, []byte("=20s"), []byte("="+tt.timeout))
				if _, err := m.Dirs().WriteDropIn(units.DropIn{Unit: etcd, Name: "20-quorumd-stop.conf", Content: text}); err != nil {
					t.Fatal(err)
				}
				if err := m.conn.Reload(testContext(t)); err != nil {
					t.Fatal(err)
				}
			}
			if err := m.conn.Start(testContext(t), etcd); err != nil {
				t.Fatal(err)
			}
			if _, err := m.WaitUnit(testContext(t), etcd, func(s units.UnitState) bool {
				return s.StatusText != "" || s.ActiveState == units.ActiveStateActive
			}); err != nil {
				t.Fatal(err)
			}
			if err := m.conn.Stop(testContext(t), etcd); err != nil {
				t.Fatal(err)
			}
			if got := containerRuns(t, dir); got != tt.runs {
				t.Errorf("the container still runs after the unit was stopped: %t, want %t", got, tt.runs)
			}
			if s := m.UnitState(etcd); s.ActiveState != tt.state {
				t.Errorf("after the stop, the unit is %s (%s), want %s", s.ActiveState, s.Result, tt.state)
			}
		})
	}
}
