package sim

import (
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// OneSuccessor requires that only one cluster continues with the data of a lost cluster. An
// instance must not restore a snapshot while another instance has data of the lost cluster, or of a
// cluster that has replaced it.
const OneSuccessor Invariant = "OneSuccessor"

// NewestRestored requires that the agents restore no backup on their own while the store has one with
// newer data.
const NewestRestored Invariant = "NewestRestored"

// Restored reports that an instance has restored a snapshot. Others are the instances that still
// have data of the lost cluster, or of another cluster that has replaced it. Lacks is how many
// acknowledged writes a final snapshot lacks. Newer is the name of a backup with newer data that was
// stored before the restore began. It is empty if there is none, or if an operator chose the snapshot.
type Restored struct {
	Instance model.InstanceID
	Old, New model.ClusterID
	Others   []model.InstanceID
	Lacks    uint64
	Newer    string
}

func (e Restored) check(c *Checker, at time.Duration) {
	if e.Newer != "" {
		c.fail(at, NewestRestored, "%s restores a snapshot of cluster %s although the store has the newer backup %s", e.Instance, e.Old, e.Newer)
	}
	if e.Lacks > 0 {
		c.fail(at, WriteKept, "%s restores the final snapshot of cluster %s, which lacks %d acknowledged writes", e.Instance, e.Old, e.Lacks)
	}
	if len(e.Others) > 0 {
		c.fail(at, OneSuccessor, "%s restores a snapshot of cluster %s as cluster %s although %v still have data", e.Instance, e.Old, e.New, e.Others)
	}
}

// loseAll terminates all instances. Then operators request the restoration of a snapshot, sometimes
// on several nodes at once. Sometimes EC2 terminates an instance that has begun to restore the
// data. Sometimes it also terminates the first instance that joins the new cluster.
func (w *world) loseAll() {
	store := &w.backups
	if w.current() == nil || w.group.desired == 0 {
		return
	}
	store.needed = true
	w.changeTagSoon(5 * time.Minute)
	if w.lossReason() == "" && store.rng.IntN(2) == 0 {
		w.zeroAndBack(w.group.desired, store.rng.IntN(2))
		return
	}
	w.logf("", "FAULT: EC2 terminates all instances")
	for _, m := range w.notTerminated() {
		w.after(store.between(0, 20*time.Second), m.terminate)
	}
	w.after(time.Minute, func() { w.requestRestore(store.rng.IntN(3)) })
	if store.rng.IntN(2) == 0 {
		w.loseLearner()
	}
}

// requestRestore requests the restoration of a backup until a new cluster works, unless the agents
// do that without an operator. The parameter losses is how many instances EC2 terminates while they
// restore the data.
func (w *world) requestRestore(losses int) {
	if w.adviceOnly() {
		return
	}
	store := &w.backups
	var request func()
	request = func() {
		if w.hasLeader() {
			return
		}
		w.group.detached = slices.DeleteFunc(slices.Clone(w.group.detached), func(id model.InstanceID) bool {
			return w.machine(id).state == model.InstanceNotFound // only an operator can know that it no longer exists
		})
		w.group.changed()
		for _, m := range w.notTerminated() {
			if m.isListed() && w.lossReason() != "" && m.cluster().find(m.disk.data.member).learner {
				m.terminate() // an operator must terminate a learner whose cluster has no voter left
				continue
			}
			if m.agent == nil || store.rng.IntN(2) == 0 {
				continue
			}
			asks := m.agent.Reason(model.ConcernJoin) == model.StoreConflict || m.agent.Reason(model.ConcernElection) == model.QuorumLost
			if w.restoresAlone() && !asks {
				continue
			}
			if w.opt.Volumes && !m.advisedToRecover() {
				continue
			}
			r := model.Request{Kind: model.RestoreSnapshot, Snapshot: w.snapshot()}
			if newest := store.newest(r.Snapshot.Cluster()); w.cfg.LogEvery != 0 && newest.of != nil && w.log.rng.IntN(3) > 0 {
				r.Snapshot, r.Newest = newest.StoredSnapshot, true // only a request without a name uses the log
			} else {
				store.chosen[r.Snapshot.Name] = true
			}
			m.agent.submit(r, requestTimeout, func(ans model.AnswerRequest, ok bool) {
				if ok && ans.OK && losses > 0 && w.timeLeft() {
					losses--
					w.after(store.between(0, 10*time.Second), m.terminate)
				}
			})
		}
		w.after(store.between(time.Minute, 3*time.Minute), request)
	}
	request()
}

// restoresAlone reports whether new nodes continue the cluster in the group's tag without an
// operator.
func (w *world) restoresAlone() bool {
	id, _ := model.ParseID[model.ClusterID](w.group.tag)
	newest := w.backups.newest(id)
	if w.cluster(id) == nil {
		return true // the tag is missing or a copy, so the agents or an operator must correct it first
	}
	next := w.backups.clusters[w.backups.clusters[id].Successor.Cluster]
	complete := newest.Final && next.Started.IsZero()
	_, disputed := w.backups.disputes[id]
	allowed := w.cfg.Restore == model.RestoreNewest && (!disputed || complete) || w.cfg.Restore == model.RestoreFinal && complete
	return newest.of != nil && allowed
}

// zeroAndBack scales the group to zero. When no instance is left, it scales the group up again. If
// the last node has made a final backup, the new nodes must continue with it, without an operator.
// The parameter more is how often this happens again when the new cluster works. Sometimes, EC2
// terminates most instances first, so that the remaining node has no quorum.
func (w *world) zeroAndBack(desired, more int) {
	w.logf("", "the group is scaled to zero")
	if all := w.notTerminated(); len(all) > 1 && w.opt.plan == nil && w.backups.rng.IntN(4) == 0 {
		w.logf("", "FAULT: EC2 terminates all instances except one")
		for _, m := range all[1:] {
			m.terminate()
		}
	}
	w.group.resize(0)
	var back, again func()
	back = func() {
		if len(w.notTerminated()) > 0 {
			w.after(time.Minute, back)
			return
		}
		w.logf("", "the group is scaled to %d again", desired)
		w.changeTagSoon(time.Minute)
		w.group.resize(desired)
		w.after(2*time.Minute, func() { w.requestRestore(0) })
		w.after(20*time.Minute, again)
	}
	again = func() {
		if more > 0 && w.hasLeader() && w.now < w.opt.Length+w.opt.Quiet/4 {
			w.zeroAndBack(desired, more-1)
		}
	}
	w.after(time.Minute, back)
}

// timeLeft reports whether the agents still have enough time to replace an instance that is lost
// now. The group launches the new instance only after the terminate hook, which can take an hour.
func (w *world) timeLeft() bool { return w.now < w.opt.Length+w.opt.Quiet/2 }

// loseLearner waits until a node joins the current cluster. Then it terminates the node's instance,
// and switches it off at once, so that the learner cannot become a voter. In some runs, the learner
// has already started.
func (w *world) loseLearner() {
	if !w.timeLeft() {
		return
	}
	for _, c := range w.clusters {
		for _, e := range c.members {
			if m := w.machine(c.joins[e.url]); e.learner && m != nil && c.leader != 0 && w.tagged(c.id.String()) {
				w.logf(m.id, "FAULT: EC2 terminates the joining node")
				m.powerOff()
				m.terminate()
				return
			}
		}
	}
	w.after(w.backups.between(0, 10*time.Second), w.loseLearner)
}

// hasLeader reports whether the cluster in the group's tag has a leader.
func (w *world) hasLeader() bool {
	return slices.ContainsFunc(w.clusters, func(c *cluster) bool { return c.leader != 0 && (w.static != nil || w.tagged(c.id.String())) })
}

// snapshot returns a random backup of the cluster in the group's tag. If there is none, it makes
// one.
func (w *world) snapshot() model.StoredSnapshot {
	store := &w.backups
	id, _ := model.ParseID[model.ClusterID](w.group.tag)
	all := slices.DeleteFunc(slices.Clone(store.all), func(b storedBackup) bool { return b.of.id != id })
	if len(all) > 0 {
		return all[store.rng.IntN(len(all))].StoredSnapshot
	}
	if c := w.cluster(id); c != nil {
		return store.add(c, c.index, Copy{}, false, epoch.Add(w.now))
	}
	return model.StoredSnapshot{Name: "none", Etcd: "3.5.0"}
}

// restoreSnapshot replaces the data of this machine with the data of a snapshot.
func (m *machine) restoreSnapshot(act model.BuildSuccessor) error {
	n := slices.IndexFunc(m.w.backups.all, func(b storedBackup) bool { return b.Name == act.Snapshot.Name })
	if m.unmounted || n < 0 {
		return errNoLog
	}
	b, err := m.w.log.replay(m.w.backups.all[n], act.Snapshot.Log)
	if err != nil {
		m.w.logf(m.id, "cannot replay all of the log")
		return err
	}
	if !m.w.backups.chosen[b.Name] && b.Name == m.w.backups.newest(b.of.id).Name {
		m.checkLogUsed(b.of, b.Index)
	}
	if d := m.disk.data; d.cluster == b.of.id && d.index > b.Index && !m.knownWrong() {
		m.w.check.fail(m.w.now, WriteKept, "%s replaces its log up to index %d with a backup up to index %d", m.id, d.index, b.Index)
	}
	next := m.formSuccessor(b.of, b.Index, b.revision, b.data, act)
	if act.End != (model.LogEnd{}) {
		return nil // this node is a survivor, so reportSuccessor reports the recovery
	}
	// If the cluster had a predecessor, reportSuccessor would report a recovery from the data of a
	// member.
	next.predecessor = nil
	m.checkChosen(b)
	is := Restored{Instance: m.id, Old: b.of.id, New: next.id}
	if b.Final {
		is.Lacks = b.of.index - min(b.of.index, b.Index)
	}
	for _, o := range m.w.backups.all {
		later := o.of == b.of && o.Index > b.Index || slices.Index(m.w.clusters, o.of) > slices.Index(m.w.clusters, b.of)
		if later && o.at < m.agreedAt && !m.w.backups.chosen[b.Name] {
			is.Newer = o.Name
		}
	}
	for _, o := range m.w.notTerminated() {
		if o != m && !o.disk.data.empty() && o.disk.data.cluster != next.id {
			is.Others = append(is.Others, o.id)
		}
	}
	m.w.report(is)
	// Usually, Recovery.Lost is the cluster of the snapshot. If an instance was terminated after it
	// had restored the snapshot, Recovery.Lost is the cluster that this instance created.
	m.w.check.replace(m.disk.record.Recovery.Lost, next.id)
	for lost, s := range m.w.backups.clusters { // its first successor is possibly lost, too
		if s.Successor.Cluster == next.id {
			m.w.check.replace(lost, next.id)
		}
	}
	for _, c := range []*cluster{b.of, m.w.cluster(m.disk.record.Recovery.Lost)} {
		for ; c != nil && c.predecessor != nil; c = c.predecessor { // this cluster has never started
			m.w.check.replace(c.predecessor.id, next.id)
		}
	}
	return nil
}

// restoreVariants are the broken policies for the restoration of a snapshot.
func restoreVariants() []Variant {
	return []Variant{
		{Name: "successors overwritten in the backup store", Invariant: OneSuccessor, Restore: true, Overwrite: true},
		{Name: "learners of terminated instances kept", Invariant: DeadLearnerRemoved, Restore: true, Decide: keepLearners},
	}
}

// keepLearners removes no learner of another instance.
func keepLearners(_ model.Config, v model.View, d *model.Decision) {
	if r, ok := d.Action.(model.RemoveMember); ok && r.Learner && r.Instance != v.Self.Instance {
		d.Action, d.Concern = nil, ""
	}
}
