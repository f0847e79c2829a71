package sim

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/daemon/core"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
)

// BackupsContinue requires that a healthy cluster has a backup of the last three intervals in each store to
// which the agent of a voter can upload.
const BackupsContinue Invariant = "BackupsContinue"

// uploadFault is what prevents the regular backups of one machine.
type uploadFault int

const (
	uploadsWork uploadFault = iota
	uploadsFail
	uploadsHang
)

var (
	errUpload      = errors.New("the store is not mounted")
	errDataDiffers = errors.New("the data of the node's member differs")
)

// uploadFault returns the fault of a machine. In half of the worlds that restore no backup, every
// second machine has one for its whole life.
func (s *backupStore) uploadFault(m *machine) uploadFault {
	if w := s.w; w.opt.plan == nil && !w.opt.Restore && w.opt.Seed%8 == 7 {
		return [...]uploadFault{uploadsWork, uploadsFail, uploadsWork, uploadsHang}[slices.Index(w.machines, m)%4]
	}
	return s.faults[m.id]
}

// uploader is the state of package backupjobs, which asks the same rules as the simulator. It ends with the agent.
type uploader struct {
	// findings are those of the last decision.
	findings model.Findings
	// rescued reports whether a task with Rescue has begun for the running etcd.
	rescued bool
	gap     backuprules.Gap
	// watch, renewals and restorable are for the checks of the store.
	watch      backuprules.Watch
	renewals   backuprules.Renewals
	restorable bool
}

// ownData returns what the agent knows about the data of its member.
func (a *agent) ownData() model.DataState { return a.uploader.findings.Of(a.m.disk.data.member).State }

// backUpRegularly makes one attempt of a regular backup, and schedules the next one.
func (a *agent) backUpRegularly(d model.Backup, runs func() bool) {
	m := a.m
	c, now, err := m.cluster(), m.clock(), errNoServer
	var newest time.Time
	if c != nil && m.etcd.running && m.etcd.linked >= 0 {
		a.recordOwnCluster(c)
		switch a.w.backups.uploadFault(m) {
		case uploadsHang:
			return
		case uploadsFail:
			err = errUpload
		default:
			var unchanged bool
			if newest, unchanged, err = a.uploadIfDue(c); err == nil {
				a.View.Backup = backuprules.Known(c.id, newest, unchanged, now, now)
				a.w.touch(model.SourcePeers)
			}
		}
	}
	r := a.RecordOutcome(d.Key(), now, now, nil, err)
	a.schedulePass()
	a.w.after(core.BackupPause(d, r, newest, a.w.cfg.BackupEvery), func() { a.backUp(d, runs) })
}

// uploadIfDue returns the time of the backup that it has made or found, and whether a found one has all data.
func (a *agent) uploadIfDue(c *cluster) (newest time.Time, unchanged bool, err error) {
	w, now := a.w, a.m.clock()
	own := func(b storedBackup) bool { return b.of.id == c.id && b.in == a.m.storeID() }
	if stored := w.backups.newestOf(own); stored.of != nil { // no simulated backup has a mark
		previous := a.read(stored)
		unchanged = previous.Unchanged(c.revisionAt(c.committed(w.now)), simulatedUsers)
		if !backuprules.IsDue(previous.Time, unchanged, now, w.cfg.BackupEvery) {
			return previous.Time, unchanged, nil
		}
	}
	return now, false, a.uploadSnapshot(c)
}

// read returns what the agent reads in the description of a backup.
func (a *agent) read(b storedBackup) backuprules.Backup {
	seen := b.forRules()
	if v := a.w.opt.Variant; v != nil && v.Backup != nil {
		v.Backup(&seen, a.m.clock())
	}
	return seen
}

// uploadSnapshot stores a backup of the running etcd.
func (a *agent) uploadSnapshot(c *cluster) error {
	m := a.m
	why := backuprules.NextPurpose(a.uploader.rescued, a.View.Record.Terminating != nil)
	if err := a.takeSnapshot(why); err != nil {
		return err
	}
	a.reportUse("a backup")
	a.recordOwnCluster(c)
	if !a.ownData().Differs() {
		delete(a.w.backups.disputes, c.id)
	}
	a.w.backups.add(c, c.committed(a.w.now), m.copy(), false, m.clock())
	a.w.backups.last().purpose, a.w.backups.last().in = why, m.storeID()
	return nil
}

// takeSnapshot takes the space for a snapshot, or returns why the rules allow none.
func (a *agent) takeSnapshot(why backuprules.Purpose) error {
	if why.Refuses(a.ownData()) {
		return errDataDiffers
	}
	return a.m.storeSnapshot(why.DiskUse())
}

// publishBackupRole makes the other agents read a new role.
func (a *agent) publishBackupRole(role model.BackupRole) {
	if a.backupRole != role && a.w.cfg.BackupEvery != 0 {
		a.backupRole = role
		a.w.touch(model.SourcePeers)
	}
}

// ageBackups changes the ages in the reports of other agents to what a skipped poll would have read.
func (a *agent) ageBackups(polled time.Time) {
	for id, f := range a.View.Peers {
		if f.Known() && f.Value.Backup.Cluster != 0 {
			f.Value.Backup = f.Value.Backup.ReadAt(f.At).AgeAt(polled)
			a.View.Peers[id] = f
		}
		if lost := &f.Value.Log.Lost; f.Known() && lost.Cluster != 0 {
			*lost = lost.ReadAt(f.At).AgeAt(polled)
			a.View.Peers[id] = f
		}
		// An upload of the log causes no poll, so read its time from the other agent.
		uploadsLog := f.Known() && f.Value.Log.Uploaded.Cluster != 0
		if o := a.w.machine(id); uploadsLog && o != nil && o.agent != nil {
			f.Value.Log.Uploaded = o.agent.View.Log.AgeAt(o.clock().Add(polled.Sub(a.m.clock())))
			a.View.Peers[id] = f
		}
	}
}

// checkBackups checks BackupsContinue. The cluster must have been healthy for three intervals.
func (w *world) checkBackups() {
	c := w.current()
	if c == nil || w.cfg.BackupEvery == 0 {
		return
	}
	for _, m := range w.notTerminated() {
		own, e := m.voter()
		if votes := own == c && e != nil; !votes || m.agent == nil || w.backups.uploadFault(m) != uploadsWork {
			continue
		}
		w.checkLog(c, m.storeID())
		recent := func(b storedBackup) bool {
			return b.of == c && b.in == m.storeID() && w.now-b.at <= 3*w.cfg.BackupEvery
		}
		if !slices.ContainsFunc(w.backups.all, recent) {
			w.check.fail(w.now, BackupsContinue, "cluster %s has no backup of the last %s in the store of %s, although that agent can make one", c.id, 3*w.cfg.BackupEvery, m.id)
		}
	}
}

// backupVariants are the broken policies with which the backups stop.
func backupVariants() []Variant {
	return []Variant{
		{Name: "backups left to an agent that is down", Invariant: BackupsContinue, Decide: onlyFirst(model.Backup{})},
		{Name: "backups left to an agent that hangs", Invariant: BackupsContinue, View: allBackupsWork},
		{Name: "backups left to an agent with another store", Invariant: BackupsContinue, View: oneStore},
		{Name: "each backup counts as new", Invariant: BackupsContinue, Backup: func(b *backuprules.Backup, now time.Time) { b.Time = now }},
	}
}

// onlyFirst returns a policy that chooses the node for a task only by the health of its member.
func onlyFirst(task model.Task) func(model.Config, model.View, *model.Decision) {
	return func(_ model.Config, v model.View, d *model.Decision) {
		for _, m := range v.Members.Value.Members {
			if h := v.Health[m.ID].Value; h.Serves && h.Leader != m.ID {
				if m.ID != v.Record.Member {
					d.Tasks = slices.DeleteFunc(slices.Clone(d.Tasks), func(t model.Task) bool { return t == task })
				}
				return
			}
		}
	}
}

// allBackupsWork takes the response of another agent as proof that its backups work.
func allBackupsWork(_ model.Config, v *model.View) {
	peers := make(map[model.InstanceID]model.Fact[model.Peer], len(v.Peers))
	for id, f := range v.Peers {
		f.Value.BackupRole, f.Value.Backup = model.BackupsWorking, model.BackupAge{Cluster: v.Record.Cluster}
		peers[id] = f
	}
	v.Peers = peers
}

// oneStore takes the stores of all nodes for the same one.
func oneStore(_ model.Config, v *model.View) {
	v.Peers = maps.Clone(v.Peers)
	for id, f := range v.Peers {
		f.Value.StoreUse = v.StoreUse
		v.Peers[id] = f
	}
}
