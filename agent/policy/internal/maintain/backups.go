package maintain

import (
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// MakesBackups reports whether this node uploads the cluster's snapshots. Only one node does that:
// the node of the healthy follower with the lowest member id. The leader already has the most work,
// so its node uploads snapshots only if no follower is healthy. If the agents observe different
// states, two nodes upload snapshots for a while, which is harmless.
func MakesBackups(p *know.Pass) bool {
	if !p.Config.Backups() || !p.Listed || p.Own == 0 || p.MemberUnclear != "" {
		return false
	}
	leader := p.View.Health[p.Own].Value.Leader
	chosen := model.MemberID(0)
	for _, m := range p.List.Members { // sorted by id
		if !p.IsHealthy(m, p.Config.StaleAfter) {
			continue
		}
		if m.ID != leader {
			return m.ID == p.Own
		}
		chosen = m.ID
	}
	return chosen == p.Own
}
