package peer

import (
	"testing"

	"github.com/quorumd/quorumd/agent/policy"
)

func TestLabel(t *testing.T) {
	holds := func(instance string, why policy.LockReason) func(*Status) {
		return func(s *Status) { s.Lock = &Lock{Holders: []Holder{{Instance: instance, Reason: string(why)}}} }
	}
	runs := func(active string, leader policy.LeaderSeen) func(*Status) {
		return func(s *Status) {
			s.Record.Member, s.Facts = 1, []Fact{{Name: FactMembers, Error: "timed out"}}
			s.Etcd = Etcd{Unit: &Unit{Active: active}, LocalEtcd: &LocalEtcd{KnowsLeader: string(leader)}}
		}
	}
	for _, c := range []struct {
		concern policy.Concern
		reason  policy.Reason
		change  func(*Status)
		want    string
	}{
		{policy.ConcernReboot, policy.AwaitHealthy, holds("i-a", policy.LockForReboot), "reboot: AwaitHealthy"},
		{policy.ConcernReboot, policy.AwaitHealthy, holds("i-a", policy.LockForDefrag), "defrag: AwaitHealthy"},
		{policy.ConcernReboot, policy.AwaitHealthy, holds("i-a", policy.LockForRestart), "restart: AwaitHealthy"},
		{policy.ConcernReboot, policy.LockHeldByOperator, holds("i-a", policy.LockForOperator), "lock: LockHeldByOperator"},
		{policy.ConcernReboot, policy.AwaitLock, holds("i-b", policy.LockForOperator), "reboot: AwaitLock"},
		{policy.ConcernReboot, policy.AwaitLock, func(s *Status) { s.Lock = &Lock{Queue: []Waiter{{Instance: "i-a", Reason: "operator"}}} }, "lock: AwaitLock"},
		{policy.ConcernJoin, policy.StartingEtcd, runs("activating", policy.LeaderSeenNone), "join: StartingEtcd"},
		{policy.ConcernJoin, policy.StartingEtcd, runs("active", policy.LeaderSeenNone), "join: NoLeader"},
		{policy.ConcernJoin, policy.StartingEtcd, runs("active", policy.LeaderSeenUnknown), "join: MemberUnhealthy"},
	} {
		s := Status{Instance: "i-a", Decision: Decision{Concerns: []Verdict{{Concern: string(c.concern), Reason: string(c.reason)}}}}
		c.change(&s)
		if topic, reason := s.Label(c.concern); topic+": "+reason != c.want {
			t.Errorf("got the label %s: %s, want %s", topic, reason, c.want)
		}
		if v := s.ForPage().Decision.Concerns[0]; v.Reason != string(c.reason) || v.Label != c.want && v.Concern+": "+v.Reason != c.want {
			t.Errorf("the page gets %+v, want the reason %s and the label %s", v, c.reason, c.want)
		}
	}
}
