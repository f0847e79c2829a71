package restart

import (
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/know"
)

// The guard keeps a closed member from starting with plain text, whatever the quorum needs. If the unit has no guard,
// the agent stops that etcd just as unconditionally: an outage ends with the right file, but a secret that a stranger
// has read stays known.

// IsOpen reports whether this node's etcd runs with plain text, although it must refuse that.
func IsOpen(p *know.Pass) bool { return p.View.Change.Value.TLS.Open && p.EtcdRuns() }

// MustClose reports whether a stop of this node's etcd ends its plain text: the next start is either right, or refused.
func MustClose(p *know.Pass) bool {
	c := p.View.Change
	isCauseKnown := c.Value.TLS.PlainStart != "" || len(c.Value.Pending) > 0
	return IsOpen(p) && isCauseKnown && c.Known() && c.Since(p.View.Last.Ended)
}

// Close returns the verdict that stops such an etcd. The concern join starts it again as soon as that start is closed,
// which is at once if the agent writes the member's URLs.
func Close(p *know.Pass) (model.Verdict, bool) {
	if !MustClose(p) {
		return model.Verdict{}, false
	}
	return model.Verdict{Reason: model.ApplyingChange, Detail: "etcd accepts plain text again, so the agent stops it", Action: model.StopEtcd{Pause: true}}, true
}

// reportsOpen is like [IsOpen], for another node.
func reportsOpen(p *know.Pass, id model.InstanceID) bool {
	c := p.View.Peers[id].Value.Change
	return c != nil && c.TLS.Open
}
