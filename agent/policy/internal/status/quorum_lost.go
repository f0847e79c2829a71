package status

import (
	"fmt"
	"slices"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/advice"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
	"github.com/quorumd/quorumd/agent/policy/internal/recovery"
	"github.com/quorumd/quorumd/agent/policy/internal/witness"
)

// This file has the situations in which most voters, or all of them, are lost.

func isRecovering(a *adviser) bool {
	return noneServes(a) && a.Election().Recovery != model.RecoveryStep{} && a.Leaving().Reason != model.FinalBackup
}

func recoveryCause(a *adviser) cause { return a.because(model.QuorumLost, a.Election().Recovery.Text) }

func recoveryStep(a *adviser) model.NextStep { return a.RecoveryStep() }

func agentsMayRecover(a *adviser) bool { return a.Config.Recover }

func lostQuorumCause(a *adviser) cause {
	if ver := a.Election(); ver.Reason == model.QuorumLost { // this detail also names the instances that are not terminated
		return a.because(ver.Reason, ver.Detail)
	}
	return diagnosedCause(a)
}

func regainQuorum(a *adviser) model.NextStep {
	return model.Decide(a.Config.Platform.Advice.QuorumLost.With(), model.Explain(model.QuorumLost))
}

func neverHadLeader(a *adviser) bool { return a.AwaitsFirstLeader() }

func startAgain(a *adviser) model.NextStep {
	return model.Decide("This node has never seen a leader. If no client has ever written to this group, terminate this instance, "+
		"and start again (docs/production.md, If etcd does not form)", model.Command{}).On(a.View.Self.Instance)
}

// lossIsHidden reports whether the quorum is lost, but this node's etcd does not confirm it.
func lossIsHidden(a *adviser) bool {
	return a.Config.Recover && a.HidesLeader() && recovery.QuorumLost(a.Pass)
}

func hiddenLossCause(a *adviser) cause {
	c := a.because(model.QuorumLost, "too few voters are left for a quorum, and this node's etcd does not show whether it has a leader")
	if whyDown(a) == model.LeaderUnknown {
		return c.unknown()
	}
	return c
}

func recoverIfDown(a *adviser) model.NextStep {
	return model.Decide("If etcd is down, continue with the data that is left. Run on this node", advice.AllowRecovery).On(a.View.Self.Instance)
}

// emptyVoters returns the voters whose machines have returned without data, and how many others are left. The
// agents of these machines respond, but know nothing of their voters.
func (a *adviser) emptyVoters() (empty []model.Voter, left int) {
	for _, v := range a.AllReports() {
		if f := a.View.Peers[v.Instance]; a.isColleague(f) && !f.Value.HasData {
			empty = append(empty, v.Voter)
		} else if !a.IsTerminated(v.Instance) {
			left++
		}
	}
	return empty, left
}

func tooManyAreEmpty(a *adviser) bool {
	empty, left := a.emptyVoters()
	return len(empty) > 0 && left < model.Quorum(a.count.voters)
}

func emptyVotersCause(a *adviser) cause {
	empty, _ := a.emptyVoters()
	return a.because(model.QuorumLost, "the data of "+know.VoterNames(empty)+" is lost, so too few voters are left for a quorum")
}

func replaceLostData(a *adviser) model.NextStep {
	continueWaitForSilentVoters(a)
	return regainQuorum(a)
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
	c := a.because(model.QuorumLost, "all voters are terminated")
	switch holder := betterNode(a.Pass); {
	case holder != "":
		return c.and(", but " + string(holder) + " has data of etcd")
	case a.Own == 0:
		return c
	case hasLostData(a.Pass):
		return a.because(c.reason, "this node has no data, and all other voters are terminated")
	case a.VolumeReplaced():
		return a.because(c.reason, "all other voters are terminated, and this node has another volume than before, whose data can be old")
	}
	return c.and(", and the learner on this node can lack most of the data")
}

// allLostStep names the archive first. After an interrupted recovery, its data can be newer than most backups.
func allLostStep(a *adviser) model.NextStep {
	archive := fmt.Sprintf("If %s.archive or %[1]s/.archive on any node has newer data than your backup, restore it on that node. If not, ", a.View.Data.Value.Dir)
	self, hasNothing := a.View.Self.Instance, a.Own == 0 || hasLostData(a.Pass)
	switch holder := betterNode(a.Pass); {
	case holder != "" && a.View.Group.Value.NewCluster:
		return model.Decide("No new cluster starts next to that data. If nobody needs it, terminate "+string(holder)+". To keep it, follow the steps in", model.Explain(model.ExistingData)).On(holder)
	case holder != "":
		return model.Decide("To see how to continue with that data, run on "+string(holder), model.CmdStatus.With()).On(holder)
	case hasNothing && a.Config.Backups():
		return model.Decide(archive+"restore the backup", model.CmdRecover.With())
	case hasNothing:
		return model.Decide(archive+"run 'quorumd restore FILE' with a snapshot, because backup.url is not set. If you do not need the data, run", model.CmdBootstrap.With("--discard"))
	case a.VolumeReplaced():
		return model.Decide("To use a backup instead, terminate this instance. To keep this data, follow the steps in", model.Explain(model.VolumeReplaced)).On(self)
	}
	return model.Decide(archive+"terminate this instance, then restore the backup on another node", model.Command{}).On(self)
}
