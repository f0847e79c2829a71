package loop

import (
	"context"
	"sync"

	"github.com/quorumd/quorumd/agent/model"
)

// examineRounds is how many times Examine observes all sources. Each round uses the results of the
// previous round: first the group, then the addresses of its instances, then the members, then
// their health.
const examineRounds = 4

// Examine observes every source and returns what the agent would decide. It performs no action and
// saves nothing, so `quorumd doctor` can call it while this node's agent runs. Do not call both
// Examine and Run on the same Agent.
func (a *Agent) Examine(ctx context.Context) (model.View, model.Decision) {
	a.sources[model.SourceLostState] = nil // its observer writes files
	a.facts.change(func(v *model.View) { v.Examines = true })
	var v model.View
	var d model.Decision
	for range examineRounds {
		var polls sync.WaitGroup
		for _, o := range a.sources {
			if o != nil {
				polls.Go(func() { o.poll(ctx) })
			}
		}
		polls.Wait()
		now, w := a.facts.decide()
		v, d = now, w.Decision
		// decide has marked the decision's action as running. Remove this mark, because Examine runs no
		// action.
		a.facts.change(func(v *model.View) { v.InFlight = nil })
	}
	return v, d
}
