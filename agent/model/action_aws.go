package model

import "strings"

// WriteTag writes the cluster's id to the group's tag quorumd:cluster-id, or [NewClusterTag] if
// Cluster is 0. WriteTag fails if the tag has the id of another cluster.
type WriteTag struct {
	Cluster ClusterID
	// Detached lists the ids of detached instances, separated by spaces. In the tag, they follow the
	// cluster's id, see [Group.Detached]. If Cluster is 0, Detached has the [Permit].
	Detached string
}

// Key separates the write of a [Permit] from the write of a cluster's id. Otherwise a node that has
// just written the permit would wait for AWS to show an id that it has not written yet.
func (a WriteTag) Key() string {
	if a.Cluster == 0 && a.Detached != "" {
		return a.Kind() + "/permit"
	}
	return a.Kind()
}

// Value returns the tag's value.
func (a WriteTag) Value() string {
	if a.Cluster == 0 {
		return strings.TrimSpace(NewClusterTag + " " + a.Detached)
	}
	v := strings.TrimSpace(a.Cluster.String() + " " + a.Detached)
	if len(v) > maxTag { // keep the cluster's id, and as many instances as fit
		v = v[:strings.LastIndexByte(v[:maxTag+1], ' ')]
	}
	return v
}

func (WriteTag) Kind() string            { return "write-tag" }
func (WriteTag) ChangedSources() Sources { return SetOf(SourceGroup) }
func (WriteTag) VoteCost() VoteCost      { return LeavesVotes }

// NewClusterTag is a special value of the tag quorumd:cluster-id. With a [Permit] after it, it allows
// a group to form a new, empty cluster. Later, the id of the new cluster replaces it. Without a
// permit, it allows that only next to another group with the same launch template or cluster name.
const NewClusterTag = "new"

// maxTag is AWS's limit for the value of a tag, in characters.
const maxTag = 256

// WriteName writes the IP addresses of voters to the DNS name that clients use for etcd. Addresses
// is a list such as "10.0.0.1,10.0.0.2". The action's [Result] is a [NameWritten].
type WriteName struct{ Addresses string }

func (WriteName) Kind() string            { return "write-name" }
func (a WriteName) Key() string           { return a.Kind() }
func (WriteName) ChangedSources() Sources { return 0 }
func (WriteName) VoteCost() VoteCost      { return LeavesVotes }

// WriteImage makes new instances start with the operating system release in the field OS. It writes
// the id of the image (AMI) that has this release to the SSM parameter that the launch template
// reads. It never replaces an image with an older one.
type WriteImage struct{ OS string }

func (WriteImage) Kind() string            { return "write-image" }
func (a WriteImage) Key() string           { return a.Kind() }
func (WriteImage) ChangedSources() Sources { return 0 }
func (WriteImage) VoteCost() VoteCost      { return LeavesVotes }

// DeleteTag deletes the group's tag quorumd:cluster-id. It fails if the tag no longer has the value
// in the field Value.
type DeleteTag struct{ Value string }

func (DeleteTag) Kind() string            { return "delete-tag" }
func (a DeleteTag) Key() string           { return a.Kind() }
func (DeleteTag) ChangedSources() Sources { return SetOf(SourceGroup) }
func (DeleteTag) VoteCost() VoteCost      { return LeavesVotes }

// TagInstance writes the cluster's id to the tag quorumd:member of this EC2 instance. The tag shows
// that the instance can have a voter of that cluster.
type TagInstance struct{ Cluster ClusterID }

func (TagInstance) Kind() string            { return "tag-instance" }
func (a TagInstance) Key() string           { return a.Kind() + "/" + a.Cluster.String() }
func (TagInstance) ChangedSources() Sources { return SetOf(SourceTagged) }
func (TagInstance) VoteCost() VoteCost      { return LeavesVotes }

// ReplaceTag replaces the cluster's id in the tag quorumd:cluster-id of every group of the cluster.
// The action makes a single call to AWS, so no group is ever without the tag. In a group without
// the tag, new nodes could start an empty cluster.
type ReplaceTag struct{ Old, New ClusterID }

func (ReplaceTag) Kind() string            { return "replace-tag" }
func (a ReplaceTag) Key() string           { return a.Kind() + "/" + a.New.String() }
func (ReplaceTag) ChangedSources() Sources { return SetOf(SourceGroup) }
func (ReplaceTag) VoteCost() VoteCost      { return CanCostVote }

// CompleteHook completes a lifecycle hook of this instance.
type CompleteHook struct {
	Hook   string
	Result HookResult
}

func (CompleteHook) Kind() string            { return "complete-hook" }
func (a CompleteHook) Key() string           { return CompleteKey(a.Hook) }
func (CompleteHook) ChangedSources() Sources { return 0 }
func (CompleteHook) VoteCost() VoteCost      { return CanCostVote }

// HookResult is the result of a completed hook.
type HookResult string

// The results that AWS defines.
const (
	Continue HookResult = "CONTINUE"
	Abandon  HookResult = "ABANDON"
)

// CompleteKey returns the key in View.Outcomes for the completion of a hook.
func CompleteKey(hook string) string { return "complete-hook/" + hook }
