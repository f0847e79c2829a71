package peer

import (
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// Lifecycle is the instance's target state and its current state in the group.
type Lifecycle struct {
	// Target is the target lifecycle state, for example InService. It is empty if AWS has not set a
	// target state yet. It is also empty if the agent could not read the target state. The fact
	// "lifecycle" then contains the error.
	Target string `json:"target,omitempty"`
	// State is the instance's state in its group, or empty if the group does not list it.
	State string `json:"state,omitempty"`
	// SpotAction and SpotTime are set during a Spot interruption.
	SpotAction string     `json:"spot_action,omitempty"`
	SpotTime   *time.Time `json:"spot_time,omitempty"`
}

// Group is the Auto Scaling group, or the list of nodes on the platform static.
type Group struct {
	Name     string `json:"name"`
	Desired  int    `json:"desired"`
	Deleting bool   `json:"deleting,omitempty"`
	// LaunchSuspended reports whether the group's process Launch is suspended.
	LaunchSuspended bool `json:"launch_suspended,omitempty"`
	// SuspendedGroup is the name of a group that has too few instances, but cannot launch any,
	// because its process Launch is suspended. Usually it is empty.
	SuspendedGroup string `json:"suspended_group,omitempty"`
	// Suspended are the processes that a replacement needs, and that are suspended in any of the groups.
	Suspended []string `json:"suspended_processes,omitempty"`
	// Blocked has those that keep a group from launching an instance that it needs now.
	Blocked    *Suspension `json:"blocked_by,omitempty"`
	ClusterTag string      `json:"cluster_tag,omitempty"`
	// The next three fields exist only on the platform static. ListHash identifies the list. ListError
	// is why the agent cannot confirm it now. ClusterTag and Replaced are this node's own fence.
	ListHash  string            `json:"list_hash,omitempty"`
	ListError string            `json:"list_error,omitempty"`
	Replaced  []model.ClusterID `json:"replaced,omitempty"`
	// Groups are the names of all groups of the cluster, if there are several.
	Groups    []string   `json:"groups,omitempty"`
	Instances []Instance `json:"instances"`
}

// Suspension names suspended processes of one group.
type Suspension struct {
	Group     string   `json:"group"`
	Processes []string `json:"processes"`
}

// Instance is one instance of the group. EC2 is the instance's state in EC2.
type Instance struct {
	ID    string `json:"id"`
	State string `json:"state"`
	EC2   string `json:"ec2,omitempty"`
}
