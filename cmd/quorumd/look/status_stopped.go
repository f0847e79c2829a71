package look

import (
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/quorumd/quorumd/agent/api/peer"
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
)

// An agent only sees that another node is silent, and advises to wait for it. This command also sees that the machine
// runs without a working agent, as after quorumd restore --stop. Such a node does not return on its own.

// refusesWithin is how long a machine that shuts down can refuse connections, because its network outlasts its agent.
const refusesWithin = 15 * time.Second

// hasNoAgent reports whether a machine has responded with this error, although no agent is at work there.
func hasNoAgent(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, peer.ErrUndecided)
}

// stoppedNode returns a node without a working agent for which the report c waits, or "".
func (r Report) stoppedNode(c peer.Cluster) string {
	if !c.MissesNode() || r.Self.HasOwner() { // the members of an owner do not need their agents
		return ""
	}
	for _, o := range r.Others {
		serves := slices.ContainsFunc(r.members(), func(m peer.Member) bool { return m.Instance == o.Instance && m.Health != nil && m.Health.Serves })
		comesOrGoes := r.Group != nil && slices.ContainsFunc(r.Group.Instances, func(i peer.Instance) bool {
			return i.ID == o.Instance && i.State != string(model.StateInService)
		})
		mayShutDown := c.Situation == problem.VoterSilent.Name && errors.Is(o.cause, syscall.ECONNREFUSED) && time.Since(c.Since) < refusesWithin
		if hasNoAgent(o.cause) && !serves && !comesOrGoes && !mayShutDown {
			return o.Instance
		}
	}
	return ""
}
