package upload

import (
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/source"
	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/s3proc"
)

// TestEachJobListsOnce counts the lists that begin with the oldest snapshot.
func TestEachJobListsOnce(t *testing.T) {
	server := s3proc.Start(t)
	l := newLogLab(t, 1)
	url := "s3://" + s3proc.Bucket + "/etcd"
	l.useStore(url)
	c, u := l.client(l.member(0), ""), l.uploader(l.member(0))
	u.Backups.Every, u.Keep, u.KeepLog = time.Hour, backup.Retention{Last: 2}, time.Hour
	var lists atomic.Int64
	server.Fail(func(r *http.Request) s3proc.Fault {
		if q := r.URL.Query(); strings.Contains(q.Get("prefix"), "/snapshots/") && strings.HasSuffix(q.Get("prefix"), "/") && !q.Has("start-after") {
			lists.Add(1)
		}
		return s3proc.None
	})
	job := func(name string, run func()) {
		l.puts(c, "/key", 1)
		u.Store = got(backup.Open(l.ctx, url, backup.Options{NeedsChoice: name != "the first backup"})) // as after a restart
		lists.Store(0)
		if run(); lists.Load() != 1 {
			t.Errorf("%s has listed the snapshots %d times, want once", name, lists.Load())
		}
	}
	job("the first backup", func() { got(u.Backup(l.ctx, model.Backup{})) })
	job("an operator's backup", func() { u.snapshot() })
	job("a new range of the log", func() { u.start().sync().stop() })
	job("a takeover of the log", func() { u.start().sync().stop() })
	job("an export", func() {
		got(source.Export(l.ctx, config.Config{StateDir: t.TempDir()}, u.Store, source.Moment{}, filepath.Join(t.TempDir(), "export.db"), func(string) {}))
	})
	job("the deletion", func() { l.ok(u.Prune(l.ctx, l.id)) })
	job("a review", func() {
		got(u.Review(l.ctx, model.Evidence{Cluster: l.id, Compared: model.ComparisonReport{Equal: []model.MemberID{1}}}))
	})
	u.Backups.Every = time.Nanosecond
	job("a regular backup", func() { got(u.Backup(l.ctx, model.Backup{})) })
}
