package volume

import (
	"slices"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/rules/fence"
	"github.com/quorumd/quorumd/agent/rules/know"
)

// Keep returns the step that lets this node's volume outlive the instance, with data of the cluster c. It returns
// false if that is done. A member must not start before that, because it can acknowledge a write at once.
func Keep(p *know.Pass, c model.ClusterID) (model.Verdict, bool) {
	if !p.Config.DataVolume {
		return model.Verdict{}, false
	}
	tag := model.VolumeTag{Cluster: c, Owner: p.View.Self.Instance, Differs: c == p.ID.Cluster && (p.IsWrong(p.Own) || p.IsDisputed(p.Own))}
	if r := p.Record().Recovery; r != nil && fence.Successor(p, r).ClusterID() == c {
		tag.Succession = r.Succession()
	}
	return keepWith(p, tag)
}

// KeepBuilding is like Keep, for a node that has built the successor of a lost cluster, until the group's tag names it.
func KeepBuilding(p *know.Pass, r *model.Recovery, successor model.ClusterID) (model.Verdict, bool) {
	if !p.Config.DataVolume || p.View.Group.Value.TagID() == successor {
		return model.Verdict{}, false
	}
	tag := model.VolumeTag{Cluster: r.Lost, Owner: p.View.Self.Instance}
	if !r.WithoutSurvivor() { // after a restore, the backup store says how to continue
		tag.Builds = successor
	}
	return keepWith(p, tag)
}

func keepWith(p *know.Pass, tag model.VolumeTag) (model.Verdict, bool) {
	keep := model.KeepVolume{Tag: tag}
	if isKept(p, keep) {
		return model.Verdict{}, false
	}
	ver := p.Step(keep, "letting the volume of {this node} outlive its instance")
	ver.Reason = model.KeepingVolume
	return ver, true
}

// isKept reports whether this process has done the action, and nothing has undone it since. A release that has failed
// can still have taken effect.
func isKept(p *know.Pass, keep model.KeepVolume) bool {
	last, tags := p.View.Outcomes[keep.Key()], p.View.Tagged
	released := p.View.Outcomes[model.ReleaseVolume{}.Key()].Ended.After(last.Started)
	undone := tags.Value[p.View.Self.Instance].DropsData && tags.At.After(last.Succeeded.Add(know.GroupFresh))
	return last.Done() && last.Result == keep.Tag && !released && !undone && !hasOtherTag(p, keep.Tag, last.Succeeded)
}

// checkTagAfter is when the agent reads the tag that it has written. An earlier request that has timed out can
// overwrite it until then.
const checkTagAfter = time.Minute

func hasOtherTag(p *know.Pass, want model.VolumeTag, written time.Time) bool {
	differs := func(v model.DataVolume) bool {
		return v.Owner == want.Owner && v.AttachedTo == v.Owner && v.VolumeTag != want
	}
	return !p.View.Volumes.At.Before(written.Add(checkTagAfter)) && slices.ContainsFunc(p.View.Volumes.Value.All, differs)
}

// Upkeep returns what a running voter must do about volumes now, or nil. Nothing waits for these actions.
func Upkeep(p *know.Pass) model.Action {
	if !p.Config.DataVolume {
		return nil
	}
	if keep, due := Keep(p, p.List.Cluster); due && p.Reached(p.RetryAt(keep.Action)) {
		return keep.Action
	}
	if kept := p.View.Outcomes[model.KeepVolume{}.Key()]; kept.Done() {
		if at := kept.Succeeded.Add(checkTagAfter); p.View.Volumes.At.Before(at) && p.Reached(at) {
			p.WatchVolumes(sweepEvery(p, at))
		}
	}
	return detachUnused(p)
}

// HasUnusedCopy reports whether this node has no member, and has copied a volume too late for the recovery.
func HasUnusedCopy(p *know.Pass) bool {
	isReplaced := p.DirHasData() && slices.Contains(p.List.Replaced, p.View.Data.Value.Cluster)
	return p.Config.DataVolume && p.Record().Member == 0 && isReplaced && p.ListIsFresh()
}
