package status

import (
	"slices"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/model/problem"
	"github.com/quorumd/quorumd/agent/rules/know"
)

// Situation is one thing that the first two lines of quorumd status can say. If step is nil, the second line is
// as the problem declares it.
type Situation struct {
	*problem.Problem
	when  condition
	cause func(*adviser) cause          // the first line
	step  func(*adviser) model.NextStep // the second line
}

// Situations returns all situations, in the order of their priority.
func Situations() []Situation { return slices.Clone(situations) }

// situations is ordered: the first match wins. So a condition need not exclude the rows above it.
var situations = []Situation{
	// The first groups can occur together with a situation further down. Such a row asks for the first match below
	// its group, quotes that cause, and does not match if that step is the better one.

	// All data is about to end.
	{problem.OnlyCopy, keepsOnlyCopy, onlyCopyCause, keepOrGiveUp},

	// The agent looks for its etcd in the wrong place.
	{problem.ConfigOutdated, isOutdated, outdatedCause, followManifest},

	// The cluster has lost writes. Each new one makes a restore more costly.
	{problem.DataWentBack, dataWentBack, breakCause, breakStep},

	// A member is open, or stays down so as not to be. Its links and its log show only the effects.
	{problem.TLSLost, faultOf(model.Reason(problem.TLSLost.Reason)), faultCause, faultStep},

	// An operator has taken a node from the list.
	{problem.NotOnList, hasUnlistedVoter, unlistedCause, removeUnlisted},

	// Voters cannot reach each other.
	{problem.PeerURLWrong, wrongURLComesFirst, linkCause, linkStep},
	{problem.VotersDisconnected, cutComesFirst, linkCause, linkStep},
	{problem.LinkAlsoFails, linkFails, causeBelowAndLink, stepWithoutLinks},

	// The vital signs of a voter show the cause.
	signs(problem.DiskReadOnly),
	signs(problem.DiskErrors),
	signs(problem.DiskOutOfInodes),
	signs(problem.DiskFull),
	signs(problem.DiskHangs),
	signs(problem.ConfigNotRead),
	signs(problem.OutOfMemory),
	{problem.FailsWithChange, faultOf(model.ChangeFailed), faultCause, faultStep}, // a wrong version can look like damage
	signs(problem.FilesDamaged),
	signs(problem.EtcdCannotStart),
	signs(problem.EtcdFrozen),
	signs(problem.CertificateNotYetValid),
	signs(problem.UserMissing),
	signs(problem.CertificateOfPeer),
	signs(problem.OpenFiles),
	signs(problem.LoadRisen),
	signs(problem.MemoryShort),
	signs(problem.CPUStarved),
	signs(problem.LargePacketsLost),
	signs(problem.DiskSlow),
	signs(problem.PacketLoss),
	signs(problem.NetworkSlow),
	signs(problem.PeerPortBlocked),
	signs(problem.EtcdStartHangs),
	signs(problem.MemberCutOff),
	signs(problem.NoNewConnections),
	signs(problem.ClientPortBlocked),
	signs(problem.MemberLagging),
	signs(problem.EtcdSlow),
	signs(problem.DiskNearlyFull),
	signs(problem.LeaderFlapping),
	signs(problem.ClockWrong),

	// A node publishes its fault, or its opinion.
	{problem.FilesOutdated, rollbackComesFirst, faultCause, faultStep},
	{problem.DataNotMounted, faultOf(model.AwaitMount), mountCause, faultStep},
	{problem.UnitKeepsFailing, faultOf(model.WarnEtcdFailing, model.WarnEtcdImageFailing, model.StartingEtcd), faultCause, faultStep},
	{problem.CertificateUnusable, faultOf(model.WarnCertificateRejected, model.WarnCertificateInvalid, model.WarnCertificateExpiring), faultCause, faultStep},
	{problem.ArchiveFails, faultOf(model.WarnActionFailing), faultCause, faultStep},
	{problem.ChangeFailed, changeComesFirst, faultCause, faultStep},
	{problem.NodeCannotUseData, faultComesFirst(model.BlocksData), faultCause, faultStep},
	{problem.NodeCannotVote, faultComesFirst(model.BlocksMember), faultCause, faultStep},
	{problem.NodeCannotReboot, faultComesFirst(model.BlocksUpdates), faultCause, faultStep},
	{problem.OtherNodeKnowsMore, otherNodeKnowsMore, opinionCause, opinionStep},

	// Something keeps the agents from their work.
	{problem.AgentSilent, silentAgentBlocks, silentAgentCause, startSilentAgent},
	{problem.ReplacementSuspended, suspensionBlocks, suspensionCause, resumeProcesses},
	{problem.UnhealthyInstancesKept, keptInstancesBlock, keptCause, terminateKept},
	{problem.LockBlocks, lockBlocks, lockCause, releaseOldLock},

	// A voter serves only between crashes.
	{problem.VoterKeepsCrashing, crashesComeFirst, crashCause, findCrashCause},
	{problem.VoterAlsoCrashes, voterKeepsCrashing, crashesAndCauseBelow, stepWithoutCrashes},

	// The cluster begins or ends, or this node knows none.
	{problem.Founding, isFounding, foundingCause, awaitFounding},
	{problem.Recovering, isRecovering, recoveryCause, recoveryStep},
	{problem.FinalBackup, makesFinalBackup, finalBackupCause, awaitFinalBackup},
	{problem.FinalBackupComplete, hasFinalBackup, completeBackupCause, awaitTermination},
	{problem.StaysAtZero, both(endsWithoutQuorum, staysForVoter), stayingCause, keepOrTerminate},
	{problem.EndsWithoutQuorum, endsWithoutQuorum, zeroCause, raiseCapacity},
	{problem.JoinNeedsOperator, joinNeedsOperator, questionCause, questionStep},
	{problem.ClusterMissing, noMemberResponds, questionCause, askOthersFirst},
	{problem.LeavesAfterAllVoters, both(leavesAlone, lastVotersAreLost), allLostCause, allLostStep},
	{problem.LeavesWithoutQuorum, both(leavesAlone, lossIsHidden), hiddenLossCause, recoverIfDown},
	{problem.LeavesAlone, leavesAlone, leavingCause, awaitOtherMembers},
	{problem.NoClusterYet, hasNoClusterYet, noClusterCause, awaitCluster},

	// etcd refuses writes because of an alarm.
	{problem.AlarmAndDataDiffers, both(hasCorruptAlarm, dataDiffers), alarmAndDifference, differenceStep},
	{problem.AlarmDoesNotEnd, both(hasCorruptAlarm, cannotEndAlarm), alarmNotEnded, endAlarmYourself},
	{problem.AlarmIsOver, both(hasCorruptAlarm, allDataAgrees), alarmCause, awaitEndOfAlarm},
	{problem.AlarmOnOnlyVoter, both(hasCorruptAlarm, hasOneVoter), alarmCause, restoreOrAccept},
	{problem.AlarmAndVoterDown, both(hasCorruptAlarm, hasUnhealthyVoter), alarmAndVoterDown, startForComparison},
	{problem.AlarmNotCompared, both(hasCorruptAlarm, cannotCompare), alarmNotCompared, nil},
	{problem.AlarmRaised, hasCorruptAlarm, alarmCause, awaitComparison},
	{problem.FullWithoutDetails, both(isFull, knowsNoSizes), fullCause, askMember},
	{problem.FullDefragFails, fullAnd(model.SpaceFailed), defragFailure, correctDefrag},
	{problem.FullSizeUnknown, fullAnd(model.SpaceUnknown), unknownSizeCause, findSize},
	{problem.FullOfNewKeys, both(isFull, needsDeletions), newKeysCause, deleteAndCompact},
	{problem.FullNeedsDefrag, fullAnd(model.SpaceNeedsRequest), fullCause, requestDefrag},
	{problem.FullAndDataDiffers, both(fullAnd(model.SpacePending), differenceDelaysDefrag), fullAndDifference, repairStep},
	{problem.FullOfHistory, both(isFull, needsCompaction), historyCause, compactHistory},
	{problem.FullDefragPending, fullAnd(model.SpacePending), pendingDefragCause, awaitDefrag},
	{problem.FullQuotaUnknown, both(fullAnd(model.SpaceStillFull), quotaIsUnknown), unknownQuotaCause, nil},
	{problem.FullOfLiveData, fullAnd(model.SpaceStillFull), liveDataCause, deleteKeys},
	{problem.NoLongerFull, isFull, oldAlarmCause, awaitEndOfFull},

	// The agent has just started.
	{problem.NotAsked, awaitsFirstProbe, notAskedCause, awaitFirstProbe},

	// No voter serves this node.
	{problem.CutOff, both(noneServes, servesOtherNode), cutOffCause, checkThisNode},
	{problem.AllVotersLost, both(noneServes, allVotersAreLost), allLostCause, allLostStep},
	{problem.LossHidden, both(noneServes, lossIsHidden), hiddenLossCause, recoverIfDown},
	{problem.DefragsAlone, both(noneServes, defragsOnlyVoter), ownDefragCause, awaitOwnDefrag},
	{problem.NoVoterResponds, downFor(model.NotVoter, model.HasLeader, model.EtcdUnresponsive, model.LeaderStalled), noResponseCause, awaitNextCheck},
	{problem.LeaderUnknown, downFor(model.LeaderUnknown), unknownLeaderCause, explainDiagnosis},
	{problem.OwnerStartsEtcd, both(downFor(model.Electing), tooFewRun), notRunningCause, awaitOwner},
	{problem.Electing, downFor(model.Electing), diagnosedCause, awaitElection},
	{problem.AgentsRestart, downFor(model.NoLeader), diagnosedCause, awaitRestarts},
	{problem.NeverHadLeader, both(downFor(model.QuorumLost), neverHadLeader), diagnosedCause, startAgain},
	{problem.AwaitsRecovery, both(downFor(model.QuorumLost), agentsMayRecover), lostQuorumCause, recoveryStep},
	{problem.QuorumLost, downFor(model.QuorumLost), diagnosedCause, nil},
	{problem.VotersLostData, both(downFor(model.AgentsUnreachable), tooManyAreEmpty), emptyVotersCause, replaceLostData},
	{problem.RestartingEtcd, both(downFor(model.AgentsUnreachable), restartsEtcd), restartCause, awaitSilentRestarts},
	{problem.AgentsUnreachable, downFor(model.AgentsUnreachable), diagnosedCause, checkOtherMachines},
	{problem.RestartsNotAllowed, downFor(model.ForceElectionDisabled, model.ForceElectionCooldown), diagnosedCause, nil},
	{problem.Down, noneServes, diagnosedCause, explainDiagnosis},

	// Some voters serve.
	{problem.CannotCheck, both(hasUnhealthyVoter, cannotCheck), cannotCheckCause, checkThisNode},
	{problem.QuorumUnproven, quorumUnproven, unprovenCause, awaitProof},
	{problem.DataDiffers, dataDiffers, differenceCause, differenceStep},
	{problem.VoterTerminated, firstVoter(isTerminated), unhealthyCause, unhealthyStep},
	{problem.VoterHoldsLock, firstVoter(holdsLock), unhealthyCause, unhealthyStep},
	{problem.VoterSilent, firstVoter(reportsState(know.NoReport)), unhealthyCause, unhealthyStep},
	{problem.VoterHangs, firstVoter(reportsState(know.Unresponsive)), unhealthyCause, unhealthyStep},
	{problem.VoterStarts, firstVoter(reportsState(know.Starting)), unhealthyCause, unhealthyStep},
	{problem.VoterWithoutLeader, firstVoter(reportsState(know.Leaderless)), unhealthyCause, unhealthyStep},
	{problem.VotersUnhealthy, hasUnhealthyVoter, unhealthyCause, unhealthyStep},
	{problem.DowngradeEnabled, isDowngrading, downgradeCause, cancelDowngrade},
	{problem.VotersMissing, lacksVoter, missingCause, missingStep},
	{problem.Healthy, always, noCause, nil},
}

// The last row of each of the first groups. Change it here if you add a row after it.
var lastBreak, lastLink, lastTrouble, lastOpinion, lastObstacle, lastCrash int

func init() { // an initializer would be a cycle, because the table refers to these variables
	lastBreak = rowOf(problem.DataWentBack)
	lastLink, lastTrouble, lastOpinion = rowOf(problem.LinkAlsoFails), rowOf(problem.ClockWrong), rowOf(problem.OtherNodeKnowsMore)
	lastObstacle, lastCrash = rowOf(problem.LockBlocks), rowOf(problem.VoterAlsoCrashes)
}

// These return what the status would say without a group of rows, and without those above it.
func (a *adviser) withoutBreak() match     { return a.below(lastBreak) }
func (a *adviser) withoutLinks() match     { return a.below(lastLink) }
func (a *adviser) withoutTroubles() match  { return a.below(lastTrouble) }
func (a *adviser) ownView() match          { return a.below(lastOpinion) }
func (a *adviser) withoutObstacles() match { return a.below(lastObstacle) }
func (a *adviser) withoutCrashes() match   { return a.below(lastCrash) }
