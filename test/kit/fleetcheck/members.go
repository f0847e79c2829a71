package fleetcheck

import (
	"maps"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
)

// Members contains the etcd members by name. quorumd gives each member the id of its instance as
// its name.
type Members map[string]*etcdserverpb.Member

// Voters returns the number of voters.
func (m Members) Voters() (n int) {
	for _, member := range m {
		if !member.IsLearner {
			n++
		}
	}
	return n
}

// Votes reports whether the member with this name is a voter.
func (m Members) Votes(name string) bool { return m[name] != nil && !m[name].IsLearner }

// Kept compares m with a later member list. It returns how many members have the same name and the
// same id in both lists.
func (m Members) Kept(later Members) (n int) {
	for name, member := range m {
		if later[name] != nil && later[name].ID == member.ID {
			n++
		}
	}
	return n
}

func (m Members) String() string {
	var words []string
	for _, name := range slices.Sorted(maps.Keys(m)) {
		if m[name].IsLearner {
			name += " (learner)"
		}
		words = append(words, name)
	}
	return "[" + strings.Join(words, " ") + "]"
}
