package sim

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules"
)

// exactly runs the world until ok returns true, in steps that are shorter than an agent's action.
// It ends the test if this takes more than ten minutes.
func (w *world) exactly(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for end := w.now + 10*time.Minute; !ok(); {
		if !w.advance(w.now+10*time.Millisecond) || w.now > end {
			t.Errorf("seed %d: timed out while waiting until %s", w.opt.Seed, what)
			w.checkInvariants(t, 0)
			t.FailNow()
		}
	}
}

// loseThreeOfFive loses three of five machines. It returns when one of the two survivors has chosen
// the data of the other one, which is the builder.
func (w *world) loseThreeOfFive(t *testing.T) (builder, other *machine) {
	t.Helper()
	all := w.notTerminated()
	lose(all[2:]...)
	w.exactly(t, "a survivor has chosen the other one", func() bool {
		for i, m := range all[:2] {
			if r := m.disk.record.Recovery; r != nil && r.LeftTo != "" {
				builder, other = all[1-i], m
			}
		}
		return builder != nil
	})
	return builder, other
}

// advice returns the first two lines of the status of a machine's agent.
func (m *machine) advice() string {
	_, d := rules.Next(m.w.cfg, m.agent.State, m.agent.View)
	return d.Summary.Text() + "; do: " + d.Summary.Do + ": " + d.Summary.Command
}

// advises fails the test unless the status of a machine's agent contains the text.
func (m *machine) advises(t *testing.T, text string) {
	t.Helper()
	if s := m.advice(); !strings.Contains(s, text) || strings.Contains(s, "Wait") {
		t.Errorf("the status of %s is %q, want %q in it, and no advice to wait", m.id, s, text)
	}
}

// TestVolumeReplacedInRecovery replaces the builder's data volume with an old copy, after the
// survivors have compared their logs. The other survivor now has the newest data.
func TestVolumeReplacedInRecovery(t *testing.T) {
	t.Parallel()
	w := quietWorldWith(t, Options{Recover: true}, 5)
	c, copies := w.current(), map[*machine]disk{}
	c.saveIndex()
	c.writeRate = 10
	for _, m := range w.notTerminated() {
		copies[m] = m.snapshot()
	}
	w.run(w.now + time.Hour)
	builder, _ := w.loseThreeOfFive(t)
	builder.powerOff()
	old := copies[builder]
	old.record, old.allowed = builder.disk.record, builder.disk.allowed // the agent's state is on another volume
	builder.restore(old)
	builder.start()
	if w.recovers(c.id, 10*time.Minute) {
		t.Fatal("the agents have recovered the cluster with the old copy")
	}
	w.recoversWithout(t, builder)
}

// TestNewerBackup cuts off a member for hours, and then loses the other two. The newest backup has
// more writes than the survivor, so the new cluster must have these writes. If the node must
// not use the backup, the report must count them as missing.
func TestNewerBackup(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		mode model.RestoreMode
		etcd string // the version of the backup
		used bool
	}{{model.RestoreFinal, "3.5.0", true}, {model.RestoreOff, "3.5.0", false}, {model.RestoreFinal, "3.9.0", false}} {
		w := quietWorldWith(t, Options{Seed: 3, Recover: true}, 3) // this seed has backups
		c, all := w.current(), w.notTerminated()
		w.cfg.Restore = tt.mode
		all[0].crashAgent()
		all[0].startAgent()
		c.saveIndex()
		c.writeRate, all[0].side = 10, 1
		w.sidesChanged()
		w.run(w.now + 2*time.Hour)
		for i := range w.backups.all {
			w.backups.all[i].Etcd = tt.etcd
		}
		backup := w.backups.newest(c.id)
		w.recoversWithout(t, all[1:]...)
		r := all[0].disk.record.Recovery
		if used := r.Snapshot.Name == backup.Name; used != tt.used || r.End.Index+r.Missing() < backup.Index || used != (w.current().index >= backup.Index) {
			t.Errorf("%+v, and the backup has index %d: the new cluster has index %d, and the report is %+v", tt, backup.Index, w.current().index, r)
		}
	}
}

// TestBuilderFails lets the chosen survivor fail at different steps, so that the agents cannot
// continue without an operator. The status must then say what to do, and this must help.
func TestBuilderFails(t *testing.T) {
	t.Parallel()
	t.Run("it loses its data", func(t *testing.T) {
		w := quietWorldWith(t, Options{Recover: true}, 5)
		builder, _ := w.loseThreeOfFive(t)
		builder.powerOff()
		builder.disk.data = data{}
		builder.start()
		w.run(w.now + 5*time.Minute)
		builder.advises(t, "terminate-instances --instance-ids "+string(builder.id))
		w.recoversWithout(t, builder)
	})
	t.Run("it is terminated after it has changed the tag", func(t *testing.T) {
		w := quietWorldWith(t, Options{Recover: true}, 5)
		old := w.group.tag
		builder, other := w.loseThreeOfFive(t)
		w.exactly(t, "the tag has changed", func() bool { return w.group.tag != old })
		lose(builder)
		w.run(w.now + 5*time.Minute)
		other.advises(t, "set quorumd:cluster-id to "+old)
		w.group.tag = old
		w.group.changed()
		w.exactly(t, "the other survivor serves", func() bool { return other.cluster().serves(other) })
	})
	t.Run("it is terminated after the other survivor has archived its data", func(t *testing.T) {
		w := quietWorldWith(t, Options{Recover: true}, 5)
		builder, other := w.loseThreeOfFive(t)
		w.exactly(t, "the data is archived", func() bool { return other.disk.data.empty() })
		lose(builder)
		w.run(w.now + 5*time.Minute)
		other.advises(t, "If any node has an archive")
	})
}

// TestAbandonBuilder checks a builder whose zone fails just before its etcd starts. An operator
// abandons it, and the other survivor starts a second new cluster. When the builder returns, it must
// join that cluster.
func TestAbandonBuilder(t *testing.T) {
	t.Parallel()
	w := quietWorldWith(t, Options{Recover: true}, 5)
	old := w.current().id
	builder, other := w.loseThreeOfFive(t)
	w.exactly(t, "the builder has saved its new member", func() bool { return builder.disk.record.Cluster != old })
	builder.powerOff()
	builder.writtenOff = true
	w.run(w.now + time.Minute)
	other.agent.submit(model.Request{Kind: model.AllowRecovery, Abandon: string(builder.id)}, requestTimeout, nil)
	w.run(w.now + time.Minute)
	w.group.tag = old.String() // as status advises
	w.group.changed()
	w.exactly(t, "the other survivor serves", func() bool { return other.cluster().serves(other) })
	w.run(w.now + 5*time.Minute)
	builder.start()
	// Two clusters serve for a moment, which the operator has accepted. So ignore the invariants.
	for end := w.now + 5*time.Minute; w.now < end; w.check.broken = nil {
		w.advance(end)
	}
	if c := builder.cluster(); c != other.cluster() || !c.serves(builder) {
		t.Errorf("%s has not joined the cluster of %s", builder.id, other.id)
		w.checkInvariants(t, 0)
	}
}

// TestSurvivorHangs checks a survivor whose etcd does not show whether it knows a leader. Its status
// must ask for an operator's permission, and the recovery must then succeed.
func TestSurvivorHangs(t *testing.T) {
	t.Parallel()
	for _, n := range []int{3, 5} {
		w := quietWorldWith(t, Options{Recover: true}, n)
		c, all, since := w.current(), w.notTerminated(), len(w.lines)
		lose(all[n/2:]...)
		all[0].etcd.paused = true
		c.settle()
		all[0].touchLocal()
		w.exactly(t, "the status asks for the permission", func() bool { return strings.Contains(all[0].advice(), "quorumd recover --yes") })
		all[0].agent.submit(model.Request{Kind: model.AllowRecovery}, requestTimeout, nil)
		if !w.recovers(c.id, 2*time.Minute) {
			t.Errorf("%d nodes: the agents did not recover the cluster", n)
		}
		w.checkInvariants(t, since)
	}
}

// TestAbandonedHolder abandons an instance that holds the lock. The new cluster must release the
// lock, because otherwise no node could reboot until EC2 terminates the instance.
func TestAbandonedHolder(t *testing.T) {
	t.Parallel()
	w := quietWorldWith(t, Options{Recover: true}, 3)
	c, all, since := w.current(), w.notTerminated(), len(w.lines)
	all[1].agent.submit(model.Request{Kind: model.LockAcquire}, requestTimeout, nil)
	w.exactly(t, "a node holds the lock", func() bool { return len(c.lock.holders) == 1 })
	w.run(w.now + time.Minute)
	for _, m := range all[1:] {
		m.powerOff()
		m.writtenOff = true
	}
	w.run(w.now + time.Minute)
	all[0].agent.submit(model.Request{Kind: model.AllowRecovery, Abandon: string(all[1].id + "," + all[2].id)}, requestTimeout, nil)
	w.exactly(t, "the new cluster has released the lock", func() bool { return w.current() != c && len(w.current().lock.holders) == 0 })
	w.checkInvariants(t, since)
}

// returnInBuild abandons a zone with most of the nodes. The zone returns while a survivor builds the
// new data.
func (w *world) returnInBuild(t *testing.T) {
	t.Helper()
	c, all := w.current(), w.notTerminated()
	// The simulator builds at once. So delay the step after the build.
	building := true
	w.opt.Audit = math.MaxInt // the audit would report this changed policy
	w.decide = func(cfg model.Config, st model.State, v model.View) (model.State, model.Decision) {
		st, d := rules.Next(cfg, st, v)
		if building && v.Data.Value.Cluster != c.id && v.Record.Recovery.Open() {
			d.Action = nil
		}
		return st, d
	}
	var ids []string
	for _, m := range all[len(all)/2:] {
		m.side, m.writtenOff = 1, true
		ids = append(ids, string(m.id))
	}
	w.sidesChanged()
	w.run(w.now + time.Minute)
	all[0].agent.submit(model.Request{Kind: model.AllowRecovery, Abandon: strings.Join(ids, ",")}, requestTimeout, nil)
	w.exactly(t, "a survivor has built the new data", func() bool { return w.current() != c })
	for _, m := range all {
		m.side, m.writtenOff = 0, false
	}
	w.sidesChanged()
	w.advance(w.now + 2*time.Minute)
	building = false
	for _, m := range all {
		m.agent.schedulePass()
	}
}

// TestZoneReturnsInBuild checks that the nodes keep the old cluster, because it has all writes. When
// this cluster later loses its quorum, the agents must not use what they read for the first
// recovery.
func TestZoneReturnsInBuild(t *testing.T) {
	t.Parallel()
	for _, n := range []int{3, 5} {
		w := quietWorldWith(t, Options{Seed: 3, Recover: true}, n) // this seed has backups
		c, all := w.current(), w.notTerminated()
		c.saveIndex()
		c.writeRate = 10
		w.returnInBuild(t)
		w.exactly(t, "all nodes serve the old cluster", func() bool {
			return c.voters() == n && !slices.ContainsFunc(all, func(m *machine) bool { return m.cluster() != c || !c.serves(m) })
		})
		w.run(w.now + 70*time.Minute)
		w.recoversWithout(t, all[n/2:]...)
	}
}

// TestZoneFailsAgain loses the zone that has returned, just after the builder has archived its new
// data. The status must name the archive, because it has the only data that is left.
func TestZoneFailsAgain(t *testing.T) {
	t.Parallel()
	w := quietWorldWith(t, Options{Recover: true}, 3)
	all := w.notTerminated()
	w.returnInBuild(t)
	w.exactly(t, "the new data is archived", func() bool { return all[0].disk.data.empty() })
	lose(all[1:]...)
	w.advance(w.now + 5*time.Minute)
	all[0].advises(t, "If any node has an archive")
}
