package problem

import "github.com/quorumd/quorumd/agent/model/say"

// This file has the problems of a node that knows no cluster.

var (
	NoClusterYet = situation("NoClusterYet", "MembersUnavailable", allLost, "{this node} has not found a cluster yet"+verdict, wait("Wait, because the agents look for the cluster, or start it"))
	SeeWait      = decide("See what {this node} waits for", given)
	FounderStays = decide("No cluster starts before {node} has left. If nobody needs its data, run '{command}'. To see why it stays, run on it", status)
	Founding     = situation("Founding", "", allLost, "", wait("Wait, because the agents start a new cluster"))

	ClusterMissing    = situation("ClusterMissing", "ClusterMissing", allLost, "", wait("Wait, because the agent asks the other nodes"))
	JoinNeedsOperator = situation("JoinNeedsOperator", "", stateUnknown, "", none)
)

// The questions of a group whose cluster does not respond. Their first text says why there is no cluster.
var (
	RestoreBackup = ClusterMissing.or("{text}[; the newest backup lacks all writes after {time} UTC]", decide("If all members are lost, continue with a backup", "quorumd recover"))
	RepeatRestore = ClusterMissing.or("{text}", decide("If that command has ended, repeat it", "quorumd recover --other-cluster"))
	BackupsMarked = ClusterMissing.or("{text}[, and all its backups are marked, so their data can be wrong]",
		decide("If all members are lost, restore one with 'quorumd recover --snapshot NAME'. To see the names, run", listBackups))
	NoBackup = ClusterMissing.or("{text}[, and backup.url has no backup of it]",
		decide("If all members are lost and you have a snapshot file, run 'quorumd restore FILE'. If you do not need the data, run", discard))
	NoStore    = ClusterMissing.or("{text}[, and backup.url is not set]", NoBackup.Step)
	TagInvalid = ClusterMissing.or("the group's tag quorumd:cluster-id is {name}, which is not the id of a cluster",
		decide("Set the tag to the cluster's id. To see the ids of clusters with backups, run", listBackups))
	TagMissing = ClusterMissing.or("the group has no tag quorumd:cluster-id[, but {text}]",
		decide("If the group had a cluster, set the tag to its id, or run quorumd restore FILE. To start a new, empty cluster instead, run", discard))

	WitnessUnavailable = JoinNeedsOperator.because("WitnessUnavailable", "no cluster starts, because {this node} cannot read {name}[: {error}]",
		decide("Correct this error, and the nodes continue on their own. To check the permissions, run", doctor))
	StoreConflict = JoinNeedsOperator.because("StoreConflict", "{text}[; {text2}]",
		decide("Take the name of the right backup from '"+listBackups+"', or start an empty cluster with '"+discard+"'. To restore the backup, run", "quorumd recover --other-cluster --snapshot NAME"))
	BackupTooNew = JoinNeedsOperator.because("EtcdTooOld", "{text}[; the newest backup is of etcd {name}, and {this node} has etcd {name2}]",
		decide("If all members are lost, launch instances with the backup's version of etcd, with the steps in", explain+"EtcdTooOld"))
	SecondGroup  = JoinNeedsOperator.because("SecondGroup", "{text}", decide("Set that tag. Or, to start a new, empty cluster, run", given))
	TLSUndecided = JoinNeedsOperator.because("TLSUndecided", "no new cluster starts, because {this node} has no certificates, so everyone who reaches etcd could read and change all data",
		decide("Set certificates.ca in quorumd.yaml of all nodes, or etcd.tls: off for a cluster without TLS. For the steps, run", explain+"TLSUndecided"))

	OtherCluster = JoinNeedsOperator.because("OtherCluster", "{text}, so {this node} does not join",
		decide("Leave that cluster as it is. "+sameTag+"If this group is a copy, see", explain+"OtherCluster"))
	CopyWithBackup = OtherCluster.or("{text}[; {text2}, so this group is probably a copy]",
		decide("Leave the other group as it is. "+sameTag+"To start empty, run '"+discard+"'. To copy that cluster's backup, run", "quorumd recover --other-cluster"))
	CopyWithoutBackup = OtherCluster.or(CopyWithBackup.Cause, decide("Leave the other group as it is. "+sameTag+"To start an empty cluster, run", discard))
)

const (
	listBackups = "quorumd backup list"
	sameTag     = "If both hold one cluster, give them the same tag quorumd:cluster. "
	joinServing = "To archive this data and join the cluster that serves, run on {this node}"
)

// The questions of a listed node.
var (
	NoClusterStarted = ClusterMissing.or("no listed node has data, and no cluster has started",
		decide("If these machines replace a lost cluster, restore its backup instead (quorumd explain ClusterMissing). To start a new, empty cluster, run on one node", "quorumd bootstrap --fresh"))
	NoMemberResponds = ClusterMissing.or("{this node} has no data, and no member responds[; {text}]",
		decide("Check that the other nodes run etcd, and can be reached. If all data is lost, run 'quorumd restore --latest --others-stopped' on one node, with the steps in", explain+"ClusterMissing"))
	FoundingBlocked = ClusterMissing.or(NoMemberResponds.Cause,
		decide("Correct this. A new cluster needs the agents of all nodes, and no data on any. To start one, or to restore a snapshot, follow the steps in", explain+"ClusterMissing"))

	ClusterUnconfirmed = JoinNeedsOperator.because("ClusterUnconfirmed", "members of cluster {id} respond, but the agents of too few listed nodes belong to it",
		decide("Start the other agents. Or, if this is the right cluster, run on {this node}", joinRestored))
	DataReplaced  = JoinNeedsOperator.because("ClusterReplaced", "{this node}'s data is of cluster {id}, which a restore has replaced", run(joinServing, joinRestored))
	NothingToJoin = DataReplaced.or(DataReplaced.Cause+", and no node has the new cluster's data", decide("Restore the cluster again, with the steps in", explain+"ClusterMissing"))
	DataOfOther   = JoinNeedsOperator.because("TagConflict", "{this node} belongs to cluster {id}, but its data is of cluster {id2}", decide(joinServing, joinRestored))
	NoOwnMember   = JoinNeedsOperator.because("EtcdHasOwner", "{text}",
		decide("If {this node} should have no member, disable its agent. Otherwise let etcd's owner add one, with the steps in", ownersSteps))
)

// What a listed node has against a new cluster.
const (
	AgentDown       say.Phrase = "the agent of {node} does not respond"
	AgentNotAsked   say.Phrase = "the agent of {node} has not responded yet"
	ListUnread      say.Phrase = "the agent of {node} has not read its list and its fence: run " + status + " there"
	AgentRefuses    say.Phrase = "certificates prevent requests to the agent of {node}: all nodes need the same CA, and the right time"
	AgentHasOtherCA say.Phrase = "certificates prevent requests to the agent of {node}: a node has another CA, so give all nodes the same file in certificates.ca"
	AgentTooOld     say.Phrase = "the agent of {node} does not report whether it can take part: it needs this version of quorumd"
	HasData         say.Phrase = "{node} has etcd data of cluster {id}"
	MayHaveData     say.Phrase = "{node} possibly has etcd data"
	StartsCluster   say.Phrase = "{node} already starts cluster {id}"
	HadCluster      say.Phrase = "{node} has belonged to cluster {id}"
)
