package join

import (
	"cmp"
	"slices"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/rules/know"
)

// obstacle is one reason against a new, empty cluster on a list.
type obstacle struct {
	kind model.Obstacle
	text say.Text
}

// obstacleList has each obstacle with its node, which is empty for an obstacle of the whole cluster.
type obstacleList []nodeObstacle

type nodeObstacle struct {
	node model.InstanceID
	obstacle
}

func (l obstacleList) has(kind model.Obstacle) bool {
	return slices.ContainsFunc(l, func(o nodeObstacle) bool { return o.kind == kind })
}

// text describes all obstacles of one kind.
func (l obstacleList) text(kind model.Obstacle) say.Text {
	var all []say.Statement
	for _, o := range l {
		if o.kind == kind {
			all = append(all, say.Statement{Node: string(o.node), Text: o.text})
		}
	}
	return say.Join(say.Merge(all)...)
}

// obstacles decides whether an empty cluster may start on a list, for the command and for the advice.
// It may only if all listed nodes respond, have the same list and have no data, and no witness knows
// a cluster. The result has at most one obstacle for each node.
func obstacles(p *know.Pass) (all obstacleList) {
	if o := clusterObstacle(p); o.kind != model.NoObstacle {
		return obstacleList{{obstacle: o}}
	}
	for _, i := range p.View.Group.Value.Instances {
		o := peerObstacle(p, i.ID)
		if o.kind != model.NoObstacle {
			all = append(all, nodeObstacle{i.ID, o})
		}
	}
	if len(all) == 0 && p.View.Members.Err == "" && !p.View.Members.Ever() {
		return obstacleList{{obstacle: obstacle{model.ObstacleUnread, say.Detailf("{this node} has not looked for members yet")}}}
	}
	return all
}

// clusterObstacle returns an obstacle that makes the reports of single nodes irrelevant.
func clusterObstacle(p *know.Pass) obstacle {
	g := p.View.Group
	switch ver, _ := p.ListProblem(); {
	case p.HasList:
		return obstacle{model.ObstacleNode, say.Detailf("a member of cluster %s responds", p.List.Cluster)}
	case g.Err != "":
		return obstacle{model.ObstacleNode, say.Detailf("{this node} cannot read its list or its fence: %s", g.Err)}
	case !p.GroupIsFresh():
		return obstacle{model.ObstacleUnread, say.Detailf("{this node} has not read its list yet")}
	case ver.Reason == model.ListUnavailable, ver.Reason == model.ListDiffers:
		return obstacle{model.ObstacleNode, ver.Text()}
	}
	return obstacle{kind: model.NoObstacle}
}

// peerObstacle returns the obstacle on one listed node, which can be this one.
func peerObstacle(p *know.Pass, id model.InstanceID) obstacle {
	if id == p.View.Self.Instance {
		rec := p.Record()
		return reportedObstacle(model.Peer{Instance: id, HasData: p.DirHasData(), DataCluster: p.DataCluster(), Cluster: rec.Cluster, Proposal: rec.Proposal,
			Fence: p.View.Group.Value.Fence(), Readiness: Readiness(p)})
	}
	hasOtherCA := slices.ContainsFunc(p.View.Certificates.Value, func(c model.Certificate) bool { return c.OtherCA })
	switch f := p.View.Peers[id]; {
	case f.Err != "" && f.Value.AuthFailed && hasOtherCA:
		return obstacle{model.ObstacleNode, problem.AgentHasOtherCA.With(say.Node(id))}
	case f.Err != "" && f.Value.AuthFailed:
		return obstacle{model.ObstacleNode, problem.AgentRefuses.With(say.Node(id))}
	case f.Err != "":
		return obstacle{model.ObstacleNode, problem.AgentDown.With(say.Node(id))}
	case !p.AgentResponds(id):
		return obstacle{model.ObstacleUnread, problem.AgentNotAsked.With(say.Node(id))}
	case f.Value.ListHash == "":
		return obstacle{model.ObstacleUnread, problem.ListUnread.With(say.Node(id))}
	default:
		return reportedObstacle(f.Value)
	}
}

// reportedObstacle returns the most serious obstacle in the report of a node.
func reportedObstacle(o model.Peer) obstacle {
	node, own := say.Node(o.Instance), obstacle{o.Readiness.Obstacle, o.Readiness.Words.Or(o.Readiness.Cause).From(string(o.Instance))}
	switch known := cmp.Or(o.Fence.Cluster, o.Cluster); {
	case o.HasData && o.DataCluster != 0:
		return obstacle{model.ObstacleNode, problem.HasData.With(node, say.ID(o.DataCluster))}
	case o.Proposal != nil && o.Proposal.Committed:
		return obstacle{model.ObstacleNode, problem.StartsCluster.With(node, say.ID(o.Proposal.ClusterID()))}
	case own.kind == model.ObstacleNode:
		return own
	case own.kind == model.ObstacleUnread:
		own.text = cmp.Or(own.text, problem.AgentTooOld.With(node))
		return own
	case o.HasData:
		return obstacle{model.ObstacleNode, problem.MayHaveData.With(node)}
	case known != 0:
		return obstacle{model.ObstacleWitness, problem.HadCluster.With(node, say.ID(known))}
	}
	return own
}

// Readiness returns what this node's machine and its backup store have against a new cluster. The
// agent publishes it. It is zero on AWS, and while a member responds.
func Readiness(p *know.Pass) model.Readiness {
	if !p.HasOwnFence() || p.HasList {
		return model.Readiness{}
	}
	v := p.View
	dataUnread := !v.Data.Ever() && v.Data.Err == ""
	unitUnread := !v.Unit.Ever() && v.Unit.Err == ""
	awaitsFirstRecord := v.Record.Instance == "" && p.DirIsEmpty()
	if dataUnread || unitUnread || awaitsFirstRecord {
		return readiness(model.ObstacleUnread, 0, say.Detailf("the agent of {this node} has just started"))
	}
	if why := machineObstacle(p); !why.IsEmpty() {
		return readiness(model.ObstacleNode, 0, why)
	}
	// A node saves its agreement in the record. So the founder commits only on reads from after the request.
	h, read := p.History(v.Outcomes[model.WriteRecord{}.Key()].Succeeded)
	switch revision := h.HighestRevision(); {
	case !read && v.Store.Err != "":
		return readiness(model.ObstacleWitness, revision, say.Detailf("{this node} cannot read the backup store: %s", v.Store.Err))
	case !read:
		return readiness(model.ObstacleUnread, revision, say.Detailf("{this node} has not read the backup store yet"))
	case len(h) > 0:
		return readiness(model.ObstacleWitness, revision, say.Detailf("the backup store of {this node} knows cluster %s", append(h.Ends(), h.IDs()...)[0]))
	}
	return model.Readiness{Obstacle: model.NoObstacle}
}

func readiness(kind model.Obstacle, revision int64, cause say.Text) model.Readiness {
	return model.Readiness{Obstacle: kind, Cause: cause.String(), Words: cause, Revision: revision}
}

// machineObstacle returns why this node possibly has a member, or could not start one. Otherwise it is empty.
func machineObstacle(p *know.Pass) say.Text {
	data := p.View.Data.Value
	switch why, unclear := whyUnclear(p); {
	case unclear:
		return say.Detailf("{this node} cannot check its etcd (%s)", say.Detailf("%s: %s", why.Reason, why.Text()).Trimmed())
	case p.NotMounted() != "":
		return say.Detailf("{this node} possibly has etcd data: %s", p.NotMounted())
	case !data.Empty:
		return say.Detailf("{this node} has etcd data in %s", data.Dir)
	case !p.EtcdDown():
		return say.Detailf("etcd runs on {this node}")
	case p.WrongStart() != nil:
		return say.Detailf("%s: run %s", p.WrongStartText(), model.Explain(model.WrongEtcd))
	case p.View.Record.Instance != p.View.Self.Instance:
		return say.Detailf("{this node} has the saved state of %s", p.View.Record.Instance)
	case data.LowSpace != "":
		return say.Detailf("{this node} has too little disk space for etcd: %s", data.LowSpace)
	}
	for _, c := range p.View.Certificates.Value {
		if why := c.WhyUnusable(p.Now); why != "" && !c.OfGateway && p.Config.TLSGoal != model.TLSNone {
			return say.Detailf("{this node} could not use TLS: %s", why)
		}
	}
	return say.Text{}
}
