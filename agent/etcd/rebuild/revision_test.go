package rebuild

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

func revisionOf(ctx context.Context, t *testing.T, m *etcdproc.Member) int64 {
	t.Helper()
	resp, err := client(t, m).Get(ctx, "key")
	must(t, err)
	return resp.Header.Revision
}

// saveSnapshot returns the path of a new snapshot.
func saveSnapshot(ctx context.Context, t *testing.T, c *clientv3.Client) string {
	t.Helper()
	r, err := c.Snapshot(ctx)
	must(t, err)
	data, err := io.ReadAll(r)
	must(t, errors.Join(err, r.Close()))
	path := filepath.Join(t.TempDir(), "snapshot")
	must(t, os.WriteFile(path, data, 0o600))
	return path
}

// chain is a member whose clusters replace each other.
type chain struct {
	*etcdproc.Member
	// backup is a snapshot of the first cluster, and seen the last revision that a client has seen.
	backup string
	seen   int64
}

func newChain(ctx context.Context, t *testing.T) *chain {
	c := &chain{Member: etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{}).Member("i-a")}
	c.backup = saveSnapshot(ctx, t, client(t, c.Member))
	c.Kill()
	return c
}

// restore returns the job that restores the backup.
func (c *chain) restore(token string) Job {
	job := jobFor(c.Member, token)
	job.Snapshot = c.backup
	return job
}

// serve runs a job, lets the new cluster serve some writes, and kills it. A client that resumes its
// watch must get an error, because it would otherwise miss writes.
func (c *chain) serve(ctx context.Context, t *testing.T, job Job) {
	t.Helper()
	must(t, Run(ctx, job, func(string) {}))
	c.StartExisting(c.Member)
	c.WaitHealthy()
	if got := revisionOf(ctx, t, c.Member); got <= c.seen {
		t.Fatalf("the cluster %q begins at revision %d, but a client has seen %d", job.Token, got, c.seen)
	}
	cl := client(t, c.Member)
	resumed := <-cl.Watch(ctx, "key", clientv3.WithRev(c.seen+1))
	if err := resumed.Err(); !errors.Is(err, rpctypes.ErrCompacted) {
		t.Errorf("in the cluster %q, a resumed watch returned %v, want %q", job.Token, err, rpctypes.ErrCompacted)
	}
	for range 5 {
		resp, err := cl.Put(ctx, "key", "value")
		must(t, err)
		c.seen = resp.Header.Revision
	}
	c.Kill()
}

// loseDisk removes the data and its archives, as on a new machine.
func (c *chain) loseDisk(t *testing.T) {
	must(t, errors.Join(os.RemoveAll(filepath.Join(c.Dir, "member")), os.RemoveAll(c.Dir+".archive")))
}

// TestRevisionWithoutWitness restores one backup again and again, on nodes that know nothing about the
// clusters in between.
func TestRevisionWithoutWitness(t *testing.T) {
	ctx := withTimeout(t)
	c := newChain(ctx, t)
	c.serve(ctx, t, jobFor(c.Member, "recovery"))
	for _, token := range []string{"first restore", "second restore"} {
		c.loseDisk(t)
		c.serve(ctx, t, c.restore(token))
	}
}

// TestRevisionAheadOfClock checks the witnesses of a revision that this node's clock has not reached.
func TestRevisionAheadOfClock(t *testing.T) {
	ctx := withTimeout(t)
	c := newChain(ctx, t)
	c.seen = 1 << 55
	job := c.restore("the caller knows the revision")
	job.Above = c.seen
	c.serve(ctx, t, job)
	c.serve(ctx, t, c.restore("the disk has the revision"))
	_, err := datadir.Archive(job.Dirs, "replaced", time.Now())
	must(t, err)
	c.serve(ctx, t, c.restore("an archive has the revision"))
}

// TestRevisionOfInterruptedJob continues a job whose data was complete before another cluster served.
func TestRevisionOfInterruptedJob(t *testing.T) {
	ctx := withTimeout(t)
	c := newChain(ctx, t)
	job := c.restore("interrupted")
	if err := runUntil(ctx, job, 2); err == nil || !workIn(job.Dirs).isComplete() {
		t.Fatalf("Run returned %v, want an interruption after the data is complete", err)
	}
	work, aside := workIn(job.Dirs).dir, c.Dir+".interrupted"
	must(t, os.Rename(work, aside))
	c.serve(ctx, t, c.restore("on another node"))
	c.loseDisk(t)
	must(t, os.Rename(aside, work))
	c.serve(ctx, t, job)
}
