//go:build e2e && linux

package e2e

import (
	"context"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/fakeaws"
	"github.com/quorumd/quorumd/test/lab"
)

// TestRefusals causes two states that only an operator ends, and runs the commands of their warnings.
func TestRefusals(t *testing.T) {
	t.Parallel()
	f := New(t, Config{Provision: func(h *lab.Host) error {
		return h.WriteFile("/usr/lib/os-release", []byte("ID=fedora\nPRETTY_NAME=\"Fedora CoreOS 42.20250803.3.0\"\n"), 0o644)
	}})
	f.Settle(f.Within(forBootstrap))
	f.step("a FleetLock client's reboot leaves the release unchanged", 2*forOneChange, f.clientRebootLoop)
	f.step("a node is replaced while a downgrade is enabled", 2*forOneChange, f.replaceDuringDowngrade)
}

// runAdvised waits for a warning that contains a command, and runs this command on the same host.
func (f *Fleet) runAdvised(ctx context.Context, id, warning, command string) {
	f.t.Helper()
	f.must(f.AwaitWarning(ctx, id, warning, command))
	f.exec(ctx, f.Host(id), "sh", "-c", "PATH=/opt/bin:$PATH; "+command)
}

func (f *Fleet) clientRebootLoop(ctx context.Context) {
	id := f.followers(ctx)[0]
	h := f.Host(id)
	f.fleetLock(ctx, h, "pre-reboot", "")
	f.reboot(ctx, h)
	f.fleetLock(ctx, h, "steady-state", "")
	f.exec(ctx, h, "systemctl", "restart", agentUnit) // only the saved record remains
	f.fleetLock(ctx, h, "pre-reboot", string(model.RebootDidNotHelp))

	boot := h.BootID()
	f.runAdvised(ctx, id, model.WarnRebootDidNotHelp, "quorumd reboot --reason TEXT")
	_, err := h.WaitReboot(ctx, boot)
	f.must(err)
	f.fleetLock(ctx, h, "pre-reboot", "")
	f.fleetLock(ctx, h, "steady-state", "")
}

func (f *Fleet) replaceDuringDowngrade(ctx context.Context) {
	old, leader, seen := f.followers(ctx)[0], f.Leader(ctx), len(f.Cloud.Events())
	f.exec(ctx, f.Host(leader), "/opt/bin/etcdctl", "downgrade", "enable", "3.5")
	f.must(f.Cloud.TerminateInGroup(old, false))
	next, err := f.AwaitEvent(ctx, seen, fakeaws.BecameRunning, "")
	f.must(err)
	f.awaitReason(ctx, next.Instance, model.ConcernJoin, model.DowngradeEnabled)
	if list := f.exec(ctx, f.Host(leader), "/opt/bin/etcdctl", "member", "list"); strings.Contains(list, "unstarted") {
		f.t.Errorf("the new node has added a learner:\n%s", list)
	}
	f.runAdvised(ctx, leader, model.WarnDowngradeEnabled, model.CancelDowngradeCommand)
}
