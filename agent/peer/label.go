package peer

import (
	"slices"

	"github.com/quorumd/quorumd/agent/policy"
)

// Label returns the topic and the reason with which tables show a concern. Usually these are the
// concern's name and its reason. But the concern reboot handles each use of the lock, and the concern
// join reports StartingEtcd whenever it cannot read the members. Scripts and alerts depend on these
// values, so only the labels are more exact.
func (s Status) Label(concern policy.Concern) (topic, reason string) {
	topic, reason = string(concern), s.Reason(string(concern))
	switch {
	case concern == policy.ConcernReboot:
		topic = s.lockTopic(policy.Reason(reason))
	case concern == policy.ConcernJoin && reason == string(policy.StartingEtcd):
		reason = string(s.startReason())
	}
	return topic, reason
}

// lockTopic returns what this node needs the lock for.
func (s Status) lockTopic(reason policy.Reason) string {
	var purpose policy.LockReason
	if l := s.Lock; l != nil {
		if i := slices.IndexFunc(l.Holders, func(h Holder) bool { return h.Instance == s.Instance }); i >= 0 {
			purpose = policy.LockReason(l.Holders[i].Reason)
		} else if i := slices.IndexFunc(l.Queue, func(w Waiter) bool { return w.Instance == s.Instance }); i >= 0 {
			purpose = policy.LockReason(l.Queue[i].Reason)
		}
	}
	switch {
	case purpose == policy.LockForOperator, reason == policy.LockHeldByOperator:
		return "lock"
	case purpose == policy.LockForDefrag, reason == policy.Defragmenting, reason == policy.NoSpaceAlarm:
		return "defrag"
	case purpose == policy.LockForRestart:
		return "restart"
	}
	return "reboot"
}

// startReason returns StartingEtcd, or what is wrong with an etcd that has already started.
func (s Status) startReason() policy.Reason {
	switch unit, etcd := s.Etcd.Unit, s.Etcd.LocalEtcd; {
	case unit == nil || unit.Active != "active" || etcd == nil || s.Record.Member == 0:
	case etcd.KnowsLeader == string(policy.LeaderSeenNone):
		return policy.NoLeader
	case s.Fact(FactMembers).Error != "":
		return policy.MemberUnhealthy
	}
	return policy.StartingEtcd
}
