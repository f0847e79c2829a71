//go:build e2e && linux

package e2e

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/test/world/systemdlab"
)

// killer reads the agent's log from a pipe, which is much faster than the journal. It
// kills the agent the first time that each action begins, that each action ends, and at each step within an action.
const killer = `exec 3<>/run/agent-log
while read -r line <&3; do
	printf '%s\n' "$line"
	case $line in
	*'"action":"heartbeat"'*) continue ;;
	*'"msg":"acting"'*|*'"msg":"acted"'*|*'"step":'*|*'"msg":"mounted the'*) ;;
	*) continue ;;
	esac
	step=
	for key in msg action what step; do
		case $line in *"\"$key\":\""*) value=${line#*\"$key\":\"}; step="$step ${value%%\"*}" ;; esac
	done
	case $seen in *"|$step|"*) continue ;; esac
	# The first agent mounts the volume before it is ready, so its id is not in the file yet.
	if [ -s /run/agent-pid ]; then read -r pid </run/agent-pid; else pid=$(systemctl show --value -p MainPID quorumd); fi
	[ "$pid" != 0 ] && kill -9 $pid 2>/dev/null || continue
	seen="$seen|$step|"
	echo "$step" >>/srv/killed
done
`

func addKiller(h *systemdlab.Host) error {
	const unit = "[Service]\nExecStartPre=/usr/bin/mkfifo /run/agent-log\nExecStart=/bin/sh /srv/killer\n"
	const dropIn = "[Unit]\nRequires=killer.service\nAfter=killer.service\n[Service]\nStandardError=file:/run/agent-log\nRestartSec=100ms\n" +
		"ExecStartPost=+/bin/sh -c 'echo $MAINPID >/run/agent-pid'\n"
	return errors.Join(h.WriteFile("/srv/killer", []byte(killer), 0o644), h.WriteFile("/srv/killed", nil, 0o644),
		h.WriteFile(unitDir+"/killer.service", []byte(unit), 0o644), h.WriteFile(unitDir+"/"+agentUnit+".d/60-killer.conf", []byte(dropIn), 0o644))
}

// TestVolumesWithKills repeats both losses while each agent is killed at each step.
func TestVolumesWithKills(t *testing.T) {
	t.Parallel()
	for name, lose := range map[string]func(*Fleet, context.Context){"two": (*Fleet).loseWriters, "all": (*Fleet).loseAllWithVolumes} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := New(t, Config{Volumes: true, Provision: addKiller, Hook: 5 * time.Minute})
			f.Settle(f.Within(3 * forBootstrap))
			f.step("machines end", 6*forOneChange, func(ctx context.Context) { lose(f, ctx) })
			f.step("a node is replaced", 3*forOneChange, f.replaceWithVolume)
			var killed string
			for _, inst := range f.Cloud.Instances() {
				steps, err := f.Host(inst.ID).ReadFile("/srv/killed")
				f.must(err)
				killed += string(steps)
			}
			t.Logf("the agents were killed at:\n%s", killed)
			for _, step := range []string{"mounted the data volume", "keep-volume", "attach-volume", "read-volume", "copying the data", "detach-volume", "build-successor", "delete-volume",
				"release-volume", "volume read", "disks read"} {
				if !strings.Contains(killed, step) {
					t.Errorf("no agent was killed at %q", step)
				}
			}
		})
	}
}
