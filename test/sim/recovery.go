package sim

import (
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

var (
	errNoLog     = errors.New("no write-ahead log")
	errOlderLog  = errors.New("the log has lost entries since the recovery began")
	errOlderEtcd = errors.New("the data is from a newer etcd")
)

// effectRecovery applies a step of a recovery to the world. It returns the result for the agent, such
// as the end of the member's log.
func (a *agent) effectRecovery(act model.Action) (model.Result, error) {
	m := a.m
	switch act := act.(type) {
	case model.TagInstance:
		if !a.aws() || m.mayNotTag() {
			return nil, errAWS
		}
		m.setTag(act.Cluster)
	case model.ReplaceTag:
		if !a.aws() {
			return nil, errAWS
		}
		for _, g := range a.w.groups {
			if g.tag == act.Old.String() || g.tag == "" {
				g.tag, g.permit = act.New.String(), model.Permit{}
				// The AWS client adds its own instance to the tag if the instance is detached.
				if g == a.ownGroup() && g.find(m.id) == nil && !slices.Contains(g.detached, m.id) {
					g.detached = append(slices.Clone(g.detached), m.id)
				}
				g.changed()
				g.noteTag()
			}
		}
	case model.RecordCluster:
		return nil, a.recordCluster(act)
	case model.ReadLogEnd:
		if m.unmounted || m.disk.data.empty() {
			return nil, errNoLog
		}
		log := model.DiskLog{End: model.LogEnd{Term: 1, Index: m.disk.data.index}, Member: m.disk.data.member}
		if c := m.cluster(); c != nil && a.w.opt.Volumes {
			log.Voters = c.votersAt(log.End.Index)
		}
		return log, nil
	case model.KeepVolume, model.ReleaseVolume, model.AttachVolume, model.ReadVolume, model.DetachVolume, model.DeleteVolume:
		return a.effectVolume(act)
	case model.BuildSuccessor:
		if err := m.prepareDatabase(); err != nil {
			return nil, err
		}
		err := m.buildSuccessor(act)
		return model.BuildResult(err), err
	case model.FindBackup:
		return a.w.backups.find(act.Cluster, m.id)
	case model.ClaimData:
		v := a.w.opt.Variant
		have, err := a.w.backups.claim(act, v != nil && v.Overwrite)
		if err != nil {
			return nil, err
		}
		return have, nil
	}
	return nil, nil
}

// buildSuccessor replaces this machine's data with the data of a new cluster. The new cluster has
// the keys of the old cluster, or those of a snapshot.
func (m *machine) buildSuccessor(act model.BuildSuccessor) error {
	switch {
	case !m.etcd.unit.Stopped():
		return errRunning
	case act.Snapshot.Name != "":
		return m.restoreSnapshot(act)
	case m.unmounted || m.disk.data.empty():
		return errNoLog
	case m.disk.data.cluster == originalID:
		m.w.report(SuccessorSet{Lost: originalID, By: m.id})
		return errNoLog
	case m.cluster() == nil: // the copy of a cluster that has never started, and that its node has given up
		return errNoLog
	case m.disk.data.index < act.End.Index:
		return errOlderLog
	case !m.w.etcds.secret && m.cluster().refuses(m.version) != "":
		return errOlderEtcd
	case !act.Confirmed && m.underAlarm():
		return model.DataAlarm{}
	}
	m.agent.reportUse(forNewCluster)
	if m.disk.data.cluster == m.disk.record.Cluster { // otherwise the action is repeated
		m.checkLogUsed(m.cluster(), m.disk.data.index)
	}
	m.formSuccessor(m.cluster(), m.disk.data.index, m.diskRevision(), m.copy(), act)
	return nil
}

// formSuccessor creates a new cluster with the keys of an old cluster, up to a log index and a
// revision. It replaces the data on this machine with that of the new cluster.
func (m *machine) formSuccessor(old *cluster, index uint64, revision int64, from Copy, act model.BuildSuccessor) *cluster {
	next := m.w.form([]model.InitialMember{{Name: string(m.id), PeerURL: act.PeerURL}}, act.Token)
	if old == next || m.disk.data.cluster == next.id {
		return next
	}
	next.predecessor, next.index, next.minVersion = old, index, old.minVersion
	if m.w.opt.Volumes && (next.hasStarted || old.descendsFrom(next)) {
		m.w.check.fail(m.w.now, OneCluster, "%s builds cluster %s again, whose data has already been used", m.id, next.id)
	}
	next.parent = old
	next.rev = m.firstRevision(revision, act)
	next.origin = origin{revision: next.rev, index: index, unused: true}
	next.replaced, next.electionsSince = slices.Clone(old.replaced), m.w.now
	next.reports, next.fromFinal = slices.Clone(old.reports), act.Snapshot.Final
	next.lock = lock{slots: old.lock.slots, holders: slices.Clone(old.lock.holders), lastAcquired: old.lock.lastAcquired, pause: old.lock.pause, moves: old.lock.moves}
	if !act.KeepLocks {
		next.lock.holders = nil
	}
	me := next.members[0]
	me.client, me.instance = m.clientURL(), m.id
	next.copies[me.id] = Copy{Flaw: from.Flaw} // the new cluster has revisions of its own
	next.changed()
	m.archive()
	m.disk.data = data{member: me.id, cluster: next.id, index: next.index, started: true}
	m.w.logf(m.id, "has the data of cluster %s, up to %d of %d", next.id, next.index, old.index)
	m.touchLocal()
	return next
}

// scheduleLosses causes losses of the quorum in runs with recovery. An operator then allows the
// recoveries that need a permission.
func (w *world) scheduleLosses() {
	if !w.cfg.Recover {
		return
	}
	rng := rand.New(rand.NewPCG(w.opt.Seed, 0x7265636f766572))
	operator := w.allowRecoveries
	if w.opt.Volumes {
		operator = w.followRecoveryAdvice
	}
	w.after(time.Duration(rng.Int64N(int64(3*time.Minute))), operator)
	if !w.opt.Recover {
		return
	}
	for range 1 + rng.IntN(3) {
		at := 30*time.Minute + time.Duration(rng.Int64N(int64(w.opt.Length-time.Hour)))
		switch stay := 1 + rng.IntN(3); rng.IntN(3) {
		case 0:
			w.at(at, func() { w.loseAllBut(1) })
		case 1:
			w.at(at, func() { w.loseAllBut(stay) })
		case 2:
			w.at(at, w.replaceOthers)
		}
	}
}

// allowRecoveries lets an operator allow the recovery every three minutes while an agent reports
// that the quorum is lost. The agents need this permission if a voter has lost its data, but its
// instance still exists.
func (w *world) allowRecoveries() {
	if w.adviceOnly() {
		return
	}
	for _, m := range w.notTerminated() {
		if m.agent != nil && m.agent.Reason(model.ConcernElection) == model.QuorumLost {
			m.agent.submit(model.Request{Kind: model.AllowRecovery}, requestTimeout, nil)
			break
		}
	}
	w.after(3*time.Minute, w.allowRecoveries)
}

// loseAllBut terminates all instances except n, within seconds.
func (w *world) loseAllBut(n int) {
	all := w.notTerminated()
	if w.calm || len(all) <= n || w.old.unfinished(w.now) {
		return
	}
	w.rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	w.logf("", "FAULT: EC2 terminates all instances except %d", n)
	at := time.Duration(0)
	if old := all[0]; n > 1 && old.side == 0 && w.rng.IntN(2) == 0 {
		// First cut off one of the survivors, so that this survivor lacks the last writes.
		old.side, at = 1, w.between(10*time.Second, 5*time.Minute)
		w.sidesChanged()
		w.after(at+w.between(0, 5*time.Minute), func() { w.rejoin(old) })
	} else if n == 1 && w.rng.IntN(3) == 0 {
		// First the survivor's etcd hangs. Its agent then learns about writes that its log lacks.
		w.pauseEtcd(old)
		at = w.between(2*time.Second, 20*time.Second)
	}
	for _, m := range all[n:] {
		w.after(at+w.between(0, 20*time.Second), m.terminate)
		m.keepVolume()
	}
	w.changeTagSoon(at + 2*time.Minute)
}

// replaceOthers cuts off one member from all others, but not from AWS. While this member is cut
// off, the group replaces the others. When the member is connected again, every other member that
// it knows is terminated.
func (w *world) replaceOthers() {
	all := w.notTerminated()
	if w.calm || len(all) < 2 || w.old.unfinished(w.now) {
		return
	}
	alone := all[w.rng.IntN(len(all))]
	if alone.side != 0 {
		return
	}
	w.logf(alone.id, "FAULT: is cut off while all others are replaced")
	alone.side = 1
	w.sidesChanged()
	for i, m := range all {
		if m != alone {
			w.after(time.Duration(i)*w.between(3*time.Minute, 8*time.Minute), func() { w.groupTerminates(m) })
		}
	}
	w.after(w.between(time.Hour, 3*time.Hour), func() { w.rejoin(alone) })
}
