package restart

import (
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/rules/know"
	"github.com/quorumd/quorumd/agent/rules/lock"
)

// WhyKeepRunning returns why a fallback or a correction must not stop this node's etcd, or nothing if it can. Neither
// can depend on the lock, because etcd possibly accepts no writes until then. So the member must be of no use to
// clients, and the cluster must not need its vote.
func WhyKeepRunning(p *know.Pass, maxAge time.Duration) say.Text {
	h, held := p.OwnLock()
	me, _ := p.List.Find(p.Own)
	switch own := p.OwnState(); {
	case held && h.Reason == model.LockForOperator:
		return say.Detailf("an operator holds the lock of {this node}")
	case own == know.NoReport:
		return say.Detailf("{this node}'s etcd was not checked recently")
	case serves(p) && !isFull(p, p.Own):
		return say.Detailf("{this node}'s member serves")
	case p.HasList && me.Learner:
		return say.Text{}
	case !p.CountReports().IsVoter:
		return say.Detailf("{this node} has no known voter")
	case own == know.Leaderless, own == know.Unresponsive, own == know.Starting: // it is part of no quorum
		return say.Text{}
	}
	if stay, need := stayingVoters(p, maxAge), neededVoters(p); stay < need {
		return say.Detailf("the cluster needs this member's vote: only %d of the other voters are known to stay, and it needs %d", stay, need)
	}
	why, _ := lock.LinksForbidStop(p, p.Own)
	return why.Text()
}

// neededVoters returns how many other voters must stay.
func neededVoters(p *know.Pass) int {
	t := p.CountReports()
	if p.Config.Reboot.SmallClusters || t.Voters == 1 && !serves(p) {
		return min(t.Need, t.Voters-1)
	}
	return t.Need
}

// stayingVoters counts the other voters that vote, and cannot go down at the same time. Voters that do not work
// take turns without a message: first the holder of the lock, then the others in the order of their ids. So a
// voter whose turn comes later counts as staying, and one whose turn comes earlier does not.
func stayingVoters(p *know.Pass, maxAge time.Duration) (n int) {
	var holders lock.Holders
	if p.View.Lock.Known() { // otherwise no member serves, and the agents can remember different holders
		holders = lock.HoldersInProgress(p)
	}
	for _, v := range p.AllReports() {
		if v.Member == p.Own || holders.Has(v.Instance) {
			continue
		}
		healthy := isHealthy(p, v, maxAge)
		if healthy && !know.IsFresh(p, model.SourceLock, p.View.Lock, maxAge) {
			continue // its node can hold the lock, which this agent can read through that member
		}
		votes := healthy || v.State == know.KnowsLeader
		comesLater := v.Member > p.Own || holders.Has(p.View.Self.Instance)
		works := healthy && !isFull(p, v.Member) && !reportsOpen(p, v.Instance)
		if works || votes && comesLater {
			n++
		}
	}
	return n
}
