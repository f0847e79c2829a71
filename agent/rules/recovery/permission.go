package recovery

import (
	"slices"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/rules/know"
)

// recoveryAllowed reports whether an operator has allowed the recovery on this node just now, or
// earlier on another survivor.
func recoveryAllowed(p *know.Pass) bool {
	return requestAllows(p) || slices.ContainsFunc(p.Survivors(), func(s know.Survivor) bool { return s.Recovery != nil && s.Recovery.Allowed })
}

// requestAllows reports whether an operator's request allows this node to begin a recovery. If the node
// already takes part in one, [Allow] saves the permission instead.
func requestAllows(p *know.Pass) bool {
	isValid := func(r model.Request) bool { return r.Kind == model.AllowRecovery && cannotAbandon(p, r) == "" }
	return !p.Record().Recovery.Open() && slices.ContainsFunc(p.View.Requests, isValid)
}

// askToAllow returns the verdict that waits until an operator allows the recovery.
func askToAllow(cause say.Text) model.Verdict {
	return model.Verdict{Reason: model.QuorumLost, Recovery: model.RecoveryStep{Words: cause, Undecided: true}}.
		Sayingf("%s; to continue, run on {this node}: %s", cause, model.AllowCommand)
}

// decisionText describes what an operator must know before the decision to allow the recovery.
func decisionText(p *know.Pass) string {
	text := "the quorum is lost, and the last writes may be missing"
	if lost := model.JoinIDs(p.TerminatedVoters()); lost != "" {
		text += "; terminated: " + lost
		if p.VolumesRemain() {
			text += " (volumes may still exist, with these writes)"
		}
	}
	if empty := model.JoinIDs(emptyVoters(p)); empty != "" {
		text += "; without data: " + empty + " (if a volume was detached, attach it again)"
	}
	if others := know.SurvivorNames(p.Survivors(), func(know.Survivor) bool { return true }); others != "" {
		text += "; must also take part: " + others
	}
	return text
}

// Allow returns the next step for an operator's request to recover the cluster with the
// data that is left. The permission is part of the saved recovery, so it ends when the quorum
// returns. While AWS has not confirmed the loss yet, the request stays open.
func Allow(p *know.Pass, r model.Request) model.Verdict {
	if why := cannotAbandon(p, r); why != "" {
		return know.Refuse(r, model.RequestRefused, why)
	}
	rec := p.Record()
	old, abandoned := rec.Recovery, p.AbandonedInstances()
	switch {
	case old.UnderWay():
		abandoned = slices.Compact(slices.Sorted(slices.Values(append(lostByOperator(p), lostFounders(p, old)...))))
	case rec.OffersData() && old.Open():
	case p.State.LostSince.IsZero():
		return know.Refuse(r, model.RequestRefused, notLostText(p))
	case p.View.Group.Value.Ends():
		return know.Refuse(r, model.RequestRefused, "the group is being scaled to zero or deleted")
	case !old.Open():
		return proveLoss(p, rec)
	}
	if (old.Agreed || old.Allowed) && len(abandoned) == len(old.Abandoned) {
		if ver, waits := giveUpVolumes(p, rec, r); waits {
			return ver
		}
		if ver, due := shortenLog(p, rec); due {
			return ver
		}
		return know.Accept(r, allowedText)
	}
	// This node already takes part, but another survivor possibly waits for this request.
	allowed := *old
	allowed.Allowed, allowed.Abandoned, rec.Recovery = !old.Agreed, abandoned, &allowed
	return model.Verdict{Reason: model.Recovering, Detail: "allowed by an operator", Action: model.WriteRecord{Why: "recovery allowed", Record: rec}}
}

// allowedText is the answer to an operator who has allowed the recovery.
const allowedText = "the agents continue with the data that is left, as soon as all instances that may have it take part; to watch the progress, run: quorumd status --watch"

// notLostText explains why this node does not consider the quorum permanently lost.
func notLostText(p *know.Pass) string {
	names := UnterminatedText(p)
	switch {
	case p.HasList || p.Diagnosis.HasLeader:
		return "etcd has a leader: no new cluster is needed"
	case !p.CanRecover():
		return "recover.survivors is off on this node; to allow recoveries, set it to ask in quorumd.yaml on all nodes, and run there: systemctl restart quorumd"
	case onlyLearner(p, p.Survivors()):
		return "this node has only a learner, which can lack most of the data; to see how to continue, run: quorumd status"
	case names != "":
		return "the quorum may return" + names + "; if an instance cannot return, terminate it: aws ec2 terminate-instances --instance-ids ID; if EC2 cannot terminate it, run: quorumd recover --abandon ID"
	}
	return "this node does not see yet that the quorum is lost; to see why, run: quorumd explain " + string(p.Diagnosis.Reason)
}
