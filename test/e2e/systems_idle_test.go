//go:build e2e && systems && linux

package e2e

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/quorumd/quorumd/test/world/distros"
	"github.com/quorumd/quorumd/test/world/systemdlab"
)

var (
	idleFor    = flag.Duration("idle", 2*time.Minute, "how long TestIdleHosts measures")
	idleReport = flag.String("idle-report", "", "file to which TestIdleHosts writes its figures as JSON")
)

// hostUsage is what the agent and the etcd of a host have used. test/bench reads it.
type hostUsage struct {
	AgentSeconds, EtcdSeconds float64 // CPU time, with that of child processes
	// UnreclaimableKiB are the agent's anonymous and shared pages, and its page tables.
	UnreclaimableKiB, ResidentKiB float64

	agentPID, etcdPID int
}

// usageScript prints the fields of a hostUsage. /proc/PID/stat counts in hundredths of a second.
const usageScript = `agent=$(systemctl show --value --property=MainPID quorumd); etcd=$(pidof etcd); echo $agent $etcd
for p in $agent $etcd; do awk '{print ($14+$15+$16+$17)/100}' /proc/$p/stat; done
awk '/^(RssAnon|RssShmem|VmPTE):/ {kept += $2} /^VmRSS:/ {all = $2} END {print kept, all}' /proc/$agent/status`

func (f *Fleet) usageOf(ctx context.Context, h *systemdlab.Host) (u hostUsage) {
	_, err := fmt.Sscan(f.exec(ctx, h, "sh", "-ec", usageScript), &u.agentPID, &u.etcdPID, &u.AgentSeconds, &u.EtcdSeconds, &u.UnreclaimableKiB, &u.ResidentKiB)
	f.must(err)
	return u
}

// TestIdleHosts boots the user data of quorumd init, and measures the idle agents for test/bench.
func TestIdleHosts(t *testing.T) {
	f := newIssued(t, Config{System: distros.Flatcar, UserData: func(f *Fleet) []byte { return f.initUserData("") }})
	f.Settle(f.Within(forBootstrap))
	ctx, all := f.Within(*idleFor+2*forOneChange), f.allHosts()
	f.Writer.Stop()
	f.awaitQuorumd(ctx, all[0], "snapshots/", "backup", "list")
	f.StopChecks()               // their requests would count as work of etcd and of the agents
	time.Sleep(30 * time.Second) // the agents have more work in the first seconds of a cluster
	var usage []hostUsage
	for _, h := range all {
		usage = append(usage, f.usageOf(ctx, h))
	}
	time.Sleep(*idleFor)
	for i, h := range all {
		was, is := usage[i], f.usageOf(ctx, h)
		if is.agentPID != was.agentPID || is.etcdPID != was.etcdPID {
			t.Errorf("the agent or the etcd of %s ended while it was idle", h.Name())
		}
		is.AgentSeconds, is.EtcdSeconds = is.AgentSeconds-was.AgentSeconds, is.EtcdSeconds-was.EtcdSeconds
		usage[i] = is
		f.awaitQuorumd(ctx, h, "etcd OK: 3 of 3", "status")
	}
	report, err := json.Marshal(usage)
	f.must(err)
	if t.Logf("%s", report); *idleReport != "" {
		f.must(os.WriteFile(*idleReport, report, 0o644))
	}
}
