package status

import (
	"maps"
	"slices"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/model/say"
	"github.com/quorumd/quorumd/agent/rules/diagnosis/advice"
	"github.com/quorumd/quorumd/agent/rules/know"
	"github.com/quorumd/quorumd/agent/rules/recovery"
	"github.com/quorumd/quorumd/agent/rules/witness"
)

// This file has the situations in which most voters, or all of them, are lost.

func isRecovering(a *adviser) bool {
	return noneServes(a) && a.Election().Recovery != model.RecoveryStep{} && a.Leaving().Reason != model.FinalBackup
}

func recoveryCause(a *adviser) cause {
	return a.is(problem.Recovering, a.Election().Recovery.Words)
}

func recoveryStep(a *adviser) model.NextStep { return a.RecoveryStep() }

func agentsMayRecover(a *adviser) bool { return a.Config.Recover }

func lostQuorumCause(a *adviser) cause {
	if ver := a.Election(); ver.Reason == model.QuorumLost { // this detail also names the instances that are not terminated
		return a.is(problem.AwaitsRecovery, ver.Text())
	}
	return diagnosedCause(a)
}

func neverHadLeader(a *adviser) bool { return a.AwaitsFirstLeader() }

func startAgain(a *adviser) model.NextStep { return a.here(problem.NeverHadLeader.Step) }

// lossIsHidden reports whether the quorum is lost, but this node's etcd does not confirm it.
func lossIsHidden(a *adviser) bool {
	return a.Config.Recover && a.HidesLeader() && recovery.QuorumLost(a.Pass)
}

func hiddenLossCause(a *adviser) cause {
	c := a.is(problem.LossHidden)
	if whyDown(a) == model.LeaderUnknown {
		return c.unknown()
	}
	return c
}

func recoverIfDown(a *adviser) model.NextStep { return a.here(problem.LossHidden.Step) }

// emptyVoters returns the voters whose machines have returned without data, and how many others are left. The
// agents of these machines respond, but know nothing of their voters.
func (a *adviser) emptyVoters() (empty []model.Voter, left int) {
	for _, v := range a.AllReports() {
		if node := a.emptyNode(v.Voter); node != "" {
			v.Instance = node
			empty = append(empty, v.Voter)
		} else if !a.IsTerminated(v.Instance) {
			left++
		}
	}
	return empty, left
}

// emptyNode returns the node of a voter if its agent reports that it has no data, or else "". In the first seconds
// of a cluster, only its peer URL ties a voter to its node.
func (a *adviser) emptyNode(v model.Voter) model.InstanceID {
	for _, id := range slices.Sorted(maps.Keys(a.View.Peers)) {
		f := a.View.Peers[id]
		hasURL := v.Instance == "" && v.Member != a.Own && v.PeerURL != "" && v.PeerURL == f.Value.PeerURL
		if (id == v.Instance || hasURL) && a.isColleague(f) && !f.Value.HasData {
			return id
		}
	}
	return ""
}

func tooManyAreEmpty(a *adviser) bool {
	empty, left := a.emptyVoters()
	return len(empty) > 0 && left < model.Quorum(a.count.voters)
}

func emptyVotersCause(a *adviser) cause {
	empty, _ := a.emptyVoters()
	return a.is(problem.VotersLostData, know.VoterNames(empty))
}

func replaceLostData(a *adviser) model.NextStep {
	continueWaitForSilentVoters(a)
	return a.Advise(problem.VotersLostData.Step)
}

func allVotersAreLost(a *adviser) bool {
	var voters []model.Voter
	for _, v := range advice.Voters(a.Pass) {
		voters = append(voters, v.Voter)
	}
	return a.Config.Platform.SharedFence && noneHasData(a.Pass, voters)
}

func lastVotersAreLost(a *adviser) bool { return noneHasData(a.Pass, a.LastVoters()) }

// noneHasData reports whether voters are known, and all of them have lost their instance or their data.
func noneHasData(p *know.Pass, voters []model.Voter) bool {
	ownIsLost := hasLostData(p) || p.VolumeReplaced()
	mayHaveData := func(v model.Voter) bool {
		return !p.IsCertainlyTerminated(v.Instance) && (v.Member != p.Own || !ownIsLost)
	}
	return len(voters) > 0 && !slices.ContainsFunc(voters, mayHaveData)
}

func hasLostData(p *know.Pass) bool { return p.HasNoData() && p.Record().EtcdStarted }

// betterNode returns another node with data of etcd if this node has none, or "".
func betterNode(p *know.Pass) model.InstanceID {
	holder := nodeWithData(p)
	if p.Own == 0 || hasLostData(p) {
		return holder
	}
	return ""
}

// nodeWithData returns another node of the group that has data of etcd, or "". The commands that continue with a
// backup or with an empty cluster refuse while there is one.
func nodeWithData(p *know.Pass) model.InstanceID {
	for id := range witness.Nodes(p, func(o model.Peer) bool { return o.HasData }) {
		return id
	}
	return ""
}

func allLostCause(a *adviser) cause {
	switch holder := betterNode(a.Pass); {
	case holder != "" || a.Own == 0:
		return a.is(problem.AllVotersLost, say.Node(holder))
	case hasLostData(a.Pass):
		return a.is(problem.OwnDataLost)
	case a.VolumeReplaced():
		return a.is(problem.OnlyOtherVolume)
	}
	return a.is(problem.OnlyLearner)
}

func allLostStep(a *adviser) model.NextStep {
	dir, hasNothing := say.File(a.View.Data.Value.Dir), a.Own == 0 || hasLostData(a.Pass)
	switch holder := betterNode(a.Pass); {
	case holder != "" && a.View.Group.Value.NewCluster:
		return a.on(holder, problem.GiveUpHolder)
	case holder != "":
		return a.on(holder, problem.AskHolder)
	case hasNothing && a.Config.Backups():
		return a.Advise(problem.AllVotersLost.Step, dir)
	case hasNothing:
		return a.Advise(problem.RestoreFile, dir)
	case a.VolumeReplaced():
		return a.here(problem.OnlyOtherVolume.Step)
	}
	return a.here(problem.OnlyLearner.Step, dir)
}
