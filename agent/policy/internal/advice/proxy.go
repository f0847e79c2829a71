package advice

import (
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

const exemptPeers = "Add the hosts of all members to NO_PROXY of etcd's unit on each node, and restart etcd on one node at a time"

// proxyCause names the variable that can keep this node's etcd from the other members, or returns "".
func proxyCause(p *know.Pass) string {
	if p.View.PeerProxy == "" {
		return ""
	}
	return p.View.PeerProxy + " sends etcd's peer connections to a proxy"
}

func proxyWarning(p *know.Pass, warn func(name, format string, args ...any)) {
	if cause := proxyCause(p); cause != "" {
		warn(model.WarnPeerProxy, "etcd on this node does not reach all members, and %s. %s", cause, exemptPeers)
	}
}
