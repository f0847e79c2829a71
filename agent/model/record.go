package model

import (
	"fmt"
	"time"
)

// Record is the state that a node saves to disk, with fsync. The agent saves a change before it
// runs an action that depends on the change.
type Record struct {
	// Instance is the instance that saved the record. If this is not this node's instance, the disk
	// was moved or copied from another instance.
	Instance InstanceID
	// Member and Cluster are this node's ids in etcd. They are saved before etcd first starts as
	// that member.
	Member  MemberID
	Cluster ClusterID
	// EtcdStarted reports whether etcd has written data as this member. If the data directory is empty
	// later, the data was lost.
	EtcdStarted bool
	// Adopted reports whether the member existed before quorumd ran on this node. etcd then keeps the
	// settings of its own unit.
	Adopted bool
	// Volume is where etcd's data directory was when this node got its member, or proposed an initial
	// cluster. If the directory is on another volume now, the member must not start.
	Volume      Volume
	Proposal    *Proposal
	Terminating *TerminationNotice
	// Endpoints are the last known client URLs of members.
	Endpoints []string
	// Reboot is an operator's reboot request, or nil if there is none. The request survives a restart
	// of the agent, and ends with the boot in which it was made.
	Reboot *RebootRequest
	// LastReboot lists the causes for which this node has already rebooted, such as an update, so that
	// it does not reboot for them again. It is nil if there are none.
	LastReboot *LastReboot
	// Undo is the work of pre-reboot.d that no script has undone yet, or nil if there is none.
	Undo *RebootUndo
	// Voters are the last known voters of the cluster.
	Voters []Voter
	// Restart is this node's part in the newest restart plan, or nil if there is none.
	Restart *RestartAttempt
	// SoloRestarts counts the restarts of this node's etcd without a restart plan. It is nil if there
	// were none.
	SoloRestarts *SoloRestarts
	// Recovery is this node's part in the newest recovery of a lost quorum, or nil if there is none.
	Recovery *Recovery
	// WrongStart is the etcd that the agent has started by mistake, or nil if there is none. Only an
	// operator deletes it.
	WrongStart *WrongStart
	// Findings are the results of the comparisons while the data of a voter differs. Otherwise they are
	// nil. A recovery needs them, and cannot repeat the comparison without a quorum.
	Findings Findings
	// Data is the history of this node's data.
	Data DataHistory
}

// Join records this node's new member. The member has the given id in the cluster c, and its data
// directory is on the volume v. The member has not started yet. If id is 0, the node no longer has
// a member.
func (r *Record) Join(id MemberID, c ClusterID, v Volume) {
	r.Member, r.Cluster, r.EtcdStarted, r.Adopted, r.Volume = id, c, false, false, v
}

// PeerURL returns the peer URL that this node's member must have in a new cluster. If the member
// existed before quorumd, it keeps its URL, because etcd's unit keeps its settings. So the URL can
// differ from self.PeerURL, which comes from the configuration.
func (r Record) PeerURL(self Self) string {
	for _, v := range r.Voters {
		if r.Adopted && v.Member == r.Member {
			return v.PeerURL
		}
	}
	return self.PeerURL
}

// SoloRestarts counts how often in a row this agent has restarted only its own member, because that
// member did not respond while the other members had a leader.
type SoloRestarts struct {
	Restarts int
	// Last is when the last restart began.
	Last time.Time
}

// SpotTarget is the prefix of [TerminationNotice.Target] if the notice is a Spot interruption.
const SpotTarget = "Spot:"

// TerminationNotice is the saved termination notice. It prevents the node from joining until AWS
// reports InService again.
type TerminationNotice struct {
	// Since is when this node first saw the notice, by this machine's clock.
	Since time.Time
	// Target is the target state that AWS reported, for example "Terminated", or the Spot
	// interruption, for example "Spot:terminate".
	Target string
	// Voters is the number of voters at that time, or 0 if it is unknown.
	Voters int
}

// Identity has the ids that etcd gives to a member and to its cluster.
type Identity struct {
	Member  MemberID
	Cluster ClusterID
}

// IsZero reports whether both ids are 0, which means that no member is known.
func (i Identity) IsZero() bool { return i == Identity{} }

func (i Identity) String() string { return fmt.Sprintf("member %s of cluster %s", i.Member, i.Cluster) }

// WrongStart describes an etcd that the agent has started, and that then ran as another member or
// in another cluster than expected. While the record has a WrongStart, etcd must not start.
type WrongStart struct {
	// Member and Cluster are the ids that this etcd had.
	Member  MemberID
	Cluster ClusterID
	// Stopped reports whether the agent has stopped this etcd. An etcd that runs later was started by
	// an operator, so the agent does not stop it.
	Stopped bool
}

func (w *WrongStart) Identity() Identity { return Identity{w.Member, w.Cluster} }

// A volume can outlive its instance, and return in a new one. Its member never starts there,
// because the agent cannot prove that no copy of it runs elsewhere. But the volume possibly has the
// newest writes. So while no member responds, the node offers the data: it saves a recovery with
// the cluster's id, but without a member. It then takes part in the comparison of the logs like any
// other survivor.

// OffersData reports whether a record is that of a node with a returned volume.
func (r Record) OffersData() bool { return r.Member == 0 && r.Cluster != 0 }
