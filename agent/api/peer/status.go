package peer

import (
	"time"

	"github.com/quorumd/quorumd/agent/model"
)

// Version is the version of the status format.
const Version = 1

// Status contains an agent's observations and its newest decision.
type Status struct {
	Version int `json:"version"`
	// AgeSeconds is the age of the decision when the agent sent the status.
	AgeSeconds float64 `json:"age_seconds"`

	// Platform is the value of the key platform.kind.
	Platform string `json:"platform,omitempty"`
	Instance string `json:"instance"`
	// ClusterName is part of the cluster's keys in etcd: /quorumd/<ClusterName>/.
	ClusterName string `json:"cluster_name,omitempty"`
	Machine     string `json:"machine,omitempty"`
	Boot        string `json:"boot,omitempty"`
	// OS is the version of the operating system, and Quorumd the version of the agent.
	OS        string `json:"os,omitempty"`
	Quorumd   string `json:"quorumd,omitempty"`
	PeerURL   string `json:"peer_url,omitempty"`
	ClientURL string `json:"client_url,omitempty"`
	// KnowsPause is always true. An agent of 2a3e840c does not defragment a full database next to a peer without it.
	KnowsPause bool `json:"knows_pause,omitempty"`

	Record Record `json:"record"`
	// HasData reports whether etcd's data directory contains data. It is null if that is unknown.
	HasData *bool `json:"has_data"`
	Etcd    Etcd  `json:"etcd"`
	// Restart is the newest plan to restart etcd because there was no leader, or null.
	Restart *RestartAttempt `json:"election,omitempty"`

	// Readiness is set only on the platform static, while no member responds.
	Readiness *Readiness `json:"readiness,omitempty"`

	// Space is set only during a NOSPACE alarm.
	Space *Space `json:"space,omitempty"`

	// Cluster is the state of the cluster as this agent observes it.
	Cluster Cluster `json:"cluster"`
	// ServesSince is since when this agent has seen the cluster serve without an outage.
	ServesSince time.Time `json:"serves_since,omitzero"`
	// Returns are the voters that this agent has seen return from an unplanned absence in the last five minutes.
	Returns []model.Return `json:"returns,omitempty"`
	// Fault is missing if this node needs no operator.
	Fault *Fault `json:"fault,omitempty"`

	Lifecycle Lifecycle `json:"lifecycle"`
	// Group is null if the agent has not read the group yet.
	Group    *Group   `json:"group"`
	Decision Decision `json:"decision"`
	// Facts contains the age and the last error of each observation. Members, Lock and Group can be
	// out of date, so check their facts before you use them.
	Facts   []Fact   `json:"facts"`
	Members *Members `json:"members"`
	Lock    *Lock    `json:"lock"`
	Backups *Backups `json:"backups,omitempty"`
	// Database is missing until a member has reported its size.
	Database *Database `json:"database,omitempty"`
	// Breaks are the times at which the data went back under this cluster's id. The oldest is first.
	Breaks []model.Break `json:"breaks,omitempty"`
	// OpenRecoveries wait for quorumd accept-loss. The newest is first.
	OpenRecoveries []OpenRecovery `json:"open_recoveries,omitempty"`
	// Verify is missing until the agent knows of a comparison.
	Verify *Verify `json:"verify,omitempty"`
	// CAAnswer is missing unless the CA is in an SSM parameter.
	CAAnswer *CAAnswer `json:"ca_answer,omitempty"`
	// Settings has checksums, see [model.View]. It is missing on a worker.
	Settings map[string]string `json:"settings,omitzero"`
	// Agents are the other agents, as observed by this agent.
	Agents []Agent `json:"agents"`
}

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

// Etcd is the state of etcd on this node.
type Etcd struct {
	Version string `json:"version,omitempty"`
	// Unit is null if systemd did not respond. Health is null if etcd did not respond.
	Unit   *Unit   `json:"unit"`
	Health *Health `json:"health"`
	// DataMember is the member whose data is on disk, or 0 if that is unknown.
	DataMember model.MemberID `json:"data_member,omitempty"`
	// DataCluster is the cluster whose data is on disk, or 0 if that is unknown.
	DataCluster model.ClusterID `json:"data_cluster,omitempty"`
	// DataDir is etcd's data directory.
	DataDir string `json:"data_dir,omitempty"`
	// LocalEtcd is null if it was not read.
	LocalEtcd *LocalEtcd `json:"pulse,omitempty"`
	// Crashes is how often etcd has crashed since it last ran for five minutes.
	Crashes int `json:"crashes,omitempty"`
	// NewConfig is set while etcd keeps failing, and the agent has not read its changed settings in quorumd.yaml.
	NewConfig bool `json:"new_config,omitempty"`
	// Links is missing if the agent cannot read them.
	Links *Links `json:"links,omitempty"`
	// Vitals is missing on a worker.
	Vitals *Vitals `json:"vitals,omitempty"`
	// Change is missing if the agent cannot read etcd's unit.
	Change *Change `json:"change,omitempty"`
	// WrongPeerURL is set only if the member's peer URL does not lead to this node.
	WrongPeerURL model.WrongPeerURL `json:"wrong_peer_url,omitzero"`
}

// Unit is the state of a systemd unit, as systemd reports it.
type Unit struct {
	Load   string `json:"load"`
	Active string `json:"active"`
	Sub    string `json:"sub"`
}

// Health is the state that a member reports.
type Health struct {
	Member    model.MemberID  `json:"member,omitempty"`
	Cluster   model.ClusterID `json:"cluster,omitempty"`
	Leader    model.MemberID  `json:"leader,omitempty"`
	Term      uint64          `json:"term"`
	Committed uint64          `json:"committed"`
	Applied   uint64          `json:"applied"`
	Learner   bool            `json:"learner"`
	// Serves reports whether a linearizable read succeeded.
	Serves  bool     `json:"serves"`
	Alarms  []string `json:"alarms,omitempty"`
	Version string   `json:"version,omitempty"`
}

// Values of Alarms.
const (
	AlarmNoSpace = "NOSPACE"
	AlarmCorrupt = "CORRUPT"
)

// Cluster is the state of the cluster for operators; see [model.Summary].
type Cluster struct {
	// State is "ok", "degraded", "at-risk", "down" or "unknown".
	State   string    `json:"state"`
	Since   time.Time `json:"since,omitzero"`
	Voters  int       `json:"voters"`
	Healthy int       `json:"healthy"`
	// Desired is how many voters the Auto Scaling groups should have, or 0 if that is unknown. MayFail
	// is how many more voters can fail while etcd still accepts writes.
	Desired int `json:"desired"`
	MayFail int `json:"may_fail"`
	// Text describes the state in one sentence. Reason is a word for `quorumd explain`.
	Text   string `json:"text,omitempty"`
	Reason string `json:"reason,omitempty"`
	// Situation is the name under which the runbook lists Text and Do, and Runbook is the URL of its
	// section. Both are empty if there is nothing to do.
	Situation string `json:"situation,omitempty"`
	Runbook   string `json:"runbook,omitempty"`
	// Do is what an operator should do, and Command is the command for that. Both can be empty.
	Do      string `json:"do,omitempty"`
	Command string `json:"command,omitempty"`
	Advice  Advice `json:"advice,omitzero"`
	// Backup is the name of the backup that `quorumd recover` would restore, if all members are lost.
	// BackupComplete reports whether it contains all writes.
	Backup         string `json:"backup,omitempty"`
	BackupComplete bool   `json:"backup_complete,omitempty"`
	// Local reports whether Text and Do are about a fault of this agent's own node.
	Local bool `json:"local,omitempty"`
	// Diagnosis is missing if there is nothing to do, or if a text was cut.
	Diagnosis *Diagnosis `json:"diagnosis,omitempty"`
}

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

// Decision is the agent's newest decision.
type Decision struct {
	Sequence uint64    `json:"sequence"`
	Time     time.Time `json:"time"`
	// Action is the action that the agent has begun after this decision, or empty. Concern is the
	// purpose of the action, such as leaving or rebooting.
	Action  string `json:"action,omitempty"`
	Concern string `json:"concern,omitempty"`
	// Coordinator reports whether this agent is the coordinator, which maintains the whole cluster.
	// For example, it removes dead members.
	Coordinator bool      `json:"steward"`
	Concerns    []Verdict `json:"concerns"`
	// Warnings are problems that an operator should check. No decision depends on them.
	Warnings []Warning `json:"warnings,omitempty"`
	// InFlight is the running action, even if it began after an earlier decision.
	InFlight *InFlight `json:"in_flight,omitempty"`
	Outcomes []Outcome `json:"receipts,omitempty"`
	// Writes are the agent's recent attempts to write the DNS record, tags, the image and backups.
	Writes []Write `json:"writes,omitempty"`
}

// Verdict is the decision about one concern of the agent, such as joining or rebooting.
type Verdict struct {
	Concern string `json:"concern"`
	Reason  string `json:"reason"`
	Detail  string `json:"detail,omitempty"`
	// Label is set only for the status page, and only if [Status.Label] differs from the concern and
	// its reason.
	Label string `json:"label,omitempty"`
}

// Warning is a problem that an operator should check.
type Warning struct {
	Name   string `json:"name"`
	Detail string `json:"detail"`
	// Command is the command with which Detail ends, if it has one.
	Command string `json:"command,omitempty"`
}

// InFlight is a running action.
type InFlight struct {
	Action  string    `json:"action"`
	Started time.Time `json:"started"`
}

// Fact describes one observation, for example the last read of the member list.
type Fact struct {
	Name string `json:"name"`
	// Observed reports whether any attempt has succeeded. AgeSeconds is the age of the last success.
	Observed   bool    `json:"observed"`
	AgeSeconds float64 `json:"age_seconds,omitempty"`
	// Error is the error of the newest attempt.
	Error string `json:"error,omitempty"`
	// TimedOut reports whether that attempt has got no response in time.
	TimedOut bool `json:"timed_out,omitempty"`
}

// Known reports whether the newest attempt succeeded.
func (f Fact) Known() bool { return f.Observed && f.Error == "" }

// Members is the last known member list.
type Members struct {
	Cluster model.ClusterID `json:"cluster,omitempty"`
	// Replaced are the lost clusters that this cluster has replaced.
	Replaced []model.ClusterID `json:"replaced,omitempty"`
	List     []Member          `json:"list"`
}

// Voters returns the number of voters, or 0 without a member list.
func (m *Members) Voters() (n int) {
	if m == nil {
		return 0
	}
	for _, one := range m.List {
		if !one.Learner {
			n++
		}
	}
	return n
}

// Find returns the member with an id. The list can be nil.
func (m *Members) Find(id model.MemberID) (Member, bool) {
	if m != nil {
		for _, one := range m.List {
			if one.ID == id {
				return one, true
			}
		}
	}
	return Member{}, false
}

// Member is one member, with its health as observed by this agent.
type Member struct {
	ID model.MemberID `json:"id"`
	// Instance is the member's instance, or empty if it is unknown.
	Instance   string   `json:"instance,omitempty"`
	Started    bool     `json:"started"`
	Learner    bool     `json:"learner"`
	PeerURLs   []string `json:"peer_urls"`
	ClientURLs []string `json:"client_urls,omitempty"`
	// Health is null if it is unknown. HealthError is then the reason, if there is one.
	Health      *Health `json:"health"`
	HealthError string  `json:"health_error,omitempty"`
	// Data is "wrong" or "disputed" if the member's data differs from that of another one. Otherwise it is empty.
	Data model.DataState `json:"data,omitempty"`
	// Change is missing unless the member's own agent reports it.
	Change *Change `json:"change,omitempty"`
}

// Lock is the lock of one group of nodes. A node holds it while it reboots or leaves. In the status
// of a worker, Queue is not complete, because the agent reads only a part of the queue.
type Lock struct {
	Group      string   `json:"group,omitempty"`
	Slots      int      `json:"slots"`
	Holders    []Holder `json:"holders"`
	LeaveQueue []Waiter `json:"leaving"`
	Queue      []Waiter `json:"queue"`
	// Defrags contains the members that quorumd defrag --all has not defragmented yet, or could not
	// defragment.
	Defrags []Defrag `json:"defrags,omitempty"`
	// Restarts has the requests of the last quorumd restart.
	Restarts []RestartRequest `json:"restarts,omitempty"`
	// Pause is missing unless reboots are paused.
	Pause *Pause `json:"pause,omitempty"`
}

// Defrag is an operator's request to defragment the member of an instance.
type Defrag struct {
	Instance string `json:"instance"`
	// Error is the error of a failed defragmentation, which is not repeated.
	Error string `json:"error,omitempty"`
}

// Waiter is a node that waits for a slot. In [Lock], the first waiter is the next one to acquire a
// slot.
type Waiter struct {
	Instance string `json:"instance"`
	// Reason is why the node needs the lock. Since is when it began to wait, by its own clock. Both
	// are empty if the agent does not know them.
	Reason string    `json:"reason,omitempty"`
	Since  time.Time `json:"since,omitzero"`
}

// Holder is the holder of one slot.
type Holder struct {
	Slot     int            `json:"slot"`
	Instance string         `json:"instance"`
	Member   model.MemberID `json:"member,omitempty"`
	Reason   string         `json:"reason"`
	Phase    string         `json:"phase"`
	// Client is the FleetLock client that the lock is for. Why is a text for display.
	Client string    `json:"client,omitempty"`
	Why    string    `json:"why,omitempty"`
	Since  time.Time `json:"since"`
	// Revision changes whenever the slot changes. `quorumd lock release` sends the revision that
	// the operator has seen, so that it cannot release the lock of a later holder by mistake.
	Revision int64 `json:"revision,omitempty"`
}

// Agent is another agent, as observed by the agent that sends the status.
type Agent struct {
	Instance string `json:"instance"`
	// URL is the base URL of the other agent's status, or empty if that agent's address is unknown.
	URL string `json:"url,omitempty"`
	// EC2 is the state of the other agent's instance in EC2, if known.
	EC2 string `json:"ec2,omitempty"`
	// Answers reports whether the newest attempt to read the other agent's status succeeded.
	Answers bool `json:"answers"`
	// Recovers reports whether that node takes part in a recovery with its own data.
	Recovers bool `json:"recovers,omitempty"`
	// Vitals and Clock are missing while they are unknown.
	Vitals *Vitals `json:"vitals,omitempty"`
	Clock  *Clock  `json:"clock,omitempty"`
}

// Fact returns the fact with this name.
func (s Status) Fact(name string) Fact {
	for _, f := range s.Facts {
		if f.Name == name {
			return f
		}
	}
	return Fact{Name: name}
}

// Verdict returns the verdict of a concern, or an empty one.
func (s Status) Verdict(concern string) Verdict {
	for _, v := range s.Decision.Concerns {
		if v.Concern == concern {
			return v
		}
	}
	return Verdict{}
}

// Reason returns the reason of a concern, or "".
func (s Status) Reason(concern string) string { return s.Verdict(concern).Reason }
