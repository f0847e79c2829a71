package recovery

import "github.com/quorumd/quorumd/agent/policy/internal/know"

// Track updates [model.RecoveryState].
func Track(p *know.Pass) {
	trackLoss(p)
	trackNoVoters(p)
}
