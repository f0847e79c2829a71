package verify

import (
	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/rules/know"
	"github.com/quorumd/quorumd/agent/rules/lock"
)

// Report returns what this agent publishes for the other agents.
func Report(p *know.Pass) model.VerifyReport {
	t := p.State.Verify
	return model.VerifyReport{Findings: t.Findings, Own: t.Own.Rebased(p.Now, zeroTime), Comparing: t.Running || p.View.HashesForTest, Rejoins: Rejoins(p), Released: lock.RefusedRelease(p),
		Repaired: WasRepaired(p), Refusal: Refusal(p), Copy: ownCopy(p)}
}

// ReportOf returns what the agent of a voter has recently reported about the data, or zero.
func ReportOf(p *know.Pass, v model.Voter) model.VerifyReport {
	if v.Member == p.Own {
		return Report(p)
	}
	if f := p.View.Peers[v.Instance]; f.Fresh(p.Now, p.Config.StaleAfter) {
		return f.Value.Verify
	}
	return model.VerifyReport{}
}

// IsHashing reports whether a voter has stopped responding during a comparison.
func IsHashing(p *know.Pass, v know.MemberReport) bool {
	port := v.Report.Client
	silent := v.Report.Active && port.Answer == model.PortUnresponsive
	return v.State != know.NoReport && silent && MayBeHashing(p, v.At.Add(-port.For))
}

// RepairedNodes returns the nodes that have recently replaced a member because of its data, or "".
func RepairedNodes(p *know.Pass) say.Text {
	var nodes []model.Voter
	if WasRepaired(p) {
		nodes = append(nodes, model.Voter{Instance: p.View.Self.Instance})
	}
	for _, m := range p.List.Members {
		// The last report counts, so that the warning does not end while that node reboots.
		if id := p.List.Instance(m); p.View.Peers[id].Value.Verify.Repaired {
			nodes = append(nodes, model.Voter{Instance: id})
		}
	}
	return know.VoterNames(nodes)
}
