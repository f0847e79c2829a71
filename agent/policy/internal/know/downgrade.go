package know

import (
	"slices"

	"github.com/quorumd/quorumd/agent/model"
)

// Downgrade is an enabled downgrade of etcd, as an operator must know it.
type Downgrade struct {
	Cause string
	model.NextStep
}

func (d Downgrade) String() string { return d.Cause + ". " + d.Do + ": " + d.Command }

// Downgrade returns the downgrade that an operator has enabled, or false if there is none. Only healthy
// voters count, because another member possibly has not learned that the downgrade has ended.
func (p *Pass) Downgrade() (Downgrade, bool) {
	enabled := slices.ContainsFunc(p.List.Members, func(m model.Member) bool {
		return p.View.Health[m.ID].Value.Downgrading && p.IsHealthy(m, p.Config.StaleAfter)
	})
	if !enabled {
		return Downgrade{}, false
	}
	cancel, _ := p.Etcdctl(model.CmdCancelDowngrade.With())
	return Downgrade{"a downgrade of etcd is enabled, so no node can join",
		model.Decide("Unless you are downgrading the members in place, cancel it with an etcdctl of 3.6 or later", cancel)}, true
}
