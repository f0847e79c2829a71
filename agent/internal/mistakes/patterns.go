package mistakes

import (
	"maps"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/internal/keypattern"
)

// maxPatterns keeps a printed command short enough to check.
const maxPatterns = 4

// patterns returns a few patterns that match all keys of the group, and as few others as possible. It leaves
// out the keys that were created during the mistake, because they did not exist before it.
func (g *group) patterns() []keypattern.Pattern {
	var keys []string
	for _, r := range g.requests {
		if r.writes.created < g.requests[0].Revision && r.keys[0] != g.owner {
			keys = append(keys, r.keys...)
		}
	}
	all := cover(keys)
	if p, ok := sameDirectory(keys); ok && (g.owner != "" || len(all) == 1) {
		all = []keypattern.Pattern{p}
	}
	if g.owner != "" {
		all = append(all, keypattern.Pattern{g.owner})
	}
	return all
}

// sameDirectory returns a pattern such as /registry/*/shop/*, if the keys are in several directories with one name.
func sameDirectory(keys []string) (keypattern.Pattern, bool) {
	if len(keys) == 0 {
		return nil, false
	}
	above, _ := split(commonPrefix(keys))
	directory, _ := split(keys[0])
	_, name := split(strings.TrimSuffix(directory, "/"))
	p := keypattern.Pattern{above, "/" + name + "/", ""}
	return p, !slices.ContainsFunc(keys, func(key string) bool { return !p.Match([]byte(key)) })
}

// cover returns a pattern for each directory of the keys. If these are too many, it uses directories above them.
func cover(keys []string) (all []keypattern.Pattern) {
	parts := map[string][]string{"": keys}
	for depth, deeper := 1, true; deeper; depth++ {
		next := map[string][]string{}
		deeper = false
		for _, key := range keys {
			names := strings.SplitAfterN(key, "/", depth+1)
			directory := key[:len(key)-len(names[len(names)-1])]
			next[directory], deeper = append(next[directory], key), deeper || len(names) > depth
		}
		if len(next) > maxPatterns {
			break
		}
		parts = next
	}
	for _, directory := range slices.Sorted(maps.Keys(parts)) {
		keys := parts[directory]
		covers := func(p keypattern.Pattern) bool { return len(p) > 1 && strings.HasPrefix(commonPrefix(keys), p[0]) }
		switch {
		case slices.ContainsFunc(all, covers):
		case len(keys) == 1:
			all = append(all, keypattern.Pattern{keys[0]})
		default:
			all = append(all, keypattern.Pattern{commonPrefix(keys), ""})
		}
	}
	return all
}

func commonPrefix(keys []string) string {
	low, high, n := slices.Min(keys), slices.Max(keys), 0
	for n < len(low) && low[n] == high[n] {
		n++
	}
	return low[:n]
}
