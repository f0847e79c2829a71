package report

import (
	"cmp"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/advice"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// listWarnings warns if the agents disagree about their list or their cluster, or if a voter is not
// on the list. Such a voter still counts for each quorum.
func listWarnings(p *know.Pass, warn func(name, format string, args ...any)) {
	if !p.HasOwnFence() {
		return
	}
	if ver, disagree := advice.ListsDisagree(p); disagree && ver.Detail != "" {
		warn(string(ver.Reason), "%s", ver.Detail)
	}
	if !p.HasList || !p.View.Group.Ever() {
		return
	}
	for _, m := range p.List.Members {
		switch id := p.List.Instance(m); {
		case m.Learner:
		case id == "":
			warn(model.WarnUnlistedVoter, "no agent has adopted the voter %s (%s): start the agent on its machine, and check that the list has it", m.ID, cmp.Or(m.Name, "not started"))
		case !isOnList(p, id) && advice.HasOldList(p):
			warn(model.WarnUnlistedVoter, "this node has no member, and its list lacks the voter %s: if this node was removed, switch it off; otherwise correct its list", id)
		case !isOnList(p, id):
			warn(model.WarnUnlistedVoter, "the voter %s belongs to %s, which is not on the list: add that node to the list, or run: %s", m.ID, id, model.CmdRemove.With(string(id)))
		}
	}
}

func isOnList(p *know.Pass, id model.InstanceID) bool {
	_, listed := p.View.Group.Value.Find(id)
	return listed
}
