package sim

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"time"

	"github.com/quorumd/quorumd/agent/daemon/core"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
)

var errConflict = errors.New("409 ConditionalRequestConflict")

// backupStore simulates a bucket for backups with conditional writes.
type backupStore struct {
	w   *world
	rng *rand.Rand
	all []storedBackup
	// clusters has the records, announcements and successors. Their backups are in all.
	clusters model.History
	// copies has the data of the disputed copies. They are marked, so no rule finds them among the backups.
	copies map[model.SaveCopy]Copy
	// disputes has, for each cluster, when its last copy was stored. A later backup of undisputed data deletes the entry.
	disputes map[model.ClusterID]time.Duration
	// askedAt is when an operator last asked for a restore.
	askedAt time.Duration
	// chosen has the names of the backups that an operator has chosen.
	chosen map[string]bool
	// faults has the machines whose regular backups do not work.
	faults map[model.InstanceID]uploadFault
	// needed reports whether all instances were lost, so that the cluster must continue with a backup.
	needed bool
	// separate reports whether each machine uploads to its own store. A recovery still reads all of them, as if
	// an operator had copied the files.
	separate bool
}

// storedBackup is a backup of a cluster. It contains the log entries up to Index.
type storedBackup struct {
	model.FoundBackup
	of       *cluster
	in       string        // see storeID
	at       time.Duration // when the backup was stored
	revision int64
	data     Copy
	purpose  backuprules.Purpose
	stopped  bool // whether its member was stopped
}

// simulatedUsers is the state of etcd's users, which never changes.
var simulatedUsers = model.Users{Revision: 1}

// forRules returns what the description of the backup says.
func (b storedBackup) forRules() backuprules.Backup {
	is := backuprules.Backup{Time: b.Taken, Revision: b.revision, Index: b.Index, Final: b.Final}
	if b.purpose != backuprules.LastData {
		is.Users = simulatedUsers
	}
	if b.stopped {
		is.Term = storedTerm
	}
	return is
}

// planBackups turns on backups in some of the worlds. It also chooses which backups new nodes
// restore without an operator.
func (w *world) planBackups() {
	w.backups = backupStore{w: w, rng: rand.New(rand.NewPCG(w.opt.Seed, 0x736e6170)), clusters: model.History{}, chosen: map[string]bool{},
		faults: map[model.InstanceID]uploadFault{}, copies: map[model.SaveCopy]Copy{}, disputes: map[model.ClusterID]time.Duration{}}
	if w.opt.Restore {
		w.cfg.Restore = []model.RestoreMode{model.RestoreFinal, model.RestoreNewest, model.RestoreAsk}[w.opt.Seed/2%3]
	}
	if w.opt.Restore || w.opt.Seed%4 == 3 {
		w.cfg.BackupEvery = 15 * time.Minute
	}
	w.planLog()
}

// between returns a random duration between two limits.
func (s *backupStore) between(lo, hi time.Duration) time.Duration {
	return lo + time.Duration(s.rng.Int64N(int64(hi-lo)))
}

// backUp runs the task [model.Backup].
func (a *agent) backUp(d model.Backup, runs func() bool) {
	store, m := &a.w.backups, a.m
	if m.suspendedUntil > a.w.now {
		m.whenAwake(func() { a.backUp(d, runs) })
		return
	}
	if !runs() {
		return
	}
	if d.Once() {
		began := m.clock()
		a.uploader.rescued = a.uploader.rescued || !d.Final && !d.Stopped
		a.w.after(store.between(time.Second, time.Minute), func() { a.endLastBackup(d, began, runs) })
		return
	}
	a.backUpRegularly(d, runs)
}

// recordOwnCluster records the running cluster in the store, as the real agent does before a backup.
func (a *agent) recordOwnCluster(c *cluster) {
	store, g := &a.w.backups, a.View.Group
	if !g.Ever() || g.Value.ClusterTag != "" && g.Value.ClusterTag != c.id.String() {
		return
	}
	own := model.Successor{Cluster: c.id, Instance: a.m.id, Group: groupARN + a.m.group.name}
	store.record(own, a.m.clock())
	for _, lost := range c.replaced {
		if store.clusters[lost].Successor.Cluster == 0 {
			store.link(lost, own)
		}
	}
}

// endLastBackup ends the upload of a node that is about to end. Some uploads fail, and the agent
// then repeats them.
func (a *agent) endLastBackup(d model.Backup, began time.Time, runs func() bool) {
	if !runs() {
		return
	}
	store, m := &a.w.backups, a.m
	var err error
	c := m.cluster()
	switch stopped := d.Final || d.Stopped; {
	case store.rng.IntN(3) == 0 && !a.w.calm || !a.aws():
		err = errAWS
	case m.etcd.running == stopped || c == nil:
		err = errRunning
	case a.takeSnapshot(backuprules.LastData) != nil:
		err = errReserve
	default:
		if d.Final {
			a.reportUse("the final backup")
			a.recordOwnCluster(c)
		}
		index := m.snapshot().data.index
		store.add(c, index, m.copy(), d.Final, began)
		store.last().in = m.storeID()
		store.last().purpose, store.last().stopped = backuprules.LastData, stopped
		a.logf("stores a last backup of cluster %s (final: %t), up to %d of %d", c.id, d.Final, index, c.index)
	}
	r := a.RecordOutcome(d.Key(), began, m.clock(), nil, err)
	a.schedulePass()
	if err != nil {
		a.w.after(core.BackupPause(d, r, time.Time{}, a.w.cfg.BackupEvery), func() { a.backUp(d, runs) })
	}
}

// add stores a backup. The time taken is by the clock of the machine that made it.
func (s *backupStore) add(c *cluster, index uint64, data Copy, final bool, taken time.Time) model.StoredSnapshot {
	b := storedBackup{of: c, at: s.w.now, revision: c.revisionAt(index), data: data}
	b.Name, b.Etcd, b.Index, b.Final, b.Taken = fmt.Sprintf("snapshots/%s/%d", c.id, len(s.all)), c.minVersion.String(), index, final, taken
	s.all = append(s.all, b)
	s.w.touch(model.SourceStore)
	return b.StoredSnapshot
}

// last returns the backup that was added last.
func (s *backupStore) last() *storedBackup { return &s.all[len(s.all)-1] }

// withdrawFinal removes the mark "final" from the backups of a cluster whose etcd starts again.
func (s *backupStore) withdrawFinal(id model.ClusterID) {
	for i, b := range s.all {
		if b.of.id == id && b.Final {
			s.all[i].Final = false
			s.w.touch(model.SourceStore)
		}
	}
}

// find returns the newest backup of a cluster, as [model.FindBackup] does.
func (s *backupStore) find(id model.ClusterID, by model.InstanceID) (model.Result, error) {
	if s.w.log.unread[by] = s.rng.IntN(4) == 0; s.w.log.unread[by] {
		return nil, errRefused
	}
	return s.w.log.withLog(s.newest(id)), nil
}

// storeID returns the id of the machine's own store, or "" for the shared one.
func (m *machine) storeID() string {
	if !m.w.backups.separate {
		return ""
	}
	return string(m.id)
}

func (s *backupStore) newest(id model.ClusterID) storedBackup {
	return s.newestOf(func(b storedBackup) bool { return b.of.id == id })
}

func (s *backupStore) newestOf(wanted func(storedBackup) bool) (newest storedBackup) {
	for _, b := range s.all {
		if !wanted(b) {
			continue
		}
		winsTie := b.Final || !newest.Final
		if b.Index > newest.Index || b.Index == newest.Index && winsTie {
			newest = b
		}
	}
	return newest
}

// observeStore reads what the store knows about clusters.
func (a *agent) observeStore(began time.Time) func() bool {
	if !a.aws() {
		return func() bool { return storeError(&a.View.Store, errAWS) }
	}
	s := &a.w.backups
	h := maps.Clone(s.clusters)
	for _, b := range s.all {
		c := h[b.of.id]
		if c.Backup.Name == "" {
			c.Backup = a.w.log.withLog(s.newest(b.of.id)).StoredSnapshot
			_, disputed := s.disputes[b.of.id]
			c.LastBackup, c.Disputed = c.Backup.Taken, disputed && !c.Backup.Final
		}
		c.Revision = max(c.Revision, b.revision, c.Backup.Log.Revision)
		h[b.of.id] = c
	}
	return func() bool { return storeAny(&a.View.Store, h, began, nil) }
}

// change changes what the store knows about a cluster.
func (s *backupStore) change(id model.ClusterID, f func(*model.StoredCluster)) {
	c := s.clusters[id]
	if f(&c); c != s.clusters[id] {
		s.clusters[id] = c
		s.w.touch(model.SourceStore)
	}
}

// record stores that a cluster has started, or is about to.
func (s *backupStore) record(own model.Successor, now time.Time) {
	s.change(own.Cluster, func(c *model.StoredCluster) {
		if c.Name, c.Group = clusterName, own.Group; c.Started.IsZero() {
			c.Started = now
		}
	})
}

// link makes a cluster the successor of a lost one, or of its last successor without a backup.
func (s *backupStore) link(lost model.ClusterID, own model.Successor) {
	for range len(s.clusters) + 1 {
		next := s.clusters[lost].Successor.Cluster
		if next == 0 {
			s.setSuccessor(lost, own)
		}
		if lost = next; lost == 0 || lost == own.Cluster || s.newest(lost).of != nil {
			return
		}
	}
}

func (s *backupStore) setSuccessor(lost model.ClusterID, next model.Successor) {
	s.w.report(SuccessorSet{Lost: lost, By: next.Instance})
	s.change(lost, func(c *model.StoredCluster) { c.Successor = next })
}

// recordCluster applies a [model.RecordCluster]. Some requests fail.
func (a *agent) recordCluster(act model.RecordCluster) error {
	s := &a.w.backups
	if !a.aws() || s.rng.IntN(4) == 0 {
		return errRefused
	}
	s.record(act.Successor, a.m.clock())
	s.change(act.Successor.Cluster, func(c *model.StoredCluster) { c.Revision = max(c.Revision, a.m.diskRevision()) })
	s.link(act.Lost, act.Successor)
	return nil
}

// claim records which new cluster continues with the data of a lost cluster, and returns that new
// cluster. If overwrite is false, a second claim changes nothing. Some requests fail, and some
// responses are lost.
func (s *backupStore) claim(c model.ClaimData, overwrite bool) (model.Successor, error) {
	if s.rng.IntN(4) == 0 {
		return model.Successor{}, errConflict
	}
	s.change(c.Successor.Cluster, func(c *model.StoredCluster) { c.Announced = true })
	if s.clusters[c.Lost].Successor.Cluster == 0 || overwrite {
		s.setSuccessor(c.Lost, c.Successor)
	}
	if s.rng.IntN(4) == 0 {
		return model.Successor{}, errRefused
	}
	return s.clusters[c.Lost].Successor, nil
}
