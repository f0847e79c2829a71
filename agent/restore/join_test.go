package restore

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumd/quorumd/agent/config"
	"github.com/quorumd/quorumd/agent/model"
)

// TestJoinLooksAgain lets the node b miss requests. This node has data of cluster 1, which cluster 2 replaces.
func TestJoinLooksAgain(t *testing.T) {
	look := func(fence model.Fence, agentResponds bool, serves model.ClusterID) survey {
		b := otherNode{name: "b", clientURL: "b"}
		if agentResponds {
			b.report = &model.Peer{Instance: "b", ClusterName: config.Default().Cluster, ClientURL: "b", Cluster: fence.Cluster, Fence: fence}
		}
		s := survey{others: []otherNode{b}}
		if serves != 0 {
			s.serving = map[string]model.ClusterID{"b": serves}
		}
		return s
	}
	restored := fenceOf(2, 1)
	whole, withoutMember := look(restored, true, 2), look(restored, true, 0)
	for name, c := range map[string]struct {
		first, later survey
		joins        model.ClusterID
		takes        time.Duration
	}{
		"both respond":               {whole, whole, 2, 0},
		"the member misses one":      {withoutMember, whole, 2, time.Second},
		"the agent misses one":       {look(restored, false, 2), whole, 2, time.Second},
		"the member never serves":    {withoutMember, withoutMember, 0, electionTime + time.Second},
		"the node is off":            {look(restored, false, 0), whole, 0, 0},
		"the node has not restored":  {look(fenceOf(1), true, 1), whole, 0, 0},
		"the old cluster has failed": {look(fenceOf(1), true, 0), whole, 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, began := onListA(t, fenceOf(1)), time.Now()
			must(t, r.accept(c.first))
			err := r.findCluster(t.Context(), model.Data{Cluster: 1}, func(context.Context) error { return r.accept(c.later) })
			if took := time.Since(began); r.joins != c.joins || (err == nil) != (c.joins != 0) || took != c.takes {
				t.Errorf("%s: got the cluster %s and the error %v after %s, want the cluster %s after %s", name, r.joins, err, took, c.joins, c.takes)
			}
		})
	}
}
