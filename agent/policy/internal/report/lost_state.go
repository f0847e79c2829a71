package report

import (
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// lostStateWarning warns while only the running agent has the saved state.
func lostStateWarning(p *know.Pass, warn func(name, format string, args ...any)) {
	if problem := p.View.LostState.Value; problem != "" {
		warn(model.WarnStateLost, "the saved state is lost, and the agent cannot write it again: %s; "+
			"make state_dir writable before this agent or etcd stops", problem)
	}
}
