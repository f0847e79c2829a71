package peer

import (
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// Record is the state that the agent has saved to disk. If Record.Instance differs from
// Status.Instance, the disk is a copy from another instance, and the record must be ignored.
type Record struct {
	Instance string          `json:"instance,omitempty"`
	Member   model.MemberID  `json:"member,omitempty"`
	Cluster  model.ClusterID `json:"cluster,omitempty"`
	// EtcdStarted means that etcd has written data as this member.
	EtcdStarted bool `json:"ran,omitempty"`
	// Adopted means that the member ran before quorumd was installed.
	Adopted     bool               `json:"adopted,omitempty"`
	Proposal    *Proposal          `json:"promise,omitempty"`
	Terminating *TerminationNotice `json:"leaving,omitempty"`
	Recovery    *Recovery          `json:"recovery,omitempty"`
}

// Recovery is the newest recovery of a lost quorum.
type Recovery struct {
	LostCluster model.ClusterID    `json:"lost_cluster"`
	Terminated  []model.InstanceID `json:"terminated"`
	// Abandoned are the instances that an operator has abandoned.
	Abandoned []model.InstanceID `json:"abandoned,omitempty"`
	// Agreed reports whether this node has seen that all surviving instances take part in the
	// recovery.
	Agreed bool `json:"agreed"`
	// Survivors are the other instances that take part. The list is empty until Agreed is true.
	Survivors []model.InstanceID `json:"survivors,omitempty"`
	// LogEnd is where the log of this node ended, as TERM.INDEX. It is empty if the agent has not read
	// the log yet.
	LogEnd string `json:"log_end,omitempty"`
	// LeftTo is the other instance that makes the new cluster from its data. It is empty if this node
	// uses its own data or has not chosen an instance yet.
	LeftTo model.InstanceID `json:"left_to,omitempty"`
	// Allowed reports whether an operator has allowed the recovery.
	Allowed bool `json:"allowed,omitempty"`
	// Snapshot is the name of the backup that this node restores. It is empty if the recovery uses a
	// member's data.
	Snapshot string `json:"snapshot,omitempty"`
	// Disks is what this node has read of the data volumes.
	Disks model.RecoveryDisks `json:"disks,omitzero"`
	Done  time.Time           `json:"done,omitzero"`
}

// Proposal is the list of members with which this node proposes to start the initial cluster.
type Proposal struct {
	Group   string                 `json:"group"`
	Members []model.ProposedMember `json:"members"`
	// Hash identifies the proposal by its content.
	Hash      string `json:"hash"`
	Withdrawn bool   `json:"withdrawn"`
	Committed bool   `json:"committed"`
}

// TerminationNotice is the saved notice that the instance is terminating.
type TerminationNotice struct {
	Since  time.Time `json:"since"`
	Target string    `json:"target"`
}
