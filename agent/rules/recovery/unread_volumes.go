package recovery

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/model/shell"
	"github.com/quorumd/quorumd/agent/rules/fence"
	"github.com/quorumd/quorumd/agent/rules/know"
)

// This file finds the volumes that can have writes which a recovery would lose, and says why nobody has read them.

// unreadVolumes returns the volumes of the cluster lost, or of a later one, that none of these recoveries has read
// or given up. Until EC2 has listed the volumes, the result is [model.UnlistedVolumes].
func unreadVolumes(p *know.Pass, lost model.ClusterID, all []*model.Recovery) []model.DataVolume {
	isDone := func(id model.VolumeID) bool {
		return slices.ContainsFunc(all, func(r *model.Recovery) bool { return r.Disks.HasRead(id) || slices.Contains(r.Disks.GivenUp, id) })
	}
	listed, read := p.Volumes(p.State.DownSince)
	if !read {
		// An operator who abandons a zone accepts that EC2 cannot search, see UsableTags.
		if p.View.Volumes.Err != "" && (isDone(model.UnlistedVolumes) || len(lostByOperator(p)) > 0) {
			return nil
		}
		return []model.DataVolume{{ID: model.UnlistedVolumes}}
	}
	return slices.DeleteFunc(slices.Clone(listed.All), func(v model.DataVolume) bool {
		return isDone(v.ID) || speaksForItself(p, v) || p.IsAbandonedByOperator(v.Owner) || isEarlier(p, v.Cluster, lost)
	})
}

// speaksForItself reports whether a volume is still with its own agent, which says what is on it.
func speaksForItself(p *know.Pass, v model.DataVolume) bool {
	return v.Owner != "" && v.AttachedTo == v.Owner && (v.Owner == p.View.Self.Instance || p.AgentResponds(v.Owner))
}

// isEarlier reports whether the cluster c is known to have ended before the cluster lost.
func isEarlier(p *know.Pass, c, lost model.ClusterID) bool {
	if c == 0 || c == lost {
		return false
	}
	h, _ := p.History(time.Time{})
	ranBefore := h[c].Served() && h[c].LastSeen().Before(h[lost].LastSeen()) && !h.Follows(c, lost)
	knownToPeer := slices.ContainsFunc(peersIn(p, lost), func(o model.Peer) bool { return o.Cluster == lost && slices.Contains(o.Replaced, c) })
	return h.Follows(lost, c) || ranBefore || knownToPeer || tagsShowDescent(p, lost, c) || p.Record().Cluster == lost && fence.DescendsFrom(p, c)
}

// tagsShowDescent reports whether the tags of the volumes lead from a cluster back to an earlier one.
func tagsShowDescent(p *know.Pass, from, earlier model.ClusterID) bool {
	all := p.View.Volumes.Value.All
	for range all { // the limit ends a circle
		first, found := know.First(all, func(v model.DataVolume) bool { return v.Cluster == from && v.Replaces != 0 })
		if from = first.Replaces; !found || from == earlier {
			return found
		}
	}
	return false
}

// awaitVolumes returns the verdict of a node that waits until the volumes are read.
func awaitVolumes(p *know.Pass, lost model.ClusterID, unread []model.DataVolume) model.Verdict {
	step := model.RecoveryStep{AsksAt: patienceEnds(cmp.Or(p.State.AgreedSince, p.State.NoVotersSince), p.Now)}
	return model.Verdict{Reason: model.Recovering, Recovery: step}.Sayingf("waiting for the last writes on %s", describeVolumes(p, lost, unread))
}

// unreadText says what an operator gives up by continuing without the volumes.
func unreadText(p *know.Pass, lost model.ClusterID, unread []model.DataVolume) say.Text {
	return say.Detailf("to continue now gives up the last writes on %s", describeVolumes(p, lost, unread))
}

func describeVolumes(p *know.Pass, lost model.ClusterID, unread []model.DataVolume) string {
	var parts []string
	for _, v := range unread {
		if v.ID == model.UnlistedVolumes {
			return "volumes that EC2 does not list (" + cmp.Or(p.View.Volumes.Err, "no response yet") + ")"
		}
		parts = append(parts, string(v.ID)+" ("+whyUnread(p, v, lost)+")")
	}
	return strings.Join(parts, ", ")
}

// whyUnread names the step at which a volume is. Only a node that has tried knows the error.
func whyUnread(p *know.Pass, v model.DataVolume, lost model.ClusterID) string {
	attach := p.View.Outcomes[model.AttachVolume{ID: v.ID}.Key()]
	read := p.View.Outcomes[model.ReadVolume{ID: v.ID, Cluster: lost}.Key()]
	content, _ := read.Result.(model.VolumeContent)
	switch other := cmp.Or(content.Cluster, v.Cluster, lost); {
	case other != lost:
		return "it has cluster " + other.String() + ", which can be newer"
	case v.Differs:
		return "its data differed from that of another member"
	case read.Failures > 0 && read.Ended.After(attach.Ended):
		return "cannot be read: " + read.LastErr
	case p.IsTerminated(v.AttachedTo):
		return string(v.State) + " on the terminated " + string(v.AttachedTo) + "; if that lasts, run: " + shell.Command("aws ec2 detach-volume --force --volume-id", v.ID)
	case v.AttachedTo != "":
		return string(v.State) + " on " + string(v.AttachedTo)
	case v.State != model.VolumeAvailable:
		return string(v.State)
	case attach.Failures > 0:
		return "cannot be attached: " + attach.LastErr
	}
	return "no new node in " + v.Zone + " has read it"
}

// volumesBeforeBackup returns the volumes that can have later writes than a backup, after all members are lost.
func volumesBeforeBackup(p *know.Pass, s model.StoredSnapshot) []model.DataVolume {
	if !p.Config.DataVolume || s.Final || p.State.NoVotersSince.IsZero() {
		return nil
	}
	return unreadVolumes(p, p.View.Group.Value.TagID(), nil)
}

// refuseUnfetched makes an operator's request for the newest data wait while the nodes still fetch newer data.
func refuseUnfetched(p *know.Pass, r model.Request, s model.StoredSnapshot) (model.Verdict, bool) {
	if !r.Newest || r.OtherCluster || !p.Config.Recover || p.HasList {
		return model.Verdict{}, false
	}
	unread, lost := volumesBeforeBackup(p, s), p.View.Group.Value.TagID()
	switch {
	case len(unread) == 0 || p.Reached(patienceEnds(p.State.NoVotersSince, p.Now)):
		return model.Verdict{}, false
	case unread[0].ID == model.UnlistedVolumes && p.View.Volumes.Err == "":
		return awaitVolumes(p, lost, unread), true
	}
	return refused("the nodes still wait for the last writes on %s; to give these up now, add %s", describeVolumes(p, lost, unread), shell.Command("--snapshot", s.Name)), true
}
