package agent

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumd/quorumd/agent/policy"
)

// survivor is a node that remains after its cluster has lost its quorum.
type survivor struct {
	*world
	own policy.ClusterID // the cluster that the tag of this node's instance names
}

func (s *survivor) TagInstance(_ context.Context, id policy.ClusterID) error {
	s.set(func() { s.own = id })
	return s.note("tag-instance")
}

func (s *survivor) Tagged(_ context.Context, of policy.ClusterID) (map[policy.InstanceID]policy.TaggedInstance, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	other := policy.TaggedInstance{Cluster: of}
	all := map[policy.InstanceID]policy.TaggedInstance{"i-a": {}, "i-b": other, "i-c": other}
	if s.own == of {
		all["i-a"] = policy.TaggedInstance{Cluster: s.own}
	}
	return all, nil
}

func (s *survivor) LogEnd(context.Context) (policy.LogEnd, error) {
	return policy.LogEnd{Term: 3, Index: 17}, s.note("read-log-end")
}

// Build runs until the agent stops.
func (s *survivor) Build(ctx context.Context, _ policy.BuildSuccessor) error {
	<-ctx.Done()
	return s.note("build-successor canceled")
}

// Claim returns the successor that another instance, i-b, has written to the backup store earlier.
func (s *survivor) Claim(context.Context, policy.ClusterID, policy.Successor) (policy.Successor, error) {
	return policy.Successor{Cluster: 79, Instance: "i-b", Group: "arn"}, s.note("claim-data")
}

func (s *survivor) Record(context.Context, policy.RecordCluster) error {
	return s.note("record-cluster")
}

func (s *survivor) Region(context.Context) (policy.Region, error) { return policy.Region{}, nil }

// TestRecoveryActions checks that a member tags its instance, and that the loop performs each
// action of a recovery. If the agent stops while it builds new data, it must cancel the build.
func TestRecoveryActions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &survivor{world: newWorld()}
		w.more = func(d *Deps) { d.MemberTags, d.Successor = w, w }
		a, stop := w.run(t, nil)
		time.Sleep(time.Second)
		steps := []policy.Action{policy.ReadLogEnd{}, policy.ClaimData{Lost: 77},
			policy.ReplaceTag{Old: 77, New: 78}, policy.RecordCluster{Lost: 77}, policy.BuildSuccessor{Token: "t"}}
		a.facts.change(func(*policy.View) {
			a.facts.Next = func(_ policy.Config, st policy.State, v policy.View) (policy.State, policy.Decision) {
				d := policy.Decision{Tasks: []policy.Task{policy.WatchTagged{Every: time.Second}}}
				if v.InFlight == nil && len(steps) > 0 {
					d.Action, steps = steps[0], steps[1:]
				}
				return st, d
			}
		})
		time.Sleep(time.Minute)
		v := a.Published().View
		if got := v.Tagged.Value["i-a"].Cluster; got != 77 {
			t.Errorf("the tag of this instance names cluster %s, want 4d", got)
		}
		if got := v.Outcomes[policy.ReadLogEnd{}.Key()].Detail; got != "3.17" {
			t.Errorf("the log ends at %q, want 3.17 (term 3, index 17)", got)
		}
		if got := v.Outcomes[policy.ClaimData{Lost: 77}.Key()].Detail; got != "4f i-b arn" {
			t.Errorf("the successor is %q, want 4f i-b arn (its cluster, instance and group)", got)
		}
		stop()
		w.wantActions(t, "tag-instance", "read-log-end", "claim-data", "replace-tag", "record-cluster", "build-successor canceled")
	})
}
