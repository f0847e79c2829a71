package replay

import (
	"context"
	"time"

	"github.com/quorumd/quorumd/agent/internal/keychange"
	"github.com/quorumd/quorumd/agent/internal/mistakes"
	"github.com/quorumd/quorumd/agent/model"
)

// Mistake is a group of deletions in a cluster.
type Mistake struct {
	mistakes.Mistake
	Cluster model.ClusterID `json:"cluster"`
}

// Search is a period that ends now, in the history of some clusters.
type Search struct {
	// Clusters has at least one cluster. Each has replaced the one before it.
	Clusters []model.ClusterID
	History  model.History
	Since    time.Time
	Witness  Witness
}

// Deletions returns the deletions of a period, the oldest first, and the parts that it could not read.
func (p Replayer) Deletions(ctx context.Context, s Search) (found []Mistake, unread Unread, err error) {
	finders := map[model.ClusterID]*mistakes.Finder{}
	for _, id := range s.Clusters {
		finders[id] = new(mistakes.Finder)
	}
	unread, err = p.Changes(ctx, s, keychange.Selection{}, func(c Change) { finders[c.Cluster].Add(c.Change, c.NotBefore) })
	if err != nil {
		return nil, nil, err
	}
	for _, id := range s.Clusters {
		for _, m := range finders[id].Mistakes() {
			if !m.Ended.Before(s.Since) {
				found = append(found, Mistake{m, id})
			}
		}
	}
	return found, unread, nil
}
