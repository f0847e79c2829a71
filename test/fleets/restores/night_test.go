//go:build faults && linux

package restores

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumd/quorumd/agent/api/control"
	stored "github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/status/events"
	"github.com/quorumd/quorumd/test/world/processhosts"
)

// TestBadNight loses a machine together with the store, then the power of all machines, and then their disks.
func TestBadNight(t *testing.T) {
	t.Parallel()
	l := newLab(t, static, "", "QUORUMD_BACKUP_LOG_EVERY=2s")
	a, c, store := l.nodes[0], l.nodes[2], strings.TrimPrefix(l.fleet.BackupURL(), "file://")
	l.repeat(a, "quorumd backup verify")

	off := period{from: time.Now()}
	l.must(errors.Join(l.fleet.PowerOff(c.ID), os.Rename(store, store+".away"), os.WriteFile(store, nil, 0o600)))
	off.noticed = time.Now().Add(tolerance)
	l.repeat(a, "quorumd events | grep ' backup-failure .* running '")
	off.to = time.Now()
	l.must(errors.Join(os.Remove(store), os.Rename(store+".away", store), l.fleet.PowerOn(c.ID)))
	for _, n := range l.nodes {
		l.wantEvent(n, events.Reboot, c.ID, events.Crash, off)
		l.wantEvent(n, events.Absence, c.ID, events.Unplanned, off)
		l.wantEvent(n, events.Risk, "", "", off)
		l.wantEvent(n, events.BackupFailure, "", "", off)
	}

	l.wantEvent(c, events.Outage, "", events.MachinesDown, l.withoutPower(func(*node) {}))
	l.wantEvent(a, events.Outage, "", events.AllMembersLost, l.loseAllAndRestore(a))
	t.Log("\n" + l.repeat(a, "quorumd events"))
}

// TestReplacementIsNoRemoval replaces a machine whose node cannot join yet, and then loses all machines.
func TestReplacementIsNoRemoval(t *testing.T) {
	t.Parallel()
	l := newLab(t, static, "")
	a, c := l.nodes[0], l.nodes[2]
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	l.must(err)
	defer silent.Close()
	l.until(patience, "a learner that keeps each node from joining", func(ctx context.Context) error {
		never := &etcdserverpb.MemberAddRequest{PeerURLs: []string{"http://" + silent.Addr().String()}, IsLearner: true}
		_, err := etcdserverpb.NewClusterClient(a.conn).MemberAdd(ctx, never)
		return err
	})
	l.must(l.fleet.PowerOff(c.ID))
	l.wipe(c)
	l.must(l.fleet.PowerOn(c.ID))
	aboutC := "quorumd events | grep -E ' (repair|removal) +" + c.ID + " '"
	check := func(when string) {
		if rows := l.repeat(a, aboutC); strings.Contains(rows, " removal ") {
			t.Errorf("%s, the events show a removal, want only the repair:\n%s", when, rows)
		}
	}
	check("before the node has joined")
	// The command reads etcd. The other agents copy the event from there to the store after their next poll.
	store, err := stored.Open(t.Context(), l.fleet.BackupURL(), stored.Options{})
	l.must(err)
	l.until(soon, "the repair in the backup store", func(ctx context.Context) error {
		file, data, err := store.ReadEvents(ctx, processhosts.Group)
		isRepair := func(e events.Event) bool { return e.Kind == events.Repair }
		return errors.Join(err, unless(slices.ContainsFunc(events.ParseFile(file, data).Events, isRepair), "it has only:\n%s", data))
	})
	l.loseAllAndRestore(a)
	check("after a restore")
}

// period is a fault. Its event must begin before it is noticed, and must last until the fault has ended.
type period struct{ from, noticed, to time.Time }

const (
	// tolerance has the pauses between an agent's probes, and between its signs of life.
	tolerance = 20 * time.Second
	// election is the longest time without writes that is no outage.
	election = 5 * time.Second
)

// withoutPower keeps all machines off until the writer has had an outage.
func (l *lab) withoutPower(meanwhile func(*node)) period {
	off := period{from: time.Now()}
	for _, n := range l.nodes {
		l.must(l.fleet.PowerOff(n.ID))
		meanwhile(n)
	}
	off.noticed = time.Now() // no agent is left, so the event begins with a last sign of life
	l.until(soon, "an outage", func(context.Context) error {
		all := l.writer.all()
		return unless(time.Since(all[len(all)-1].ended) > election, "the last write is recent")
	})
	off.to = time.Now()
	for _, n := range l.nodes {
		l.must(l.fleet.PowerOn(n.ID))
	}
	return off
}

func (l *lab) wipe(n *node) {
	l.must(errors.Join(os.RemoveAll(n.StateDir()), os.RemoveAll(n.DataDir())))
}

func (l *lab) loseAllAndRestore(on *node) period {
	lost := l.withoutPower(l.wipe)
	l.fleet.AllowNewCluster()
	l.repeat(on, "quorumd restore --latest --others-stopped --yes")
	return lost
}

// wantEvent waits until a node shows one complete event for a period. An empty cause matches each one.
func (l *lab) wantEvent(n *node, kind events.Kind, node string, cause events.Cause, p period) {
	l.t.Helper()
	l.until(patience, "the event "+string(kind), func(ctx context.Context) error {
		var all control.Events
		out, err := n.shell(ctx, "quorumd events --output json").Output()
		err = errors.Join(err, json.Unmarshal(out, &all))
		found := slices.DeleteFunc(all.Events, func(e control.Event) bool {
			return e.Kind != kind || e.Subject() != node || !e.IsComplete() || e.Ended.Before(p.from)
		})
		isRight := len(found) == 1 && (cause == "" || found[0].Cause == cause) &&
			found[0].Time.After(p.from.Add(-tolerance)) && found[0].Time.Before(p.noticed) && found[0].Ended.After(p.to)
		return errors.Join(err, unless(isRight, "got %v, want one from %s to %s", found, p.from.UTC(), p.to.UTC()))
	})
}
