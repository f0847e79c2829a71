package etcd

import (
	"testing"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/world/etcdproc"
)

// TestExtendLog checks that a learner's agent can add an entry to the log, and that its reads add none.
func TestExtendLog(t *testing.T) {
	t.Parallel()
	cl := etcdproc.Start(t, []string{"i-a"}, etcdproc.Options{})
	m, next, ctx := cl.Member("i-a"), cl.Add("i-b"), t.Context()
	voter, learner := clientOf(t, m, []string{m.ClientURL}), clientOf(t, next, []string{m.ClientURL})
	_, err := learner.AddLearner(ctx, model.InstanceID(next.Name), next.PeerURL)
	must(t, err)
	index := func(c *Client) uint64 {
		_, err := c.Members(ctx)
		must(t, err)
		h, err := voter.Probe(ctx, m.ClientURL)
		must(t, err)
		return h.Committed
	}
	eventually(t, "the cluster has its version, whose entry is the last one of its start", func() bool {
		_, err := voter.ClusterVersion(ctx, []string{m.PeerURL})
		return err == nil
	})
	before := index(voter)
	if got := index(learner); got != before {
		t.Errorf("reading the members has moved the log from %d to %d", before, got)
	}
	must(t, learner.ExtendLog(ctx))
	if got := index(learner); got <= before {
		t.Errorf("the log ends at %d, want an entry after %d", got, before)
	}
}
