package mistakes

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// run is a group that can still get neighbors.
type run struct {
	*group
	size  int
	ended time.Time
}

// mergeNeighbors merges each large group with the groups in neighboring directories, so that a loop over a tree
// shows as a whole also if one of its directories has many keys. A large request is complete in itself.
func mergeNeighbors(groups []*group) []*group {
	open := map[place][]*run{}
	for _, g := range groups {
		first := g.requests[0]
		if g.standsAlone() || len(first.keys) >= many {
			continue
		}
		p, next := place{user: first.User, top: top(first.keys[0])}, &run{g, len(g.keys()), g.last().Time}
		var others []*run
		for _, r := range open[p] {
			switch {
			case first.Time.Sub(r.ended) > maxPause:
			case r.takes(next) || next.takes(r):
				next = merge(r, next)
			default:
				others = append(others, r)
			}
		}
		open[p] = append(others, next)
	}
	groups = slices.DeleteFunc(groups, func(g *group) bool { return len(g.requests) == 0 })
	sortRequests(groups)
	return groups
}

// merge moves the requests of the later run into the earlier one, and returns that.
func merge(a, b *run) *run {
	if b.requests[0].Revision < a.requests[0].Revision {
		a, b = b, a
	}
	a.requests, b.requests = append(a.requests, b.requests...), nil
	a.size, a.ended = a.size+b.size, model.LastOf(a.ended, b.ended)
	return a
}

// takes reports whether r is large, and all keys of the other run are neighbors of its first key.
func (r *run) takes(other *run) bool {
	stranger := func(key string) bool { return !neighbors(r.requests[0].keys[0], key) }
	return r.size >= many && !slices.ContainsFunc(other.requests, func(o request) bool { return slices.ContainsFunc(o.keys, stranger) })
}

// neighbors reports whether the directory of one key contains the other key, or both directories are directly in the
// top directory. Deeper siblings do not count, because Kubernetes has its namespaces there.
func neighbors(a, b string) bool {
	directoryA, _ := split(a)
	directoryB, _ := split(b)
	aboveA, _ := split(strings.TrimSuffix(directoryA, "/"))
	aboveB, _ := split(strings.TrimSuffix(directoryB, "/"))
	nested := strings.HasPrefix(a, directoryB) || strings.HasPrefix(b, directoryA)
	return nested || aboveA == aboveB && aboveA == top(a)
}

func sortRequests(groups []*group) {
	for _, g := range groups {
		slices.SortFunc(g.requests, func(a, b request) int { return cmp.Compare(a.Revision, b.Revision) })
	}
}
