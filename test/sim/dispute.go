package sim

import (
	"maps"

	"github.com/quorumd/quorumd/agent/model"
)

// DisputeNeedsChoice requires that no agent builds a cluster from the data of a member that it knows to be disputed,
// and that only an operator restores a backup while the store shows a dispute.
const DisputeNeedsChoice Invariant = "DisputeNeedsChoice"

// forNewCluster is the purpose in [DataUsed] for a recovery.
const forNewCluster = "a new cluster"

// checkChosen checks DisputeNeedsChoice for a node that restores a backup of a cluster.
func (m *machine) checkChosen(b storedBackup) {
	s := &m.w.backups
	if since, open := s.disputes[b.of.id]; open && !b.Final && s.askedAt < since {
		m.w.check.fail(m.w.now, DisputeNeedsChoice, "%s restores %s without an operator, although the store has disputed copies", m.id, b.Name)
	}
}

// awaitsChoice reports whether a dispute has included a member, and its node cannot know that it has ended.
func (m *machine) awaitsChoice(id model.MemberID) bool {
	saved := m.disk.record.Findings.Of(id).State == model.DataDisputed
	return m.w.isDisputed(id) || saved && m.w.standingOf(id).doubtedAt > 0
}

// disputeVariants are the broken policies for a loss during a dispute.
func disputeVariants() []Variant {
	return []Variant{
		{Name: "disputed survivor continues", Invariant: DisputeNeedsChoice, Recover: true, Decide: buildInsteadOfAsking},
		{Name: "disputed copies in the store ignored", Invariant: DisputeNeedsChoice, Restore: true, View: hideStoredDispute},
	}
}

func buildInsteadOfAsking(_ model.Config, v model.View, d *model.Decision) {
	if v.InFlight == nil && d.Verdicts[model.ConcernElection].Reason == model.DataLost {
		act(d, model.BuildSuccessor{Token: "disputed", PeerURL: v.Self.PeerURL}, model.ConcernElection, model.Recovering)
	}
}

func hideStoredDispute(_ model.Config, v *model.View) {
	v.Store.Value = maps.Clone(v.Store.Value)
	for id, c := range v.Store.Value {
		c.Disputed = false
		v.Store.Value[id] = c
	}
}
