package problem

import "github.com/quorumd/quorumd/agent/model/say"

// This file has the problems of a cluster in which no voter serves.

// What the reports about all voters show together. {text} is SomeVoters.
const (
	SomeVoters      say.Phrase = "{count} of {count2} voters"
	NotChecked      say.Phrase = "{this node}'s etcd was not checked recently[: {error}]"
	LeadsUnverified say.Phrase = "{name} leads according to {text}; certificates or passwords prevent the check whether it commits writes"
	CommitsNothing  say.Phrase = "{name} leads according to {text}, but commits no writes[; etcd elects another leader by itself]"
	Inconclusive    say.Phrase = "{nodes}: certificates, passwords or an unknown response prevent the check for a leader"
	Alarmed         say.Phrase = "{nodes}"
	AgentsRefuse    say.Phrase = "certificates prevent requests to the agents of {nodes}"
	NoReport        say.Phrase = "no report from {nodes}"
	FewDisks        say.Phrase = "the data of only {text} can be read"
	Unresponsive    say.Phrase = "etcd does not respond on {nodes}"
	Starting        say.Phrase = "etcd is starting or stopped on {nodes}"
	Leaderless      say.Phrase = "{text} know no leader"
	StaleLeader     say.Phrase = "{id} still reports that it leads, but there is another leader"
	OwnEtcdHangs    say.Phrase = "{this node}'s etcd responds on none of its ports"
)

var VotersLost = Varied{AWS: "{text} are terminated or have no data", Static: "{text} have no data"}

// etcd has no leader. Where the cause is only {text}, it is one of the phrases above.
var (
	NoLeader        = warning("NoLeader", 0, noLeader, "{this node} has known no leader since {time}: {reason}[: {text}]", none)
	AgentsRestart   = NoLeader.because("", "{text}", wait("Wait, because the agents restart etcd"))
	FindLeaderError = decide("Find out why etcd has no leader. Run on each member", etcdLog)
	Electing        = situation("Electing", "", noLeader, "{text}", wait("Wait, because etcd elects a leader"))
	RestartingEtcd  = situation("RestartingEtcd", "RestartingEtcd", noLeader, "{text}", AgentsRestart.Step)
	LeaderUnknown   = situation("LeaderUnknown", "", stateUnknown, "{text}", Down.Step)
	Down            = situation("Down", "", noLeader, "{text}", decide("Find the cause", given))
	NoVoterResponds = situation("NoVoterResponds", "VotersUnhealthy", noLeader, "no voter responds to {this node}", refrain("the agents check the members again"))
	DefragsAlone    = situation("DefragsAlone", "Defragmenting", noLeader, "the agent defragments the only voter", wait("Wait until the defragmentation has ended"))
	CutOff          = situation("CutOff", "VotersUnhealthy", stateUnknown, "no voter responds to {this node}, but {node} reports that etcd serves", checkThisNode)

	AgentsUnreachable = situation("AgentsUnreachable", "", noLeader, "{text}", decide("Check the other machines and the network", explain+"AgentsUnreachable"))
	StartUnknownVoter = decide("Check the other machines. "+unknownVoter+": if it was added by hand, start it, with the steps in", explain+"MemberUnhealthy")
	AbandonUnknown    = decide(unknownVoter+", so no recovery begins. Make sure that no etcd runs there. To continue without it, run on {this node}", given)

	RestartsNotAllowed = situation("RestartsNotAllowed", "", noLeader, "{text}", run("Let the agents restart etcd", forceElection))
)

const unknownVoter = "The voter at {name} belongs to no known node"

// Most voters are lost.
var (
	QuorumLost = situation("QuorumLost", "", majorityLost, "{text}", decide("Bring a lost machine back, or let the agents continue with the data that is left", explain+"QuorumLost").
			onStatic(decide("Bring back the data of a lost node, or continue with the data that is left, with the steps in", explain+"QuorumLost")))
	VotersLostData = situation("VotersLostData", "QuorumLost", majorityLost, "the data of {nodes} is lost, so too few voters are left for a quorum", QuorumLost.Step)
	NeverHadLeader = situation("NeverHadLeader", "", majorityLost, "{text}",
		decide("{This node} has never seen a leader. If no client has ever written to this group, terminate {this instance}, and start again< (docs/production.md, If etcd does not form)>", ""))
	LossHidden = situation("LossHidden", "QuorumLost", majorityLost, "too few voters are left for a quorum, and {this node}'s etcd does not show whether it has a leader",
		decide("If etcd is down, continue with the data that is left. Run on {this node}", allow))

	AwaitsRecovery   = situation("AwaitsRecovery", "QuorumLost", majorityLost, "{text}", none)
	Recovering       = situation("Recovering", "QuorumLost", majorityLost, "{text}", wait("Wait, because the agents continue with the data that is left"))
	RecoveryStalls   = stalled("the recovery does not end", "each node")
	EnableRecovery   = decide("To take part in the recovery, set recover.survivors to ask in quorumd.yaml. Then run on {this node}", newAgent)
	CorrectRecovery  = decide("The recovery does not advance, so correct the error shown above. "+readAgentLog, agentLog)
	RestoreChosen    = decide("Choose the right data, and restore it (docs/restore.md). To list the backups and the saved copies, run on {this node}", listBackups)
	AwaitVolumes     = wait("Wait until a new node in each volume's zone has read it")
	AwaitRestore     = wait("Wait until {this node} has restored the backup")
	BringBackupKey   = decide("Give {this node} the key of the backup, or use your offline key (docs/backups.md, Restore with another key)", "")
	RestoreStalls    = stalled("the restore does not end", "{node}")
	AllowHere        = decide("Decide whether to continue with the data that is left. To continue, run on {this node}", allow)
	AllowThere       = decide("Decide whether to continue with the data that is left. To continue, run on {node}", allow)
	TerminateTheLost = decide("Terminate instances that cannot return. The agents then continue with the data that is left", explain+"QuorumLost")

	// The group's tag keeps a node's data from the recovery.
	JoinTagged       = decide("To archive the data of {this node} and join that cluster, run on {this node}", joinRestored)
	LeaveToTagged    = decide("Leave the tag as it is. To continue with that data, terminate {this instance}", "")
	CorrectTag       = decide("Check that no recovery has replaced this cluster with the one in the tag. Correct the tag", given)
	ReplaceLostTag   = decide("If the cluster in the tag is lost, continue with the data of {this node}. Correct the tag", given)
	ReplaceCopiedTag = decide("If this data is the group's own, the tag was copied. Correct the tag", given)

	// etcd stores these causes in the report. Their words are a stored format, because a report without data is read from them.
	Recovered = warning("Recovered", Pages, recovered, lostQuorum+"the data of {node}[ up to log entry {name2}]; later writes may be missing",
		decide("Check the last writes of your applications, and repeat those that are missing. Then run", "quorumd accept-loss")).
		explained("The old cluster permanently lost its quorum. A new cluster continues with the data of one node, or with a backup. Each node warns until an operator accepts this recovery. `accepted_warnings` does not hide the warning.", "Run `quorumd status`, which shows where the data ends. Check the last writes of your applications, and repeat those that are missing. Then run `quorumd accept-loss` on any member. A node that had data of the old cluster keeps it in `/var/lib/etcd.archive`.")
	EntriesMissing = Recovered.or(lostQuorum+"the data of {node}[ up to log entry {name2}]; at least {count} later entries are missing", none)
	BackupWasNewer = Recovered.or(lostQuorum+"{text}[, which was newer than the data of the remaining members]"+laterMissing, none)
	OnlyBackupLeft = Recovered.or("<cluster {id} lost all members[ ({name})]; >"+continues+"{text}"+laterMissing, none)
	BackupOfOther  = Recovered.or(continues+"{text} of cluster {id3}[ ({name})]"+laterMissing, none)
	FinalRestored  = Recovered.or("<cluster {id} ended; >"+continues+"its final backup[ {name2}], which contains all writes", none)
	AllWritesKept  = Recovered.or(lostQuorum+"the data of {node}[ up to log entry {name2}], which contains all writes", none)
	ReportDamaged  = Recovered.or("a recovery has replaced cluster {id}[, and its report in etcd is damaged]; writes may be missing", none)
	Abandoned      = warning("Abandoned", Outage, majorityLost, "clients may still write to the old cluster {id}, and these writes are lost", decide("Terminate its instances as soon as EC2 can do that", given)).
			explained("The cluster was recovered with `quorumd recover --abandon`. The abandoned instances may still run members of the old cluster. If clients write to them, these writes are lost.", "Make sure that no client reaches these instances. Terminate them as soon as EC2 can do that, with the command that `quorumd status` shows. If an instance returns before that, its node archives the old data and joins the new cluster.")
)

const (
	continues    = "[since {time} UTC, ]cluster {id2} continues with "
	lostQuorum   = "<cluster {id} lost its quorum[ ({name})]; >" + continues
	laterMissing = "; all later writes are missing"
)

// These are the {text} of a recovery from a backup. A short line keeps the log, because the loss would otherwise seem larger.
const (
	TheBackup    say.Phrase = "the backup[ {name}]"
	BackupAndLog say.Phrase = TheBackup + " and[ {name2} of] its log[, up to {name3}]"
)

// NotInEC2 follows the id of an instance that the group's tag lists, but EC2 does not know.
const NotInEC2 = " (EC2 does not know it; if it no longer exists, remove its id from the value of the group's tag quorumd:cluster-id, and keep the rest)"

// All voters are lost. Each step names the archive first, because after an interrupted recovery, its data can be newer than most backups.
var (
	AllVotersLost   = situation("AllVotersLost", "QuorumLost", allLost, "all voters are terminated[, but {node} has data of etcd]", decide(archive+"restore the backup", "quorumd recover"))
	OwnDataLost     = AllVotersLost.or("{this node} has no data, and all other voters are terminated", none)
	OnlyOtherVolume = AllVotersLost.or("all other voters are terminated, and {this node} has another volume than before, whose data can be old",
		decide("To use a backup instead, terminate {this instance}. To keep this data, follow the steps in", explain+"VolumeReplaced"))
	OnlyLearner = AllVotersLost.or("all voters are terminated, and the learner on {this node} can lack most of the data",
		decide(archive+"terminate {this instance}, then restore the backup on another node", ""))
	RestoreFile  = decide(archive+"run 'quorumd restore FILE' with a snapshot<, because backup.url is not set>. If you do not need the data, run", discard)
	AskHolder    = decide("To see how to continue with that data, run on {node}", status)
	GiveUpHolder = decide("No new cluster starts next to that data. If nobody needs it, terminate {node}. To keep it, follow the steps in", explain+"ExistingData")
)

const (
	archive      = "If any node has an archive< ({file}.archive or {file}/.archive)> that is newer than your backup, restore it there. If not, "
	joinRestored = "quorumd restore --join"
	atZero       = "the group was scaled to zero while etcd has no quorum, "
)

// A node leaves while no voter serves.
var (
	FinalBackup = situation("FinalBackup", "", allLost, "the group was scaled to zero, and {this node} makes its last backup[: {text}]", awaitEnd("To keep the cluster, set the desired capacity above 0"))
	LastCopy    = FinalBackup.or("{this node} has left, and no member responds to it, so it uploads its data as a backup[: {text}]",
		wait("Wait, and do not terminate {this instance}, because it can have the last copy of the data"))
	UploadStalls        = decide("Find out why the upload does not end, with the steps in", given)
	EndStalls           = decide("Find out why {this instance} does not end, with the steps in", given)
	FinalBackupComplete = situation("FinalBackupComplete", "", allLost, "the group was scaled to zero, and the final backup is complete",
		awaitEnd("When the group needs instances again, they continue with this backup"))

	OnlyCopy = situation("OnlyCopy", "OnlyCopy", allLost, "the group was scaled to zero, and etcd's data would end with {node}[: {text}]",
		decide("To keep the cluster, set the desired capacity above 0. If the data is not needed, run 'quorumd accept-loss' on {node}", ""))

	StaysAtZero = situation("StaysAtZero", "ScalingToZero", majorityLost, atZero+"but {node} stays, because {node2} possibly needs its member",
		decide("To keep the cluster, start that member, or set the desired capacity above 0. To give up the data< on {this node}>, run '{command}'", ""))
	EndsWithoutQuorum = situation("EndsWithoutQuorum", "ScalingToZero", majorityLost, atZero+"so {this node}'s data is about to be lost",
		decide("To keep the data on {this node}, set the desired capacity above 0. The agents then recover the cluster", ""))
	UploadsAtZero  = EndsWithoutQuorum.or(atZero+"so {this node} uploads its data as a backup that may lack writes, and then ends", none)
	UploadedAtZero = EndsWithoutQuorum.or(atZero+"so {this node} has uploaded its data as a backup that may lack writes, and ends",
		awaitEnd("When the group has instances again, continue with 'quorumd recover'"))

	LeavesAfterAllVoters = situation("LeavesAfterAllVoters", "", allLost, "", none)
	LeavesWithoutQuorum  = situation("LeavesWithoutQuorum", "", majorityLost, "", LossHidden.Step)
	LeavesAlone          = situation("LeavesAlone", "", stateUnknown, "{this node} is leaving, and no member responds to it[{text}]", wait("Wait, because the agent looks for the other members"))
	ReadAllLogs          = decide("Read etcd's log on each member. If most voters are lost, follow the steps in", explain+"QuorumLost")
)

func awaitEnd(hint say.Phrase) *Step { return wait("Wait until the instance is terminated. " + hint) }
