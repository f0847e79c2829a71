package rebuild

import (
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumd/quorumd/agent/etcd/datadir"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

func emptyJob(m *etcdproc.Member, token string) Job {
	job := jobFor(m, token)
	job.Source = NoKeys
	return job
}

// TestEmptyClusters starts one empty cluster after another on a node that keeps nothing of them. Each must
// begin above the revisions of the earlier ones.
func TestEmptyClusters(t *testing.T) {
	ctx := withTimeout(t)
	c := newChain(ctx, t)
	for _, token := range []string{"first", "second", "ahead of the clock"} {
		c.loseDisk(t)
		job := emptyJob(c.Member, token)
		if token == "ahead of the clock" {
			c.seen, job.Above = 1<<55, 1<<55
		}
		c.serve(ctx, t, job)
	}
}

// TestEmptyClusterKeepsData checks that an empty cluster never takes the place of a member.
func TestEmptyClusterKeepsData(t *testing.T) {
	ctx := withTimeout(t)
	c := newChain(ctx, t)
	job := emptyJob(c.Member, "empty")
	before, err := datadir.Inspect(job.Dirs)
	must(t, err)
	if err := Run(ctx, job, func(string) {}); err == nil || !strings.Contains(err.Error(), "has etcd data of cluster "+before.Cluster.String()) {
		t.Errorf("Run returned %v, want an error that names the data", err)
	}
	after, err := datadir.Inspect(job.Dirs)
	if left, _ := Interrupted(job.Dirs); err != nil || after != before || left != nil || datadir.Archives(c.Dir) != nil {
		t.Errorf("got the data %+v, the error %v and the job %v, want %+v, no job and no archive", after, err, left, before)
	}
}

// TestEmptyClusterAfterCrash interrupts a job at each step. Then the same job, or that of a later
// request, must result in a cluster without keys.
func TestEmptyClusterAfterCrash(t *testing.T) {
	ctx := withTimeout(t)
	c := newChain(ctx, t)
	for step := 1; step <= 3; step++ {
		for _, token := range []string{"interrupted", "later"} {
			c.loseDisk(t)
			if err := runUntil(ctx, emptyJob(c.Member, "interrupted"), step); err == nil {
				t.Fatalf("the job has no step %d", step)
			}
			job := emptyJob(c.Member, token)
			must(t, Run(ctx, job, func(string) {}))
			want, _, err := job.IDs()
			must(t, err)
			c.StartExisting(c.Member)
			c.WaitHealthy()
			got, err := client(t, c.Member).Get(ctx, "", clientv3.WithPrefix())
			must(t, err)
			if got.Count != 0 || got.Header.ClusterId != uint64(want) {
				t.Errorf("step %d, job %q: got %d keys in cluster %x, want none in %s", step, token, got.Count, got.Header.ClusterId, want)
			}
			c.Kill()
		}
	}
}
