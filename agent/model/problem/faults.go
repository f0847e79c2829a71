package problem

import "github.com/quorumd/quorumd/agent/model/say"

// This file has the faults that only their own node can see. Its agent publishes them.

// The situations in which a node reports a fault, or its opinion.
var (
	NodeCannotUseData  = situation("NodeCannotUseData", "", memberDown, "", none)
	NodeCannotVote     = situation("NodeCannotVote", "", memberDown, "", none)
	NodeCannotReboot   = situation("NodeCannotReboot", "", nothingReboots, "", none)
	OtherNodeKnowsMore = situation("OtherNodeKnowsMore", "", stateUnknown, "", none)
	// ReadThere replaces a step of another node whose command this node does not know.
	ReadThere = decide("Run on {this node}", status)
)

const (
	Reports     say.Phrase = "[{node} reports: ]{text}"
	SameFault   say.Phrase = "the same is true of {nodes}"
	OtherFaults say.Phrase = "an operator is also needed on {nodes}"
	// verdict follows an effect whose reason is that of a verdict.
	verdict say.Phrase = "[ ({reason}[: {text}])]"
)

// etcd is kept from its data.
var (
	DataNotMounted = situation("DataNotMounted", "AwaitMount", noStart, "etcd's data on {this node} is behind {file}, which is not mounted",
		decide("Mount {file} on {this node}. If you have moved etcd's data on purpose, follow the steps in", explain+"AwaitMount"))
	DataHidden = DataNotMounted.or("a new mount at {file} hides etcd's data on {this node}",
		decide("Unmount {file} on {this node}. If it is busy, or you have replaced the disk on purpose, follow the steps in", explain+"AwaitMount"))
	VolumeAwaited = DataNotMounted.or("etcd on {this node} lacks its volume ({text})",
		decide("Correct that on {this node}. If the volume is lost, follow the steps in", explain+"AwaitMount"))
	WrongEtcd = NodeCannotUseData.because("WrongEtcd", "{text}, so the agent keeps it stopped",
		decide("Correct etcd's unit on {this node}, so that etcd gets quorumd's settings and data directory. Then allow the next start with the steps in", explain+"WrongEtcd"))
	NoRecovery     = NodeCannotUseData.or("no recovery begins"+verdict, Correct)
	WrongInStandby = NodeCannotUseData.because("DataDiffers", "the data of {this node} is wrong, and {this node} would not join again, because its target state is {name}",
		decide("Put {this instance} back in service in its group, or terminate {this instance}", ""))
	DataWithheld = NodeCannotUseData.because("QuorumLost", "{this node} has the data of another instance's member, and no node has a member with data", none)

	HangsWhileLeaving  = hangs("on a leaving node")
	HangsDuringAlarm   = hangs("during an alarm")
	HangsWithoutQuorum = hangs("while the quorum seems lost")

	DataUnreadable  = NodeCannotUseData.because("DataDirUnavailable", "the agent cannot read etcd's data on {this node}[ ({error})]", decide("Correct this error. "+readAgentLog, agentLog))
	DataDamaged     = DataUnreadable.or(DataUnreadable.Cause, decide("Correct this error. If etcd's files are damaged, archive them and join again. Run on {this node}", rejoin))
	LastDataDamaged = DataUnreadable.or(DataUnreadable.Cause, decide("Correct this error. "+giveUpOwnFiles, "").withOwner(ownerRestores))
	StartFails      = UnitKeepsFailing.because("StartingEtcd", "the agent cannot start etcd on {this node}[ ({error})]", decide("Correct this error, and the agent starts etcd. "+readAgentLog, agentLog))

	giveUpOwnFiles = giveUpFiles("{this node}", "{file}")
)

const (
	readAgentLog = "To read the agent's log, run on {this node}"
	// These are details of a verdict.
	VolumeNotMounted say.Phrase = "etcd's data is on {name}, which is not mounted: mount it; if the volume is lost, run: " + explain + "AwaitMount"
	NotMounted       say.Phrase = "etcd's data is behind {file}, which is not mounted: mount it; if you have moved the data on purpose, run: " + explain + "AwaitMount"
	MountedOver      say.Phrase = "a new mount at {file} hides etcd's data: unmount it; if you have replaced the disk on purpose, run: " + explain + "AwaitMount"
	// UnknownFiles takes the place of the path of etcd's files.
	UnknownFiles = "the subdirectory member of etcd's data"
)

func hangs(when say.Phrase) *Problem {
	return NodeCannotUseData.because("EtcdUnresponsive", "etcd on {this node} does not respond, and the agent does not restart it "+when, run("Run on {this node}", restartEtcd))
}

// etcd's unit keeps failing.
var (
	EtcdFailing = warning("EtcdFailing", Fails|Lasting, noStart, "{text}", none).
			explained("etcd's unit on this node has failed at least three times in a row, or systemd cannot run its commands. systemd or the agent keeps starting it.", "Run `quorumd doctor` on this node, which shows the last lines of the unit's journal. If a setting is wrong, correct it in quorumd.yaml, and restart the agent. If etcd's files are damaged and the other members are healthy, run `quorumd rejoin`. Without a quorum, see docs/restore.md, Damaged files on a majority.").
			withOwner("Read etcd's log on this node, and correct the error. If etcd's files are damaged and the other members are healthy, replace the member. `quorumd explain EtcdHasOwner` has the steps for both.")
	UnitKeepsFailing  = situation("UnitKeepsFailing", "EtcdFailing", noStart, unitFails, readLog(correctUnit, "{this node}"))
	FailsUnexplained  = UnitKeepsFailing.or(unitFails, readLog("The cause is unknown to the agent. "+correctUnit, "{this node}"))
	FailsWithDamage   = UnitKeepsFailing.or(unitFails, readLog(correctUnit+". If etcd's files are damaged, run "+rejoin+" on {this node}", "{this node}"))
	FailsWithLastData = UnitKeepsFailing.or(unitFails, readLog(correctUnit+". "+giveUpOwnFiles, "{this node}"))
	FailsWithoutSpace = UnitKeepsFailing.or(unitFails, readLog("Free space on that disk, but delete none of etcd's files", "{this node}"))
	FailsWithProxy    = UnitKeepsFailing.or(unitFails, readLog(exemptPeers, "{this node}"))

	EtcdImageFailing = warning("EtcdImageFailing", Fails, noStart, "{this node} cannot download etcd's image",
		decide("Check the image's name, and that {this node} reaches the registry. To read the error, run on {this node}", "journalctl -u quorumd-etcd-image")).
		explained("This node cannot download etcd's container image, so it cannot run a member. systemd repeats the download every 10 s.", "Run `quorumd doctor` on this node, which shows the error. Check that this machine reaches the registry (by default quay.io), and that the registry has this version or digest. To use a mirror, set up the nodes with `--etcd-image` (docs/operate.md, Image of etcd).")

	ActionFailing = warning("ActionFailing", 0, firstSteps, "{name} has failed {count} times in a row on {this node}[: {error}]", none).
			explained("An action on this node's own machine (save its state, start or stop etcd, archive data), or on a data volume, has failed at least three times in a row. The agent retries the action at least every 30 s. Until the action succeeds, the agent does nothing that depends on it.", "Run `quorumd status`, which shows the error. Check the free space in `/var/lib/quorumd` and in etcd's data directory. Check that `/etc/systemd/system` is writable. Read systemd's journal. For a volume, run `quorumd doctor`, which checks the role.")
	ArchiveFails = situation("ArchiveFails", "ActionFailing", diskFails, "the agent cannot archive etcd's data on {this node}[ ({error})]",
		decide("Repair or replace that disk, and {this node} joins again. "+readAgentLog, agentLog))
)

const (
	unitFails   say.Phrase = "etcd's unit keeps failing on {this node}[ ({text})]"
	correctUnit say.Phrase = "Correct the error<, and etcd starts again>"
	And         say.Phrase = "{text}[, and {text2}]"
)

// A change of etcd has failed, or cannot work.
var (
	ChangeFailed     = warning("ChangeFailed", 0, changeFailed, "{text}", decide("Undo or correct the change on all nodes, restart each agent whose quorumd.yaml has changed, and run", restartAll))
	FellBack         = ChangeFailed.or("{text}", readError("Undo or correct the change on all nodes, restart each agent whose quorumd.yaml has changed, and run "+restartAll, "the error", "{this node}"))
	CorrectionUnread = ChangeFailed.or("{text}, and the agent has not read the changed quorumd.yaml", run("Let the agent give etcd the new settings. Run on {this node}", newAgent))
	ChangeUnsafe     = ChangeFailed.because("", "{this node} does not restart etcd, and does not reboot"+verdict, Correct)
	RunsWithChange   = ChangeFailed.or("{text}"+noFallback,
		readLog("If that change is the cause, undo or correct it on all nodes, and the agents restart etcd with the correction", "{this node}"))
	CorrectionBegins = ChangeFailed.or("{text}[; the agent is about to apply the correction]", RunsWithChange.Step)
	CorrectionWaits  = ChangeFailed.or("{text}[; the agent does not apply the correction, because {text2}]",
		decide("If you accept that etcd can be unavailable for a moment, apply the correction yourself. Run on {this node}", restartEtcd))
	FailsWithChange = situation("FailsWithChange", "ChangeFailed", changeFailed, unitFails+", and has never served with {name}"+noFallback,
		readLog("If that change is the cause, correct it, and etcd starts again", "{this node}"))
)

const (
	noFallback = "[; the agent does not start it as before, because {text2}]"
	// DoesNotStart is the result of a requested restart.
	DoesNotStart say.Phrase = "etcd does not start ({error})[; the agent does not start it as before, because {text}]"
)

// A node does not join, leave or reboot.
var (
	ChangesNoMember = NodeCannotVote.or("{this node} changes no member"+verdict, Correct)
	NoReplacements  = NodeCannotVote.or("members cannot be replaced"+verdict, Correct)
	DoesNotJoin     = NodeCannotVote.or("{this node} does not join"+verdict, Correct)
	JoinPaused      = NodeCannotVote.because("JoinPaused", "{this node} has failed to join[ {text2}][ ({text})], and pauses until {time}",
		decide("Correct the cause. A restart of the agent then ends the pause. To find the cause, run on {this node}", doctor))
	DoesNotLeave = NodeCannotVote.because("MembersUnavailable", "{this node} does not leave, because it has data of the other cluster {id}",
		decide("If that cluster no longer exists, and nobody needs its data, terminate {this instance} in EC2", ""))

	MaintenanceBlocked = NodeCannotReboot.or("the maintenance of {this node} is blocked"+verdict, Correct)
	RebootsPaused      = NodeCannotReboot.because("RebootsPaused", "{this node} must reboot, and {text}", decide("When the cause of the pause is over, run", "quorumd resume-reboots"))
	CorrectAbortScript = decide("Correct the script, which the agent repeats every 10 minutes. Or undo the work of pre-reboot.d yourself, and then run on {this node}", release)
)

// Why and how often a learner has not become a voter.
const (
	LearnerEtcdFails say.Phrase = "etcd keeps failing[ with the changed {name}][: {text}]"
	TimesInARow      say.Phrase = "{count} times in a row"
	LearnerGetsNoLog say.Phrase = "its learner has not caught up with the leader"
)

// The details of verdicts that differ between the platforms.
var (
	ReadingGroup = Varied{AWS: "reading the group again", Static: "reading the list of nodes again"}
	WithoutUnit  = Varied{
		"its unit does not run: set etcd.unit to the unit that runs etcd; if no unit runs etcd, and {this instance} is terminating, run: {command}",
		"its unit does not run: set etcd.unit to the unit that runs etcd, or to none if another program runs it",
		"its data is elsewhere: set etcd.data_dir to the directory that etcd uses"}
	NewVolume = Varied{AWS: "the node joins when a member of the cluster responds; if there is no cluster yet, terminate {this instance}",
		Static: "the node joins when a member of the cluster responds"}
	MovedVolume = Varied{AWS: "attach the volume to {node} again; if that instance is terminated, the data takes part in the recovery",
		Static: "put the disk back into {node}, or give this machine the name and the address of {node}"}
)
