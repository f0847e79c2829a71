package explain

import (
	"cmp"
	"slices"
	"strings"

	"github.com/quorumd/quorumd/agent/model/problem"
)

// leftToOwner are the reasons and alerts with a step that needs etcd's unit, or that lets the agents change the members.
var leftToOwner = strings.Fields(`MemberUnclear AgentsUnreachable TagConflict ClonedDisk UnexpectedEtcd WrongEtcd DataDirUnavailable ClusterMissing
	WitnessUnavailable StoreConflict OtherCluster SecondGroup TLSUndecided PeerURLInUse Electing NoLeader Recovering
	ForceElectionDisabled ForceElectionCooldown RestartingEtcd AttemptsExhausted Rejoining ChangeFailed
	ChangeUnsafe ClusterUnconfirmed ClusterReplaced UnlistedVoter EtcdRestartsExhausted QuorumdDown`)

// aboutCrashes are the words after whose remedy the operator waits for the next start of etcd.
var aboutCrashes = strings.Fields(`OutOfMemory MemberUnstable RepeatedCrashes EtcdFailing`)

// These steps are part of several descriptions.
const (
	backOff = "After repeated crashes, the kubelet waits for up to five minutes before the next start. `systemctl restart kubelet` ends that wait, and stops no pod."
	podsLog = "With kubeadm, etcd's log is in `/var/log/pods/kube-system_etcd-*/etcd/`. "
	// removeByHand is for a member whose own node cannot remove it.
	removeByHand   = "`quorumd etcdctl member remove ID` on a healthy node. "
	joinAgain      = "Then run `kubeadm reset` on the node, or take a new machine, and run `kubeadm join --control-plane`."
	replaceByOwner = "Run `quorumd status`, which names the voter and its id. " + podsLog + "If its machine or its data is lost, and the others have a quorum, run " + removeByHand + joinAgain
	endFailedJoin  = "If `kubeadm join` still runs, wait for it. If it has failed, remove the learner, whose id `quorumd status` shows: run " + removeByHand + joinAgain
)

// ownerTexts replace the texts that promise a repair by the agents. An empty text stays as it is.
var ownerTexts = map[string]struct{ meaning, do string }{
	"MemberJoining": {"The member list has a learner. No node gets the lock, and no other one can join, until etcd's owner has promoted or removed it. The agents do neither.", endFailedJoin},
	"CatchingUp":    {"This node's member is a learner. Only etcd's owner promotes it.", endFailedJoin},
	"LearnerStuck": {"The member list has had a learner for five minutes. kubeadm promotes a learner only during `kubeadm join`, so one from a failed join stays. " +
		"Until it is removed, no node gets the lock, and no other one can join.", endFailedJoin},
	"MemberUnhealthy": {"This node's member or another voter does not serve clients. The agents neither restart nor remove it.", replaceByOwner},
	"AwaitMount": {"A mount has come or gone, and etcd's data has gone with it. That data probably still exists. The kubelet can have started an empty etcd in its place.",
		"Run `quorumd status`, which names the path. Move etcd.yaml out of `/etc/kubernetes/manifests`, and wait until etcd has ended. Mount what is missing, or unmount what hides the data. Then move etcd.yaml back. " +
			"If the old disk is lost, or you give its data up, run `systemctl stop quorumd; quorumd forget volume; systemctl start quorumd`, and follow `quorumd status`."},
	"VotersUnhealthy": {do: replaceByOwner},
	"EtcdUnresponsive": {"This node's etcd accepts no requests, while the other members have a leader. The agent does not restart it. The kubelet does if etcd's liveness probe keeps failing.",
		"Check the disk and the memory of this node. " + podsLog + "If etcd keeps hanging, restart it (docs/kubernetes.md, Restart etcd, or renew its certificates)."},
	"QuorumLost": {do: "If the data of enough members still exists, for example on a machine that is off, bring it back. Otherwise restore the data directory of an intact member, or else a backup (docs/kubernetes.md, Restore a backup). " +
		"Do not empty a data directory while etcd's manifest is in its place, because the kubelet can then start a new, empty cluster."},
	"LowDiskSpace": {"etcd's file system has less free space than etcd's reserve, or the next backup would take some of the space that etcd or the kubelet needs. " +
		"The kubelet evicts pods at its limits, by default below 15 % of free space or 5 % of free inodes. So the backups leave these limits free, and etcd's reserve above them. " +
		"If no more backups fit, etcd still runs, but its node stores none on that disk, and all nodes warn.",
		"Run `quorumd status`, which names the node, and check `df -h` and `df -i` there. Free some space, or enlarge the disk. `crictl rmi --prune` deletes unused images, " +
			"which the kubelet keeps until the disk reaches `imageGCHighThresholdPercent`. If the warning names the backups, you can also set `backup.url` to a bucket, or to a directory on another disk. " +
			"The agent then continues by itself."},
}

// WithOwner returns the entries for a node whose etcd has an owner.
func WithOwner(entries []Entry) []Entry {
	entries = slices.Clone(entries)
	for i, e := range entries {
		if slices.Contains(leftToOwner, e.Name) {
			e.Do = "Run `quorumd status`, which names the next step. Another program owns etcd on this node, so use it to restart etcd, " +
				"to replace a member, or to restore a backup: `quorumd explain EtcdHasOwner` has the steps."
		}
		t := ownerTexts[e.Name]
		entries[i].Meaning, entries[i].Do = cmp.Or(t.meaning, e.Meaning), cmp.Or(t.do, string(problem.Warning(e.Name).Do.Owner), e.Do)
		if slices.Contains(aboutCrashes, e.Name) {
			entries[i].Do += " " + backOff
		}
	}
	return entries
}
