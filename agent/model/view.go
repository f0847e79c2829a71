package model

import (
	"strings"
	"time"
)

// View has everything that the agent knows when it makes a decision. rules.Next does not change it.
type View struct {
	// The field Now is the time of the decision, by this machine's clock.
	Now time.Time
	// Started is when this agent process began to observe.
	Started time.Time
	// Examines is set for quorumd doctor, which observes only once.
	Examines bool
	Self     Self

	// Lifecycle is the target lifecycle state from instance metadata.
	Lifecycle Fact[Target]
	// Spot is the Spot interruption notice; the zero SpotInterruption means none.
	Spot Fact[SpotInterruption]
	// Group is the auto scaling group this instance belongs to.
	Group Fact[Group]
	// Instances are the EC2 instances that a [WatchInstances] task lists, by id.
	Instances Fact[map[InstanceID]Instance]
	// Tagged are the EC2 instances whose tag quorumd:member names this node's cluster. This node's own
	// instance is always included. The agent reads Tagged only while a decision depends on it.
	Tagged Fact[map[InstanceID]TaggedInstance]
	// Region has the other clusters in this account and region, and Store the clusters in the backup
	// store. The agent reads them only while a decision depends on them.
	Region Fact[Region]
	Store  Fact[History]
	// Volumes are the data volumes. The agent reads them only while a decision depends on them.
	Volumes Fact[Volumes]
	// Backup is the newest backup that this agent has made or found in the store, or zero.
	Backup KnownBackup
	// NamedBackup is the same backup, for the other agents.
	NamedBackup NamedBackup
	// SavedCopy is zero until the agent has tried to save a disputed copy.
	SavedCopy SavedCopy
	// Log is when this agent last knew that the stored log had all writes, or zero.
	Log KnownBackup
	// LogCheck is what this agent has learned from its checks of the stored log.
	LogCheck LogCheck
	// RestoreTest is the last test of this node's store that this agent has run or read, or nil.
	RestoreTest *RestoreTest
	// HashesForTest reports whether the members hash their data for this agent's test of a restore.
	HashesForTest bool
	// NoBackupRoom is the directory of the backups if the next one would take etcd's reserve, or empty.
	NoBackupRoom string
	// Breaks are those that this node has seen, or has learned from its store and the other agents. The oldest is
	// first. Their backups are in this node's store.
	Breaks []Break
	// BackupKeys is what this agent tells the others about the encryption of backups.
	BackupKeys BackupKeys
	// EarlierReturns is the last Decision.Returns that an earlier process of this agent has saved.
	EarlierReturns []Return
	// OutdatedFiles are the files that a rollback of the system has taken back in time. They are for advice only.
	OutdatedFiles []string
	// Settings has a checksum for each key that all members should have in common, unless it has its default. It is for advice only.
	Settings map[string]string
	// StoreUse is what this agent tells the others about its backup store.
	StoreUse StoreUse

	// Comparison is the result of this agent's last [CompareData], or zero.
	Comparison Comparison
	// Unit is etcd's systemd unit on this node.
	Unit Fact[Unit]
	// Data is etcd's data directory on this node.
	Data Fact[Data]
	// Members is the member list, from a linearizable read through any member that responded.
	Members Fact[MemberList]
	// Health is the state of each member, by member id.
	Health map[MemberID]Fact[Health]
	// LocalHealth is the state of the etcd that responds on this node's client port. That etcd can be
	// another node's member, for example behind a proxy.
	LocalHealth Fact[Health]
	// EtcdVersion is the version of etcd that this node's systemd unit starts, even if etcd is
	// stopped.
	EtcdVersion Fact[string]
	// ClusterVersion is etcd's cluster version, such as "3.6.0". It is the lowest minor version of the
	// members.
	ClusterVersion Fact[string]
	// JoinObstacles describe why this node could not start a new member. The fact is zero only if the
	// agent has no such check, as on a worker.
	JoinObstacles Fact[[]string]
	// Change is what waits for a restart of etcd. The fact is zero only if this node has no etcd.
	Change Fact[Change]
	// LocalEtcd is the state of this node's etcd, as far as it can be read without a quorum.
	LocalEtcd Fact[LocalEtcd]
	// Links are the connections of this node's member to the other members.
	Links Fact[Links]
	// Vitals are the vital signs of this node's member. The fact is known even if each sign is unknown.
	Vitals Fact[Vitals]
	// WrongPeerURL is set if the peer URL of this node's member does not lead to this node.
	WrongPeerURL WrongPeerURL
	// PeerProxy is the variable that gives this node's etcd a proxy for a member that it does not reach, or "".
	PeerProxy string
	// Lock is the lock that a node needs before it disrupts its member or its machine.
	Lock Fact[Lock]
	// Peers are the reports of the other agents.
	Peers map[InstanceID]Fact[Peer]
	// RebootSignals has the state of each reboot source on this node, such as a pending update.
	RebootSignals map[RebootSource]Fact[RebootSignal]
	// Login is logind's state.
	Login Fact[Login]
	// InactiveUnits are the systemd units that must be active (RebootConfig.CheckUnits), but are not.
	InactiveUnits Fact[[]string]
	// Rebooters are the other units that can reboot this machine, for warnings only.
	Rebooters Fact[[]Rebooter]
	// LostState is why the agent cannot write its lost state again, or empty. It is for warnings only.
	LostState Fact[string]
	// Manifest compares the configuration with the file from which an owner runs etcd, for advice only.
	Manifest Fact[Manifest]
	// Certificates are this node's certificate files and those that its etcd presents, for warnings only.
	Certificates Fact[[]Certificate]
	// Gateway is the last try of etcd's HTTP gateway on this node, for warnings only.
	Gateway Fact[Gateway]

	// Record is the state that this node has saved to disk.
	Record Record
	// Outcomes are the outcomes of this process's actions and tasks, by key.
	Outcomes map[string]Outcome
	// InFlight is the action that runs now, or nil if there is none.
	InFlight *InFlight
	// Last is the action that ended last, or zero if none has ended yet.
	Last LastAction
	// Requests are the open requests of operators and FleetLock clients, oldest first.
	Requests []Request
}

// MemberURL returns the client URL of this node's member. If quorumd did not add the member, this
// URL can differ from Self.ClientURL, which comes from the configuration.
func (v *View) MemberURL() string {
	if m, ok := v.Members.Value.Find(v.Record.Member); ok && v.Record.Instance == v.Self.Instance && len(m.ClientURLs) > 0 {
		return m.ClientURLs[0]
	}
	return v.Self.ClientURL
}

// MemberPeerURL is like MemberURL for the peer URL. It uses the saved voters, so it also works while
// certificates prevent requests to etcd.
func (v *View) MemberPeerURL() string {
	if m, ok := v.Members.Value.Find(v.Record.Member); ok && v.Record.Instance == v.Self.Instance && len(m.PeerURLs) > 0 {
		return m.PeerURLs[0]
	}
	for _, m := range v.Record.Voters {
		if m.Member == v.Record.Member && v.Record.Instance == v.Self.Instance {
			return m.PeerURL
		}
	}
	return v.Self.PeerURL
}

// Self identifies this node. It never changes while the agent runs.
type Self struct {
	Instance InstanceID
	// ClusterName is the cluster's name in quorumd's keys in etcd, including the keys of the lock.
	ClusterName string
	Machine     string // /etc/machine-id
	Boot        string // kernel boot id
	// OS is the name of the operating system with its release.
	OS string
	// Address is this instance's private IP address.
	Address string
	// PeerURL and ClientURL are the URLs that this node's member advertises; empty on a worker.
	PeerURL, ClientURL string
	// OtherPeerURLs are the further peer URLs in etcd's unit, separated by commas.
	OtherPeerURLs string
	// OwnSettings reports whether a new member keeps the name, the URLs and the TLS settings of etcd's unit.
	OwnSettings bool
	// CACreated is when an agent created the CA in certificates.ca. It is zero if there is no such CA,
	// or if an operator has created it.
	CACreated time.Time
}

// PeerURLs returns all peer URLs of a new member of this node.
func (s Self) PeerURLs() []string {
	return strings.Split(strings.TrimSuffix(s.PeerURL+","+s.OtherPeerURLs, ","), ",")
}

// Data is the state of etcd's data directory.
type Data struct {
	// Dir is the data directory that etcd uses. If etcd.data_dir names another directory, Configured
	// is that directory. Otherwise it is empty.
	Dir, Configured string
	// Empty reports whether the directory has no member.
	Empty bool
	// Member and Cluster are the ids in the directory's write-ahead log, or 0 if they cannot be read.
	Member  MemberID
	Cluster ClusterID
	// Database identifies the file of the member's database.
	Database DatabaseID
	// LowSpace names the file system if it has too little free space to start etcd.
	LowSpace string
	// Free is the free space on that file system in bytes, rounded down to MiB. It is 0 if it is
	// unknown. On a full file system, LowSpace is set.
	Free int64
	// NoRecoverySpace names the file system if a recovery's copy of the database would not fit.
	NoRecoverySpace string
	// Volume is the volume on which the directory is stored now.
	Volume Volume
	// Mount is the directory's systemd mount unit if that unit is not active. Otherwise it is empty.
	Mount string
	// AwaitsVolume says why the directory is not on the data volume yet, or is empty. Empty is then true, too.
	AwaitsVolume string
	// Unmounted is a mount or a link that has led to the data and is missing now, or empty if none is missing.
	// While a path is missing, Empty is true. The directory can have files, but these are not the
	// member's data, for example an old copy that the mount usually hides.
	Unmounted string
	// Hidden is the path of a new mount that has come when the member's data has gone, or empty. Empty is then true, too.
	Hidden string
}

// Peer is the report of another agent about its node.
type Peer struct {
	// AuthFailed reports whether certificates prevent requests to that agent. It is set only while
	// that agent's report cannot be read.
	AuthFailed bool
	// AnswersAs is the other node whose agent responds at that node's address. It is also set only
	// while the report cannot be read.
	AnswersAs InstanceID
	// ListHash and Fence are that agent's list of nodes and its fence, on the platform static. They are
	// zero until the agent has read them.
	ListHash string
	Fence    Fence
	Instance InstanceID
	Boot     string
	// ClusterName is the cluster's name that the agent uses in its keys in etcd, or empty if the agent
	// does not publish it.
	ClusterName        string
	PeerURL, ClientURL string
	// OS is the name of that node's operating system with its release.
	OS string
	// Proposal is that agent's proposal of an initial cluster, or nil if there is none.
	Proposal *Proposal
	// Readiness is what that node has found against a new cluster, on the platform static.
	Readiness Readiness
	// HasData reports whether that node possibly has etcd data, even in a directory that its agent
	// does not know. Member and Cluster are the ids that the node has saved, or 0 if it has saved
	// none.
	HasData bool
	Member  MemberID
	Cluster ClusterID
	// EtcdStarted reports whether etcd has written data as that member.
	EtcdStarted bool
	// DataCluster is the cluster of the data on that node's disk, or 0 if that is unknown.
	DataCluster ClusterID
	// Terminating reports whether that node has saved a termination notice.
	Terminating bool
	// Etcd is the state of that node's etcd.
	Etcd EtcdReport
	// Crashes is Unit.Crashes of that node.
	Crashes int
	// Returns is Decision.Returns of that agent.
	Returns []Return
	// NewConfig is Unit.NewConfig of that node.
	NewConfig bool
	// Links are the connections of that node's member, or nil if its agent reports none.
	Links *LinkReport
	// Vitals are the vital signs of that node's member. They are nil if its agent reports none.
	Vitals *VitalsReport
	// Clock compares that node's clock with this node's.
	Clock Sign[ClockOffset]
	// WrongPeerURL is set if that agent has found that its member's peer URL does not lead to its node.
	WrongPeerURL WrongPeerURL
	// Change has only the fields Pending, NoFallback and TLS of that node. It is nil if its agent reports none.
	Change *Change
	// Restart is that node's part in the newest restart plan, or nil if there is none.
	Restart *RestartAttempt
	// Recovery is that node's part in the newest recovery of a lost quorum, or nil if there is none.
	Recovery *Recovery
	// Replaced are the lost clusters that the cluster of that node has replaced.
	Replaced []ClusterID
	// Capacity is what that agent last read about the cluster's groups. It is nil if the agent has
	// read nothing, or runs on a worker.
	Capacity *Capacity
	// Space is that agent's part in ending a NOSPACE alarm.
	Space SpaceReport
	// Verify is what that agent knows about the voters' data.
	Verify VerifyReport
	// Origin is where the data of that node's member comes from.
	Origin Origin
	// Writes are that agent's recent attempts of each [Write].
	Writes []WriteReport
	// BackupRole is that agent's part in the backups, and Backup the newest one that it has found.
	BackupRole BackupRole
	Backup     BackupAge
	// Opinion is that agent's summary, and Fault is the problem of that node that needs an operator.
	Opinion Opinion
	Fault   Fault
	// NamedBackup is the same backup.
	NamedBackup NamedBackup
	// Log is that agent's part in the uploads of the log.
	Log LogReport
	// RestoreTest is Decision.RestoreTest of that agent.
	RestoreTest *RestoreTest
	// NoBackupRoom is View.NoBackupRoom of that agent.
	NoBackupRoom string
	// BackupKeys is View.BackupKeys of that agent.
	BackupKeys BackupKeys
	// Settings is View.Settings of that agent, or nil if it reports none.
	Settings map[string]string
	// StoreUse is View.StoreUse of that agent.
	StoreUse StoreUse
	// Breaks is View.Breaks of that agent.
	Breaks []Break
	// CAAnswer is zero if that agent has none. No rule uses it.
	CAAnswer CAAnswer
	// ServesSince is since when that agent has seen the cluster serve, by that node's clock. It is zero during an
	// outage. No rule uses it.
	ServesSince time.Time
}

// CAAnswer is the version of the CA's parameter, as an agent has last read it from AWS.
type CAAnswer struct {
	Version string
	// Age is the age of that read when the agent reported it.
	Age time.Duration
}

// InFlight is the action that runs now.
type InFlight struct {
	Action  Action
	Started time.Time
}

// LastAction is the action that ended last.
type LastAction struct {
	Action Action
	Ended  time.Time
}

// Outcome sums up all attempts of the same action or task since the agent started.
type Outcome struct {
	Started, Ended time.Time
	// Succeeded is when the last successful attempt ended, or zero if none succeeded.
	Succeeded time.Time
	// Failures counts the failures since the last success.
	Failures int
	LastErr  string
	// Result is what the last attempt has returned, or nil. Detail is its text for operators, for example
	// the id of the member that the action added.
	Result Result
	Detail string
}

// After returns the outcome after one more attempt, which ended with err.
func (r Outcome) After(began, ended time.Time, err error) Outcome {
	r.Started, r.Ended = began, ended
	if err != nil {
		r.Failures++
		r.LastErr = err.Error()
	} else {
		r.Failures, r.LastErr, r.Succeeded = 0, "", ended
	}
	return r
}

// WithResult returns the outcome with the result of its last attempt, which can be nil.
func (r Outcome) WithResult(result Result) Outcome {
	if r.Result, r.Detail = result, ""; result != nil {
		r.Detail = result.Text()
	}
	return r
}

// Done reports whether the last attempt succeeded.
func (r Outcome) Done() bool { return !r.Succeeded.IsZero() && r.Failures == 0 }
