package model

import (
	"strings"
	"time"
)

// Request is a request of an operator through the control socket, or of a FleetLock client.
type Request struct {
	ID   string
	Kind RequestKind
	// Client and Group are a FleetLock client's id and group.
	Client, Group string
	// Scripts reports whether scripts must run before a FleetLock client's reboot. Scripts is also
	// set if the agent could not find out whether there are scripts.
	Scripts bool
	// Waits reports whether the operator's command repeats its request after a refusal (quorumd lock
	// acquire --wait). The node then keeps its position in the queue between two requests. If Waits is
	// false, the node must not acquire the lock after a refusal.
	Waits bool
	// The field Why has the reason that the operator gave.
	Why string
	// Instance is the node to remove, or the one whose lock is released (empty for this node). Revision is
	// the revision of the lock when the operator last read it. If Revision is 0, the agent releases
	// the lock only if an operator holds it.
	Instance InstanceID
	Revision int64
	// Slots is the new number of slots of the group.
	Slots int
	// Until is when a pause of reboots ends, or zero if it has no end.
	Until time.Time
	// Snapshot is the snapshot to restore.
	Snapshot StoredSnapshot
	// Newest reports whether the operator has named no snapshot, and expects the newest one.
	// OtherCluster allows a snapshot of another cluster.
	Newest, OtherCluster bool
	// AcceptsGap reports whether the operator has accepted that the log is used only up to Snapshot.Log.
	AcceptsGap bool
	// Abandon lists instances that the recovery treats as terminated, although EC2 cannot terminate
	// them. Their ids are separated by commas.
	Abandon string
	// Discard allows a new, empty cluster although there is evidence of an old one, such as a backup.
	Discard bool
	// Nonce is a random word, which the agent adds. On the platform static, it makes the new cluster's id unique.
	Nonce string
	// Arrived is when the agent got the request, by this machine's clock.
	Arrived time.Time
}

// RequestKind is the kind of a request.
type RequestKind string

// The kinds of requests. If a kind uses further fields of Request, its comment names them.
const (
	// FreshStart deletes the tag of a cluster that no longer exists, so that the group forms a new,
	// empty cluster (quorumd bootstrap --fresh). On the platform static, it starts a [Founding].
	// Fields: Discard, Nonce.
	FreshStart RequestKind = "bootstrap-fresh"
	// RestoreSnapshot starts a new cluster from a backup after all data of the cluster is lost
	// (quorumd recover). Before the agent accepts the request, it reserves the lost cluster in the
	// backup store, so that no other node restores it, too. Fields: Snapshot, Newest,
	// OtherCluster, AcceptsGap, Abandon.
	RestoreSnapshot RequestKind = "restore-snapshot"
	// AllowRecovery allows the agents to continue with the data that is left after the cluster has
	// permanently lost its quorum (quorumd recover, on a node with data). Field: Abandon.
	AllowRecovery RequestKind = "allow-recovery"
	// ForceElection makes the agents restart the members of a cluster without a leader sooner than
	// usual (quorumd force-election).
	ForceElection RequestKind = "force-election"
	// RequestReboot reboots this node as soon as it has the lock (quorumd reboot). The agent accepts
	// the request as soon as it is saved to disk, before the reboot. Field: Why.
	RequestReboot RequestKind = "reboot"
	// CancelReboot cancels a reboot request, if the reboot has not begun.
	CancelReboot RequestKind = "reboot-cancel"
	// RequestDefrag defragments this node's member as soon as the node has the lock (quorumd defrag).
	RequestDefrag RequestKind = "defrag"
	// RequestDefragAll defragments all full members during the NOSPACE alarm, when etcd cannot store
	// the request (quorumd defrag --all).
	RequestDefragAll RequestKind = "defrag-all"
	// CancelDefrag withdraws a RequestDefrag of this node (quorumd cancel).
	CancelDefrag RequestKind = "defrag-cancel"
	// RequestVerify compares the data of all voters (quorumd verify). The agent accepts the request at
	// once, and publishes the result in its status.
	RequestVerify RequestKind = "verify"
	// RequestRejoin replaces this node's member with a new one that gets the leader's data (quorumd
	// rejoin).
	RequestRejoin RequestKind = "rejoin"
	// GiveUpData lets a voter end with its group, although its data ends with the instance (quorumd accept-loss).
	GiveUpData RequestKind = "give-up-data"
	// RemoveNode removes the member of another node that is on no list (quorumd remove). The agent answers
	// when that is done. Field: Instance.
	RemoveNode RequestKind = "remove-node"
	// LockAcquire makes this node acquire the lock on behalf of an operator (quorumd lock acquire).
	// Fields: Why, Waits.
	LockAcquire RequestKind = "lock-acquire"
	// LockRelease releases the lock of any instance (quorumd lock release). Fields: Instance,
	// Revision.
	LockRelease RequestKind = "lock-release"
	// LockSlots sets how many nodes of a workers' group can hold the lock at the same time. Field:
	// Slots.
	LockSlots RequestKind = "lock-slots"
	// PauseReboots pauses the reboots of this node's group (quorumd pause-reboots). Fields: Why, Until.
	PauseReboots RequestKind = "pause-reboots"
	// ResumeReboots ends that pause (quorumd resume-reboots).
	ResumeReboots RequestKind = "resume-reboots"
	// PreReboot and SteadyState are requests of a FleetLock client. With PreReboot, the client
	// acquires the lock before a reboot. With SteadyState, it releases the lock after the reboot.
	// Fields: Client, Group.
	PreReboot   RequestKind = "fleetlock-pre-reboot"
	SteadyState RequestKind = "fleetlock-steady-state"
)

// Abandoned returns the instances in the field Abandon.
func (r Request) Abandoned() (ids []InstanceID) {
	for _, id := range strings.Fields(strings.ReplaceAll(r.Abandon, ",", " ")) {
		ids = append(ids, InstanceID(id))
	}
	return ids
}

// EndsWait reports whether a request for the lock fails at once for this reason, because only another setting
// or another program can end it.
func EndsWait(r Reason) bool { return r == ClusterTooSmall || r == ChangeUnsafe }
