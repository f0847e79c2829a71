package problem

import "github.com/quorumd/quorumd/agent/model/say"

// This file has the warnings about what surrounds a cluster that serves.

// The group is not set up for quorumd.
var (
	NoLaunchHook = warning("NoLaunchHook", 0, firstSteps, "group {group} has no launch hook for this agent[: instances count as in service before they vote]", none).
			explained("The group has no launch hook for this agent, so instances count as in service before their members can vote.", "Add the hook `quorumd-launch` (docs/groups.md, Lifecycle hooks). If the group has a launch hook that no other program completes, set `lifecycle.launch_hook` to its name instead.")
	OnlyOtherLaunchHooks = NoLaunchHook.or("group {group} has no launch hook for this agent, which leaves {name} to other programs",
		decide("Add the hook quorumd-launch. If no other program completes a hook, set lifecycle.launch_hook to it instead", ""))
	LaunchHookNotFound = NoLaunchHook.or("group {group} has no launch hook {name}", decide("Add this hook, or correct lifecycle.launch_hook", ""))
	NoTerminateHook    = warning("NoTerminateHook", Fails, firstSteps, "group {group} has no terminate hook for this agent[: instances end without leaving etcd]", none).
				explained("The group has no terminate hook for this agent, so an instance can terminate at any time. Its member tries to leave etcd at once, without waiting for its replacement or the lock.", "Add the hook `quorumd-terminate` (docs/groups.md, Lifecycle hooks). If the group has a terminate hook that no other program completes, set `lifecycle.terminate_hook` to its name instead.")
	OnlyOtherTerminateHooks = NoTerminateHook.or("group {group} has no terminate hook for this agent, which leaves {name} to other programs[: members leave without waiting for their replacements]",
		decide("Add the hook quorumd-terminate. If no other program completes a hook, set lifecycle.terminate_hook to it instead", ""))
	TerminateHookNotFound = NoTerminateHook.or("group {group} has no terminate hook {name}", decide("Add this hook, or correct lifecycle.terminate_hook", ""))
	ForeignHook           = warning("ForeignHook", 0, firstSteps, "the agent leaves the {text} hook {name} of group {group} to another program[; the hook notifies {name2}]", none).
				explained("The group has a lifecycle hook that the agent does not complete. An instance waits until another program completes that hook, or until it times out. Only `quorumd doctor` shows this.", "If another program completes the hook, do nothing. If the hook is meant for the agent, set `lifecycle.launch_hook` or `lifecycle.terminate_hook` to its name, and restart the agent.")
	HooksUnavailable = warning("HooksUnavailable", 0, firstSteps, "the lifecycle hooks of group {group} cannot be read[: {error}]", none).
				explained("The group's lifecycle hooks cannot be read.", "Allow `autoscaling:DescribeLifecycleHooks` for the instance role.")
	ShortHook = warning("ShortHook", Fails, firstSteps, "terminate hook {name} ends an instance after {duration}, even if its member has not left etcd", decide("To let the node leave first, run", given)).
			explained("The group has a second terminate hook with a short timeout. When that hook expires, the instance ends, even if its member has not left etcd. So a leaving node does not wait for its replacement.", "Set the default result of the second hook to CONTINUE, or set its timeout to more than `lifecycle.replacement_timeout`. `quorumd status` shows the command.")
	Retained = warning("Retained", 0, firstSteps, "instance {node} has no member, but its terminate hook has expired, so AWS keeps the instance and charges for it",
		decide("Terminate the instance: {command2}; if its agent does not run, then complete its hook", given)).
		explained("An instance has no member, but AWS keeps it, because its terminate hook timed out and the group has the lifecycle policy `retain`. The instance still costs money.", "Copy what you need from its disk, then terminate it with the command that `quorumd status` shows.")
	Detached = warning("Detached", Fails|Outage, firstSteps, "group {group} does not list the instances with voters[ ({nodes})], so new nodes cannot find the cluster", decide("Attach one of them", given)).
			explained("All voters run on instances that neither the group nor its tag lists. New nodes cannot find the cluster, so the cluster ends when these instances end.", "Attach one of the instances to the group with the command that `quorumd status` shows.")
	TagConflict = warning("TagConflict", Fails, stateUnknown, "{text}", none)

	ImageGone = warning("ImageGone", Outage, firstSteps, "image {name} of launch template {name2} no longer exists, so group {group} cannot replace an instance", newImage).
			explained("The image (AMI) of the group's launch template no longer exists, so the group cannot launch or replace an instance. Flatcar and Fedora CoreOS delete old images after about a year, while the nodes update themselves in place.", "Create a new version of the launch template with a current image, and let the group use that version. The running nodes can stay as they are.")
	ImageOld = warning("ImageOld", 0, firstSteps, "image {name} of launch template {name2} is {count} days old[, and distributions delete images after about a year]", newImage).
			explained("The image (AMI) of the group's launch template is over 180 days old. Flatcar and Fedora CoreOS delete old images after about a year. Then the group cannot launch instances.", "Create a new version of the launch template with a current image, and let the group use that version. To let the agents keep the image up to date, set `image.parameter`.")
	VolumeLeft = warning("VolumeLeft", 0, firstSteps, "volume {name}[ ({text})] has been without a member for a day, and can have writes that the cluster lacks",
		decide("If you do not need its data, run", given)).
		explained("A data volume has outlived its instance, and the agents do not delete it. Either a recovery or a restore has continued without its data, the voters' data differs, or EC2 has not released the volume. AWS charges for it.", "To read its data, attach it to a machine outside the group (docs/restore.md, Volumes that stay). If you do not need the data, delete the volume with the command that `quorumd status` shows. The warning ends within an hour.")
	newImage    = decide("Create a version of the template with a current image", "")
	TemplateOld = warning("TemplateOld", 0, firstSteps, "{count} of {count2} instances of group {group} were launched from old versions of launch template {name}[, but new instances use version {count3}]",
		decide("To replace the old instances one after another", given)).
		explained("The group's launch template changed over a week ago, and some instances are from an older version. These instances have the old image and the old user data.", "Start an instance refresh with the command that `quorumd status` shows. It replaces one node after another.")
)

// A write to AWS or to the backup store keeps failing.
var (
	NameFailing = warning("NameFailing", Lasting, firstSteps, writeFails, none).
			explained("The agents cannot write the DNS record `endpoint.name`. Clients get no addresses, or those of former members. The coordinator retries every 30 s.", "Run `quorumd doctor`, which shows AWS's error. Check `endpoint.zone`, and compare the instance role with `quorumd cloud-config --format iam`.")
	GroupTagFailing = warning("GroupTagFailing", Lasting, firstSteps, writeFails, none).
			explained("The agents cannot change the group's tag `quorumd:cluster-id`. New nodes need this tag to find the cluster, and a new or recovered cluster does not start without it. The agents retry every 30 s.", "Run `quorumd doctor`, which shows AWS's error. Compare the instance role with `quorumd cloud-config --format iam`.")
	NoMemberTag = warning("NoMemberTag", Lasting, firstSteps, writeFails, none).
			explained("An agent cannot write the tag `quorumd:member` on its EC2 instance. Everything else works. But if the cluster loses its quorum, that node cannot continue with its data.", "Run `quorumd doctor`, which shows the instance and AWS's error. Usually, the instance role lacks `ec2:CreateTags`: `quorumd cloud-config --format iam` prints the whole policy.")
	ImageFailing = warning("ImageFailing", Lasting, firstSteps, writeFails, none).
			explained("The agents cannot update the parameter `image.parameter`, so new instances start with an older image. The coordinator retries every 30 s.", "Run `quorumd doctor`, which shows AWS's error. Check that the parameter exists, and compare the instance role with `quorumd cloud-config --format iam`.")
	BackupFailing = warning("BackupFailing", Fails|Lasting, firstSteps, writeFails, none).
			explained("The agents cannot upload the cluster's snapshots, or cannot record the cluster in the backup store. They retry after a pause that grows to `backup.every`.", "Run `quorumd doctor`, which shows the store's error. If a permission is missing, add it to the instance role. Then run `quorumd backup now`.").
			onStatic("", "Run `quorumd doctor`, which shows the store's error. Correct the store or the agent's credentials. Then run `quorumd backup now`.")
	PruneFailing = warning("PruneFailing", Lasting, firstSteps, writeFails, none).
			explained("The agents cannot delete the backups that `backup.keep` and the similar keys no longer keep, or the log that is older than `backup.log.keep`. New backups continue, so the store grows.", "Run `quorumd doctor`, which shows the store's error. If `s3:DeleteObject` is missing, generate the policy again with the nodes' configuration. To keep all backups, set `backup.keep: 0`. The agents retry after `backup.every`.").
			onStatic("", "Run `quorumd doctor`, which shows the store's error. Allow the agents to delete files in the store. They retry after `backup.every`.")
)

const writeFails = "the agent of {node} cannot {name}[; the attempts have failed for {count} min][; last error: {error}]"

// The backups are late or incomplete.
var (
	BackupLate = warning("BackupLate", Fails|Uploads, firstSteps, "the newest backup is {count} min old, and possibly lacks later writes", decide("To see why, run", backupNow)).
			explained("For three times `backup.every`, no agent has made a backup, or confirmed that the data has not changed since the newest one. If each node has its own store, one late store is enough.", "Run `quorumd backup now` on the node that the warning names, or else on this one. It shows the error or the speed of the upload. If an upload takes longer than `backup.every`, raise that interval.")
	BackupLateOn = BackupLate.or("the backups on {node} possibly lack the writes of the last {count} min", decide("To see why, run on {node}", backupNow))
	NoBackupSeen = BackupLate.or("no agent has made or found a backup of this cluster for {count} min", BackupLate.Step)

	LogLate = warning("LogLate", Fails|Uploads, firstSteps, logLate+"[; no agent reports an error]", none).
		explained("For a minute plus three times `backup.log.every`, no agent has uploaded etcd's log, or confirmed that it has no new writes. If each node has its own store, one late store is enough. The loss of all nodes would lose the writes since then, unless a snapshot has them.", "Run `quorumd status`, which shows the error of an agent, and for how long writes would be lost. If the data of the members differs, run `quorumd verify`. Until the cause is corrected, `quorumd backup now` saves the writes so far.")
	LogLateOn   = LogLate.or("the stored log on {node} possibly lacks the writes of the last {count} min", decide("To see why, run on {node}", "quorumd doctor"))
	LogLacks    = LogLate.or(logLate+"[; the store lacks {name}]", none)
	UploadFails = LogLate.or(logLate+"[; {node} reports: {error}]", none)

	BackupsLost = warning("BackupsLost", Uploads, firstSteps, storeLacks+"[; the newest writes are saved, but earlier moments can be lost]", decide("To see what is left, run", "quorumd backup verify")).
			explained("Within the last hour, an agent has found a snapshot or a segment of the log missing, damaged or archived. It then makes a new snapshot, at most three times in six hours. The moments that needed the missing files cannot be restored.", "Find out what has changed the files, for example a rule of the bucket or a new mount. Run `quorumd backup verify` and `quorumd backup list --log` to see what is left. If the warning says that the newest writes cannot be restored, run `quorumd backup now`.")
	NewestLost = BackupsLost.or(storeLacks+"[; the newest writes cannot be restored until the next snapshot]", decide("To make one, run", backupNow))

	RestoreTestFailed = warning("RestoreTestFailed", Fails|Uploads, firstSteps, "the last test of a restore has failed on {node}[: {error}]", decide("To test the backups as they are now, run on {node}", "quorumd backup verify")).
				explained("The newest backup could not be restored, or had other data than the members. The agent then uploads a new snapshot. It tests again after 15 minutes, and doubles that pause after each failure. The warning ends when a test passes.", "Find out what has changed the files in the store. `quorumd backup verify --all` names each damaged snapshot. If the new snapshot fails too, use another store.")
	RestoreUntested = warning("RestoreUntested", Uploads, firstSteps, "the agent of {node} cannot test a restore[: {error}]", none).
			explained("The daily test of a restore lacks a key, disk space, memory, or a hash from the members. The backups can still be good. The agent tries again after 15 minutes, and doubles that pause each time.", "Give the node what the warning names. Until then, run `quorumd backup verify --url URL` on a machine that has it.")

	BackupKeyMissing = warning("BackupKeyMissing", Fails|Uploads, firstSteps, "{node} cannot decrypt the newest backups[, because it lacks the key {name}]", decide("Give all nodes the same keys (docs/backups.md, If a key is missing)", "")).
				explained("A node cannot read its backup key, or lacks the key of the newest backups. It could not restore them. Without any key, it uploads nothing. Or it has no encryption, and its store is new and remote.", "Add the key to the file or the parameter in that node's `backup.encryption`, and keep the keys that are already there. The agent reads it within a minute. For a new store, turn encryption on or set `backup.allow_plain_text`, and restart the agents.")
	BackupNeedsChoice = BackupKeyMissing.or("{node} makes no backups, because each reader of its new store would get all data", decide("Turn encryption on (docs/backups.md, Encrypt the backups), or set backup.allow_plain_text", ""))
	BackupKeyDiffers  = BackupKeyMissing.or("{node} lacks the key with which {node2} encrypts backups[ ({name})]", BackupKeyMissing.Step)
	BackupKeyUnread   = BackupKeyMissing.or("{node} cannot read its backup key[: {error}]", decide("Let {node} read the file or the parameter with its key (docs/backups.md, If a key is missing)", ""))
	BackupsPlain      = warning("BackupsPlain", Uploads, firstSteps, "{node} does not encrypt its backups, although {node2} does", decide("Give all nodes the same release and backup.encryption", "")).
				explained("Some nodes encrypt their backups, but another one uploads plain text whenever it makes the backups. It also cannot restore the encrypted ones.", "Give that node this release of quorumd, the key, and the section `backup.encryption` of the others. Then restart its agent.")

	V2Keys = warning("V2Keys", 0, firstSteps, "etcd has keys of the v2 API: no backup contains them, a recovery loses them, and etcd 3.6 does not start with them",
		decide("Move their clients to the v3 API, then delete the keys", "")).
		explained("etcd 3.5 serves keys or users with its v2 API. No snapshot contains them, so a restore or a recovery loses them. etcd 3.6 does not start with them.", "List the keys with `ETCDCTL_API=2 quorumd etcdctl ls --recursive`. Move their clients to the v3 API, for example Patroni with its section `etcd3`. Then delete the keys and their directories. The warning ends within a minute.")
)

const (
	backupNow  = "quorumd backup now"
	logLate    = "the stored log possibly lacks the writes of the last {count} min"
	storeLacks = "{count} min ago, the agent of {node} found that the backup store lacks {name}"

	OnNode say.Phrase = "{file} on {node}"
)

// The machine of this node needs care.
var (
	LowDiskSpace = warning("LowDiskSpace", Fails|Lasting|Outage, diskFull, "{text}[: etcd stops when its disk is full, and cannot start until there is free space]",
		decide("Free some space or enlarge the disk, and etcd starts again", ""))
	NoBackupRoom = LowDiskSpace.or("no more backups fit into {text}, because etcd or the system needs the rest of that disk",
		decide("Free some space or enlarge that disk, or set backup.url to a store on another disk; the backups then continue by themselves", ""))
	NoRecoverySpace = warning("NoRecoverySpace", 0, diskFull, "{text}[; after a loss of the quorum, etcd would stay down]", decide("Free some space or enlarge the disk", "")).
			explained("The file system of etcd's data directory has less free space than the size of the database plus 128 MB. A recovery keeps the old data and writes a copy, so after a loss of the quorum, etcd would stay down until there is room.", "Run `quorumd status`, which names the directory, and the size of archived data. Delete archives that you no longer need, or give the instances a larger disk.")

	StateLost = warning("StateLost", Lasting|Outage, firstSteps, "the saved state is lost, and the agent cannot write it again[: {error}]", decide("Make state_dir writable before this agent or etcd stops", "")).
			explained("Files in `state_dir` were deleted, and the agent cannot write them again. Only the running agent still has this state. Until it is on disk, the guard refuses each start of etcd. The agent tries again every five seconds.", "Keep the agent and etcd running. Run `quorumd status`, which shows the error. Make `state_dir` (`/var/lib/quorumd`) a writable directory with free space.")
	DataDir = warning("DataDir", 0, firstSteps, "etcd's data is in {file}, but etcd.data_dir is {file2}", decide("Set etcd.data_dir to {file}", "")).
		explained("etcd's data is not in the directory that `etcd.data_dir` names. The agent uses the directory that etcd uses.", "In quorumd.yaml, set `etcd.data_dir` to the directory that `quorumd status` shows. Then restart the agent.")
	PeerURL = warning("PeerURL", 0, firstSteps, "{this node}'s member has the peer URL {name}, but quorumd.yaml gives {name2}, so etcd keeps its old settings", decide("Correct the settings in quorumd.yaml, then run", newAgent)).
		explained("The settings in quorumd.yaml would change the peer URL of this node's member, for example because TLS was turned on after the node had joined. The other members could not reach the member at the new URL. So etcd on this node keeps its old settings.", "Correct the settings in quorumd.yaml (`etcd.peer_ca_file`, `etcd.peer_port`), then run `systemctl restart quorumd`. To turn on TLS, read `quorumd docs tls turn-on-tls`.")
)

// A version of etcd has a known fault. {name} is the member's version.
var (
	EtcdOutdated = warning("EtcdOutdated", 0, firstSteps, runsEtcd+": versions of 3.6 before {name2} have a known fault[ (etcd issue 20387)]", decide("Update to {name2} or later", "")).
			explained("A member runs a patch version of etcd with a known fault. If the fault matters only in an upgrade, as in 3.5.16, only `quorumd doctor` warns until a node has the next minor version.", "Run `quorumd doctor`, which names the member and the fault. Update etcd on that node to the newest patch version of the same minor version.")
	PromotesEarly = EtcdOutdated.or(runsEtcd+": versions before {name2} can promote a learner too early[, so no learner is promoted while this member is the leader]", decide("Update the member in place", ""))
	ForgetsVotes  = EtcdOutdated.or(runsEtcd+"[: versions before {name2} can forget that a learner was promoted]", decide("Update to the newest 3.5 before an upgrade to 3.6", ""))
	UpgradeUnsafe = warning("UpgradeUnsafe", 0, firstSteps, runsEtcd+"[, and a node has etcd {name2}][: an upgrade to {name3} is safe only from {name4} or later]", none).
			explained("Some nodes already run a newer minor version of etcd, but another member still runs an old patch version. An upgrade from this patch version is not safe.", "Stop the upgrade. Run `quorumd status`, which names the old member and the patch version that it needs. Update the member to that version. Then continue the upgrade.")
)

const runsEtcd = "{node} runs etcd {name}"

// Reboots do not happen, or happen without the lock.
var (
	RebootDidNotHelp = warning("RebootDidNotHelp", 0, nothingReboots,
		"{name} requires a reboot again[ ({text})], although this machine has rebooted for it", decide("Find out why the reboot did not help; to reboot once more", rebootOnce))
	ClientRepeats = RebootDidNotHelp.or("a reboot is requested through FleetLock again, although the last one has left the machine at {name}",
		decide("Find out why with rpm-ostree status; to allow one more attempt", rebootOnce))
	ScheduledEvent = warning("ScheduledEvent", 0, nothingReboots, "{text}: EC2 will not wait for the lock", decide("Replace {this instance} before that time", given)).
			explained("EC2 has scheduled a reboot of this instance, and will not wait for the lock. An earlier reboot does not cancel this event.", "Replace the instance before that time, with the command that `quorumd status` shows.")
	UnitConflict = warning("UnitConflict", Outage, nothingReboots, "{name} is active[: {text}][; {text2}]", none).
			explained("A systemd unit is active that must not run next to quorumd. It can reboot this machine without the lock, as locksmithd does, Zincati with its default settings, and unattended-upgrades or dnf-automatic with automatic reboots. Then several members can reboot at the same time. The warning also names a window of Zincati that no longer counts. `quorumd doctor` also reports the unit of another etcd.", "Do what `quorumd status` or `quorumd doctor` shows, on each node and in your user data. Mask locksmithd, because `systemctl disable` does not stop it at the next boot. If the unit runs this node's etcd, set `etcd.unit`, and do not stop the unit.").
			onStatic("", "Do what `quorumd status` or `quorumd doctor` shows, on each node. Mask locksmithd, because `systemctl disable` does not stop it at the next boot. If the unit runs this node's etcd, set `etcd.unit`, and do not stop the unit.")

	PauseUnreadable = warning("PauseUnreadable", 0, nothingReboots, "no node of group {group} reboots, {text}", decide("To delete the pause", "quorumd resume-reboots")).
			explained("The pause of reboots in etcd is damaged, or a newer release has written it. It counts as a pause without an end.", "Upgrade quorumd on this node, or delete the pause with `quorumd resume-reboots`.")
	PauseIgnored = warning("PauseIgnored", 0, nothingReboots, "{node} has begun a reboot during the pause", decide("Check its clock", "")).
			explained("Reboots are paused, but a node does not obey the pause. By its clock, the pause has ended.", "Correct the clock of that node. Until then, `quorumd lock acquire --reason TEXT` stops the reboots of all other members, but also delays nodes that leave.")
)

const rebootOnce = "quorumd reboot --reason TEXT"
