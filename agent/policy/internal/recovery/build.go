package recovery

import (
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// buildAction returns the action that builds the data of the cluster next. The archive with the old
// data gets why and the id of the lost cluster in its name.
//
// Even a stale observation of a revision is valid, because clients can have seen it, too.
func buildAction(p *know.Pass, r *model.Recovery, next *model.Proposal, why string) model.BuildSuccessor {
	return model.BuildSuccessor{
		Token: next.Token(), PeerURL: next.Members[0].PeerURL, Why: why + r.Lost.String(), End: r.End, Snapshot: r.Snapshot,
		Above: max(p.View.Store.Value.HighestRevision(), p.View.Lock.Value.Revision),
	}
}
