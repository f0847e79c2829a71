package know

import (
	"time"

	"github.com/quorumd/quorumd/agent/internal/backuprules"
)

// TurnWait returns how long a snapshot of this node can wait for those of the nodes with other stores.
func (p *Pass) TurnWait() time.Duration {
	return backuprules.TurnWait(p.View, p.View.Health[p.Own].Value.DBSize, p.Config.BackupRate)
}
