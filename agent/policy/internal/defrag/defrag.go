package defrag

import (
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/disrupt"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// defragAgain is the pause between two defragmentations of a member. If a defragmentation did not
// free enough space, a second one soon after it would not help.
const defragAgain = 24 * time.Hour

// Disruption returns the disruption that defragments this node's member. During the
// defragmentation, the member does not respond for about 3 s per GB of its database.
func Disruption(p *know.Pass) disrupt.Disruption {
	return disrupt.Disruption{LockReason: model.LockForDefrag, Text: "defragmentation", StartReason: model.Defragmenting, OwnBlocker: func() model.Verdict { return defragNotNeeded(p) },
		OthersBlocker: func(maxAge time.Duration) model.Verdict { return disrupt.Blocker(p, maxAge) }, Prepare: func(model.Holder) model.Verdict { return disrupt.NoOtherLeader(p) }, Do: func(h model.Holder) model.Verdict { return defragNow(p, h) }}
}

// defragNotNeeded returns why this node should not defragment its member now. It does not check the
// other nodes. The Reason is empty if the node should defragment its member.
func defragNotNeeded(p *know.Pass) model.Verdict {
	own, last := p.View.Health[p.Own], p.View.Outcomes[model.Defragment{}.Key()]
	size, free := own.Value.DBSize, own.Value.DBSize-own.Value.DBInUse
	requested := p.Next.DefragRequestedAt.After(last.Ended) || slices.Contains(p.View.Lock.Value.Defrags, model.DefragRequest{Instance: p.View.Self.Instance})
	again := last.Ended.Add(defragAgain)
	switch limit := int64(p.Config.Defrag.FreePercent); {
	case p.Config.Role == model.RoleWorker || !own.Known() || !requested && (limit == 0 || free < p.Config.Defrag.MinFree || free*100 < size*limit):
		return model.Verdict{Reason: model.Idle}
	case !requested && p.Now.Before(again):
		return model.Verdict{Reason: model.Idle, Recheck: again}
	}
	if ver, unknown := p.TargetUnavailable(); unknown {
		return ver
	}
	if open, next := p.Config.Defrag.Windows.At(p.Now); !open && !requested {
		return model.Verdict{Reason: model.AwaitWindow, Detail: "the defragmentation waits until " + next.UTC().Format(time.DateTime), Recheck: next}
	}
	return model.Verdict{}
}

// defragNow defragments the member once while this node holds the lock, and releases the lock when
// the member serves again.
func defragNow(p *know.Pass, h model.Holder) model.Verdict {
	ver, last := model.Verdict{Reason: model.Defragmenting, Detail: "the defragmentation is complete"}, p.View.Outcomes[model.Defragment{}.Key()]
	if !last.Ended.After(p.View.Outcomes[model.MarkInProgress{}.Key()].Succeeded) {
		if ver = disrupt.Blocker(p, p.Config.FreshWithin); ver.Reason == "" {
			ver = disrupt.NoOtherLeader(p)
		}
		if ver.Reason == "" {
			return model.Verdict{Reason: model.Defragmenting, Action: model.Defragment{ClientURL: p.View.MemberURL()}}
		}
		if ver.Action != nil || disrupt.KeepDespite(p, ver, disrupt.BlockedLimit) {
			return ver
		}
	}
	// If the last request timed out, or if the agent sent a request and then restarted, etcd is
	// possibly still defragmenting. So keep the lock for a minute (know.LateLimit).
	if until := model.LastOf(last.Ended, p.View.Started).Add(know.LateLimit); !last.Done() && p.Now.Before(until) {
		return model.Verdict{Reason: model.Defragmenting, Detail: last.LastErr, Recheck: until}
	}
	if ok, what := p.NodeHealthy(p.Config.FreshWithin); !ok {
		return model.Verdict{Reason: model.AwaitHealthy, Detail: what, Tasks: []model.Task{model.PollFast{}}}
	}
	return disrupt.ReleaseBecause(h, ver)
}
