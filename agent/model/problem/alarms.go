package problem

import "github.com/quorumd/quorumd/agent/model/say"

// The voters have different data.
var (
	DataDiffers = warning("DataDiffers", Fails, wrongData, "{text}[ ({error})]", nextStepInStatus).
			withOwner("Run `quorumd verify`, which shows the state of each copy. If a majority agrees, replace the member whose data is wrong. If none does, remove no member yet. The command names the backup of each copy. Save a copy that has none with `quorumd etcdctl --endpoints URL snapshot save FILE`. Then choose the copy to keep. `quorumd explain EtcdHasOwner` has the steps to replace a member, and to restore a snapshot.")
	CheckLastCopy   = decide("Check that {node} runs, because its copy can be the right one. If it is lost, continue with another copy, with the steps in", explain+"DataDiffers")
	ChooseCopy      = decide("Remove no member yet. Each copy has a backup. Choose one, with the steps in", explain+"DataDiffers")
	AwaitCopies     = decide("Remove no member while the agents save each copy. Then choose one, with the steps in", explain+"DataDiffers")
	SaveCopies      = decide("Remove no member. Save the data of {nodes} by hand, and then choose a copy, with the steps in", explain+"DataDiffers")
	NoRightData     = decide("No voter with the right data is left. Restore a backup, with the steps in", explain+"DataDiffers")
	AgreeFirst      = decide("No repair begins until the agents agree about their nodes and their cluster. Correct that first, with the steps in", given)
	AwaitRepair     = wait("Wait, because the agent on {node} archives its data, and joins again")
	RepairStalls    = stalled("{node} does not join again", "{node2}")
	Repair          = run("Archive the wrong data, and get that of the majority. Run on {node}", rejoin)
	RemoveObstacle  = decide("{node} could not join again<, because {text}>. Correct the cause. To see the next step, run", status)
	ReleaseToRepair = decide(repairWaits, release)
	ReleaseInAlarm  = decide(repairWaits+", even if etcd refuses that", release)
	ReplaceBadDisk  = decide(wrongTwice+"Replace its disk together with the instance", given).onStatic(decide(wrongTwice+"Replace its disk, with the steps in", explain+"DataRepaired"))

	DataRepaired = warning("DataRepaired", 0, wrongData, "the data of {nodes} was wrong, and was replaced within the last week", decide("Check the disk and the memory there", "")).
			explained("A node has replaced its member because the data was wrong, which points to a bad disk, bad memory or a bug in etcd. The warning stays for a week. If the data of that node goes wrong again in that time, the agent leaves the repair to an operator.", "Check the kernel's log and the disk on that node. The wrong data is in `/var/lib/etcd.archive`, or in `/var/lib/etcd/.archive` if etcd has its own disk. You can move it away. After a second fault, replace the machine, or only its disk: stop quorumd and then etcd, mount an empty disk in place of the old one, correct `/etc/fstab`, and start quorumd. The node then joins again. To keep the disk for now, run `quorumd rejoin` there (docs/restore.md, A second repair).").
			withOwner("Check the kernel's log and the disk on that node. After a second fault, replace the machine or its disk: `quorumd explain EtcdHasOwner` has the steps.")
)

// ComparisonsFail says that nothing would notice a difference.
var ComparisonsFail = warning("ComparisonsFail", Lasting, wrongData, "the agents keep failing to compare the data of {nodes}[ ({error})]",
	decide("Correct the cause, because wrong data can spread unnoticed. To see the error of each voter, and to compare again, run", "quorumd verify")).
	explained("For at least ten minutes, each comparison of the data has missed a healthy voter. Nodes still join, leave and reboot, so a wrong copy can spread unnoticed. No new member becomes a witness. The warning ends with the next comparison of all voters.",
		"Run `quorumd verify`, which shows the error of each voter. If a hash would block a member, give its machine more memory, or make the database smaller: `quorumd top` shows what fills it. If etcd denies the permission, give the agent's user the role `root`. If a request times out, check the disk and the client port of that member. Then run `quorumd verify` again (docs/restore.md, Compare the data).")

const (
	WrongCopies    say.Phrase = "the data of {nodes} differs from that of the majority"
	DisputedCopies say.Phrase = "the data of {nodes} differs, and no majority shows which copy is right"
	// RepairNeedsVoter goes before the step for the missing voter.
	RepairNeedsVoter say.Phrase = "The repair of {node} begins when the missing voter has joined. {text}"

	repairWaits = "The repair waits for the operator's lock on {node}. When that node stays up, release the lock there"
	wrongTwice  = "{node} has had wrong data twice in a week, so a repair would not last. "
	alarmRaised = "etcd has raised a CORRUPT alarm"
	full        = "the database of {node} is full"
)

// etcd has raised a CORRUPT alarm. No text says which member it names, because that can be one whose data is right.
var (
	CorruptAlarm = warning("CorruptAlarm", Fails, wrongData, alarmRaised+", and refuses writes[; the alarm can name a member whose data is right]", nextStepInStatus).
			withOwner("Do not remove the member that the alarm names. Run `quorumd status`, which names the member whose data differs from that of the majority, and replace that one: `quorumd explain EtcdHasOwner` has the steps.")
	AlarmRaised = CorruptAlarm.or(alarmRaised, wait("Wait, and remove no member: the agents compare the data of all voters"))
	Compare     = run("Remove no member, and compare the data", "quorumd verify")

	AlarmAndDataDiffers = situation("AlarmAndDataDiffers", "DataDiffers", wrongData, alarmRaised+", and {text}", none)
	AlarmDoesNotEnd     = situation("AlarmDoesNotEnd", "CorruptAlarm", wrongData, alarmRaised+", and the agent cannot end it[ ({error})]",
		run("The data of all voters agrees, so end the alarm yourself", given))
	AlarmIsOver      = situation("AlarmIsOver", "CorruptAlarm", wrongData, alarmRaised, wait("Wait: the data of all voters agrees, so the agents end the alarm"))
	AlarmOnOnlyVoter = situation("AlarmOnOnlyVoter", "CorruptAlarm", wrongData, alarmRaised,
		decide("No other voter is left for a comparison. Restore a backup, or accept this data and end the alarm", given))
	AlarmAndVoterDown = situation("AlarmAndVoterDown", "CorruptAlarm", wrongData, alarmRaised+", and {node} does not serve, so its data cannot be compared",
		decide("Start etcd on {node}. If it does not start, run there", rejoin))
	AlarmNotCompared = situation("AlarmNotCompared", "CorruptAlarm", wrongData, alarmRaised+", and the data cannot be compared[ ({error})]",
		decide("Remove no member. Correct this error, and compare again", "quorumd verify"))
)

// A database is full, or nearly so.
var (
	NearQuota = warning("NearQuota", Outage, databaseFull, nearQuota+"[; {size2} are in use]",
		decide("Compact etcd's history or delete keys, or raise the quota. To see what fills the database, run", top)).
		explained("A member's database file has reached 80 % of that member's quota. Or it has used half of the room that it had within the last day, and still grows. At 100 %, etcd refuses all writes.", "Run `quorumd top`, which shows the keys with the most live data and history. Delete live data, or raise `etcd.quota`. Compact history, and stop the client that rewrites its keys, or shorten `etcd.compaction`. If much of the file is free, run `quorumd defrag --all` (docs/runbook.md, The database is full).").
		withOwner("Run `quorumd top`, which shows the keys with the most live data and history. Delete live data, or raise `--quota-backend-bytes` on one node at a time: with kubeadm, in `etcd.yaml`. Compact history, and stop the client that rewrites its keys. If much of the file is free, run `quorumd defrag --all` (docs/runbook.md, The database is full).")
	FreePages     = NearQuota.or(NearQuota.Cause, decide("To free the rest, run", defragAll))
	FillsWithKeys = NearQuota.or(nearQuota+"[; most of it is live data]",
		decide("Stop the client that adds keys, and delete them, or raise the quota. To see which keys, run", top))
	FillsWithHistory = NearQuota.or(nearQuota+"[; most of it is history]",
		decide("Stop the client that rewrites keys, and then compact the history ({command}). To see which keys, first run", top))
	NoSpaceAlarm = warning("NoSpaceAlarm", 0, databaseFull, "the database of member {id} ({node}) is full, so etcd refuses writes", nextStepInStatus).
			withOwner("Run `quorumd status`, which names the next step. (1) Compact etcd's history with the command that it prints. (2) Run `quorumd defrag --all`. (3) If live data fills the quota, delete keys and compact again. Or raise `--quota-backend-bytes` on one node at a time: with kubeadm, in `etcd.yaml`. (4) If the quota cannot be read, run `quorumd etcdctl alarm disarm`.")

	FullWithoutDetails = situation("FullWithoutDetails", "NoSpaceAlarm", databaseFull, full, decide("To see what the alarm waits for, run on {node}", status))
	FullDefragFails    = situation("FullDefragFails", "NoSpaceAlarm", databaseFull, full+", and {node2} cannot be defragmented[: {error}]", decide("Correct this error on {node}, and the agents continue", ""))
	FullSizeUnknown    = situation("FullSizeUnknown", "NoSpaceAlarm", databaseFull, full+"[, and on {node2}, {text}]", wait("Wait, because the agents check the database of {node}"))
	FindSize           = decide("Find the cause. Run on {node}", doctor)
	FullNeedsDefrag    = situation("FullNeedsDefrag", "NoSpaceAlarm", databaseFull, full, decide("Defragment the members, and the agents end the alarm", defragAll))
	CompactAndDefrag   = decide(compactFirst+"defragment the members", defragAll)
	FullDefragPending  = situation("FullDefragPending", "NoSpaceAlarm", databaseFull, full+"[; {text}]", wait("Wait until the agents have defragmented the members, one after the other"))
	DefragStalls       = stalled("{node} is not defragmented", "{node}")
	FullAndDataDiffers = situation("FullAndDataDiffers", "DataDiffers", wrongData, "{text}, and {text2}", none)
	FullOfHistory      = situation("FullOfHistory", "NoSpaceAlarm", databaseFull, full,
		decide("Compact etcd's history. That ends the alarm only if history fills the database, and not live keys, which 'quorumd top' shows. Clients can then no longer read older revisions", given))
	FullOfRewrites = FullOfHistory.or(full+"[, mostly with the history of rewritten keys]",
		decide("Stop the client that rewrites the keys that 'quorumd top' shows. Then compact the history. Clients can then no longer read older revisions", given))
	FullOfNewKeys = situation("FullOfNewKeys", "NoSpaceAlarm", databaseFull, full+"[, mostly with live data]",
		decide("Delete keys, and then compact the history ({command}). Or raise the quota. "+seeKeys, top))
	FullQuotaUnknown = situation("FullQuotaUnknown", "NoSpaceAlarm", databaseFull, "the database of {node} has {size} after a compaction and a defragmentation, and its quota cannot be read",
		stepsIn("If the quota is higher, end the alarm yourself. Otherwise delete keys, or raise the quota", "NoSpaceAlarm"))
	FullOfLiveData = situation("FullOfLiveData", "NoSpaceAlarm", databaseFull, "live data fills the quota: [after a compaction and a defragmentation, ]the database of {node} has {size} of {size2}",
		decide("Delete keys, and quorumd status then prints the next compaction. Or raise the quota. "+seeKeys, top))
	FullAfterDeletions = FullOfLiveData.or(FullOfLiveData.Cause+"[; keys that were deleted since then keep their space until the next compaction]",
		stepsIn("When you have deleted enough keys, compact again ({command}). Or raise the quota", "NoSpaceAlarm"))
	NoLongerFull = situation("NoLongerFull", "NoSpaceAlarm", databaseFull, "the NOSPACE alarm is still active, although no database is full any more", wait("Wait, because the agents end the alarm"))
	EndAlarm     = run("End the alarm yourself", given)
)

// The time that a growing database has left.
const (
	FullInDays    say.Phrase = "{count} days"
	FullInHours   say.Phrase = "{count} hours"
	FullInMinutes say.Phrase = "{count} minutes"
	FullInSeconds say.Phrase = "{count} seconds"
)

const (
	nearQuota    = "the database of {node} has {count} % of its quota of {size}[, and is full in about {text}]"
	seeKeys      = "To see which keys fill it, run"
	defragAll    = "quorumd defrag --all"
	compactFirst = "Compact etcd's history ({command}), unless that has just happened. Then "
)
