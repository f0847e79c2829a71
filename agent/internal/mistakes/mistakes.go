// Package mistakes finds the deletions that belong together, and the last revision before they began. It
// uses only the names of keys, the users and the times, and never a value.
//
// These deletions belong together if one user has made them without a longer pause:
//
//   - those of single keys in directories with the same name, such as /registry/pods/shop/ and /registry/secrets/shop/
//   - with them, that of their owner: a key with this name, such as /registry/namespaces/shop
//   - all others below one top directory, unless they are already many
//   - with many, those in neighboring directories, such as /shop/a/ with /shop/ or /shop/b/
package mistakes

import (
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/etcd/rebuild"
	"github.com/quorumd/quorumd/agent/internal/keypattern"
)

const (
	// maxPause is the longest time between two deletions that belong together.
	maxPause = 10 * time.Second
	// many is the number of keys from which on deletions are a mistake of their own.
	many = 10
)

// Mistake is a group of deletions. Its Time and Revision are those of the first one. With several requests,
// Key is the common beginning of the keys.
type Mistake struct {
	rebuild.Deletion
	// NotBefore is set if Time is only an estimate. The first deletion was then between the two.
	NotBefore time.Time `json:"not_before,omitzero"`
	Requests  int       `json:"requests"`
	// Before is the last revision before the mistake began.
	Before int64 `json:"revision_before"`
	// Patterns match all deleted keys.
	Patterns []keypattern.Pattern `json:"patterns"`
	// Ended is the time of the last deletion.
	Ended time.Time `json:"ended"`
}

// Near reports whether two groups are so close in time that they can be parts of one mistake.
func (m Mistake) Near(other Mistake) bool {
	return m.Time.Sub(other.Ended) <= maxPause && other.Time.Sub(m.Ended) <= maxPause
}

// request is a request that has deleted keys.
type request struct {
	rebuild.Deletion
	notBefore time.Time
	keys      []string
	// writes is what is known about the key, if the request has deleted only one.
	writes writes
}

// Finder collects the changes of one cluster. The zero value is ready.
type Finder struct {
	writes   map[string]writes
	requests []request
}

// Add adds the next change. notBefore is its earliest possible time if its time is an estimate, or else zero.
func (f *Finder) Add(c rebuild.Change, notBefore time.Time) {
	if f.writes == nil {
		f.writes = map[string]writes{}
	}
	for _, key := range c.Created {
		f.writes[string(key)] = writes{created: c.Revision}
	}
	for _, key := range c.Updated {
		f.writes[string(key)] = f.writes[string(key)].with(update{c.Revision, c.Time.Unix()})
	}
	if len(c.Deleted) == 0 {
		return
	}
	r := request{Deletion: c.Deletion, notBefore: notBefore}
	if len(c.Deleted) == 1 {
		r.writes = f.writes[string(c.Deleted[0])]
	}
	for _, key := range c.Deleted {
		r.keys = append(r.keys, string(key))
		delete(f.writes, string(key))
	}
	f.requests = append(f.requests, r)
}

// group has requests in the order of their revisions.
type group struct {
	requests []request
	// owner is the key that has the name of the others' directories, or empty.
	owner string
}

func (g *group) keys() (all []string) {
	for _, r := range g.requests {
		all = append(all, r.keys...)
	}
	return all
}

func (g *group) last() request { return g.requests[len(g.requests)-1] }

// standsAlone reports whether an owner or a lease shows exactly which keys belong to the group.
func (g *group) standsAlone() bool { return g.owner != "" || g.requests[0].Lease != "" }

func (g *group) continuesWith(r request) bool { return r.Time.Sub(g.last().Time) <= maxPause }

// place is what the deletions of a group have in common.
type place struct{ user, top, directory string }

// Mistakes returns all groups, the oldest first. The end of a lease is always a group of its own.
func (f *Finder) Mistakes() []Mistake {
	groups := mergeNeighbors(mergeSmall(byDirectory(f.requests)))
	found := make([]Mistake, len(groups))
	for i, g := range groups {
		first, keys := g.requests[0], g.keys()
		m := Mistake{Deletion: first.Deletion, NotBefore: first.notBefore, Requests: len(g.requests), Before: g.before(), Patterns: g.patterns(), Ended: g.last().Time}
		if m.Keys = int64(len(keys)); m.Requests > 1 {
			m.Key = commonPrefix(keys)
		}
		found[i] = m
	}
	return found
}

// byDirectory groups the deletions of single keys by the name of their directory. Each other request becomes
// a group of its own.
func byDirectory(requests []request) (all []*group) {
	at := map[place][]*group{}
	for _, r := range requests {
		if len(r.keys) > 1 || r.Lease != "" {
			all = append(all, &group{requests: []request{r}})
			continue
		}
		directory, name := split(r.keys[0])
		if owned := (place{r.User, top(r.keys[0]), name}); adopt(r, at[owned]) {
			delete(at, owned)
			continue
		}
		_, name = split(strings.TrimSuffix(directory, "/"))
		p := place{r.User, top(r.keys[0]), name}
		if n := len(at[p]); n == 0 || !at[p][n-1].continuesWith(r) {
			at[p] = append(at[p], &group{})
			all = append(all, at[p][n])
		}
		g := at[p][len(at[p])-1]
		g.requests = append(g.requests, r)
	}
	return slices.DeleteFunc(all, func(g *group) bool { return len(g.requests) == 0 })
}

// adopt reports whether a deleted key owns some of the groups in directories with its name. If so, it moves
// them and the key into the first one. These are the groups since the key was marked, whatever the pauses
// between them, because Kubernetes deletes a namespace only after its slowest pod.
func adopt(owner request, groups []*group) bool {
	first := slices.IndexFunc(groups, func(g *group) bool { return owner.writes.markBefore(g.requests[0]) != 0 })
	if last := len(groups) - 1; first < 0 && last >= 0 && groups[last].continuesWith(owner) {
		first = last
	}
	if first < 0 || strings.Count(owner.keys[0], "/") >= strings.Count(groups[first].last().keys[0], "/") {
		return false
	}
	g := groups[first]
	for _, later := range groups[first+1:] {
		g.requests, later.requests = append(g.requests, later.requests...), nil
	}
	g.requests, g.owner = append(g.requests, owner), owner.keys[0]
	return true
}

// mergeSmall merges the small groups below each top directory, so that a loop over a tree shows as a whole.
func mergeSmall(groups []*group) (all []*group) {
	type merged struct {
		*group
		ended time.Time
	}
	open := map[place]merged{}
	for _, g := range groups {
		first, keys := g.requests[0], g.keys()
		if g.standsAlone() || len(keys) >= many {
			all = append(all, g)
			continue
		}
		p, ended := place{user: first.User, top: top(keys[0])}, g.last().Time
		m, found := open[p]
		if found && first.Time.Sub(m.ended) <= maxPause {
			m.requests = append(m.requests, g.requests...)
		} else {
			m, all = merged{group: g}, append(all, g)
		}
		if ended.After(m.ended) {
			m.ended = ended
		}
		open[p] = m
	}
	sortRequests(all)
	return all
}

// split returns a key's directory with its last slash, and the rest.
func split(key string) (directory, name string) {
	i := strings.LastIndexByte(key, '/') + 1
	return key[:i], key[i:]
}

// top returns the first directory of a key, such as /registry/, or "" if it has none.
func top(key string) string {
	if i := strings.IndexByte(key[1:], '/'); i >= 0 {
		return key[:i+2]
	}
	return ""
}
