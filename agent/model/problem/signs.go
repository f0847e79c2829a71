package problem

import "github.com/quorumd/quorumd/agent/model/say"

// This file has the problems that the vital signs of a voter show. All nodes raise their warnings.

// A disk fails, or is full.
var (
	DiskFailing = warning("DiskFailing", Lasting, diskFails, "{text}", none).
			explained("A member's disk is read-only, returns I/O errors, or has completed no write for 15 seconds. That does not show that etcd's files are damaged.", "Read `journalctl -k` and `findmnt -T /var/lib/etcd` on that node. Repair the file system or the volume, and etcd continues with its data. If the disk is lost, replace the node (docs/runbook.md, A disk fails).")
	DiskReadOnly = situation("DiskReadOnly", "DiskFailing", diskFails, "the disk of {node} is read-only",
		stepsIn("Read the kernel's log on {node}, and repair its file system. When the disk is writable, etcd starts again with its data", "DiskFailing"))
	DiskErrors  = situation("DiskErrors", "DiskFailing", diskFails, "the disk of {node} fails with I/O errors", replaceDisk)
	DiskHangs   = situation("DiskHangs", "DiskFailing", diskFails, "the disk of {node} hangs, and completes no write", replaceDisk)
	replaceDisk = stepsIn("Read the kernel's log on {node}, and repair or replace its disk", "DiskFailing")

	DiskSlow = warning("DiskSlow", Lasting, diskSlow, "the disk of {node} is slow[ (a sync takes about {duration}, and should take less than 10ms)]",
		stepsIn("Stop other programs that use the disk of {node}, or replace it with a faster one", "DiskSlow")).
		explained("The syncs of a member's disk have taken 100 ms for a minute, or more than 50 ms for five minutes. etcd recommends 10 ms, and `quorumd doctor` already reports more than that. Writes are slow while that member leads, or is needed for the quorum.", "Use a gp3 or io2 volume or a local SSD, and check that the instance has burst credits left. If other programs write to the same disk, move them. If you can live with the disk, add `DiskSlow` to `accepted_warnings` (docs/runbook.md, A disk is slow).").
		onStatic("", "Use an SSD. If other programs write to the same disk, move them. If you can live with the disk, add `DiskSlow` to `accepted_warnings` (docs/runbook.md, A disk is slow).")

	DiskOutOfInodes = situation("DiskOutOfInodes", "LowDiskSpace", diskFull, "the disk of {node} has no free inodes, so etcd can create no file",
		stepsIn("Delete other files from etcd's file system on {node}, but none of etcd's. etcd then continues with its data", "LowDiskSpace"))
	DiskFull = situation("DiskFull", "LowDiskSpace", diskFull, "the disk of {node} is full",
		stepsIn("Free space on etcd's disk on {node}, or enlarge it, but delete none of etcd's files. etcd then continues with its data", "LowDiskSpace"))
	DiskNearlyFull = situation("DiskNearlyFull", "LowDiskSpace", diskFull, "the disk of {node} is nearly full[ ({name} left)]",
		stepsIn("Free space on etcd's disk on {node}, or enlarge it, before etcd stops. Delete none of etcd's files", "LowDiskSpace"))
)

// etcd's process ends, or does not get to run.
var (
	ConfigNotRead = situation("ConfigNotRead", "EtcdFailing", noStart, "etcd on {node} keeps failing with its old settings, because the agent has not read the changed quorumd.yaml",
		run("Let the agent give etcd the new settings. Run on {node}", newAgent))
	EtcdFrozen = situation("EtcdFrozen", "EtcdUnresponsive", starved, "etcd's process on {node} is frozen by SIGSTOP or by its control group", none)

	OutOfMemory = warning("OutOfMemory", Lasting, starved, "etcd on {node} runs out of memory[ at its limit of {size}], and the kernel kills it", addMemory).
			explained("The kernel kills etcd for lack of memory, or etcd waits for memory for a quarter of the time.", "Run `systemctl show -p MemoryMax -p MemoryHigh etcd-member` on that node, and raise a limit that is set. Otherwise give the machine more memory, or stop other programs (docs/runbook.md, etcd lacks memory or processor time).").
			withOwner("Raise a limit that etcd's owner sets for memory: with kubeadm, `resources` in `etcd.yaml`. Otherwise give the machine more memory, or stop other programs (docs/runbook.md, etcd lacks memory or processor time).")
	MemoryShort   = situation("MemoryShort", "OutOfMemory", starved, "etcd on {node} is short of memory[ at its limit of {size}], and waits for it", addMemory)
	addMemory     = stepsIn("Give {node} more memory, or stop other programs there", "OutOfMemory")
	KilledAtLimit = OutOfMemory.or(OutOfMemory.Cause, raiseMemory)
	ShortAtLimit  = MemoryShort.or(MemoryShort.Cause, raiseMemory)
	raiseMemory   = stepsIn("Raise MemoryMax= and MemoryHigh= of etcd's unit on {node}, or the limit of its slice or container", "OutOfMemory").withOwner(stepsIn("Raise etcd's limit of memory on {node}", "OutOfMemory"))

	CPUStarved = warning("CPUStarved", Lasting, starved, "etcd on {node} gets too little CPU time, because the processors are busy",
		stepsIn("Stop other programs that use the processors of {node}, or give it more", "CPUStarved")).
		explained("A CPU quota stops etcd for a quarter of the time, or etcd waits much longer for a processor than the other members do.", "Run `systemctl show -p CPUQuotaPerSecUSec etcd-member` on that node, and raise a quota that is set. Otherwise look for other programs with `top` (docs/runbook.md, etcd lacks memory or processor time).").
		withOwner("Raise a limit that etcd's owner sets for the processors: with kubeadm, `resources` in `etcd.yaml`. Otherwise look for other programs with `top` (docs/runbook.md, etcd lacks memory or processor time).")
	CPUThrottled = CPUStarved.or("etcd on {node} gets too little CPU time, because a CPU quota throttles it",
		stepsIn("Raise or remove CPUQuota= of etcd's unit on {node}, or the quota of its slice or container", "CPUStarved").withOwner(stepsIn("Raise or remove etcd's limit of CPU time on {node}", "CPUStarved")))

	FilesDamaged = situation("FilesDamaged", "EtcdFailing", noStart, "etcd on {node} fails, because its files are damaged",
		decide("Check the disk of {node}. Then archive the damaged files, and join again. Run on {node}", rejoin))
	DamagedWithoutQuorum = FilesDamaged.or(FilesDamaged.Cause, stepsIn("<Without a quorum, {node} cannot join again. >"+giveUpFiles("{node}", UnknownFiles), "EtcdFailing").withOwner(ownerRestores))

	EtcdCannotStart = situation("EtcdCannotStart", "EtcdFailing", noStart, "etcd on {node} cannot start: {text}", none)
)

// giveUpFiles is the advice for damaged files if there is no quorum, which quorumd rejoin would need. Without its
// files, the voter counts as lost, and the advice leads to the data that is left.
func giveUpFiles(node, files say.Phrase) say.Phrase {
	return "If etcd's files on " + node + " are damaged, stop etcd, and move " + files + " away< to a safe place. Then run quorumd status again>"
}

// Exits has the words for each model.ExitCause. Start is set for an exit that repeats at the next start, and has no
// situation of its own.
var Exits = map[string]struct {
	Cause say.Phrase
	Start *Problem
}{
	"out-of-memory":       {"out of memory", nil},
	"killed":              {"killed by SIGKILL", nil},
	"no-space":            {"no space left on its disk", nil},
	"read-only":           {"its disk is read-only", nil},
	"io-error":            {"an I/O error", nil},
	"damaged-files":       {"its files are damaged", nil},
	"permission-denied":   {"permission denied for one of its files", toStart("Give etcd's user its data directory and its certificates on {node}")},
	"too-many-open-files": {"too many open files", toStart("Raise LimitNOFILE= of etcd's unit on {node}").ownerMust("Raise LimitNOFILE= of the container runtime on {node}")},
	"port-taken":          {"another program uses one of its ports", toStart("Stop the other program on {node}, which 'ss -ltnp' shows")},
	"address-missing":     {"the machine lacks an address on which it must listen", toStart("Give {node} its address again, or correct etcd's URLs")},
	"certificate":         {"it cannot use a certificate or its key", toStart("Correct etcd's certificate files on {node}")},
	"invalid-setting":     {"a setting is invalid", toStart("Correct the setting on {node}, in quorumd.yaml or in etcd's unit").ownerMust("Correct the setting on {node}, with kubeadm in etcd.yaml")},
	"program-missing":     {"its program is missing, or cannot run", toStart("Install etcd on {node} again")},
}

// OtherExit has systemd's status, and etcd's last error.
const OtherExit say.Phrase = "{name}[, last error: {error}]"

func toStart(do say.Phrase) *Problem {
	return EtcdCannotStart.or(EtcdCannotStart.Cause, readLog(do+", and etcd starts again", "{node}"))
}

// Clients or members cannot connect.
var (
	OpenFiles = warning("OpenFiles", Lasting, noConnections, "etcd on {node} is near its limit of {count} open files, at which it accepts no new connections",
		decide("Find the client that keeps many connections, or raise LimitNOFILE= of etcd's unit. To see the clients, run on {node}", top).
			withOwner(decide("Find the client that keeps many connections, or raise etcd's limit. To see the clients, run on {node}", top))).
		explained("etcd has used nine tenths of the open files that it gives to clients. Each connection is one. At the limit, no new client can connect.", "Run `quorumd top` on that node to find the client with most connections, and restart it. If the clients need that many, raise `LimitNOFILE=` of etcd's unit (docs/runbook.md, No new client can connect).").
		withOwner("Run `quorumd top` on that node to find the client with most connections, and restart it. If the clients need that many, raise the limit of open files: with kubeadm, `LimitNOFILE=` of the container runtime (docs/runbook.md, No new client can connect).")
	NoFilesLeft      = OpenFiles.or("etcd on {node} accepts no new connections, because it has reached its limit of {count} open files", OpenFiles.Step)
	NoNewConnections = warning("NoNewConnections", Lasting, noConnections, "etcd on {node} accepts no new connections, although the old ones work",
		stepsIn("The cause is unknown. Check the firewall of {node}, its connections and etcd's log", "NoNewConnections")).
		explained("A member serves on its old connections, but new ones have failed for 20 seconds. etcd is not at its limit of open files.", "Check the firewall of that node, and look for a full table of connections in `journalctl -k`. Then read etcd's log (docs/runbook.md, No new client can connect).")

	PortBlocked = warning("PortBlocked", Lasting, badNetwork, "{text}", none).
			explained("The peer port or the client port of a running etcd accepts no TCP connection from another node.", "Allow etcd's ports and that of the agents (2379, 2380 and 2382) between all nodes. `quorumd doctor` names the closed ones (docs/runbook.md, The network is faulty).")
	PeerPortBlocked = situation("PeerPortBlocked", "PortBlocked", badNetwork, "the peer port of {node} does not accept connections[ from {node2}][, although its etcd runs]",
		stepsIn("Allow etcd's peer port and the agents' port in each firewall between {node} and the other members, in both directions<. The next restart or snapshot needs them>", "PortBlocked"))
	PeerPortsUnreached = PeerPortBlocked.or("{node} cannot connect to the peer ports of {nodes}[, although etcd runs there]", PeerPortBlocked.Step)
	ClientPortBlocked  = situation("ClientPortBlocked", "PortBlocked", badNetwork, "etcd on {node} serves, but its client port does not respond to {node2}[, although the agents reach each other]",
		stepsIn("Allow etcd's client port on {node} in the firewall", "PortBlocked"))

	MemberCutOff = situation("MemberCutOff", "VotersUnhealthy", badNetwork, "etcd on {node} gets no messages from the other members[, although the agents reach each other]",
		readLog("The cause is unknown. Check the peer certificates of {node}, and what lies between it and the other members", "{node}"))
	CutOffAndBehind = MemberCutOff.or(MemberCutOff.Cause+"[; it falls behind]", MemberCutOff.Step)

	CertificateOfPeer = situation("CertificateOfPeer", "CertificateRejected", badCertificate, "the certificate of {node} {text}",
		decide("Renew or replace the certificates of {node}. To see which, run on {node}", doctor))

	// Each agent sees the same error, so these name no node.
	UserMissing = warning("UserMissing", Lasting, noUser, "etcd's authentication is on, but the agent's user does not exist, or lacks the role root",
		decide("With etcd's root password, run 'quorumd etcdctl --user root user add quorumd --no-password' and 'quorumd etcdctl --user root user grant-role quorumd root'. For a user with another name, see", explain+"UserMissing")).
		explained("etcd's authentication is on, and etcd refuses the agent's requests. Clients still work, but the agent cannot check the members, change them, or make backups.", "With etcd's root password, run `quorumd etcdctl --user root user add quorumd` and `quorumd etcdctl --user root user grant-role quorumd root`. With TLS, the user is the common name of the agent's certificate, and needs no password. Otherwise set `etcd.username` and `etcd.password_file` in quorumd.yaml, and restart the agents (docs/runbook.md, etcd refuses the agent).")
	NoUserSet = UserMissing.or("etcd's authentication is on, but the agent has no user",
		decide("With etcd's root password, run 'quorumd etcdctl --user root user add quorumd' and 'quorumd etcdctl --user root user grant-role quorumd root'. Then give the agents its password, with the steps in", explain+"UserMissing"))
)

// The network is faulty, or etcd suffers for an unknown reason.
var (
	PacketLoss = warning("PacketLoss", Lasting, badNetwork, "the network of {node} loses about {count} % of the packets", stepsIn(checkNetwork, "PacketLoss")).
			explained("A node loses at least 5 % of its packets to all other nodes, or only its small packets arrive. The second usually means a wrong MTU.", "Run `ip -s link` on all nodes, and compare their errors and their MTU. `ping -M do -s 1472 ADDRESS` shows whether packets of 1500 bytes arrive (docs/runbook.md, The network is faulty).")
	NetworkSlow = warning("NetworkSlow", Lasting, badNetwork, "the network of {node} is slow[ (a round trip to the other nodes takes about {duration})]", stepsIn(checkNetwork, "NetworkSlow")).
			explained("A round trip from a node to each other node takes at least 100 ms.", "Check the traffic and the route of that node with `ip -s link`, `tc qdisc` and `tracepath`. If the nodes are far apart on purpose, add `NetworkSlow` to `accepted_warnings` (docs/runbook.md, The network is faulty).")
	SlowAndLossy = NetworkSlow.or(NetworkSlow.Cause, PacketLoss.Step)

	LargePacketsLost = situation("LargePacketsLost", "PacketLoss", badNetwork, "the network drops large packets between {node} and {nodes}, as with a wrong MTU",
		stepsIn("Give {node}, the other nodes and the network between them the same MTU", "PacketLoss"))
	LargePacketsLostToAll = LargePacketsLost.or("the network drops large packets between {node} and each of {nodes}, as with a wrong MTU", LargePacketsLost.Step)

	MemberLagging = warning("MemberLagging", Lasting, lagging, "etcd on {node} lags about {duration} behind the leader",
		stepsIn("The cause is unknown. Check the bandwidth between {node} and the leader, and the load on {node}", "MemberLagging")).
		explained("A voter that runs and is connected has been at least 15 seconds behind the leader for a while. No sign of its disk, its machine or its network explains that.", "Compare the rate of writes with the bandwidth between that node and the leader, and check the load on that node (docs/runbook.md, A member lags).")
	LeaderFlapping = warning("LeaderFlapping", Lasting, flapping, "the leader keeps changing: {nodes} lost {count} elections within an hour",
		stepsIn("Find out why the leader stalls, and begin on {node}", "LeaderFlapping")).
		explained("Running leaders have lost at least three elections within an hour. etcd accepts no writes during each one. Transfers of the leadership, restarts and reboots do not count.", "Read etcd's log on the nodes that have lost. Look for what has stalled them at these times, such as snapshots of a virtual machine, a busy disk, or short failures of the network (docs/runbook.md, The leader keeps changing).")
)

const checkNetwork = "Check the network interface of {node}, its traffic, and its route to the other nodes"

// A clock is wrong.
var (
	ClockWrong = warning("ClockWrong", Lasting, wrongClock, "the clock of {node} is about {duration} ahead of the others",
		stepsIn("Compare the time of {node} with the other nodes, and start its NTP client", "ClockWrong")).
		explained("A node's clock differs by more than 2 seconds from those of the other nodes, or its certificate is not valid yet. `quorumd doctor` also compares the clock with that of AWS. A wrong clock breaks certificates, reboot windows and `quorumd restore --time`.", "Run `timedatectl` on that node, and start the NTP client (chrony or systemd-timesyncd) (docs/runbook.md, A clock is wrong).").
		onStatic("A node's clock differs by more than 2 seconds from those of the other nodes, or its certificate is not valid yet. A wrong clock breaks certificates, reboot windows and `quorumd restore --time`.", "")
	ClockBehind = ClockWrong.or("the clock of {node} is about {duration} behind the others", ClockWrong.Step)

	CertificateNotYetValid = situation("CertificateNotYetValid", "ClockWrong", wrongClock, "the certificate of {node} is not valid yet, so the clock that has issued it is ahead of the others",
		stepsIn("Compare the time of {node} with the other nodes, and correct the wrong clock", "ClockWrong"))
	EitherClockWrong = CertificateNotYetValid.or("the certificate of {node} is not valid yet, so either its clock is ahead, or that of {node2} is behind", CertificateNotYetValid.Step)
)
