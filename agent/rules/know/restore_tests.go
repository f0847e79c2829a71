package know

import (
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/backuprules"
)

// RestoreTest returns the last test of this node's store that any agent knows, or nil.
func (p *Pass) RestoreTest() *model.RestoreTest {
	cluster := p.State.Backups.Newest.Cluster
	last := backuprules.LaterTest(nil, p.View.RestoreTest, cluster, p.Now)
	for _, m := range p.List.Members {
		if id := p.List.Instance(m); p.View.SharesStore(id) {
			last = backuprules.LaterTest(last, p.View.Peers[id].Value.RestoreTest, cluster, p.Now)
		}
	}
	return last
}
