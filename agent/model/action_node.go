package model

import (
	"slices"
	"strings"
	"time"
)

// StartEtcd allows systemd to start etcd from now on, and starts etcd.
type StartEtcd struct {
	// TLS is set only as a part of [ApplyChange].
	TLS TLSStage
	// New reports whether this is the first start of an initial cluster
	// (initial-cluster-state=new).
	New bool
	// Initial are the members for etcd's initial-cluster, including this node's member.
	Initial []InitialMember
	// Token is the initial cluster token, or empty if New is false.
	Token string
}

func (StartEtcd) Kind() string            { return "start-etcd" }
func (a StartEtcd) Key() string           { return a.Kind() }
func (StartEtcd) ChangedSources() Sources { return SetOf(SourceUnit, SourceData) }
func (StartEtcd) VoteCost() VoteCost      { return CanCostVote }

// Peers returns the peer URLs of the initial members, as a text that does not depend on their order.
func (a StartEtcd) Peers() string {
	var urls []string
	for _, m := range a.Initial {
		urls = append(urls, m.PeerURL)
	}
	slices.Sort(urls)
	return strings.Join(urls, ",")
}

// InitialMember is one entry of etcd's initial-cluster.
type InitialMember struct {
	Name    string
	PeerURL string
}

// StopEtcd stops etcd, and prevents systemd from starting it again, even after a reboot. If Pause
// is set, systemd can still start etcd. So etcd runs again after a reboot, or when an operator
// starts it, even if the agent has failed.
type StopEtcd struct{ Pause bool }

func (StopEtcd) Kind() string            { return "stop-etcd" }
func (a StopEtcd) Key() string           { return a.Kind() }
func (StopEtcd) ChangedSources() Sources { return SetOf(SourceUnit, SourceData) }
func (StopEtcd) VoteCost() VoteCost      { return CanCostVote }

// SaveSnapshot saves a snapshot of this node's etcd before etcd restarts for a [RestartPlan]. Plan
// is the plan's id.
type SaveSnapshot struct{ Plan string }

func (SaveSnapshot) Kind() string            { return "save-snapshot" }
func (a SaveSnapshot) Key() string           { return a.Kind() + "/" + a.Plan }
func (SaveSnapshot) ChangedSources() Sources { return 0 }
func (SaveSnapshot) VoteCost() VoteCost      { return LeavesVotes }

// RestartEtcd restarts etcd. systemd runs the stop and the start as one job, so etcd starts again
// even if the agent fails in between.
type RestartEtcd struct {
	// Plan is the id of the [RestartPlan], or election.SingleRestart if the agent restarts only its own member.
	Plan string
	// Initial are the members for etcd's initial-cluster.
	Initial []InitialMember
}

func (RestartEtcd) Kind() string            { return "restart-etcd" }
func (a RestartEtcd) Key() string           { return a.Kind() + "/" + a.Plan }
func (RestartEtcd) ChangedSources() Sources { return SetOf(SourceUnit, SourceData, SourceLocalEtcd) }
func (RestartEtcd) VoteCost() VoteCost      { return CanCostVote }

// ArchiveData moves the content of the data directory to the archive. etcd must be stopped. The
// field Why becomes part of the archive's name.
type ArchiveData struct{ Why string }

func (ArchiveData) Kind() string            { return "archive-data" }
func (a ArchiveData) Key() string           { return a.Kind() }
func (ArchiveData) ChangedSources() Sources { return SetOf(SourceData) }
func (ArchiveData) VoteCost() VoteCost      { return CanCostVote }

// Defragment removes the free space from the database file of this node's member. Its [Result] is a
// [Defragmentation].
type Defragment struct {
	ClientURL string
	// If Offline is set, the agent stops etcd, replaces the file with a copy, and starts etcd again.
	// The member's clients then move to other members. If the agent finds that it cannot replace the
	// file, it leaves etcd running, as without Offline. etcd then does the work, and its clients wait.
	Offline bool
	// The field Why tells why Offline is not set. It is only for the log, and can be empty.
	Why string
}

// DefragTimeout limits a [Defragment]. It is enough for a database of 8 GB, the most that etcd recommends, on a slow disk.
const DefragTimeout = 10 * time.Minute

// DefragOffline is the text of a [Defragmentation] that has stopped etcd.
const DefragOffline = "offline"

// DefragOnline describes a defragmentation that leaves etcd running, and why it does.
func DefragOnline(why string) string {
	if why == "" {
		return "online"
	}
	return "online, so the member's clients wait: " + why
}

// EndDefragRequest ends the request of quorumd defrag --all for this node's member, if there is one.
// Err is why the member was not defragmented, or empty after a success.
type EndDefragRequest struct{ Err string }

func (EndDefragRequest) Kind() string            { return "end-defrag-request" }
func (a EndDefragRequest) Key() string           { return a.Kind() }
func (EndDefragRequest) ChangedSources() Sources { return SetOf(SourceLock) }
func (EndDefragRequest) VoteCost() VoteCost      { return LeavesVotes }

func (Defragment) Kind() string       { return "defragment" }
func (Defragment) VoteCost() VoteCost { return CanCostVote }
func (a Defragment) Key() string      { return a.Kind() }
func (a Defragment) ChangedSources() Sources {
	if a.Offline {
		return SetOf(SourceHealth, SourceLocalEtcd, SourceUnit, SourceData)
	}
	return SetOf(SourceHealth, SourceLocalEtcd)
}

// Reboot reboots the machine through logind.
type Reboot struct{ Why string }

func (Reboot) Kind() string            { return "reboot" }
func (a Reboot) Key() string           { return a.Kind() }
func (Reboot) ChangedSources() Sources { return SetOf(SourceLogin) }
func (Reboot) VoteCost() VoteCost      { return CanCostVote }
