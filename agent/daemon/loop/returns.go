package loop

import "github.com/quorumd/quorumd/agent/model"

// SetEarlierReturns gives the agent the returns that its previous process has saved. Call it before [Agent.Run].
func (a *Agent) SetEarlierReturns(all []model.Return) {
	a.facts.change(func(v *model.View) { v.EarlierReturns = all })
}
