package upload

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
)

// newestFile returns the path of a file of the newest snapshot.
func (l *logLab) newestFile(suffix string) string {
	return filepath.Join(l.dir, got(l.store.Newest(l.ctx, l.id)).Name+suffix)
}

// reporting returns a function that makes one attempt of the regular backups as an agent does, and returns each loss.
func (u *uploader) reporting() func() (backuprules.LastBackup, string) {
	v := u.Agent.View()
	u.Backups.Every, u.fake().view = time.Hour, func() model.View { return v }
	return func() (last backuprules.LastBackup, lost string) {
		u.fake().checked = func(c model.LogCheck) { lost += c.Lost.What }
		last = got(u.Backup(u.l.ctx, model.Backup{}))
		v.NamedBackup = last.Named()
		return last, lost
	}
}

// TestSnapshotLost has an idle cluster without a log, whose next snapshot would be due only after a day.
func TestSnapshotLost(t *testing.T) {
	t.Parallel()
	cluster := newLogLab(t, 1)
	for want, fault := range map[string]func(l *logLab) error{
		"bytes instead of":       func(l *logLab) error { return os.Truncate(l.newestFile(".db"), 4096) },
		"file is missing":        func(l *logLab) error { return os.Remove(l.newestFile(".db")) },
		"description is missing": func(l *logLab) error { return os.Remove(l.newestFile(".json")) },
		"description is damaged": func(l *logLab) error { return os.Truncate(l.newestFile(".json"), 0) },
		"failed a test":          func(l *logLab) error { return l.store.MarkFailed(l.ctx, got(l.store.Newest(l.ctx, l.id)).Name) },
	} {
		t.Run(want, func(t *testing.T) {
			l := cluster.fork(t)
			u := l.uploader(l.member(0))
			attempt := u.reporting()
			first, _ := attempt()
			l.ok(os.WriteFile(l.newestFile(".confirmed"), nil, 0o600)) // a restore prefers such a snapshot
			if again, lost := attempt(); !u.HasNewest(l.ctx) || again.Name != first.Name || lost != "" {
				t.Fatalf("a whole store: got the backup %s and the loss %q, want %s and none", again.Name, lost, first.Name)
			}
			if l.ok(fault(l)); u.HasNewest(l.ctx) {
				t.Error("the check has missed the fault")
			}
			next, lost := attempt()
			newest := got(l.store.Newest(l.ctx, l.id))
			if !strings.Contains(lost, want) || next.Name == first.Name || newest.Name != next.Name || !u.HasNewest(l.ctx) {
				t.Errorf("got the loss %q and the backup %s, and a restore takes %s; want a new one in the place of %s", lost, next.Name, newest.Name, first.Name)
			}
			l.ok(l.store.Download(l.ctx, newest, io.Discard))
		})
	}
}

// TestSnapshotsKeepBeingCut must stop at the limit, and must then report no backup.
func TestSnapshotsKeepBeingCut(t *testing.T) {
	t.Parallel()
	l := newLogLab(t, 1)
	attempt := l.uploader(l.member(0)).reporting()
	last, lost := attempt()
	for range backuprules.MaxRenewals + 1 {
		l.ok(os.Truncate(l.newestFile(".db"), 1))
		last, lost = attempt()
	}
	if n := len(got(l.store.List(l.ctx, l.id, 0))); n != backuprules.MaxRenewals+1 || lost == "" || !last.At.IsZero() || last.Unchanged {
		t.Errorf("got %d snapshots, the loss %q and the report %+v; want %d, a loss, and no backup", n, lost, last, backuprules.MaxRenewals+1)
	}
}
