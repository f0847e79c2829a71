package trouble

import (
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/model"
)

// The errors of an etcd with authentication, for a request with a user that lacks a role, and for one without a user.
const (
	denied = "etcdserver: permission denied"
	noUser = "etcdserver: user name is empty"
)

func etcdSays(s *survey, n *node, text string) bool {
	errs := [...]string{s.View.Members.Err, s.View.Lock.Err, s.View.Health[n.member.ID].Err}
	return slices.ContainsFunc(errs[:], func(err string) bool { return strings.Contains(err, text) })
}

// missingUser names no node, because each agent sees the same error.
func missingUser(s *survey, n *node) string {
	switch {
	case n.id != s.View.Self.Instance:
	case etcdSays(s, n, noUser):
		return "etcd's authentication is on, but the agent has no user"
	case etcdSays(s, n, denied):
		return "etcd's authentication is on, but the agent's user does not exist, or lacks the role root"
	}
	return ""
}

func addUser(s *survey, n *node) model.NextStep {
	do := "As etcd's user root, run 'etcdctl user add quorumd --no-password' and 'etcdctl user grant-role quorumd root'. For a user with another name, see"
	if etcdSays(s, n, noUser) {
		do = "As etcd's user root, run 'etcdctl user add quorumd' and 'etcdctl user grant-role quorumd root'. Then give the agents that password, with the steps in"
	}
	return model.Decide(do, model.Explain(model.WarnUserMissing))
}
