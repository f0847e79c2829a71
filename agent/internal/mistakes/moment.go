package mistakes

import (
	"cmp"
	"slices"
	"time"
)

// This file finds the revision before a mistake. A client can mark a key with an update before it deletes
// anything. Kubernetes does so, and would delete an object again that returns with this mark.

// MarkWindow is how long before the first deletion an update counts as a mark. Kubernetes begins to empty a
// namespace five seconds after it has marked it.
const MarkWindow = 15 * time.Second

// maxUpdates limits the memory for a key that is updated all the time.
const maxUpdates = 64

// update is an update of a key, with its Unix time.
type update struct{ revision, second int64 }

// writes has the recent writes of a key. created is 0 if the key is older than the changes.
type writes struct {
	created int64
	updates []update
}

func (w writes) with(u update) writes {
	if n := len(w.updates); n > 1 && w.updates[n-2].second == u.second { // keep the first and the last of a second
		w.updates = w.updates[:n-1]
	} else if n == maxUpdates {
		w.updates = slices.Delete(w.updates, 0, 1)
	}
	w.updates = append(w.updates, u)
	return w
}

// markBefore returns the revision of the first update shortly before a deletion, or 0.
func (w writes) markBefore(r request) int64 { return w.markBetween(0, r) }

// markBetween is like markBefore, but ignores the updates up to a revision.
func (w writes) markBetween(after int64, r request) int64 {
	from := cmp.Or(r.notBefore, r.Time).Add(-MarkWindow).Unix()
	for _, u := range w.updates {
		if between := after < u.revision && u.revision < r.Revision; between && u.second >= from {
			return u.revision
		}
	}
	return 0
}

// before returns the last revision before the group's first mark or deletion. It never goes back beyond the
// creation of a key, because that key would then not return.
func (g *group) before() int64 {
	first, created := g.requests[0], int64(0)
	for _, r := range g.requests {
		if r.writes.created < first.Revision {
			created = max(created, r.writes.created)
		}
	}
	began := first.Revision
	for _, r := range g.requests {
		began = min(began, cmp.Or(r.writes.markBetween(created, first), began))
	}
	return began - 1
}
