package defrag

import (
	"fmt"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/disrupt"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// fullAgain is the pause after a defragmentation that did not make a full database smaller. Another
// defragmentation helps only after etcd has compacted its history. With auto-compaction, etcd does
// that at least once an hour.
const fullAgain = 5 * time.Minute

// TrackFull records the largest size that any member's database has had during the NOSPACE alarm.
func TrackFull(p *know.Pass) {
	if !p.NoSpace() {
		p.Next.FullSize = 0
		return
	}
	for _, h := range p.View.Health {
		if h.Known() {
			p.Next.FullSize = max(p.Next.FullSize, h.Value.DBSize)
		}
	}
}

// MakeRoom defragments full databases, and then ends the NOSPACE alarm. During the alarm, etcd
// refuses writes, so the nodes cannot use the lock. Instead, they defragment their members in the
// order of the member ids. Each node waits until the databases of all members with lower ids are no
// longer full.
func MakeRoom(p *know.Pass) model.Verdict {
	me, ok := p.List.Find(p.Own)
	if p.Config.Defrag.FreePercent == 0 || !p.NoSpace() || !p.Listed || !ok || me.Learner {
		return model.Verdict{Reason: model.Idle}
	}
	turn, full := firstFull(p)
	ver := notMyTurn(p, turn, full)
	if ver.Reason != "" {
		return ver
	}
	if ver = othersDisrupted(p); ver.Reason == "" && full {
		ver = disrupt.NoOtherLeader(p)
	}
	switch {
	case ver.Reason != "":
	case full:
		ver = model.Verdict{Reason: model.Defragmenting, Detail: "the database of this node's member is full", Action: model.Defragment{ClientURL: me.ClientURLs[0]}}
	default:
		ver = model.Verdict{Reason: model.NoSpaceAlarm, Detail: "no database is full any more", Action: model.EndNoSpace{}}
	}
	ver.Tasks = append(ver.Tasks, model.PollFast{})
	return ver
}

// notMyTurn returns why this node must wait before it defragments its member or ends the alarm. The
// Reason is empty if the node need not wait. The parameters are the results of firstFull.
func notMyTurn(p *know.Pass, first model.Member, anyFull bool) model.Verdict {
	last := p.View.Outcomes[model.Defragment{}.Key()]
	again := last.Ended.Add(fullAgain)
	switch {
	case anyFull && first.ID != p.Own:
		return model.Verdict{Reason: model.NoSpaceAlarm, Detail: fmt.Sprintf("%s (%s) must be defragmented first", first.ID, p.List.Instance(first))}
	case anyFull && !last.Ended.IsZero() && p.Now.Before(again):
		return model.Verdict{Reason: model.NoSpaceAlarm, Detail: "a defragmentation did not free enough space; compact etcd's history", Recheck: again}
	case !anyFull && !p.Coordinator:
		return model.Verdict{Reason: model.NoSpaceAlarm, Detail: "no database is full any more; the coordinator ends the alarm"}
	}
	return model.Verdict{}
}

// firstFull returns the member with the lowest id whose database is still full. It returns false if
// no database is full. A database counts as full until it is smaller than half of the largest size
// that any database had during the alarm (FullSize).
func firstFull(p *know.Pass) (model.Member, bool) {
	for _, m := range p.List.Members { // sorted by id
		if p.View.Health[m.ID].Value.DBSize*2 >= p.Next.FullSize {
			return m, true
		}
	}
	return model.Member{}, false
}

// othersDisrupted returns which member does not serve, or can stop at any moment. A member can stop
// if its node has marked the lock as in progress. The Reason is empty if there is no such member.
func othersDisrupted(p *know.Pass) model.Verdict {
	if !p.LockIsFresh() {
		return model.Verdict{Reason: model.LockUnavailable, Detail: p.View.Lock.Err}
	}
	for _, h := range p.View.Lock.Value.Holders {
		if h.Phase == model.InProgress {
			return model.Verdict{Reason: model.NoSpaceAlarm, Detail: fmt.Sprintf("%s holds the lock (%s)", h.Instance, h.Reason)}
		}
	}
	for _, m := range p.List.Members {
		if !p.IsHealthy(m, p.Config.FreshWithin) {
			return model.Verdict{Reason: model.NoSpaceAlarm, Detail: fmt.Sprintf("%s (%s) does not serve", m.ID, p.List.Instance(m))}
		}
	}
	return model.Verdict{}
}
