package daemon

import (
	"context"
	"slices"

	"github.com/quorumd/quorumd/agent/model"
)

// noteReturns saves each return of a voter for the next agent process, until ctx ends. It never empties the file,
// because a return ends with its time, and a new process has none before it has read the members.
func (n *node) noteReturns(ctx context.Context) {
	var saved []model.Return
	failing := false
	for n.awaitNextNote(ctx) {
		p := n.published()
		if p == nil || len(p.Decision.Returns) == 0 || slices.Equal(p.Decision.Returns, saved) {
			continue
		}
		err := n.store.SaveReturns(p.Decision.Returns)
		if err == nil {
			saved = p.Decision.Returns
		} else if !failing {
			n.log.Warn("cannot save that a voter has returned", "error", err)
		}
		failing = err != nil
	}
}
