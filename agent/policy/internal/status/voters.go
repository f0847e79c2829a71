package status

import (
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/advice"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// This file counts the voters.

func noneServes(a *adviser) bool        { return a.count.serving == 0 }
func knowsNoVoter(a *adviser) bool      { return a.count.voters == 0 }
func hasOneVoter(a *adviser) bool       { return a.count.voters == 1 }
func hasUnhealthyVoter(a *adviser) bool { return len(a.unhealthy) > 0 }

// capacity returns the newest desired capacity that any agent has read. This agent's own value can
// be old, because only the coordinator reads the groups regularly.
func capacity(p *know.Pass) model.Capacity {
	var newest model.Capacity
	var at time.Time
	if g := p.View.Group; g.Ever() && p.Config.Role != model.RoleWorker { // a worker's group has no voters
		newest, at = g.Value.Capacity(), g.At
	}
	for _, f := range p.View.Peers {
		c := f.Value.Capacity
		if c == nil || f.Value.ClusterName != p.View.Self.ClusterName {
			continue
		}
		if read := f.At.Add(-c.Age); read.After(at) {
			newest, at = *c, read
		}
	}
	return newest
}

// lastServed reports whether a linearizable read through a voter has succeeded recently, and returns
// the time of that read. If this agent's own probe failed, lastServed uses a newer report of the
// voter's agent instead.
func lastServed(p *know.Pass, v know.MemberReport) (at time.Time, serves bool) {
	h := p.View.Health[v.Member]
	if probedNow(p, h) {
		return h.At, h.Value.Serves && h.Value.Member == v.Member
	}
	return v.At, v.State == know.Serving && v.At.After(h.At.Add(know.EvidenceAge))
}

// probedNow reports whether the health h is from a recent and successful probe. On a worker, the
// probe can be older, because a worker probes etcd less often.
func probedNow(p *know.Pass, h model.Fact[model.Health]) bool {
	maxAge := p.Config.StaleAfter
	if p.Config.Role == model.RoleWorker {
		maxAge += time.Minute
	}
	return h.Fresh(p.Now, maxAge)
}

// allProbed reports whether this agent has recently probed every voter, with or without success. An
// agent that has just started has not probed every voter, so it does not know yet whether any voter
// is healthy.
func allProbed(p *know.Pass) bool {
	for _, v := range advice.Voters(p) {
		if h := p.View.Health[v.Member]; h.Err == "" && !probedNow(p, h) {
			return false
		}
	}
	return true
}
