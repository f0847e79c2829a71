package sim

import (
	"errors"
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/core"
	"github.com/quorumd/quorumd/agent/model"
)

// BackupsContinue requires that a healthy cluster has a backup of the last three intervals, if the
// agent of any voter can make one.
const BackupsContinue Invariant = "BackupsContinue"

// uploadFault is what prevents the regular backups of one machine.
type uploadFault int

const (
	uploadsWork uploadFault = iota
	uploadsFail
	uploadsHang
)

var errUpload = errors.New("the store is not mounted")

// uploadFault returns the fault of a machine. In half of the worlds that restore no backup, every
// second machine has one for its whole life.
func (s *backupStore) uploadFault(m *machine) uploadFault {
	if w := s.w; w.opt.plan == nil && !w.opt.Restore && w.opt.Seed%8 == 7 {
		return [...]uploadFault{uploadsWork, uploadsFail, uploadsWork, uploadsHang}[slices.Index(w.machines, m)%4]
	}
	return s.faults[m.id]
}

// backUpRegularly makes one attempt of a regular backup, and schedules the next one.
func (a *agent) backUpRegularly(d model.Backup, runs func() bool) {
	store, m := &a.w.backups, a.m
	c, now, err := m.cluster(), m.clock(), errNoServer
	if c != nil && m.etcd.running && m.etcd.linked >= 0 {
		a.recordOwnCluster(c)
		switch store.uploadFault(m) {
		case uploadsHang:
			return
		case uploadsFail:
			err = errUpload
		default:
			if err = m.storeSnapshot(model.ExtraFile); err != nil {
				break
			}
			a.reportUse("a backup")
			store.add(c, c.committed(a.w.now), m.copy(), false, now)
			a.View.Backup, err = model.KnownBackup{Cluster: c.id, Taken: now, Current: now}, nil
			a.w.touch(model.SourcePeers)
		}
	}
	r := a.RecordOutcome(d.Key(), now, now, nil, err)
	a.schedulePass()
	a.w.after(core.BackupPause(d, r, now, a.w.cfg.BackupEvery), func() { a.backUp(d, runs) })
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
		// An upload of the log causes no poll, so read its time from the other agent.
		if o := a.w.machine(id); f.Known() && f.Value.Log.Uploaded.Cluster != 0 && o != nil && o.agent != nil {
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
	able := slices.ContainsFunc(w.notTerminated(), func(m *machine) bool {
		own, e := m.voter()
		return own == c && e != nil && m.agent != nil && w.backups.uploadFault(m) == uploadsWork
	})
	recent := slices.ContainsFunc(w.backups.all, func(b storedBackup) bool { return b.of == c && w.now-b.at <= 3*w.cfg.BackupEvery })
	if able {
		w.checkLog(c)
	}
	if able && !recent {
		w.check.fail(w.now, BackupsContinue, "cluster %s has no backup of the last %s, although an agent can make one", c.id, 3*w.cfg.BackupEvery)
	}
}

// backupVariants are the broken policies with which backups depend on one agent.
func backupVariants() []Variant {
	return []Variant{
		{Name: "backups left to an agent that is down", Invariant: BackupsContinue, Decide: onlyFirst(model.Backup{})},
		{Name: "backups left to an agent that hangs", Invariant: BackupsContinue, View: allBackupsWork},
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
