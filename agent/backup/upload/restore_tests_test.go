package upload

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/backup/tryrestore"
	"github.com/quorumd/quorumd/agent/model"
)

// TestLogHasHashOfMembers compacts before, at and after the end of the store. The name makes it run with each version of etcd.
func TestLogHasHashOfMembers(t *testing.T) {
	t.Parallel()
	l := newLogLab(t, 1)
	c, u := l.client(l.member(0), ""), l.uploader(l.member(0)).start().sync()
	u.Client.SetEndpoints([]string{l.member(0).ClientURL})
	test := tryrestore.Test{Replayer: l.replays, Hash: u.Client.AgreedHash}
	compact := func(revision int64) { got(c.Compact(l.ctx, revision, clientv3.WithCompactPhysical())) }
	want := func(when string, revision int64, members int) {
		t.Helper()
		if r := test.Cluster(l.ctx, l.id); r.Verdict != model.TestPassed || r.ToRevision != revision || r.Members != members || (r.Uncompared == nil) != (members > 0) {
			t.Errorf("%s: got %+v, want it to pass at revision %d, with the hash of %d members", when, r, revision, members)
		}
	}
	first := l.puts(c, "/a", 5)
	deleted := got(c.Delete(l.ctx, "/a1")).Header.Revision
	compact(first)
	end := l.puts(c, "/a", 1)
	u.sync().stop()
	want("with a compaction in the log", end, 1)
	compact(deleted)
	want("after a later compaction at a deletion", end, 1)
	compact(end)
	want("after a compaction of the newest revision", end, 1)
	later := l.puts(c, "/b", 12)
	for revision := end + 1; revision <= later; revision++ { // etcd keeps the hashes of ten compactions
		compact(revision)
	}
	want("after a compaction beyond the end", end, 0)
}

// TestRestoreTestWithLimits checks that a test says what it lacks, and keeps to its rate.
func TestRestoreTestWithLimits(t *testing.T) {
	t.Parallel()
	l := newDamageLab(t, newLogLab(t, 1), false, true)
	l.replays.Store = l.open()
	machine := func(files map[string]string) func(*tryrestore.Test) {
		return func(test *tryrestore.Test) {
			test.Root = t.TempDir()
			for name, text := range files {
				l.ok(os.MkdirAll(filepath.Dir(filepath.Join(test.Root, name)), 0o700))
				l.ok(os.WriteFile(filepath.Join(test.Root, name), []byte(text), 0o600))
			}
		}
	}
	for why, limit := range map[string]func(*tryrestore.Test){
		"memory": machine(map[string]string{"proc/meminfo": "MemTotal: 1000000 kB\nMemAvailable: 120000 kB\n"}),
		"unit": machine(map[string]string{"proc/self/cgroup": "0::/a.slice/b.service\n", "sys/fs/cgroup/a.slice/b.service/memory.max": "max\n",
			"sys/fs/cgroup/a.slice/memory.max": "200000000\n", "sys/fs/cgroup/a.slice/memory.stat": "anon 150000000\n"}),
		"no space": func(test *tryrestore.Test) {
			test.Replayer.Temp = func(int64) (*os.File, error) { return nil, errors.New("no space") }
		},
		"is encrypted for": func(test *tryrestore.Test) {
			other := *l.logLab
			other.useDir(l.dir)
			test.Replayer.Store = other.store
		},
	} {
		test := tryrestore.Test{Replayer: l.replays}
		limit(&test)
		if r := test.Cluster(l.ctx, l.id); r.Verdict != model.TestNotRun || !strings.Contains(r.Why, why) {
			t.Errorf("got %+v, want a test that has not run, with %q", r, why)
		}
	}
	l.replays.Rate = l.newest.Size
	began := time.Now()
	got(l.replays.Whole(l.ctx, l.newest, got(l.store.LogAfter(l.ctx, l.newest)))).Close()
	if took := time.Since(began); took < 900*time.Millisecond {
		t.Errorf("the download took %s, want a second", took)
	}
}
