package join

import (
	"maps"
	"slices"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// ClaimLearner assigns a learner with this node's peer URL to this node, if it has never started and
// has no instance. During the NOSPACE alarm, a node adds its learner without the key that names the
// instance. The other agents find the instance in the member's name, after its first start.
func ClaimLearner(p *know.Pass) {
	self := p.View.Self
	add := model.AddLearner{Instance: self.Instance, PeerURL: self.PeerURL}
	for _, m := range p.List.Members {
		if !m.Learner || m.Name != "" || p.List.Instance(m) != "" || !slices.Contains(m.PeerURLs, self.PeerURL) {
			continue
		}
		if p.NoSpace() || !p.View.Outcomes[add.Key()].Ended.IsZero() {
			joins := map[string]model.InstanceID{self.PeerURL: self.Instance}
			maps.Copy(joins, p.List.Joins) // the view must not change
			p.List.Joins = joins
		}
	}
}
