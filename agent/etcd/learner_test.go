package etcd

import (
	"testing"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/test/etcdproc"
)

// TestLearnerExtendsLog checks that the log of a cluster without writes grows while a learner's agent
// reads the members, and that no other agent adds to it.
func TestLearnerExtendsLog(t *testing.T) {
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
	eventually(t, "the learner's agent has added two entries", func() bool { return index(learner) >= before+2 })
	if !voter.extended.IsZero() {
		t.Error("the voter's agent waits to add an entry, too")
	}
}
