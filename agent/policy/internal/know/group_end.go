package know

import (
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// This file has the facts about a group that was scaled to zero or deleted.

// GroupHasEnded reports whether the group has needed no instance for Config.ZeroWait, according to the
// last observation. The caller must check that this observation is recent.
func (p *Pass) GroupHasEnded() bool {
	return p.View.Group.Value.Ends() && !p.Now.Before(p.State.ZeroSince.Add(p.Config.ZeroWait))
}

// QuorumGoneAt returns the time from which a node of such a group no longer expects a quorum, unless it
// reads the member list again before. The wait is at least a minute, because a read can fail by chance.
func (p *Pass) QuorumGoneAt() time.Time {
	return model.LastOf(p.View.Members.At, p.View.Started).Add(max(p.Config.ZeroWait, time.Minute))
}

// StayingVoter returns the instance of a voter that possibly remains after the group was scaled to
// zero or deleted, or "" if there is none. toObserve lists the instances that the agent must
// observe in EC2, because the group does not show whether they are terminated.
func (p *Pass) StayingVoter() (stays, toObserve string) {
	var unlisted []string
	for _, id := range p.voterInstances() {
		g, listed := p.View.Group.Value.Find(id)
		switch {
		case id == p.View.Self.Instance, listed && g.State.Terminates(), p.IsTerminated(id):
			continue
		case !listed && id != "":
			unlisted = append(unlisted, string(id))
		}
		if stays = string(id); stays == "" {
			stays = "a member on an unknown instance"
		}
	}
	if len(unlisted) > 0 {
		// Include this node's own instance. If EC2 does not find it either, the request went to the wrong
		// account or region.
		unlisted = append(unlisted, string(p.View.Self.Instance))
		slices.Sort(unlisted)
	}
	return stays, strings.Join(unlisted, ",")
}

// voterInstances returns the instances of the last known voters. If none are known, it returns the
// instances of the proposed initial cluster. If there is no proposal either, it returns a single
// empty id, which stands for an unknown instance. A node with a returned volume knows no member list,
// so it uses the tags.
func (p *Pass) voterInstances() []model.InstanceID {
	r := p.Record()
	if r.OffersData() && IsFresh(p, model.SourceTagged, p.View.Tagged, GroupFresh) {
		return p.MayHaveData(nil)
	}
	voters := p.View.Record.Voters // also if the volume is another instance's
	if p.View.Members.Ever() {
		voters = model.VotersOf(p.List)
	}
	var ids []model.InstanceID
	for _, v := range voters {
		ids = append(ids, v.Instance)
	}
	if len(ids) == 0 && r.Proposal != nil {
		for _, m := range r.Proposal.Members {
			ids = append(ids, m.Instance)
		}
	}
	if len(ids) == 0 {
		return []model.InstanceID{""}
	}
	return ids
}
