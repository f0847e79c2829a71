package upload

import (
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumd/quorumd/agent/backup"
	"github.com/quorumd/quorumd/agent/backup/replay"
	"github.com/quorumd/quorumd/agent/etcd/logentry"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
	"github.com/quorumd/quorumd/test/world/s3proc"
)

// watchful returns an uploader for the first member that checks the store often.
func (l *logLab) watchful() *uploader {
	u := l.uploader(l.member(0))
	u.CheckEvery, u.losses = 120*time.Millisecond, make(chan model.LostFiles, 1000)
	u.fake().checked = func(c model.LogCheck) {
		if u.checks.Add(1); c.Lost.Cluster != 0 {
			u.losses <- c.Lost
		}
	}
	return u
}

func (u *uploader) awaitLoss() model.LostFiles {
	u.l.Helper()
	select {
	case lost := <-u.losses:
		return lost
	case <-u.ended:
		u.l.Fatalf("the uploader has ended: %v", u.err)
		return model.LostFiles{}
	}
}

// awaitChecks waits until n more checks have begun.
func (u *uploader) awaitChecks(n int64) {
	for until := u.checks.Load() + n; u.checks.Load() < until; time.Sleep(5 * time.Millisecond) {
		u.l.ok(u.l.ctx.Err())
	}
}

// move takes a directory out of the store at once, so that no upload disturbs its removal.
func (l *logLab) move(dir string) {
	l.ok(os.Rename(filepath.Join(l.dir, dir), filepath.Join(l.TempDir(), dir)))
}

func (l *logLab) ranges() int {
	return len(got(os.ReadDir(filepath.Join(l.dir, "log", l.id.String()))))
}

// TestLogLosesFiles deletes files while the agent uploads. Soon after that, the store must have all writes again.
func TestLogLosesFiles(t *testing.T) {
	t.Parallel()
	cluster := newLogLab(t, 1)
	c := cluster.client(cluster.member(0), "")
	for name, want := range map[string]struct {
		fault  func(l *logLab, segments []string)
		what   string
		newest bool
	}{
		"all files":                     {func(l *logLab, _ []string) { l.move("snapshots"); l.move("log") }, "", true},
		"the snapshots":                 {func(l *logLab, _ []string) { l.move("snapshots") }, "a snapshot", true},
		"a segment after the snapshot":  {func(l *logLab, all []string) { l.ok(os.Remove(all[len(all)-2])) }, "the entries", true},
		"the last segment":              {func(l *logLab, all []string) { l.ok(os.Remove(all[len(all)-1])) }, "the entries", true},
		"the end of a segment":          {func(l *logLab, all []string) { l.ok(os.Truncate(all[len(all)-2], 20)) }, "the entries", true},
		"the end of the snapshot":       {func(l *logLab, _ []string) { l.ok(os.Truncate(l.newestFile(".db"), 4096)) }, "4096 bytes instead of", true},
		"the end of its description":    {func(l *logLab, _ []string) { l.ok(os.Truncate(l.newestFile(".json"), 9)) }, "description is damaged", true},
		"a segment before the snapshot": {func(l *logLab, all []string) { l.ok(os.Remove(all[1])) }, "the entries", false},
	} {
		t.Run(name, func(t *testing.T) {
			l := cluster.fork(t)
			u := l.watchful()
			var made atomic.Pointer[backuprules.LastBackup]
			u.fake().made = func(s backuprules.LastBackup) { made.Store(&s) }
			u.start().sync()
			for i := range 5 {
				if l.puts(c, "/a", 1); i == 3 {
					u.sync().snapshot()
					l.puts(c, "/b", 1)
				}
				u.sync()
			}
			if u.awaitChecks(3); len(u.losses) > 0 {
				t.Fatalf("the store is whole, but the agent misses %+v", <-u.losses)
			}
			want.fault(l, l.segments())
			if lost := u.awaitLoss(); !strings.Contains(lost.What, want.what) || lost.Newest != want.newest {
				t.Errorf("the agent misses %+v, want %q, and Newest %t", lost, want.what, want.newest)
			}
			u.awaitChecks(2)
			l.puts(c, "/after", 1)
			u.sync().awaitChecks(3)
			if l.wantLatest(c); len(u.losses) > 0 || l.ranges() > 2 {
				t.Errorf("got %d more findings and %d ranges, want one new range that ends the findings", len(u.losses), l.ranges())
			}
			if newest := got(l.store.Newest(l.ctx, l.id)); made.Load() == nil || made.Load().Name != newest.Name {
				t.Errorf("the agent was told about the snapshot %+v, want the new range's %s", made.Load(), newest.Name)
			}
		})
	}
}

// TestLogKeepsLosingFiles has a store that loses each snapshot. The agent must stop at its limit, and must not report
// writes as saved. Then a regular snapshot must be enough.
func TestLogKeepsLosingFiles(t *testing.T) {
	t.Parallel()
	l := newLogLab(t, 1)
	c, u := l.client(l.member(0), ""), l.watchful().start()
	for range backuprules.MaxRenewals {
		u.awaitChecks(2)
		u.sync()
		l.move("snapshots")
		u.awaitLoss()
	}
	lost := time.Now()
	l.puts(c, "/a", 1)
	u.awaitLoss()
	u.awaitLoss()
	if n := len(got(l.store.List(l.ctx, l.id, 0))); n > 0 || l.ranges() != backuprules.MaxRenewals || u.current.Load().After(lost) {
		t.Errorf("at the limit: got %d snapshots and %d ranges, and writes are saved until %s; want no snapshot, %d ranges, and no time after %s",
			n, l.ranges(), u.current.Load(), backuprules.MaxRenewals, lost)
	}
	u.stop()
	if u.start().awaitChecks(3); len(got(l.store.List(l.ctx, l.id, 0))) > 0 {
		t.Error("the next task has uploaded a snapshot, although the agent is at its limit")
	}
	u.snapshot()
	l.puts(c, "/b", 1)
	u.sync()
	l.wantLatest(c)
}

// TestLogListedLate hides the newest segment from one check. That must cause neither a finding nor a snapshot.
func TestLogListedLate(t *testing.T) {
	t.Parallel()
	l := newLogLab(t, 1)
	c, u := l.client(l.member(0), ""), l.watchful()
	var path atomic.Pointer[string]
	steps, count := make(chan func(string) error, 2), u.fake().checked
	u.fake().checked = func(check model.LogCheck) {
		if count(check); len(steps) > 0 {
			if err := (<-steps)(*path.Load()); err != nil {
				t.Error(err)
			}
		}
	}
	u.start().sync()
	l.puts(c, "/a", 1)
	u.sync().awaitChecks(1)
	path.Store(new(l.segments()[len(l.segments())-1]))
	steps <- func(path string) error {
		steps <- func(path string) error { return os.Rename(path+".late", path) }
		return os.Rename(path, path+".late")
	}
	if u.awaitChecks(5); len(u.losses) > 0 || len(got(l.store.List(l.ctx, l.id, 0))) != 1 {
		t.Errorf("got %d findings and %d ranges, want no finding, and only the first snapshot", len(u.losses), l.ranges())
	}
}

// TestLogVerifiedWhole has four snapshots, and a fault between the first two.
func TestLogVerifiedWhole(t *testing.T) {
	t.Parallel()
	l := newLogLab(t, 1)
	c, u := l.client(l.member(0), ""), l.uploader(l.member(0)).start().sync()
	for range 3 {
		for range 2 {
			l.puts(c, "/a", 2)
			u.sync()
		}
		u.snapshot()
	}
	l.puts(c, "/b", 1)
	u.sync().stop()
	count := func(l *logLab) (int, error) {
		parts := 0
		err := l.replays.VerifyAll(l.ctx, l.id, func(replay.Verified) { parts++ })
		return parts, err
	}
	if parts, err := count(l); parts != 4 || err != nil || got(l.replays.VerifyNames(l.ctx, l.id)) != 1 {
		t.Errorf("a whole log: %d parts are right, error %v; want three pairs of snapshots and the end", parts, err)
	}
	l.ok(os.Truncate(l.segments()[2], 10))
	if parts, err := count(l); parts != 3 || err == nil || !strings.Contains(err.Error(), "was cut or changed") {
		t.Errorf("a cut segment: %d parts are right, error %v; want three, and an error for the first one", parts, err)
	}
	l.ok(os.Remove(l.segments()[2]))
	if _, err := l.replays.VerifyNames(l.ctx, l.id); !errors.Is(err, backup.ErrLogDamaged) {
		t.Errorf("a missing segment: got the error %v, want one about the damage", err)
	}
}

// TestLogTimesDuringOutage restores a time at which the store has refused all requests.
func TestLogTimesDuringOutage(t *testing.T) {
	server := s3proc.Start(t)
	l := newLogLab(t, 1)
	l.useStore("s3://" + s3proc.Bucket + "/etcd")
	c, u := l.client(l.member(0), ""), l.uploader(l.member(0))
	u.retries = true
	u.start().sync()
	server.Fail(func(*http.Request) s3proc.Fault { return http.StatusForbidden })
	truths := map[time.Time]string{}
	for range 3 { // the failed upload has read the first write, and no upload reads the others
		l.puts(c, "/a", 1)
		truth := l.truth(c) // after its read, the member's index includes the write
		applied := got(u.Client.Database(l.ctx, l.member(0).ClientURL)).Applied
		for e := (logentry.Entry{Index: applied, Read: time.Now().Add(time.Hour)}); u.times.date(l.id, e).Read.Equal(e.Read); time.Sleep(10 * time.Millisecond) {
			l.ok(l.ctx.Err())
		}
		truths[time.Now().Add(2*time.Millisecond)] = truth
		time.Sleep(5 * time.Millisecond) // the stored times have milliseconds
	}
	l.puts(c, "/last", 1)
	server.Fail(func(*http.Request) s3proc.Fault { return s3proc.None })
	u.sync()
	for at, want := range truths {
		l.wantSame(at.String(), l.at(replay.Target{Time: at}), want)
	}
}
