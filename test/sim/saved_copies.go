package sim

import (
	"fmt"
	"time"

	"github.com/quorumd/quorumd/agent/daemon/core"
	"github.com/quorumd/quorumd/agent/model"
)

const copyTakes = 3 * time.Second

// saveCopy makes one attempt of the task [model.SaveCopy], and schedules the next one after a failure.
func (a *agent) saveCopy(task model.SaveCopy, failures int, runs func() bool) {
	store, m := &a.w.backups, a.m
	if m.suspendedUntil > a.w.now {
		m.whenAwake(func() { a.saveCopy(task, failures, runs) })
		return
	}
	if !runs() || store.uploadFault(m) == uploadsHang {
		return
	}
	a.View.SavedCopy = model.SavedCopy{Of: task, Backup: fmt.Sprintf("final/%s-%d", task.Member, task.Dispute)}
	if err := a.uploadCopy(task); err != nil {
		a.View.SavedCopy = model.SavedCopy{Of: task, Err: err.Error()}
		a.w.after(core.CopyPause(failures+1, a.w.cfg.BackupEvery), func() { a.saveCopy(task, failures+1, runs) })
	}
	a.schedulePass()
}

func (a *agent) uploadCopy(task model.SaveCopy) error {
	store, m := &a.w.backups, a.m
	switch _, stored := store.copies[task]; {
	case store.uploadFault(m) == uploadsFail:
		return errUpload
	case stored:
		return nil
	case !m.etcd.running || m.disk.data.member != task.Member:
		return errNoServer
	}
	if err := m.storeSnapshot(model.ExtraFile); err != nil {
		return err
	}
	store.copies[task], store.disputes[m.disk.data.cluster] = m.copy(), a.w.now
	a.w.touch(model.SourceStore)
	a.logf("stores the disputed copy of member %s", task.Member)
	return nil
}
