package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// The invariants of Options.Volumes. Neither has an exception.
const (
	// NoWriteLost requires that no acknowledged write is lost, unless an operator has agreed, or faults have destroyed
	// its disks. So no new cluster lacks a write that any disk has, and the agents never delete the last copy of one.
	NoWriteLost Invariant = "NoWriteLost"
	// NoVolumeLeft requires that no volume of a terminated instance exists when the cluster is healthy again. A volume
	// that an operator has given up unread, or that is another cluster's, stays, and a warning names it after a day.
	NoVolumeLeft Invariant = "NoVolumeLeft"
)

// inherited returns the last entry of the cluster old that c has begun with.
func (c *cluster) inherited(old *cluster) uint64 {
	switch {
	case c == nil || c.parent == nil:
		return 0
	case c.parent == old:
		return c.origin.index
	}
	return min(c.origin.index, c.parent.inherited(old))
}

func (c *cluster) descendsFrom(old *cluster) bool {
	return c.parent != nil && (c.parent == old || c.parent.descendsFrom(old))
}

// entriesOf returns the last entry of a cluster that a data directory has. Its data can be that of a successor.
func (w *world) entriesOf(c *cluster, d data) uint64 {
	if d.cluster == c.id {
		return d.index
	}
	return w.cluster(d.cluster).inherited(c)
}

// storedData is a data directory that still exists.
type storedData struct {
	where string
	data
}

// allData returns the data on all machines and volumes that exist.
func (w *world) allData() (all []storedData) {
	for _, m := range w.machines {
		if m.terminatedAt == 0 {
			all = append(all, storedData{string(m.id), m.snapshot().data})
		}
	}
	for _, v := range w.orphans() {
		all = append(all, storedData{string(v.id), v.disk.data})
	}
	return all
}

// isDamaged reports whether a fault has changed the data, or whether a majority of the voters has had other data.
func (w *world) isDamaged(d data) bool {
	c := w.cluster(d.cluster)
	return d.restored || c != nil && c.copies[d.member] != Copy{} || w.isOutnumbered(d.member)
}

// ownWrites returns the last acknowledged write that a data directory has, and the cluster that has acknowledged it.
func (w *world) ownWrites(d data) (*cluster, uint64) {
	c, index := w.cluster(d.cluster), d.index
	for c != nil && c.parent != nil && index <= c.origin.index {
		c = c.parent
	}
	return c, index
}

// checkDeleted checks that another disk, or a final backup, has each write of a volume that the agents have let go.
func (v *volume) checkDeleted(how string) {
	w := v.w
	if v.owner == nil {
		w.check.fail(w.now, NoWriteLost, "volume %s of another cluster %s", v.id, how)
		return
	}
	c, index := w.ownWrites(v.disk.data)
	if c == nil || index == 0 || w.isDamaged(v.disk.data) {
		return
	}
	onDisk := slices.ContainsFunc(w.allData(), func(s storedData) bool { return w.entriesOf(c, s.data) >= index })
	inBackup := slices.ContainsFunc(w.backups.all, func(b storedBackup) bool {
		return b.of == c && b.Index >= index || b.of.inherited(c) >= index
	})
	if !onDisk && !inBackup {
		w.check.fail(w.now, NoWriteLost, "volume %s %s, although only it has the writes of cluster %s up to %d", v.id, how, c.id, index)
	}
}

// checkFirstStart checks that a new cluster has each write of the earlier ones that a disk still has.
func (c *cluster) checkFirstStart() {
	w := c.w
	if !w.opt.Volumes || c.hasStarted {
		return
	}
	c.hasStarted = true
	agreed := w.ebs.agreements > 0
	w.ebs.agreements = 0
	hasUnknown := slices.ContainsFunc(w.existingVolumes(), func(v *volume) bool { return v.tag.Cluster != 0 && w.cluster(v.tag.Cluster) == nil })
	for _, v := range w.existingVolumes() {
		isLost := v.owner == nil || v.owner.state != model.InstanceRunning || v.owner.writtenOff
		v.inDoubt = v.inDoubt || hasUnknown && isLost && len(v.readAt) == 0
		v.givenUp = v.givenUp || agreed && isLost && !v.wasRead()
	}
	for _, s := range w.allData() {
		old, index := w.ownWrites(s.data)
		if old == nil || old == c || w.isDamaged(s.data) || index <= c.inherited(old) {
			continue
		}
		if !agreed && !old.lostByAgreement {
			w.check.fail(w.now, NoWriteLost, "cluster %s begins with the writes of cluster %s up to %d, but %s has those up to %d, and no operator has agreed",
				c.id, old.id, c.inherited(old), s.where, index)
		}
		old.lostByAgreement = true
	}
}

// neverRan reports whether the instance that has restored the cluster from a backup was lost before it could start it.
func (c *cluster) neverRan() bool {
	return !c.hasStarted && !slices.ContainsFunc(c.w.notTerminated(), func(m *machine) bool { return m.disk.data.cluster == c.id })
}

// leftNoTrace reports whether a fault has taken the cluster from the group's tag, and no disk, no store and no instance
// shows it, as in [NothingLeft]. No agent can then know that it has replaced the cluster on an old volume.
func (c *cluster) leftNoTrace() bool {
	w := c.w
	onDisk := slices.ContainsFunc(w.allData(), func(s storedData) bool { return s.cluster == c.id })
	inEC2 := slices.ContainsFunc(w.machines, func(m *machine) bool { return m.state != model.InstanceNotFound && m.tag.shown == c.id })
	return w.tags.changedFor == c && w.cfg.BackupEvery == 0 && !onDisk && !inEC2
}

// wasRead reports whether a node that still serves the recovery had read the volume well before the operator's request.
func (v *volume) wasRead() bool {
	for m, at := range v.readAt {
		if at+time.Minute < v.w.ebs.agreedAt && m.terminatingSince == 0 && m.state == model.InstanceRunning && m.agentRanSince(at) {
			return true
		}
	}
	return false
}

// noteAgreement is called when an operator sends a request. The returned function is for a refusal.
func (w *world) noteAgreement(r model.Request) (undo func()) {
	if r.Kind != model.AllowRecovery && r.Kind != model.RestoreSnapshot && r.Kind != model.FreshStart {
		return func() {}
	}
	w.ebs.agreements, w.ebs.agreedAt = w.ebs.agreements+1, w.now
	return func() { w.ebs.agreements = max(0, w.ebs.agreements-1) }
}

// mustStay reports whether no agent can know that the cluster has all writes of a volume.
func (v *volume) mustStay() bool {
	if v.owner == nil || v.givenUp || v.inDoubt {
		return true
	}
	c, index := v.w.ownWrites(v.disk.data)
	return c != nil && c.lostByAgreement && v.w.entriesOf(c, data{cluster: v.w.current().id}) < index
}

// strayVolumes returns the volumes that the agents should have deleted.
func (w *world) strayVolumes() (ids []model.VolumeID) {
	if w.group.desired == 0 || w.current() == nil {
		return nil
	}
	for _, v := range w.orphans() {
		if !v.mustStay() {
			ids = append(ids, v.id)
		}
	}
	return ids
}

// judgeVolumes checks NoVolumeLeft for a cluster that has been healthy for a long time.
func (w *world) judgeVolumes() {
	// A run also ends well while the last voter waits for a replacement, but that cluster is not healthy.
	if !w.opt.Volumes || !w.hasLeader() || len(w.groupProblems()) > 0 {
		return
	}
	if stray := w.strayVolumes(); len(stray) > 0 {
		w.check.fail(w.now, NoVolumeLeft, "cluster %s is healthy, but the volumes %v are left", w.current().id, stray)
		return
	}
	for _, m := range w.notTerminated() {
		if v := m.volume; v != nil && (!v.kept || v.tag.Cluster != w.current().id || v.tag.Owner != m.id) {
			w.check.fail(w.now, Converges, "the volume of %s has the tag %q, and outlives the instance: %t", m.id, v.tag, v.kept)
		}
	}
	if len(w.orphans()) == 0 {
		w.checkVolumesUnread()
	} else if w.advance(w.now + leftWarnedAfter) {
		w.checkVolumesNamed()
	}
}

const warnVolumeLeft = "VolumeLeft"

// leftWarnedAfter is when a warning must name a volume that stays.
const leftWarnedAfter = 25 * time.Hour

// checkVolumesUnread checks that no agent of an idle cluster reads the volumes.
func (w *world) checkVolumesUnread() {
	for _, m := range w.notTerminated() {
		if m.agent != nil && m.agent.polls[model.SourceVolumes].every != 0 {
			w.check.fail(w.now, FewActions, "%s still reads the volumes, although none is left", m.id)
		}
	}
}

func (w *world) checkVolumesNamed() {
	var said []string
	for _, m := range w.notTerminated() {
		if m.showsStatus() {
			m.readStatus()
			said = append(said, m.agent.volumesLeft)
		}
	}
	for _, v := range w.orphans() {
		if !strings.Contains(fmt.Sprint(said), string(v.id)) {
			w.check.fail(w.now, NoVolumeLeft, "volume %s has stayed for a day, but no warning names it: %q", v.id, said)
		}
	}
}

// noteVolumesLeft keeps the text of the warning VolumeLeft.
func (a *agent) noteVolumesLeft(d *model.Decision) {
	a.volumesLeft = ""
	for _, x := range d.Warnings {
		if x.Name == warnVolumeLeft {
			a.volumesLeft += x.Detail
		}
	}
}
