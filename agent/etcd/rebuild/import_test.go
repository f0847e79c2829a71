package rebuild

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/smalldisk"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// twoLogs returns a killed member with the keys "old" and "new", and a copy of its data from before the second one.
func twoLogs(ctx context.Context, t *testing.T) (cl *etcdproc.Cluster, m *etcdproc.Member, older string) {
	cl = etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{})
	m, older = cl.Member("i-a"), t.TempDir()
	_, err := client(t, m).Put(ctx, "old", "1")
	must(t, err)
	if _, err := Import(ctx, older, m.Dir, func(string) {}); err == nil || !strings.Contains(err.Error(), "a running etcd") {
		t.Fatalf("an import below a running etcd returned %v", err)
	}
	m.Stop()
	_, err = Import(ctx, m.Dir, older, func(string) {})
	must(t, err)
	m.StartExisting(m)
	m.WaitHealthy()
	_, err = client(t, m).Put(ctx, "new", "2")
	must(t, err)
	m.Kill()
	return cl, m, older
}

func logIn(dir string) model.DiskLog {
	log, _ := ReadLog(datadir.Dirs{Data: dir}) // zero without a log
	return log
}

// importUntil ends an import at the beginning of a step, without a cleanup.
func importUntil(ctx context.Context, from, to string, step int) (crashed bool, err error) {
	defer func() { crashed = recover() != nil }()
	_, err = Import(ctx, from, to, func(string) {
		if step--; step < 0 {
			panic("crash")
		}
	})
	return false, err
}

// TestImport interrupts an import at each step, and then builds a cluster from the copy.
func TestImport(t *testing.T) {
	t.Parallel()
	ctx := withTimeout(t)
	cl, m, older := twoLogs(ctx, t)
	oldLog, newLog := logIn(older), logIn(m.Dir)
	next := cl.Add("i-b")
	for step, crashed := 0, true; crashed; step++ {
		must(t, os.RemoveAll(next.Dir))
		_, err := Import(ctx, older, next.Dir, func(string) {})
		must(t, err)
		crashed, err = importUntil(ctx, m.Dir, next.Dir, step)
		if got := logIn(next.Dir); err != nil || got != oldLog && got != newLog && got != (model.DiskLog{}) {
			t.Fatalf("step %d: got the log %+v and the error %v, want the old log, the new one, or none", step, got, err)
		}
		again, err := Import(ctx, m.Dir, next.Dir, func(string) {})
		archives := datadir.Archives(next.Dir)
		if err != nil || again != crashed || logIn(next.Dir) != newLog || len(archives) != step+1 || logIn(archives[step]) != oldLog {
			t.Fatalf("step %d: the second import returned %t and %v, with the log %+v and the archives %v", step, again, err, logIn(next.Dir), archives)
		}
	}
	if imported, err := Import(ctx, older, next.Dir, func(string) {}); imported || err != nil || logIn(next.Dir) != newLog {
		t.Errorf("the import of an older log returned %t and %v", imported, err)
	}
	job := jobFor(next, "successor")
	job.End = newLog.End
	must(t, Run(ctx, job, func(string) {}))
	cl.SetToken(job.Token)
	next.StartExisting(next)
	next.WaitHealthy()
	checkKeys(ctx, t, next, map[string]string{"old": "1", "new": "2"})
}

// TestImportRefuses checks that a failed import keeps the old data, and leaves no files.
func TestImportRefuses(t *testing.T) {
	t.Parallel()
	ctx := withTimeout(t)
	_, m, older := twoLogs(ctx, t)
	refuses := func(ctx context.Context, to, want string) {
		t.Helper()
		before := logIn(to)
		imported, err := Import(ctx, m.Dir, to, func(string) {})
		if imported || err == nil || !strings.Contains(err.Error(), want) || logIn(to) != before || exists(filepath.Join(to, datadir.WorkName)) {
			t.Errorf("got %t and %v, want an error with %q, and no change", imported, err, want)
		}
	}
	refuses(ctx, smalldisk.New(t, model.StartSpace+model.WALSegment/2), "enlarge the volume")
	canceled, cancel := context.WithCancelCause(ctx)
	cancel(errors.New("the agent stops"))
	refuses(canceled, older, "the agent stops")
	must(t, errors.Join(os.Remove(datadir.DatabaseIn(m.Dir)), os.Symlink(datadir.DatabaseIn(older), datadir.DatabaseIn(m.Dir))))
	refuses(ctx, older, "not a regular file")
}
