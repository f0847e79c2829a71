package rebuild

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/kit/authtoken"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestOldTokens checks that each new cluster refuses the newest token of the cluster before it. With
// a lower raft index, etcd would not respond.
func TestOldTokens(t *testing.T) {
	ctx := withTimeout(t)
	m := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{}).Member("i-a")
	backup := saveWithAuth(ctx, t, m)
	for _, step := range []struct{ name, snapshot string }{
		{"a recovery", ""},
		{"a restore of an old backup on an empty disk", backup},
		{"a second restore of that backup on an empty disk", backup},
	} {
		var token string
		c := client(t, m)
		for range 20 { // each login raises the index
			resp, err := c.Authenticate(ctx, "root", "secret")
			must(t, err)
			token = resp.Token
		}
		m.Kill()
		job := jobFor(m, step.name)
		if job.Snapshot = step.snapshot; job.Snapshot != "" {
			must(t, os.RemoveAll(filepath.Join(m.Dir, "member")))
		}
		must(t, Run(ctx, job, func(string) {}))
		m.StartExisting(m)
		m.WaitHealthy()
		if err := authtoken.Read(client(t, m), token, 20*time.Second); !errors.Is(err, rpctypes.ErrInvalidAuthToken) {
			t.Fatalf("after %s, a request with the old token %s returned %v, want %q", step.name, token, err, rpctypes.ErrInvalidAuthToken)
		}
	}
}

// saveWithAuth turns on authentication, and returns the path of a snapshot.
func saveWithAuth(ctx context.Context, t *testing.T, m *etcdproc.Member) string {
	t.Helper()
	c := client(t, m)
	_, user := c.UserAdd(ctx, "root", "secret")
	_, role := c.UserGrantRole(ctx, "root", "root")
	_, enable := c.AuthEnable(ctx)
	must(t, errors.Join(user, role, enable))
	login, err := c.Authenticate(ctx, "root", "secret")
	must(t, err)
	_, err = c.Put(authtoken.With(ctx, login.Token), "key", "value")
	must(t, err)
	return saveSnapshot(authtoken.With(ctx, login.Token), t, c)
}

// TestNewLog checks the new log with a member that is killed before and after its own snapshots, and
// as the source of a further cluster.
func TestNewLog(t *testing.T) {
	ctx := withTimeout(t)
	m := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{Args: []string{"--snapshot-count", "10"}}).Member("i-a")
	_, err := client(t, m).Put(ctx, "key", "value")
	must(t, err)
	_, err = client(t, m).UserAdd(ctx, "root", "secret")
	must(t, err)
	m.Kill()
	var last uint64
	for _, token := range []string{"first", "second, without a start of the first"} {
		job := jobFor(m, token)
		must(t, Run(ctx, job, func(string) {}))
		end, err := LastEntry(job.Dirs)
		must(t, err)
		if end.Index <= last {
			t.Errorf("the log of the cluster %q ends at %s, want an index above %d", token, end, last)
		}
		last = end.Index
	}
	for _, writes := range []int{1, 25, 1} {
		m.StartExisting(m)
		m.WaitHealthy()
		checkKeys(ctx, t, m, map[string]string{"key": "value"})
		c := client(t, m)
		for range writes {
			_, err := c.Put(ctx, "key", "value")
			must(t, err)
		}
		m.Kill()
		end, err := LastEntry(jobFor(m, "").Dirs)
		must(t, err)
		if grown := end.Index - last; grown < uint64(writes) || grown > uint64(writes)+10 {
			t.Errorf("after %d writes, the log has grown from %d to %s", writes, last, end)
		}
		last = end.Index
	}
}

// TestLowIndexWithoutUsers checks that a cluster without users gets a log that a new member can join
// without a further write.
func TestLowIndexWithoutUsers(t *testing.T) {
	m := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{}).Member("i-a")
	m.Kill()
	job := jobFor(m, "no users")
	must(t, Run(withTimeout(t), job, func(string) {}))
	end, err := LastEntry(job.Dirs)
	must(t, err)
	if end.Index >= 5000 {
		t.Errorf("the new log ends at %s, want an index below 5000", end)
	}
}

func TestFirstIndex(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	const clock = 1_767_225_600_000_000
	for _, c := range []struct {
		name       string
		now        time.Time
		last, want uint64
	}{
		{"first recovery", now, 10_633, clock},
		{"later recovery", now, clock - 1, clock},
		{"the clock is behind", now, clock, clock + model.RevisionBump},
		{"the clock is before 1970", time.Time{}, 7, 7 + model.RevisionBump},
	} {
		if got := firstIndex(c.last, c.now); got != c.want {
			t.Errorf("%s: firstIndex(%d) returned %d, want %d", c.name, c.last, got, c.want)
		}
	}
}
