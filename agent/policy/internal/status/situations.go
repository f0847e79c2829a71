package status

import (
	"slices"

	"github.com/quorumd/quorumd/agent/model"
	"github.com/quorumd/quorumd/agent/policy/internal/know"
)

// Situation is one thing that the first two lines of quorumd status can say.
type Situation struct {
	Name  string
	when  condition
	cause func(*adviser) cause          // the first line
	step  func(*adviser) model.NextStep // the second line
	// Runbook is the anchor of a section in docs/runbook.md.
	Runbook string
}

// RunbookOn is like the field Runbook, but prefers a section for this platform.
func (s Situation) RunbookOn(p model.Platform) string {
	if p.HasOwner && slices.Contains(sectionsWithUnit, s.Runbook) {
		return withOwner
	}
	if s.Runbook == majorityLost && !p.SharedFence {
		return majorityLost + "-on-static"
	}
	return s.Runbook
}

// Situations returns all situations, in the order of their priority.
func Situations() []Situation { return slices.Clone(situations) }

// situations is ordered: the first match wins. So a condition need not exclude the rows above it.
var situations = []Situation{
	// The first five groups can occur together with a situation further down. Such a row asks for the first match below
	// its group, quotes that cause, and does not match if that step is the better one.

	// An operator has taken a node from the list.
	{"UnlistedVoter", hasUnlistedVoter, unlistedCause, removeUnlisted, memberDown},

	// Voters cannot reach each other.
	{"PeerURLWrong", wrongURLComesFirst, linkCause, linkStep, memberDown},
	{"VotersDisconnected", cutComesFirst, linkCause, linkStep, memberDown},
	{"LinkAlsoFails", linkFails, causeBelowAndLink, stepWithoutLinks, memberDown},

	// The vital signs of a voter show the cause.
	signs("DiskReadOnly", diskFails),
	signs("DiskErrors", diskFails),
	signs("DiskOutOfInodes", diskFull),
	signs("DiskFull", diskFull),
	signs("DiskHangs", diskFails),
	signs("ConfigNotRead", noStart),
	signs("OutOfMemory", starved),
	{"FailsWithChange", faultOf(model.ChangeFailed), faultCause, faultStep, changeFailed}, // a wrong version can look like damage
	signs("FilesDamaged", noStart),
	signs("EtcdCannotStart", noStart),
	signs("EtcdFrozen", starved),
	signs("CertificateNotYetValid", wrongClock),
	signs("UserMissing", noUser),
	signs("CertificateOfPeer", badCertificate),
	signs("OpenFiles", noConnections),
	signs("MemoryShort", starved),
	signs("CPUStarved", starved),
	signs("LargePacketsLost", badNetwork),
	signs("DiskSlow", diskSlow),
	signs("PacketLoss", badNetwork),
	signs("NetworkSlow", badNetwork),
	signs("PeerPortBlocked", badNetwork),
	signs("MemberCutOff", badNetwork),
	signs("NoNewConnections", noConnections),
	signs("ClientPortBlocked", badNetwork),
	signs("MemberLagging", lagging),
	signs("DiskNearlyFull", diskFull),
	signs("LeaderFlapping", flapping),
	signs("ClockWrong", wrongClock),

	// A node publishes its fault, or its opinion.
	{"DataNotMounted", faultOf(model.AwaitMount), faultCause, faultStep, noStart},
	{"UnitKeepsFailing", faultOf(model.WarnEtcdFailing, model.WarnEtcdImageFailing, model.StartingEtcd), faultCause, faultStep, noStart},
	{"CertificateUnusable", faultOf(model.WarnCertificateRejected, model.WarnCertificateInvalid, model.WarnCertificateExpiring), faultCause, faultStep, badCertificate},
	{"ArchiveFails", faultOf(model.WarnActionFailing), faultCause, faultStep, diskFails},
	{"ChangeFailed", changeComesFirst, faultCause, faultStep, changeFailed},
	{"NodeCannotUseData", faultComesFirst(model.BlocksData), faultCause, faultStep, memberDown},
	{"NodeCannotVote", faultComesFirst(model.BlocksMember), faultCause, faultStep, memberDown},
	{"NodeCannotReboot", faultComesFirst(model.BlocksUpdates), faultCause, faultStep, nothingReboots},
	{"OtherNodeKnowsMore", otherNodeKnowsMore, opinionCause, opinionStep, stateUnknown},

	// Something keeps the agents from their work.
	{"AgentSilent", silentAgentBlocks, silentAgentCause, startSilentAgent, stateUnknown},
	{"ReplacementSuspended", suspensionBlocks, suspensionCause, resumeLaunch, memberDown},
	{"UnhealthyInstancesKept", keptInstancesBlock, keptCause, terminateKept, majorityLost},
	{"LockHeldLong", lockBlocks, lockCause, releaseOldLock, nothingReboots},

	// A voter serves only between crashes.
	{"VoterKeepsCrashing", crashesComeFirst, crashCause, findCrashCause, memberDown},
	{"VoterAlsoCrashes", voterKeepsCrashing, crashesAndCauseBelow, stepWithoutCrashes, memberDown},

	// The cluster begins or ends, or this node knows none.
	{"Founding", isFounding, foundingCause, awaitFounding, allLost},
	{"Recovering", isRecovering, recoveryCause, recoveryStep, majorityLost},
	{"FinalBackup", makesFinalBackup, finalBackupCause, awaitFinalBackup, allLost},
	{"FinalBackupComplete", hasFinalBackup, completeBackupCause, awaitTermination, allLost},
	{"StaysAtZero", both(endsWithoutQuorum, staysForVoter), stayingCause, keepOrTerminate, majorityLost},
	{"EndsWithoutQuorum", endsWithoutQuorum, zeroCause, raiseCapacity, majorityLost},
	{"JoinNeedsOperator", joinNeedsOperator, questionCause, questionStep, stateUnknown},
	{"ClusterMissing", noMemberResponds, questionCause, askOthersFirst, allLost},
	{"LeavesAfterAllVoters", both(leavesAlone, lastVotersAreLost), allLostCause, allLostStep, allLost},
	{"LeavesWithoutQuorum", both(leavesAlone, lossIsHidden), hiddenLossCause, recoverIfDown, majorityLost},
	{"LeavesAlone", leavesAlone, leavingCause, awaitOtherMembers, stateUnknown},
	{"NoClusterYet", hasNoClusterYet, noClusterCause, awaitCluster, allLost},

	// etcd refuses writes because of an alarm.
	{"AlarmAndDataDiffers", both(hasCorruptAlarm, dataDiffers), alarmAndDifference, differenceStep, wrongData},
	{"AlarmDoesNotEnd", both(hasCorruptAlarm, cannotEndAlarm), alarmNotEnded, endAlarmYourself, wrongData},
	{"AlarmIsOver", both(hasCorruptAlarm, allDataAgrees), alarmCause, awaitEndOfAlarm, wrongData},
	{"AlarmOnOnlyVoter", both(hasCorruptAlarm, hasOneVoter), alarmCause, restoreOrAccept, wrongData},
	{"AlarmAndVoterDown", both(hasCorruptAlarm, hasUnhealthyVoter), alarmAndVoterDown, startForComparison, wrongData},
	{"AlarmNotCompared", both(hasCorruptAlarm, cannotCompare), alarmNotCompared, compareAgain, wrongData},
	{"CorruptAlarm", hasCorruptAlarm, alarmCause, awaitComparison, wrongData},
	{"FullWithoutDetails", both(isFull, knowsNoSizes), fullCause, askMember, databaseFull},
	{"FullDefragFails", fullAnd(model.SpaceFailed), defragFailure, correctDefrag, databaseFull},
	{"FullSizeUnknown", fullAnd(model.SpaceUnknown), unknownSizeCause, findSize, databaseFull},
	{"FullNeedsDefrag", fullAnd(model.SpaceNeedsRequest), fullCause, requestDefrag, databaseFull},
	{"FullAndDataDiffers", both(fullAnd(model.SpacePending), differenceDelaysDefrag), fullAndDifference, repairStep, wrongData},
	{"FullDefragPending", fullAnd(model.SpacePending), pendingDefragCause, awaitDefrag, databaseFull},
	{"FullOfHistory", both(fullAnd(model.SpaceStillFull), isNotCompacted), historyCause, compactHistory, databaseFull},
	{"FullQuotaUnknown", both(fullAnd(model.SpaceStillFull), quotaIsUnknown), unknownQuotaCause, checkQuota, databaseFull},
	{"FullOfLiveData", fullAnd(model.SpaceStillFull), liveDataCause, deleteKeys, databaseFull},
	{"NoLongerFull", isFull, oldAlarmCause, awaitEndOfFull, databaseFull},

	// No voter serves this node.
	{"CutOff", both(noneServes, servesOtherNode), cutOffCause, checkThisNode, stateUnknown},
	{"AllVotersLost", both(noneServes, allVotersAreLost), allLostCause, allLostStep, allLost},
	{"LossHidden", both(noneServes, lossIsHidden), hiddenLossCause, recoverIfDown, majorityLost},
	{"NoVoterResponds", downFor(model.NotVoter, model.HasLeader, model.EtcdUnresponsive, model.LeaderStalled), noResponseCause, awaitNextCheck, noLeader},
	{"LeaderUnknown", downFor(model.LeaderUnknown), unknownLeaderCause, explainDiagnosis, stateUnknown},
	{"Electing", downFor(model.Electing), diagnosedCause, awaitElection, noLeader},
	{"NoLeader", downFor(model.NoLeader), diagnosedCause, awaitRestarts, noLeader},
	{"NeverHadLeader", both(downFor(model.QuorumLost), neverHadLeader), diagnosedCause, startAgain, majorityLost},
	{"AwaitsRecovery", both(downFor(model.QuorumLost), agentsMayRecover), lostQuorumCause, recoveryStep, majorityLost},
	{"QuorumLost", downFor(model.QuorumLost), diagnosedCause, regainQuorum, majorityLost},
	{"VotersLostData", both(downFor(model.AgentsUnreachable), tooManyAreEmpty), emptyVotersCause, replaceLostData, majorityLost},
	{"RestartingEtcd", both(downFor(model.AgentsUnreachable), restartsEtcd), restartCause, awaitSilentRestarts, noLeader},
	{"AgentsUnreachable", downFor(model.AgentsUnreachable), diagnosedCause, checkOtherMachines, noLeader},
	{"RestartsNotAllowed", downFor(model.ForceElectionDisabled, model.ForceElectionCooldown), diagnosedCause, forceElection, noLeader},
	{"Down", noneServes, diagnosedCause, explainDiagnosis, noLeader},

	// Some voters serve.
	{"CannotCheck", both(hasUnhealthyVoter, cannotCheck), cannotCheckCause, checkThisNode, stateUnknown},
	{"QuorumUnproven", quorumUnproven, unprovenCause, awaitProof, stateUnknown},
	{"DataDiffers", dataDiffers, differenceCause, differenceStep, wrongData},
	{"VoterTerminated", firstVoter(isTerminated), unhealthyCause, unhealthyStep, memberDown},
	{"VoterHoldsLock", firstVoter(holdsLock), unhealthyCause, unhealthyStep, memberDown},
	{"VoterSilent", firstVoter(reportsState(know.NoReport)), unhealthyCause, unhealthyStep, memberDown},
	{"VoterHangs", firstVoter(reportsState(know.Unresponsive)), unhealthyCause, unhealthyStep, memberDown},
	{"VoterStarts", firstVoter(reportsState(know.Starting)), unhealthyCause, unhealthyStep, noStart},
	{"VoterWithoutLeader", firstVoter(reportsState(know.Leaderless)), unhealthyCause, unhealthyStep, memberDown},
	{"VotersUnhealthy", hasUnhealthyVoter, unhealthyCause, unhealthyStep, memberDown},
	{"DowngradeEnabled", isDowngrading, downgradeCause, cancelDowngrade, memberDown},
	{"VotersMissing", lacksVoter, missingCause, missingStep, memberDown},
	{"Healthy", always, noCause, doNothing, firstSteps},
}

// The last row of each of the first groups. Change its name here if you add a row after it.
var lastLink, lastTrouble, lastOpinion, lastObstacle, lastCrash int

func init() { // an initializer would be a cycle, because the table refers to these variables
	lastLink, lastTrouble, lastOpinion = rowOf("LinkAlsoFails"), rowOf("ClockWrong"), rowOf("OtherNodeKnowsMore")
	lastObstacle, lastCrash = rowOf("LockHeldLong"), rowOf("VoterAlsoCrashes")
}

// These return what the status would say without a group of rows, and without those above it.
func (a *adviser) withoutLinks() match     { return a.below(lastLink) }
func (a *adviser) withoutTroubles() match  { return a.below(lastTrouble) }
func (a *adviser) ownView() match          { return a.below(lastOpinion) }
func (a *adviser) withoutObstacles() match { return a.below(lastObstacle) }
func (a *adviser) withoutCrashes() match   { return a.below(lastCrash) }

// The sections of the runbook.
const (
	firstSteps     = "runbook"
	noLeader       = "no-leader"
	majorityLost   = "a-majority-is-lost"
	allLost        = "all-nodes-are-lost"
	databaseFull   = "the-database-is-full"
	wrongData      = "a-member-has-wrong-data"
	memberDown     = "a-member-is-down"
	noStart        = "etcd-does-not-start"
	diskFull       = "a-disk-is-full"
	diskFails      = "a-disk-fails"
	diskSlow       = "a-disk-is-slow"
	starved        = "etcd-lacks-memory-or-processor-time"
	noConnections  = "no-new-client-can-connect"
	badNetwork     = "the-network-is-faulty"
	lagging        = "a-member-lags"
	flapping       = "the-leader-keeps-changing"
	wrongClock     = "a-clock-is-wrong"
	badCertificate = "a-certificate-is-rejected"
	noUser         = "etcd-refuses-the-agent"
	stateUnknown   = "the-state-is-unknown"
	nothingReboots = "nothing-reboots"
	changeFailed   = "a-change-has-failed"
	withOwner      = "next-to-kubeadm"
)

// sectionsWithUnit have steps that restart etcd or replace a member, which only etcd's owner can do.
var sectionsWithUnit = []string{noLeader, majorityLost, allLost, memberDown, noStart, changeFailed}
