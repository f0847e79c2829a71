//go:build faults && linux

package restores

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/api/control"
	"github.com/quorumd/quorumd/agent/status/events"
)

// TestBadNight loses a machine together with the store, then the power of all machines, and then their disks.
func TestBadNight(t *testing.T) {
	t.Parallel()
	l := newLab(t, static, "", "QUORUMD_BACKUP_LOG_EVERY=2s")
	a, c, store := l.nodes[0], l.nodes[2], strings.TrimPrefix(l.fleet.BackupURL(), "file://")
	l.repeat(a, "quorumd backup verify")

	from := time.Now()
	l.must(errors.Join(l.fleet.PowerOff(c.ID), os.Rename(store, store+".away"), os.WriteFile(store, nil, 0o600)))
	l.repeat(a, "quorumd events | grep ' backup-failure .* running '")
	l.must(errors.Join(os.Remove(store), os.Rename(store+".away", store), l.fleet.PowerOn(c.ID)))
	to := time.Now()
	for _, n := range l.nodes {
		l.wantEvent(n, events.Reboot, c.ID, events.Crash, from, to)
		l.wantEvent(n, events.Absence, c.ID, events.Unplanned, from, to)
		l.wantEvent(n, events.Risk, "", "", from, to)
		l.wantEvent(n, events.BackupFailure, "", "", from, to)
	}

	from = time.Now()
	l.withoutPower(func(*node) {})
	l.wantEvent(c, events.Outage, "", events.MachinesDown, from, time.Now())

	from = time.Now()
	l.withoutPower(func(n *node) { l.must(errors.Join(os.RemoveAll(n.StateDir()), os.RemoveAll(n.DataDir()))) })
	l.fleet.AllowNewCluster()
	l.repeat(a, "quorumd restore --latest --others-stopped --yes")
	l.wantEvent(a, events.Outage, "", events.AllMembersLost, from, time.Now())
	t.Log("\n" + l.repeat(a, "quorumd events"))
}

// withoutPower keeps all machines off for longer than the tolerance of wantEvent.
func (l *lab) withoutPower(meanwhile func(*node)) {
	for _, n := range l.nodes {
		l.must(l.fleet.PowerOff(n.ID))
		meanwhile(n)
	}
	time.Sleep(tolerance + 5*time.Second)
	for _, n := range l.nodes {
		l.must(l.fleet.PowerOn(n.ID))
	}
}

// tolerance has the pauses between an agent's probes, and the start of etcd.
const tolerance = 20 * time.Second

// wantEvent waits until a node shows one complete event for a period. An empty cause matches each one.
func (l *lab) wantEvent(n *node, kind events.Kind, node string, cause events.Cause, from, to time.Time) {
	l.t.Helper()
	l.until(patience, "the event "+string(kind), func(ctx context.Context) error {
		var all control.Events
		out, err := n.shell(ctx, "quorumd events --output json").Output()
		err = errors.Join(err, json.Unmarshal(out, &all))
		found := slices.DeleteFunc(all.Events, func(e control.Event) bool {
			return e.Kind != kind || e.Subject() != node || !e.IsComplete() || e.Ended.Before(from.Add(tolerance))
		})
		isRight := len(found) == 1 && (cause == "" || found[0].Cause == cause) && found[0].Time.Sub(from).Abs() < tolerance && found[0].Ended.After(to.Add(-tolerance))
		return errors.Join(err, unless(isRight, "got %v, want one from %s to %s", found, from.UTC(), to.UTC()))
	})
}
