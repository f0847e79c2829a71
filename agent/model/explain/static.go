package explain

import (
	"cmp"

	"github.com/quorumd/quorumd/agent/model/problem"
)

// Static returns all descriptions for a node on the platform static, by topic. A word without a text for that
// platform has its general text.
func Static() []Entry {
	var all []Entry
	for _, e := range entries {
		all = append(all, e.OnStatic())
	}
	return all
}

// OnStatic returns the entry with its texts for the platform static.
func (e Entry) OnStatic() Entry {
	t, p := staticTexts[e.Name], problem.Warning(e.Name)
	e.Meaning, e.Do = cmp.Or(t.meaning, string(p.Means.Static), e.Meaning), cmp.Or(t.do, string(p.Do.Static), e.Do)
	return e
}

// StaticMessageID is like [MessageID], for a node on the platform static. One catalog serves both
// platforms, so a description that differs needs its own id.
func StaticMessageID(word string) string {
	if e := (Entry{Name: word}); e.OnStatic() != e {
		return MessageID("static " + word)
	}
	return MessageID(word)
}

// These steps are part of several descriptions.
const (
	replaceMachine = "If the machine is lost, install a new one with the same name and address, and it joins on its own. " +
		"To continue without it, take it from the list, and run `quorumd remove` with its name (docs/nodes.md, Remove a machine, or replace it at another address)."
	restoreSnapshot = "restore the cluster. If a member's data is left, that is newer than a backup. So run `quorumd restore --stop` on its node, " +
		"and then `quorumd restore DIRECTORY --others-stopped` with its data directory (docs/runbook.md, A majority is lost on static). " +
		"Otherwise run `quorumd restore --latest --others-stopped`, or name a file in place of `--latest`. Then run `quorumd restore --join` on each other node."
	startEmpty = " If no node has data, and you need no backup, run `quorumd bootstrap --fresh --discard` instead."
)

// staticTexts has the texts that differ on the platform static. An empty text is the same as on AWS.
var staticTexts = map[string]struct{ meaning, do string }{
	"VotersDisconnected": {meaning: "Two voters have no connection between their peer ports. Both still serve while a third voter leads, but etcd can stop when that voter fails. " +
		"If the others would have no quorum, a node neither reboots nor defragments."},
	"Blocked":       {meaning: "Another task of this agent comes first. For example, a node does not reboot while the agents restart etcd."},
	"MemberUnclear": {meaning: "etcd, its data directory and the agent's saved state disagree about which member belongs to this node. The agent neither starts nor stops etcd."},
	"Idle":          {meaning: "There is nothing to do. The cluster needs no maintenance, and no source requires a reboot."},
	"AgentsUnreachable": {"The agents of some other nodes do not respond, so it is unknown whether these nodes have a leader. Until they respond, this agent does not restart etcd.",
		"Run `quorumd status --verbose`, which names the nodes. Check the network between the nodes, that the agents run (`systemctl status quorumd`), and that port 2382 is open. " +
			"If a majority of the machines cannot return, " + restoreSnapshot},
	"AwaitLock": {do: "If this reason stays, run `quorumd status` on that node. If its machine cannot return, run `quorumd lock release` with its name."},
	"TagConflict": {"The nodes of the list belong to two clusters, or this node has the data of another cluster than its own. " +
		"No node reboots, no agent changes the member list, and no data is archived.",
		"Run `quorumd status` on each node, and decide which cluster has the right data. Then run `quorumd restore --join` on each node of the other cluster."},
	"RemovingStaleLock": {meaning: "The agent releases the lock of another node, because that node has left the cluster."},
	"TLSUndecided": {"A new, empty cluster would start without TLS for its clients or its members, and `etcd.tls` is not `off`. This never delays a running cluster, a join or a restore.",
		"Set `certificates.ca` in `quorumd.yaml`, so that the agents issue the certificates. If everyone who reaches the nodes may read and change all data, set `etcd.tls: off` instead. " +
			"Do that on all nodes, restart their agents, and run `quorumd bootstrap --fresh` (docs/tls.md, A cluster without TLS)."},
	"LastVoter": {"`quorumd rejoin` refuses, because no other voter has right data that this node could get.",
		"Keep this node's data. If it is wrong, too, `quorumd explain DataDiffers` shows how to restore a backup."},
	"LeaderTooOld": {do: "Update etcd to the newest 3.5, one member after another."},
	"ClonedDisk": {"The disk has the state that the agent of another node saved on another machine. If the disk also has that node's etcd data, " +
		"the agent archives the data as soon as a member responds. Then it saves a new state for this node. " +
		"The data of a voter stays until that voter serves or is removed, because it can be the voter's only data.",
		"Make images only of machines that have never run the agent. If the disks of two machines were exchanged, put each disk back. " +
			"If the other node is lost, check with `quorumd status` on a member that its voter is down. " +
			"Then take that node from the list, and run `quorumd remove` with its name (docs/nodes.md, Remove a machine, or replace it at another address)."},
	"ForeignData": {meaning: "The data directory has the data of a member that is not in the agent's saved state. If the member belongs to this node, the agent adopts it. " +
		"If the member belongs to another node, the agent archives the data. The data of a voter stays until that voter serves or is removed. " +
		"Until another member responds, the agent cannot know whose data it is, so it waits."},
	"WrongEtcd": {do: "Correct etcd's unit, so that etcd gets the variables of `90-quorumd.conf` and uses this node's data directory, and run `systemctl daemon-reload`. " +
		"Move away the data that the wrong etcd has created, but keep the data of this node's member. " +
		"Then run `systemctl stop quorumd; quorumd forget wrong-etcd; systemctl start quorumd` (docs/operate.md, A wrong etcd)."},
	"GroupUnavailable": {"The agent cannot read the file `fence.json` in `state_dir`, so it does not know this node's cluster. etcd does not start, and the node does not reboot.",
		"Run `quorumd status`, which shows the error and what to do."},
	"ClusterMissing": {"This node has no data, and no member responds. The agents never start a cluster on their own.",
		"If the cluster exists, start etcd on the other nodes, or repair the network to them. " +
			"For the first cluster, start the agents on all nodes, and run `quorumd bootstrap --fresh` on one. If all data is lost, " + restoreSnapshot + startEmpty},
	"Bootstrapping": {"An operator has run `quorumd bootstrap --fresh`. All nodes agree on the new cluster, and save its id. " +
		"Then etcd starts on the node on which the command ran, and the others join one after another.",
		"If this reason stays, run `quorumd status` on the node that it names. That node shows an error, or the nodes whose agents it needs. Start these agents."},
	"AwaitAgreement": {"The agents do not agree yet on a new cluster, or on a plan to restart an etcd without a leader.",
		"If this reason stays, run `quorumd status --verbose`, which shows what is missing. Then run `quorumd status` on the nodes that it names."},
	"PeerURLInUse": {do: "Run `quorumd status --verbose`, which names the member. If this machine replaces that member's machine, take the old name from the list, and run `quorumd remove` with it. " +
		"Otherwise two nodes have the same address: correct the address of one of them."},
	"AwaitMount": {do: "Run `quorumd status --verbose`, which names the mount unit, the path or the volume. Mount what is missing, or unmount what hides the data. If that mount is busy, stop etcd first. " +
		"If the volume is lost, mount an empty one, and the node joins again. If you have changed the mounts on purpose, check that etcd's directories have the complete and newest data of this member, or that you can give that data up. " +
		"Only then run `systemctl stop quorumd; quorumd forget volume; systemctl start quorumd` (docs/operate.md, Late mounts)."},
	"LowDiskSpace": {"The file system of etcd's data directory has less free space than etcd's reserve, or the next backup on it would take some of that reserve. The reserve is the size of the database, and up to 1.5 GB more. " +
		"When the disk is full, etcd stops, and cannot start until there is free space. Its data stays unchanged. With less than 128 MB, a new node does not join. " +
		"If only the reserve is reached, etcd still runs, but its node stores no more backups on that disk, and all nodes warn.",
		"Run `quorumd status`, which names the node. Look for large logs there, also below /var/lib/docker/containers if etcd runs in Docker. Free some space on etcd's file system, or enlarge it. If the warning names the backups, you can also set `backup.url` to a store on another disk. " +
			"The agent and systemd then continue by themselves."},
	"EtcdTooOld": {"etcd on this node is older than the cluster. The node waits.", "Install the cluster's minor version of etcd on this node."},
	"EtcdTooNew": {"etcd on this node is too new for the cluster. Either it is more than one minor version ahead, or it is one minor version ahead and has failed in this cluster. The node waits.",
		"Install the cluster's minor version of etcd on this node, or upgrade the cluster first."},
	"Joining": {meaning: "This node joins the cluster. The agent adds the node's member as a learner, and saves the member's id. `quorumd status --verbose` shows the current step."},
	"Worker":  {meaning: "This node runs no etcd. It only uses the lock."},
	"MemberUnhealthy": {"This node's member or another voter does not serve clients. The agents never remove the voter of another node on their own, because its machine can return.",
		"Run `quorumd status`, which names the voter. Read etcd's journal on its node, and check the disk, the network and etcd's alarms. If the member was added by hand and has no machine, run `quorumd etcdctl member remove ID`. " + replaceMachine},
	"VotersUnhealthy": {do: "Repair the members that do not serve. `quorumd status` lists them. The agents then continue by themselves. " + replaceMachine},
	"QuorumLost": {"There is no leader, and a majority of the members has no data. A restart of etcd cannot help, and the agents start no recovery.",
		"If the data of a node still exists, for example on a disk that is not mounted, bring it back. Otherwise " + restoreSnapshot + startEmpty},
	"LeaderStalled": {do: "Run `quorumd status --verbose`, which names the member. Check the disk of its machine (`etcd_disk_wal_fsync_duration_seconds`, kernel log). " +
		"If the disk does not recover, switch the machine off."},
	"AttemptsExhausted": {do: "Read etcd's journal on each node, and check the network between the members (2380), the certificates of peers, the disks and the memory. " +
		"If etcd has no leader, run `quorumd force-election`, which allows the same number of attempts again. " +
		"If that does not help, stop quorumd and then etcd on all nodes, wait five seconds, and start both on all nodes. If only this node's etcd hangs, restart it while the others are healthy."},
	"VotersMissing": {"There are fewer voters than nodes on the list. Until the missing voters have joined, no node reboots.",
		"If this reason stays, run `quorumd status` on the node that has not joined. If the cluster should be smaller, take that node from the list on all nodes."},
	"AwaitHealthy": {do: "If this reason stays, run `quorumd status --verbose`, which shows the problem, for example a unit that is not active. " +
		"If the node never returns, run `quorumd lock release` with its name on another node."},
	"WrongGroup": {meaning: "A FleetLock client has sent another value than this worker's `reboot.group`."},
	"PortClosed": {"Another node does not respond on a port that the members need. A refused connection counts as a response, so a stopped etcd does not cause this finding.",
		"In each firewall, allow etcd's client and peer port and the agents' port between the members (by default 2379, 2380 and 2382). Check that the other machine runs."},
	"ProductionChecklist": {"This cluster lacks something that a cluster in production should have. The finding never changes the exit code.", "Make the change that `quorumd doctor` names, on all nodes."},
	"EtcdAtRisk":          {do: "Run `quorumd status`. It names the voter that is missing or not healthy. Do not reboot another node."},
	"QuorumdDown": {"An agent has not responded for five minutes. etcd keeps running, but that node does not reboot for updates, and takes no part in a forced election.",
		"On that node, run `systemctl status quorumd` and `journalctl -u quorumd`. " + replaceMachine},
}
