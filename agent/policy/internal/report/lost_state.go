package report

import (
	"github.com/quorumd/quorumd/agent/internal/problem"
	"github.com/quorumd/quorumd/agent/internal/say"
	"github.com/quorumd/quorumd/agent/internal/warn"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// lostStateWarning warns while only the running agent has the saved state.
func lostStateWarning(p *know.Pass, w *warn.List) {
	if err := p.View.LostState.Value; err != "" {
		w.Add(problem.StateLost, say.Error(err))
	}
}
