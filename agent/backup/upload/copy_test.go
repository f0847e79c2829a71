package upload

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/model"
)

func TestSaveCopy(t *testing.T) {
	t.Parallel()
	l := newLogLab(t, 1)
	c, u := l.client(l.member(0), ""), l.uploader(l.member(0))
	v := u.Agent.View()
	v.Record.Cluster = l.id
	u.fake().view = func() model.View { return v }
	regular := u.snapshot()
	revision := l.puts(c, "/a", 1)
	task := model.SaveCopy{Member: regular.Member, Dispute: 7}
	name := got(u.SaveCopy(l.ctx, task))

	agreed := model.ComparisonReport{Cluster: l.id, Began: time.Now(), Revision: revision, Equal: []model.MemberID{task.Member}}
	got(l.store.Review(l.ctx, model.Evidence{Cluster: l.id, Findings: model.Findings{{Member: task.Member, State: model.DataEqual}}, Compared: agreed}))
	if chosen := got(l.store.Newest(l.ctx, l.id)); chosen.Name != regular.Name || !chosen.Confirmed {
		t.Errorf("after a confirmation, a recovery chooses %+v, want %s", chosen, regular.Name)
	}
	for range 4 {
		l.puts(c, "/a", 1)
		u.snapshot()
	}
	deleted := got(l.store.Thin(l.ctx, l.id, backup.Retention{Last: 3}, time.Now(), func() bool { return false }, func() bool { return false }))
	if again := got(u.SaveCopy(l.ctx, task)); again != name || deleted == 0 {
		t.Errorf("a tight disk has deleted %d backups, and the copy is %s; want some, and %s", deleted, again, name)
	}

	l.ok(os.Remove(filepath.Join(l.dir, name+".db")))
	if name == got(u.SaveCopy(l.ctx, task)) {
		t.Error("a lost copy still counts as saved")
	}
	if _, err := u.SaveCopy(l.ctx, model.SaveCopy{Member: task.Member + 1}); err == nil {
		t.Error("got a copy of another member")
	}
	task.Dispute++
	name = got(u.SaveCopy(l.ctx, task))
	l.member(0).Kill()
	if copies := got(l.store.Copies(l.ctx, 0)); len(copies) != 2 || got(u.SaveCopy(l.ctx, task)) != name {
		t.Errorf("got the copies %+v, want one of each dispute, also without etcd", copies)
	}
}
